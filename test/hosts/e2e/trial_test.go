package e2e

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestTrials shows that install tries the purge, the backup and the boot hook under a real systemd and a real cron's files.
func TestTrials(t *testing.T) {
	t.Parallel()
	scenes := []scene{{"faults", unitFaults, 1}, {"below usr", jobsBelowUsr, 1}, {"slow journal", slowJournal, 1}, {"late mount", lateMount, 1}}
	for i, top := range []string{"/etc/zk", "/boot/zk", "/home/zk", "/root/zk", "/run/user/zk", "/tmp/zk", "/var/tmp/zk", "/dev/shm/zk",
		"/to-home/new/zk", "/to-tmp/zk", "/to-usr/zk", "/via-home/zk", "/usr/local/50% zk", "/home/50% zk"} {
		if sample.Full() || i%3 == turn("places", 3) {
			scenes = append(scenes, scene{"in" + strings.NewReplacer("/", " ", "%", " percent").Replace(top), func(t *testing.T, w *world) { jobsBelow(t, w, top) }, 1})
		}
	}
	play(t, testbed.Systemd, scenes...)
	play(t, testbed.Plain, scene{"faults of cron", cronFaults, 1}, scene{"crontab", rootCrontab, 1})
}

// withJobs returns the inventory of a server with a backup, whose copy command leaves /run/lock/copied.
func (w *world) withJobs(t *testing.T, paths, dir string) string {
	t.Helper()
	return w.inventory(t, inventorySpec{extra: fmt.Sprintf("paths: {%s}\nbackup: {dir: %q, copy: touch /run/lock/copied}", paths, dir)})
}

// dropIn gives a unit of the only host further settings, or takes them away.
func (w *world) dropIn(t *testing.T, suffix, settings string) {
	t.Helper()
	h := w.Servers[0]
	execIn(t, h, `d=/etc/systemd/system/$1.service.d; mkdir -p $d && printf '[Service]\n%s\n' "$2" >$d/test.conf`, "zkctl-"+h.Name+suffix, settings)
}

// jobsWork starts the units in earnest. Their trials must have left nothing.
func (w *world) jobsWork(t *testing.T, dir string) {
	t.Helper()
	h := w.Servers[0]
	execIn(t, h, `[ -z "$(ls -A "$1")" ] && ! ls /run/lock/copied && ! ls /run/*.trial`, dir)
	execIn(t, h, `systemctl start $1-purge && systemctl start $1-backup && ls "$2"/*.tar.gz && rm /run/lock/copied`, "zkctl-"+h.Name, dir)
}

func jobsBelowUsr(t *testing.T, w *world) {
	const paths, dir = "baseDir: /usr/local/zookeeper", "/usr/local/backups"
	h, inv := w.Servers[0], w.withJobs(t, paths, dir)
	w.dropIn(t, "-backup", "InaccessiblePaths="+dir)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "try the backup of "+h.Name, "write to "+dir, "sandbox")
	says(t, w.Zkctl(t, "doctor", "-i", inv).All(), "backup-fails", "-backup.service failed")

	w.dropIn(t, "-backup", "")
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "try the purge and the backup")
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "nothing to do")
	says(t, w.OK(t, "status", "-i", inv).All(), "last backup: none yet")
	w.jobsWork(t, dir)

	execIn(t, h, `sed -i /^ReadWritePaths/d /etc/systemd/system/*-backup.service && systemctl daemon-reload`) // as release 0.4 wrote it
	says(t, w.Zkctl(t, "doctor", "-i", inv).All(), "backup-fails", "read-only", "zkctl install")
}

func unitFaults(t *testing.T, w *world) {
	const dir = "/var/backups/faults"
	h, inv := w.Servers[0], w.withJobs(t, "", dir)
	w.dropIn(t, "", "ReadWritePaths=/missing")
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "/missing", "sandbox")
	w.dropIn(t, "", "")
	execIn(t, h, "systemctl daemon-reload")

	pids := ""
	for _, c := range []struct{ unit, settings, want string }{
		{"-purge", "ReadOnlyPaths=/var/lib/zkctl/zkdata/version-2", "read-only file system"},
		{"-purge", "InaccessiblePaths=/etc/zkctl", "zoo.cfg"},
		{"-purge", "EnvironmentFile=", "resets EnvironmentFile="},
		{"-purge", "User=missing", "step USER"},
		{"-purge", "[Unit]\nConditionPathExists=/missing", "a condition is not met"},
		{"-backup", "ReadOnlyPaths=/var/log/zkctl", "write to /var/log/zkctl"},
		{"-backup", "NoExecPaths=/usr/local/bin", "step EXEC"},
		{"-backup", "InaccessiblePaths=/etc/zkctl/zkctl-backup-copy.sh", "zkctl-backup-copy.sh"},
	} {
		w.dropIn(t, c.unit, c.settings)
		says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "try the "+c.unit[1:]+" of "+h.Name, c.want)
		w.dropIn(t, c.unit, "")
		pids = cmp.Or(pids, w.pids(t))
	}

	w.dropIn(t, "-backup", "ExecStartPre=/bin/sleep 100")
	execIn(t, h, "systemctl daemon-reload && systemctl start --no-block zkctl-$1-backup", h.Name)
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "the backup was not tried, because it is running")
	execIn(t, h, "systemctl stop zkctl-$1-backup", h.Name)
	w.dropIn(t, "-backup", "")
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "try the purge and the backup")
	w.wantPIDs(t, pids)
	w.jobsWork(t, dir)
}

