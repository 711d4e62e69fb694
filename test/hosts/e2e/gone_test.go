package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestLocalRescue deletes the data directories of all servers while they run, and later all their files.
func TestLocalRescue(t *testing.T) {
	d := demoDesk(t)
	d.run(0, "install --yes")
	d.run(0, "znode create /kept acknowledged")
	dirs := testutil.Glob(t, filepath.Join(d.base, "zk?/zkdata*"), 6)
	for _, dir := range dirs {
		must(t, os.Rename(dir, filepath.Join(t.TempDir(), "moved"))) // RemoveAll could meet a new file
	}
	for id := 1; id <= 3; id++ {
		testutil.Waiter{Limit: time.Minute, Pause: 20 * time.Millisecond}.Until(t, fmt.Sprint("files-gone of zk", id), func() bool {
			return strings.Contains(readText(t, d.path(id, "log/zookeeper.log")), "files-gone")
		})
	}
	says(t, d.run(4, "status").Stdout, "zk2: files-gone (error)", dirs[2], "restart --rescue")
	says(t, d.run(4, "doctor").Stdout, "zkctl restart -i "+d.file+" --rescue")
	for _, command := range []string{"stop", "stop --only zk1", "restart", "restart --at-once", "install", "install --start-empty", "uninstall"} {
		says(t, d.run(1, command+" --yes").Stderr, "only in memory", "zkctl restart -i ", " --rescue")
	}
	other := anotherBuild(t)
	says(t, d.run(1, "upgrade --binary "+other+" --yes").Stderr, "only in memory")
	backups := t.TempDir()
	says(t, d.run(0, "backup --to "+backups).All(), "from its memory")
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s was created again", dir)
		}
	}

	d.run(0, "restart --rescue --yes")
	says(t, d.run(0, "install --yes").Stdout, "nothing to do") // no small file is missing
	says(t, d.run(0, "znode get /kept").Stdout, "acknowledged")
	says(t, d.run(0, "restart --rescue --yes").Stdout, "nothing to do")

	d.run(0, "znode delete /kept")
	d.run(0, "restore --yes "+testutil.GlobOne(t, filepath.Join(backups, "*.tar.gz")))
	says(t, d.run(0, "znode get /kept").Stdout, "acknowledged")

	// Now zoo.cfg, the logs and the program go too.
	must(t, os.Rename(d.base, filepath.Join(t.TempDir(), "moved")))
	d.edit("\nconfig:\n", "\nconfig:\n  maxClientCnxns: 70\n")
	d.await("status", "files-gone (error)", 3)
	says(t, d.run(1, "restart --rescue --yes").Stderr, "changes that were not applied", "zkctl inventory pull localhost")
	d.edit()
	says(t, d.run(0, "backup --to "+t.TempDir()).All(), "from its memory")
	says(t, d.run(0, "restart --rescue --yes").Stdout, "HEALTHY")
	says(t, d.run(0, "install --yes").Stdout, "nothing to do")
	says(t, d.run(0, "znode get /kept").Stdout, "acknowledged")
}
