package need

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// withoutPackages returns a PATH for a machine that has no package, with a user id and a script for apt-get.
func withoutPackages(t *testing.T, uid, apt string) string {
	bin := t.TempDir()
	for name, script := range map[string]string{"id": "echo " + uid, "dpkg-query": "exit 1", "apt-get": apt} {
		testutil.Must(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	return "PATH=" + bin + ":/usr/sbin:/usr/bin:/bin"
}

func TestDepsFailsWithoutRoot(t *testing.T) {
	cmd := exec.Command("bash", "../deps.sh")
	cmd.Env = []string{withoutPackages(t, "1000", "exit 1")}
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "python3-kazoo") {
		t.Errorf("%v, want a failure that names the packages\n%s", err, out)
	}
}

// TestDepsLeavesNoService runs test/deps.sh over private copies of the directories that it changes.
func TestDepsLeavesNoService(t *testing.T) {
	Root(t)
	const apt = `ln -sf /lib/new.service /etc/systemd/system/a.target.wants; ln -sf ../init.d/new /etc/rc2.d/S01new
if /usr/sbin/policy-rc.d new start; then touch /etc/rc2.d/started; fi; exit `
	const script = `for dir in /usr/sbin /etc/systemd/system /etc/rc2.d; do mount -t tmpfs tmpfs $dir; done
mkdir /etc/systemd/system/a.target.wants
ln -s /lib/old.service /etc/systemd/system/a.target.wants; ln -s ../init.d/old /etc/rc2.d/S01old
echo true >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
status=0; bash ../deps.sh >/dev/null 2>&1 || status=$?
echo $status $(ls /etc/rc2.d; ls /etc/systemd/system/a.target.wants; cat /usr/sbin/*)`
	for _, status := range []string{"0", "1"} {
		cmd := exec.Command(Program(t, "unshare", "util-linux"), "--mount", "sh", "-ec", script)
		cmd.Env = []string{withoutPackages(t, "0", apt+status)}
		want := status + " K01new S01old old.service true\n"
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("got %q (%v), want %q", out, err, want)
		}
	}
}
