package e2e

import (
	"path/filepath"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// backupAndRestore takes a backup while one host is away, and restores it: first on all hosts, then on two of three. The
// third one must not bring its data into the ensemble, and can join again.
func backupAndRestore(t *testing.T, w *world) {
	inv, dir := w.installed(t), t.TempDir()
	k := w.keep(t, w.Servers)
	away := w.Others(w.Leader(t, inv))[0]
	must(t, away.Unplug(t.Context()))
	w.OK(t, "backup", "-i", inv, "--to", dir)
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
	r := w.OK(t, "backup", "-i", inv, "--to", dir, "--keep", "1", "--quiet")
	if r.All() != "" {
		t.Errorf("not quiet: %s", r.All())
	}
	file := testutil.GlobOne(t, filepath.Join(dir, "*"))
	says(t, w.OK(t, "backup", "verify", file).Stdout, "valid")

	w.later(t)
	says(t, w.Exits(t, 1, "restore", "-i", inv, file).All(), "nothing was changed")
	w.OK(t, "restore", "-i", inv, "--yes", file)
	k.check(t, inv, w.Servers)
	w.hasNot(t, w.Servers, "/later")

	w.later(t)
	away = w.Others(w.Leader(t, inv))[1]
	must(t, away.Unplug(t.Context()))
	says(t, w.Exits(t, 3, "restore", "-i", inv, "--yes", file).All(), "not restored: "+away.Name)
	must(t, w.Heal(t.Context()))
	w.hasNot(t, w.Others(away), "/later")
	w.OK(t, "stop", "-i", inv, "--only", away.Name, "--yes")
	execIn(t, away, hostBinary+" server rejoin --config /etc/zkctl/zoo.cfg --yes")
	w.OK(t, "start", "-i", inv, "--only", away.Name)
	k.check(t, inv, w.Servers)
	w.hasNot(t, w.Servers, "/later")
}

// later creates a znode that the backup does not have.
func (w *world) later(t *testing.T) {
	t.Helper()
	conn, _ := w.Connect(t, w.Servers)
	defer conn.Close()
	eventually(t, "create /later", func() error {
		_, err := conn.Create("/later", nil, 0, zk.WorldACL(zk.PermAll))
		return err
	})
}

// hasNot checks that none of the servers has a znode.
func (w *world) hasNot(t *testing.T, hosts []*testbed.Host, path string) {
	t.Helper()
	for _, h := range hosts {
		conn, _ := w.Connect(t, []*testbed.Host{h})
		eventually(t, "an answer of "+h.Name, func() error {
			there, _, err := conn.Exists(path)
			if there {
				t.Errorf("%s has %s, which is not in the backup", h.Name, path)
			}
			return err
		})
		conn.Close()
	}
}
