package e2e

import (
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// backupAndRestore takes a backup while one host is away, and restores it: first on all hosts, then on two of three. The
// third one must not bring its data into the ensemble, and can join again.
func backupAndRestore(t *testing.T, w *world) {
	inv, dir := w.inv, t.TempDir()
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

	w.create(t, w.Servers, "/later")
	says(t, w.Exits(t, 1, "restore", "-i", inv, file).All(), "nothing was changed")
	w.OK(t, "restore", "-i", inv, "--yes", file)
	w.verify(t, k, inv)
	w.hasNot(t, w.Servers, "/later")

	w.create(t, w.Servers, "/later")
	away = w.Others(w.Leader(t, inv))[1]
	must(t, away.Unplug(t.Context()))
	says(t, w.Exits(t, 3, "restore", "-i", inv, "--yes", file).All(), "not restored: "+away.Name)
	must(t, w.Heal(t.Context()))
	w.hasNot(t, w.Others(away), "/later")
	w.SetUp().OK(t, "stop", "-i", inv, "--only", away.Name, "--yes")
	execIn(t, away, hostBinary+" server rejoin --config /etc/zkctl/zoo.cfg --yes")
	w.SetUp().OK(t, "start", "-i", inv, "--only", away.Name)
	w.verify(t, k, inv)
	w.hasNot(t, w.Servers, "/later")
}
