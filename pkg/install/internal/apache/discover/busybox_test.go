package discover

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

func TestScriptsWithBusybox(t *testing.T) {
	tools := need.Busybox(t)
	run := func(script string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), "sh", append([]string{"-c", script, "sh"}, args...)...).Output()
		testutil.Must(t, err)
		return string(out)
	}
	binary := testutil.WriteFile(t, filepath.Join(t.TempDir(), "binary"), "\x00/zookeeper/config\x00\x01server.1=a:1:2\n", 0o600)
	testutil.Contains(t, run(snapshotMembersScript, binary), "\nserver.1=a:1:2\n")
	testutil.Lacks(t, run(queryScript, "MARK", "script", binary), "server.1")

	me, err := user.Current()
	testutil.Must(t, err)
	testutil.Contains(t, run(queryScript+`; process "$PPID"`, "MARK"), "account "+strconv.Itoa(os.Getpid())+"\n"+me.Username+" ")

	testutil.Must(t, os.Remove(filepath.Join(tools, "ip"))) // this machine may have no address
	testutil.WriteFile(t, filepath.Join(tools, "ip"), "#!/bin/sh\necho '2: eth0    inet 10.1.2.3/24 scope global eth0'\n", 0o755)
	testutil.Contains(t, run(queryScript, "MARK", "address", ""), "\n10.1.2.3 ")
}
