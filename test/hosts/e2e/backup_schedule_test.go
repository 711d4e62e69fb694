package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	backupDir = "/var/backups/e2e"
	copiesDir = "/srv/copies"
)

// scheduledBackups waits until the timer or cron has made backups while one host has no power, and restores a copy on
// hosts that have lost everything.
func scheduledBackups(t *testing.T, w *world) {
	plain := w.inv
	k, pids := w.keep(t, w.Servers), w.pids(t)
	harness.ExecAll(t, w.Servers, "install -d -o zookeeper "+copiesDir)
	inv := w.scheduleBackup(t, &w.Fixture, time.Now().Add(-10*time.Minute))
	says(t, w.OK(t, "plan", "-i", inv).All(), "nothing to do")
	w.wantPIDs(t, pids)
	w.awaitText(t, "last backup: none yet", "status", "-i", inv)

	// The hosts get the time while all of them run. If the machine is too slow for that, they get a later one.
	away := w.Others(w.Leader(t, inv))[0]
	for margin := 8 * time.Second; ; margin *= 2 {
		due := time.Now().Add(margin).Truncate(time.Minute).Add(time.Minute)
		inv = w.scheduleBackup(t, w.SetUp(), due)
		must(t, away.Kill(t.Context()))
		if time.Until(due) > time.Second {
			time.Sleep(time.Until(due))
			break
		}
		must(t, away.Boot(t.Context()))
		w.Healthy(t, inv)
	}
	for _, h := range w.Others(away) {
		awaitIn(t, h, "ls "+copiesDir+"/*.tar.gz")
		says(t, execIn(t, h, hostBinary+" backup list "+backupDir+" && stat -c '%U %a' "+backupDir+"/*"), "e2e", "zookeeper 600")
	}
	w.awaitText(t, backupDir+"/e2e-", "status", "-i", inv)
	h := w.Others(away)[0]
	root, err := h.Root()
	must(t, err)
	file := w.Write(t, "copy.tar.gz", readText(t, testutil.Glob(t, root+copiesDir+"/*.tar.gz", 1)[0]))
	must(t, away.Boot(t.Context()))
	w.Healthy(t, inv)
	listed := regexp.MustCompile(`\S+:/\S+\.tar\.gz`).FindString(w.OK(t, "backup", "list", "-i", inv).All())
	awaitIn(t, away, "ls "+backupDir+"/*.tar.gz") // it makes up for the backup that it has missed
	says(t, w.OK(t, "backup", "verify", "-i", inv, listed).All(), "valid")
	w.backupFindings(t, inv, h)
	must(t, h.Reboot(t.Context())) // its last backup is from 2021 now, and its timer has missed nothing
	awaitIn(t, h, `! grep '"good":"2021' /var/log/zkctl/backup.*.json`)
	w.Healthy(t, inv)

	w.OK(t, "install", "-i", w.inventory(t, inventorySpec{extra: "backup: {enabled: false}"}), "--yes", "--revert")
	harness.ExecAll(t, w.Servers, `! ls /etc/zkctl /etc/cron.d /etc/systemd/system /etc/systemd/system/timers.target.wants /var/log/zkctl 2>/dev/null | grep -v backup.log | grep backup`)
	execIn(t, h, "ls "+backupDir+"/*.tar.gz")

	w.Wipe(t, w.Servers...)
	w.OK(t, "restore", "-i", w.install(t, inventorySpec{}), "--yes", file)
	w.verify(t, k, plain)
}

// scheduleBackup lets an operator install a backup that runs each hour at the minute of due, and returns the inventory.
func (w *world) scheduleBackup(t *testing.T, operator *fixture.Fixture, due time.Time) string {
	t.Helper()
	const section = `backup: {dir: %s, schedule: "*:%02d", stagger: 1s, keep: 1, copy: 'cp "$ZKCTL_BACKUP_FILE" /srv/copies/new && mv /srv/copies/new "/srv/copies/$(basename "$ZKCTL_BACKUP_FILE")"'}`
	inv := w.inventory(t, inventorySpec{extra: fmt.Sprintf(section, backupDir, due.Minute())})
	saysNot(t, operator.OK(t, "install", "-i", inv, "--yes", "--revert").All(), copiesDir)
	return inv
}

// backupFindings lets the copy fail on one host, and then makes all backups old.
func (w *world) backupFindings(t *testing.T, inv string, h *testbed.Host) {
	t.Helper()
	const backup = hostBinary + " server backup" // a run by the timer may still hold its lock
	awaitIn(t, h, "chmod 0 "+copiesDir+"; "+backup+" 2>&1 | grep 'backup.copy failed'")
	w.awaitText(t, h.Name+": backup-fails", "doctor", "-i", inv)
	execIn(t, h, "chmod 755 "+copiesDir)
	for _, h := range w.Servers {
		awaitIn(t, h, backup)
	}
	wantIn(t, h, "zookeeper", "stat -c %U "+backupDir+"/*") // root's run leaves one backup, which belongs to the server's account
	saysNot(t, w.Zkctl(t, "doctor", "-i", inv).All(), "backup-")
	for _, command := range []string{"doctor", "status"} {
		w.await(t, "an overdue backup", func(r fixture.Result) bool { // the host that was down may still make up for its run
			harness.ExecAll(t, w.Servers, `sed -i 's/"good":"[0-9]*/"good":"2021/' /var/log/zkctl/backup.*.json`)
			return strings.Contains(r.All(), "backup-overdue")
		}, command, "-i", inv)
	}
	w.awaitText(t, "zk_backup_deadline_timestamp_seconds", "4lw", "mntr", "-i", inv)
}
