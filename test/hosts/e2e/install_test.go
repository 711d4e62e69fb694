package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// installFromNothing tests the main use of zkctl: it turns bare hosts into an
// ensemble.
func installFromNothing(t *testing.T, w *world) {
	inv := w.inventory(t, inventorySpec{})
	r := w.OK(t, "install", "-i", inv, "--yes")
	says(t, r.Stdout, "h1", "h2", "h3", "leader", "follower", "serving", "create /etc/zkctl/zoo.cfg")
	endsWithTable(t, r.Stdout)
	t.Logf("installing on three bare hosts took %v", r.Took.Round(time.Millisecond))
	w.Healthy(t, inv)
	for i, h := range w.Servers {
		cfg := execIn(t, h, "cat /etc/zkctl/zoo.cfg")
		says(t, cfg, "tickTime=500", "initLimit=10", "syncLimit=10", "dataDir="+dataDir, "dataLogDir=/var/lib/zkctl/zkdatalog")
		for j, o := range w.Servers {
			says(t, cfg, fmt.Sprintf("server.%d=%s:2888:3888", j+1, o.Addr))
		}
		wantIn(t, h, fmt.Sprint(i+1), "cat "+dataDir+"/myid")
		accountAndLimit(t, h)
		w.keptAtBoot(t, h)
		hasOneLog(t, h)
	}
	w.runLog(t, "install")
	w.loginProfile(t)
}

// installWithBinary installs on hosts that already have this build of zkctl.
// The binary is not sent again.
func installWithBinary(t *testing.T, w *world) {
	for _, h := range w.Servers {
		harness.CopyIn(t, h, w.Program, hostBinary, "755")
	}
	r := w.OK(t, "install", "-i", w.inventory(t, inventorySpec{}), "--yes")
	saysNot(t, r.All(), "install /usr/local/bin/zkctl ", "replace /usr/local/bin/zkctl ", "upload zkctl")
	endsWithTable(t, r.Stdout)
	t.Logf("installing on three hosts that have the binary took %v, election included", r.Took.Round(time.Millisecond))
}

// accountAndLimit checks that the server has its own account, and may open as
// many files as the inventory sets, or as many as root may open here. (Go's
// runtime stays one below the hard limit.)
func accountAndLimit(t *testing.T, h *testbed.Host) {
	t.Helper()
	wantIn(t, h, "zookeeper", `stat -c %U /proc/$(cat $1)`, pidFile)
	const script = `hard=$(ulimit -H -n); [ "$hard" = unlimited ] || [ "$hard" -gt 65536 ] && hard=65536
awk -v want=$((hard - 1)) '/open files/ && $4 != "unlimited" && $4 < want {print $4 " of " want}' /proc/$(cat $1)/limits`
	wantIn(t, h, "", script, pidFile)
}

// keptAtBoot checks that the host starts its server at boot.
func (w *world) keptAtBoot(t *testing.T, h *testbed.Host) {
	t.Helper()
	if w.flavour == testbed.Systemd {
		wantIn(t, h, "active enabled notify", `systemctl show -p ActiveState -p UnitFileState -p Type --value "$1" | sort | tr '\n' ' '`, "zkctl-"+h.Name)
		return
	}
	execIn(t, h, `test -x /etc/init.d/zkctl-$1 && ls /etc/rc2.d/S??zkctl-$1`, h.Name)
}

// runLog checks that the last run of a command left a log that names the hosts
// and contains no secret. It returns the log.
func (w *world) runLog(t *testing.T, verb string) string {
	t.Helper()
	files := testutil.Glob(t, filepath.Join(w.Home, ".zkctl/log/*-"+verb+".log"), 0)
	if len(files) == 0 {
		t.Fatal("the run left no log")
	}
	path := files[len(files)-1]
	text := testutil.ReadFile(t, path)
	says(t, string(text), "host=h1", "host=h2", "host=h3")
	saysNot(t, string(text), testbed.RootPassword, testbed.SudoPassword, testbed.SudoPasswordPassword)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the run's log: %v, %v", info, err)
	}
	return string(text)
}

// untouched returns a function that checks that nothing has changed on the hosts since now. It looks at the processes, and at
// every file that zkctl might touch, with its times. /etc/zkctl has no times, because each run puts its lock there.
func (w *world) untouched(t *testing.T) (check func(what string)) {
	look := func() []string {
		files := w.onEach(t, `find /etc /usr/local /var/lib/zkctl /var/spool/cron /opt /root '(' -path /etc/zkctl -o -path '*/zkdata/version-2' ')' -printf '%p %y %m %u:%g\n' -o ! -name 'zkctl.events*' ! -name 'zkctl.served*' -printf '%p %y %m %u:%g %s %T@ %C@ %i\n' | sort | sed "s/^/$(hostname) /"`)
		return append(strings.Split(strings.Join(files, "\n"), "\n"), w.pids(t))
	}
	before := look()
	return func(what string) {
		t.Helper()
		if after := look(); !slices.Equal(before, after) {
			only := func(a, b []string) []string {
				return lists.Filter(a, func(line string) bool { return !slices.Contains(b, line) })
			}
			t.Errorf("%s: the hosts had %q, and have %q", what, only(before, after), only(after, before))
		}
	}
}

