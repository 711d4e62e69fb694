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
	k := w.keep(t, w.hosts())
	away := w.others(w.leader(t, inv))[0]
	must(t, away.Unplug(t.Context()))
	w.ok(t, "backup", "-i", inv, "--to", dir)
	must(t, w.tb.Heal(t.Context()))
	w.healthy(t, inv)
	r := w.ok(t, "backup", "-i", inv, "--to", dir, "--keep", "1", "--quiet")
	if r.all() != "" {
		t.Errorf("not quiet: %s", r.all())
	}
	file := testutil.GlobOne(t, filepath.Join(dir, "*"))
	says(t, w.ok(t, "backup", "verify", file).stdout, "valid")

	w.later(t)
	says(t, w.exits(t, 1, "restore", "-i", inv, file).all(), "nothing was changed")
	w.ok(t, "restore", "-i", inv, "--yes", file)
	k.check(t, inv, w.hosts())
	w.hasNot(t, w.hosts(), "/later")

	w.later(t)
	away = w.others(w.leader(t, inv))[1]
	must(t, away.Unplug(t.Context()))
	says(t, w.exits(t, 3, "restore", "-i", inv, "--yes", file).all(), "not restored: "+away.Name)
	must(t, w.tb.Heal(t.Context()))
	w.hasNot(t, w.others(away), "/later")
	w.ok(t, "stop", "-i", inv, "--only", away.Name, "--yes")
	execIn(t, away, hostBinary+" server rejoin --config /etc/zkctl/zoo.cfg --yes")
	w.ok(t, "start", "-i", inv, "--only", away.Name)
	k.check(t, inv, w.hosts())
	w.hasNot(t, w.hosts(), "/later")
}

// later creates a znode that the backup does not have.
func (w *world) later(t *testing.T) {
	t.Helper()
	conn, _ := w.connect(t, w.hosts())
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
		conn, _ := w.connect(t, []*testbed.Host{h})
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
