package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// declaredNew returns a disk on which an operator declared the server new.
func declaredNew(t *testing.T) *faultdisk.Disk {
	t.Helper()
	d := faultdisk.New()
	testutil.Must(t, d.MkdirAll("/data", 0o755))
	put(t, d, "/data/initialize", nil)
	testutil.Must(t, d.SyncDir("/data"))
	return d
}

// votes starts a server and reports whether it has a vote. Its files are lost unless the disk has
// the file "initialize".
func votes(o Options) (bool, error) {
	o.NoAutoCreate = true
	s, err := Open(o)
	if err != nil {
		return false, err
	}
	defer s.Close()
	r, err := s.Recover(context.Background())
	return err == nil && r.LastZxid == 0, err
}

// once checks that a server has its vote, whatever happened at its first start, also after another
// power failure. It must not have one after its files are lost.
func once(d *faultdisk.Disk) error {
	for range 2 {
		if has, err := votes(testOptions(d)); err != nil || !has {
			return fmt.Errorf("the next start has a vote: %t, %w", has, err)
		}
		d = d.Crash(faultdisk.Nothing)
	}
	infos, err := d.ReadDir("/data/version-2")
	if err != nil {
		return err
	}
	for _, in := range infos {
		d.Lose("/data/version-2/" + in.Name)
	}
	if has, err := votes(testOptions(d)); err != nil || has {
		return fmt.Errorf("without its files it has a vote: %t, %w", has, err)
	}
	return nil
}

// TestInitializeFileCountsOnce makes each operation of the first start fail, followed by a power
// failure. The file "initialize" must not disappear before there is a database, and must not remain
// valid for another one.
func TestInitializeFileCountsOnce(t *testing.T) {
	for _, f := range []faultdisk.Fault{
		{Err: syscall.EIO, Effect: faultdisk.EffectNone},
		{Err: syscall.EIO, Effect: faultdisk.EffectHalf},
		{Err: syscall.EIO, Effect: faultdisk.EffectAll},
		{Err: syscall.ENOSPC, Effect: faultdisk.EffectHalf, Stays: true},
	} {
		for n := 0; ; n++ {
			d := declaredNew(t)
			nth := d.FailNth(n, f)
			_, err := votes(testOptions(nth))
			_, _, hit := nth.Hit()
			if err != nil && !errors.Is(err, f.Err) {
				t.Fatalf("operation %d, %v: %v", n, nth, err)
			}
			for seed := range uint64(4) {
				if err := once(d.Crash(keeping(seed, uint64(n)))); err != nil {
					t.Fatalf("operation %d, %v, crash %d: %v", n, nth, seed, err)
				}
			}
			d.StopAfter(1 << 40)
			d.Restart()
			if err := once(d); err != nil {
				t.Fatalf("operation %d, %v: %v", n, nth, err)
			}
			if !hit {
				break
			}
		}
	}
}

// TestInitializeFileNotRemovable: if the file cannot be removed, an existing database works and
// there is a warning.
func TestInitializeFileNotRemovable(t *testing.T) {
	d := declaredNew(t)
	s, _ := mustOpen(t, testOptions(d))
	put(t, d, "/data/initialize", nil)
	d.Fail("remove", "initialize", syscall.EACCES)
	r, err := s.Recover(context.Background())
	if err != nil || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "remove it: ") {
		t.Errorf("%+v %v", r, err)
	}
}