// installAgain checks that a second install does not touch anything.
func installAgain(t *testing.T, w *world) {
	inv := w.inv
	untouched := w.untouched(t)
	for _, args := range [][]string{
		{"install", "-i", inv, "--yes"}, {"install", "-i", inv}, {"plan", "-i", inv}, {"install", "-i", inv, "--dry-run"},
	} {
		r := w.OK(t, args...)
		says(t, r.Stdout, "nothing to do")
		untouched(strings.Join(args, " "))
	}
	r := w.OK(t, "install", "-i", inv, "-o", "json")
	var answer struct {
		Changed bool
		Plan    struct{ Hosts []struct{ Changes []any } }
	}
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil || answer.Changed || len(answer.Plan.Hosts) != 3 {
		t.Errorf("-o json: %v, %+v", err, answer)
	}
	changed := w.inventory(t, inventorySpec{config: []string{"snapCount: 5000"}})
	for _, args := range [][]string{{"plan", "-i", changed}, {"install", "-i", changed, "--yes", "--dry-run"}} {
		r := w.OK(t, args...)
		says(t, r.Stdout, "+snapCount=5000", "zoo.cfg", "restart")
		saysNot(t, r.Stdout, "nothing to do")
		untouched(strings.Join(args, " "))
	}
	r = w.Exits(t, 1, "install", "-i", changed) // there is no terminal for the question
	says(t, r.Stderr, "nothing was changed", "--yes")
	untouched("install without --yes")
	swapped := w.inventory(t, inventorySpec{edits: []string{"{name: h3,", "{id: 7, name: h3,"}}) // an ID is never overwritten silently
	says(t, w.Exits(t, 1, "install", "-i", swapped, "--yes").All(), "h3", "7")
}

// uninstall first removes everything except the data, then the data.
func uninstall(t *testing.T, w *world) {
	const list = `find /etc /usr/local /var/lib /var/log /opt /root /run -xdev \( -path /run/systemd -o -path /run/user -o -path /var/lib/systemd/coredump \) -prune -o -print | sort`
	before := w.onEach(t, list)
	inv := w.install(t, inventorySpec{})
	k := w.keep(t, w.Servers)
	w.verify(t, k, inv)
	ids := w.onEach(t, "cat "+dataDir+"/myid")

	r := w.Exits(t, 1, "uninstall", "-i", inv)
	says(t, r.Stderr, "nothing was changed")
	w.Healthy(t, inv)
	w.OK(t, "uninstall", "-i", inv, "--yes")
	for _, h := range w.Servers {
		if pid := serverPID(t, h); pid != "" {
			t.Errorf("%s: the server runs on as process %s", h.Name, pid)
		}
		execIn(t, h, `test -f /var/lib/zkctl/zkdata/myid && ls /var/lib/zkctl/zkdatalog/version-2/log.*`)
		wantIn(t, h, "", `ls -d /etc/zkctl /usr/local/bin/zkctl /etc/profile.d/zkctl.sh /etc/systemd/system/*/zkctl* /etc/systemd/system/zkctl* /etc/init.d/zkctl* /etc/rc*.d/*zkctl* /etc/cron.d/zkctl* 2>/dev/null; :`)
		says(t, execIn(t, h, `cd /var/log/zkctl && stat -c '%U %a' changes.log && tail -n 2 changes.log`), "zookeeper 640", `"change":"remove /usr/local/bin/zkctl"`, `"result":"end"`)
	}
	says(t, w.OK(t, "uninstall", "-i", inv, "--yes").Stdout, "nothing to do")

	w.OK(t, "install", "-i", inv, "--yes")
	if again := w.onEach(t, "cat "+dataDir+"/myid"); !slices.Equal(again, ids) {
		t.Errorf("ids %s before and %s after", ids, again)
	}
	w.Verify(t, k)

	w.OK(t, "uninstall", "-i", inv, "--delete-data", "--yes")
	for i, h := range w.Servers {
		for _, path := range strings.Split(execIn(t, h, list), "\n") {
			if !strings.Contains(before[i]+"\n", path+"\n") && strings.Contains(path, "zk") && path != "/var/log/zkctl" && path != "/var/log/zkctl/changes.log" {
				t.Errorf("%s: left: %s", h.Name, path)
			}
		}
	}
}
