package storage_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// A member that has served without a write, as after a restore, has epochs but no record of its logs.
func TestOnlyTheEpochsAreLeft(t *testing.T) {
	dir := t.TempDir()
	start := func(use func(*storage.Store, *storage.Recovered)) error {
		s, err := storage.Open(storage.Options{DataDir: dir, LogDir: dir, Member: true, NoAutoCreate: true})
		testutil.Must(t, err)
		defer func() { testutil.Must(t, s.Close()) }()
		r, err := s.Recover(t.Context())
		if err == nil {
			use(s, r)
		}
		return err
	}
	testutil.Must(t, start(func(s *storage.Store, _ *storage.Recovered) {
		testutil.Must(t, s.WriteEpochs(storage.Epochs{Accepted: 7, Current: 7}))
	}))
	testutil.Must(t, os.Remove(testutil.GlobOne(t, filepath.Join(dir, "version-2", "snapshot.*"))))
	if err := start(func(*storage.Store, *storage.Recovered) {}); !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("the start returns %v, want damage", err)
	}
	testutil.WriteFile(t, filepath.Join(dir, "initialize"), "", 0o600)
	testutil.Must(t, start(func(_ *storage.Store, r *storage.Recovered) {
		if r.HasEpochs || r.Rejoin {
			t.Errorf("a server that was declared new has the epochs %v, and Rejoin is %t", r.Epochs, r.Rejoin)
		}
	}))
}