// slowJournal pauses journald during starts that fail. The process that reports the reason has ended when journald reads the
// report, so journald cannot tell its unit.
func slowJournal(t *testing.T, w *world) {
	h, inv := w.Servers[0], w.inventory(t, inventorySpec{})
	execIn(t, h, `printf '[Service]\nType=oneshot\nExecStart=/bin/systemctl kill -s %%i systemd-journald\n' >/etc/systemd/system/journal@.service`)
	const paused = "\n[Unit]\nWants=journal@STOP.service journal@CONT.service\nAfter=journal@STOP.service\nBefore=journal@CONT.service"

	w.dropIn(t, "", "ReadWritePaths=/missing\nRestart=no"+paused)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "start "+h.Name, "/missing", "sandbox")
	w.dropIn(t, "", "")
	execIn(t, h, "systemctl daemon-reload")

	w.dropIn(t, "-purge", "User=missing"+paused)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "try the purge of "+h.Name, "step USER")
}

// jobsBelow installs in a place that a sandbox protects or hides, or behind symbolic links.
func jobsBelow(t *testing.T, w *world, top string) {
	t.Helper()
	execIn(t, w.Servers[0], `mkdir -p /home/data /var/tmp/data /usr/local/data /srv/data && ln -s /home/data /to-home && ln -s var/tmp/data /to-tmp &&
ln -s /usr/local/data /to-usr && ln -s /srv/data /home/hop && ln -s /home/hop /via-home && chmod 755 /root`)
	paths := fmt.Sprintf("baseDir: %q", top+"/base")
	if strings.HasPrefix(top, "/run") || strings.HasPrefix(top, "/dev") { // no program runs from there, and there is little room
		paths = fmt.Sprintf("confDir: %q", top+"/conf")
	}
	inv := w.withJobs(t, paths+", allowVolatile: true", top+"/backups")
	w.OK(t, "install", "-i", inv, "--yes")
	says(t, w.OK(t, "plan", "-i", inv).All(), "nothing to do")
	w.jobsWork(t, top+"/backups")
}

// lateMount lets the backup start before the disk of its directory is mounted.
func lateMount(t *testing.T, w *world) {
	h := w.Servers[0]
	execIn(t, h, `mkdir /late /srv/disk && ln -s /late /to-late && printf '[Mount]\nWhat=/srv/disk\nWhere=/late\nOptions=bind\n' >/etc/systemd/system/late.mount &&
systemctl start late.mount`)
	w.OK(t, "install", "-i", w.withJobs(t, "", "/to-late/backups"), "--yes")
	execIn(t, h, "systemctl stop late.mount")
	w.jobsWork(t, "/srv/disk/backups")
}

func cronFaults(t *testing.T, w *world) {
	const dir = "/srv/50% backups"
	h, inv := w.Servers[0], w.withJobs(t, `logDir: "/var/log/50% zk"`, dir)
	execIn(t, h, `mkdir "$1" && touch "$1/foreign"`, dir)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "try the backup of "+h.Name, "write to "+dir, "permission denied")
	pids := w.pids(t)

	execIn(t, h, `chown zookeeper "$1" && chage -E 1 zookeeper`, dir)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "has expired", "chage")

	execIn(t, h, `chage -E -1 zookeeper && chown zookeeper /etc/cron.d/*-purge`)
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "try the start at boot, the purge and the backup")
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "nothing to do")
	w.wantPIDs(t, pids)
	execIn(t, h, `[ "$(ls -A "$1")" = foreign ] && ! ls /run/lock/copied && [ "$(stat -c %U /etc/cron.d/*-purge)" = root ]`, dir)
}

// rootCrontab has a host without /etc/cron.d and init scripts, on which the lines use su.
func rootCrontab(t *testing.T, w *world) {
	const dir = "/srv/crontab"
	h, inv := w.Servers[0], w.withJobs(t, "", dir)
	execIn(t, h, `rm -r /etc/cron.d "$(command -v update-rc.d)" && mkdir -p /var/log/zkctl/backup.log`)
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "try the backup of "+h.Name, "backup.log")
	execIn(t, h, "rmdir /var/log/zkctl/backup.log && crontab -l >/tmp/lines && { echo SHELL=/bin/tcsh; cat /tmp/lines; } | crontab -")
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "sets a SHELL")
	execIn(t, h, "crontab /tmp/lines")
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), "try the start at boot, the purge and the backup")
	execIn(t, h, `[ -z "$(ls -A "$1")" ] && grep trial: /var/log/zkctl/purge.log`, dir)
}
