package inspect

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// restoredOn puts a history back on a disk with directories of their own for logs.
func restoredOn(t *testing.T, d *faultdisk.Disk, name string) (*RestoreReport, error) {
	t.Helper()
	return Restore(t.Context(), RestoreOptions{Name: name, DataDir: "/data", LogDir: "/logs", FS: d})
}

// TestRestoreUndoesCommands: what zkctl server rejoin and zkctl txnlog cut have
// replaced is listed and comes back whole, also from directories of older releases,
// which hold only what went and do not say why.
func TestRestoreUndoesCommands(t *testing.T) {
	for name, c := range map[string]struct {
		do    func(t *testing.T, d *faultdisk.Disk) error
		why   string
		after Zxid
		left  int64
	}{
		"rejoin": {func(_ *testing.T, d *faultdisk.Disk) error {
			_, err := SetAside(d, 7, time.Unix(1, 0), "/data", "/logs")
			return err
		}, "zkctl server rejoin", 0, 0},
		"cut to 2":  {func(t *testing.T, d *faultdisk.Disk) error { return cutOn(t, d, 2, 1) }, "zkctl txnlog cut", 2, 2},
		"cut to 6":  {func(t *testing.T, d *faultdisk.Disk) error { return cutOn(t, d, 6, 1) }, "zkctl txnlog cut", 6, 6},
		"cut to 8":  {func(t *testing.T, d *faultdisk.Disk) error { return cutOn(t, d, 8, 1) }, "zkctl txnlog cut", 8, 8},
		"cut to 10": {func(t *testing.T, d *faultdisk.Disk) error { return cutOn(t, d, 10, 1) }, "zkctl txnlog cut", 10, 10},
	} {
		for _, old := range []bool{false, true} {
			d := filled(t)
			if err := c.do(t, d); err != nil {
				t.Fatal(name, err)
			}
			if r := recovered(t, d); r.LastZxid != c.left {
				t.Fatalf("%s: 0x%x is left", name, r.LastZxid)
			}
			list, err := ListReplaced(d, "/data", "/logs")
			if err != nil || len(list) != 1 {
				t.Fatal(name, list, err)
			}
			if old {
				likeBefore(d, list[0].Dirs, c.after)
				if list, err = ListReplaced(d, "/data", "/logs"); err != nil {
					t.Fatal(name, err)
				}
				c.after = 0 // unknown
			}
			if r := list[0]; !strings.HasPrefix(r.Why, c.why) || r.After != c.after || r.Last != 12 || !r.When.Equal(time.Unix(1, 0)) || r.Files == 0 || r.Bytes < 100 || r.Error != "" {
				t.Errorf("%s, old %t: %+v", name, old, r)
			}
			r, err := restoredOn(t, d, list[0].Name)
			if err != nil || r.Last != 12 || r.Name != list[0].Name {
				t.Fatalf("%s, old %t: %+v, %v", name, old, r, err)
			}
			if got := recovered(t, d.Crash(faultdisk.Nothing)); got.LastZxid != 12 || got.Tree.NodeCount() != 12+5 || len(got.Warnings) > 0 {
				t.Errorf("%s, old %t: 0x%x with %d znodes, %q", name, old, got.LastZxid, got.Tree.NodeCount(), got.Warnings)
			}
			d.StopAfter(1 << 40) // it lives on
			if r, err = restoredOn(t, d, r.Former); err != nil || int64(r.Last) != c.left {
				t.Errorf("%s, old %t: undone: %+v, %v", name, old, r, err)
			}
		}
	}
}

// likeBefore makes directories what older releases left.
func likeBefore(d *faultdisk.Disk, dirs []string, cut Zxid) {
	for _, dir := range dirs {
		d.Lose(filepath.Join(dir, storage.ReplacedInfoName))
		for z := range min(cut, 1) * (cut + 1) {
			d.Lose(filepath.Join(dir, storage.SnapshotName(int64(z))))
			if next := map[Zxid]Zxid{1: 4, 5: 8, 9: 12}[z]; next != 0 && next <= cut {
				d.Lose(filepath.Join(dir, storage.LogName(int64(z))))
			}
		}
	}
}

func TestRestoreRefuses(t *testing.T) {
	d := filled(t)
	testutil.Must(t, cutOn(t, d, 6, 1))
	list, err := ListReplaced(d, "/data", "/logs")
	testutil.Must(t, err)
	lock, err := d.Lock("/data/" + storage.LockName)
	testutil.Must(t, err)
	if _, err := restoredOn(t, d, list[0].Name); !errors.Is(err, ErrInUse) {
		t.Errorf("while a server runs: %v", err)
	}
	lock.Close()
	if _, err := restoredOn(t, d, "cut-20200101T000000.000Z"); !errors.Is(err, storage.ErrNotWhole) {
		t.Errorf("what is not there: %v", err)
	}
	if !d.Flip(filepath.Join("/logs", list[0].Name, storage.ReplacedInfoName), 3, 1) {
		t.Fatal(list[0])
	}
	if list, err = ListReplaced(d, "/data", "/logs"); err != nil || list[0].Last != 12 || !strings.Contains(list[0].Error, "checksum") {
		t.Errorf("a flipped bit: %+v, %v", list, err)
	}
	if r := recovered(t, d); r.LastZxid != 6 {
		t.Errorf("something changed: 0x%x", r.LastZxid)
	}
}
