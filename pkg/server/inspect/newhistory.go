package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// ErrNoHistory is wrapped if a data directory has no usable history.
var ErrNoHistory = errors.New("no history")

// NewHistory makes the data of a stopped server those of a new ensemble. The server then leads if
// every other voter can be reached and has no history, or has set it aside. Other servers with the
// former history are excluded.
//
// It replaces the history by one snapshot in a
// later epoch, without sessions and without a member list. The server can then start with any
// members, or standalone. The former files are set aside. The znodes are in version-2 at all times,
// and after an error or a crash it can be called again. o.Name and o.Member are not used.
func NewHistory(ctx context.Context, o RestoreOptions, next int64) error {
	options, err := o.storeOptions()
	if err != nil {
		return err
	}
	if !hasFiles(options.FS, o.homes()) {
		return fmt.Errorf("%w in %s: there is no snapshot and no log", ErrNoHistory, o.DataDir)
	}
	options.Member, options.Tree = true, treeOptions()
	s, err := storage.Open(options)
	if err != nil {
		return err
	}
	defer s.Close()
	r, err := s.Recover(ctx)
	if err != nil {
		return err
	}
	if r.Rejoin {
		return fmt.Errorf("%w in %s: it was set aside, or never was there; this server can only copy it from another", ErrNoHistory, o.DataDir)
	}
	// The number changes first: with the later epoch and its former number, this server would win
	// an election against former members that have more.
	if err := s.KeepOrigin(storage.Origin{Database: storage.NewDatabase(), Alone: true}); err != nil {
		return err
	}
	if err := s.WriteEpochs(storage.Epochs{Accepted: next, Current: next}); err != nil {
		return err
	}
	t := r.Tree
	t.SetLastZxid(max(epoch.FirstZxid(next), r.LastZxid+1))
	t.KillSessions()
	t.SetConfig([]byte{}, 0, 0)
	digest := t.Digest()
	if err := s.Install(t.Snapshot(), &digest); err != nil {
		return err
	}
	return s.KeepMembers(storage.Members{})
}

// hasFiles reports whether the data directories have a snapshot or a log.
func hasFiles(fsys disk.FS, homes []string) bool {
	return slices.ContainsFunc(versionDirs(homes), func(dir string) bool {
		snaps, logs, _ := storage.List(fsys, dir)
		return len(snaps)+len(logs) > 0
	})
}
