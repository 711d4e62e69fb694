package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestLocalRescue deletes the data directories of all servers while they run, and later all their files.
func TestLocalRescue(t *testing.T) {
	d := newLocalUser(t)
	inv := demoInventory(t)
	d.uninstallAtEnd(t, "-i", inv)
	d.exits(t, 0, "install", "-i", inv, "--yes")
	d.exits(t, 0, "znode", "create", "-i", inv, "/kept", "acknowledged")
	dirs, err := filepath.Glob(filepath.Join(d.home, ".zkctl/local/zk?/zkdata*"))
	if err != nil || len(dirs) != 6 {
		t.Fatal(dirs, err)
	}
	for _, dir := range dirs {
		must(t, os.Rename(dir, filepath.Join(t.TempDir(), "moved"))) // RemoveAll could meet a new file
	}
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		log := filepath.Join(d.home, ".zkctl/local", name, "log/zookeeper.log")
		testutil.Waiter{Limit: time.Minute, Pause: 20 * time.Millisecond}.Until(t, name+" reports files-gone", func() bool {
			return strings.Contains(readText(t, log), "files-gone")
		})
	}
	says(t, d.exits(t, 4, "status", "-i", inv).Stdout, "zk2: files-gone (error)", dirs[2], "restart --rescue")
	says(t, d.exits(t, 4, "doctor", "-i", inv).Stdout, "zkctl restart -i "+inv+" --rescue")
	for _, args := range [][]string{{"stop"}, {"stop", "--only", "zk1"}, {"restart"}, {"restart", "--at-once"}, {"install"}, {"install", "--start-empty"}, {"uninstall"}} {
		says(t, d.exits(t, 1, append(args, "-i", inv, "--yes")...).Stderr, "only in memory", "zkctl restart --rescue")
	}
	program := testutil.ReadFile(t, d.bin)
	other := filepath.Join(t.TempDir(), "zkctl")
	must(t, os.WriteFile(other, append(program, 0), 0o755))
	says(t, d.exits(t, 1, "upgrade", "-i", inv, "--binary", other, "--yes").Stderr, "only in memory")
	backups := t.TempDir()
	says(t, d.exits(t, 0, "backup", "-i", inv, "--to", backups).All(), "from its memory")
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s was created again", dir)
		}
	}

	d.exits(t, 0, "restart", "-i", inv, "--rescue", "--yes")
	says(t, d.exits(t, 0, "install", "-i", inv, "--yes").Stdout, "nothing to do") // no small file is missing
	says(t, d.exits(t, 0, "znode", "get", "-i", inv, "/kept").Stdout, "acknowledged")
	says(t, d.exits(t, 0, "restart", "-i", inv, "--rescue", "--yes").Stdout, "nothing to do")

	d.exits(t, 0, "znode", "delete", "-i", inv, "/kept")
	files, _ := filepath.Glob(filepath.Join(backups, "*.tar.gz"))
	d.exits(t, 0, append([]string{"restore", "-i", inv, "--yes"}, files...)...)
	says(t, d.exits(t, 0, "znode", "get", "-i", inv, "/kept").Stdout, "acknowledged")

	// Now zoo.cfg, the logs and the program go too.
	must(t, os.Rename(filepath.Join(d.home, ".zkctl/local"), filepath.Join(t.TempDir(), "moved")))
	e := &localEnsemble{d, string(testutil.ReadFile(t, inv))}
	e.edit(t, "\nconfig:\n", "\nconfig:\n  maxClientCnxns: 70\n")
	e.awaitStatus(t, "files-gone (error)", 3)
	says(t, e.exits(t, 1, "restart", "--rescue", "--yes").Stderr, "changes that were not applied", "zkctl inventory pull localhost")
	e.edit(t)
	says(t, e.exits(t, 0, "backup", "--to", t.TempDir()).All(), "from its memory")
	says(t, e.exits(t, 0, "restart", "--rescue", "--yes").Stdout, "HEALTHY")
	says(t, e.exits(t, 0, "install", "--yes").Stdout, "nothing to do")
	says(t, e.exits(t, 0, "znode", "get", "/kept").Stdout, "acknowledged")
}
