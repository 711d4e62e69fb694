package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// RestoreSnapshot replaces the history of a stopped server by a snapshot, which it moves. The present history is set
// aside like in [Restore]. After an error or a crash it can be called again, with the snapshot from its source. A server
// does not start as a member of an ensemble before the replacement is complete.
//
// All members that are to start with this snapshot must get the same number for their history, and every restore needs
// another one. With 0, the server starts a new ensemble as after [NewHistory].
func RestoreSnapshot(ctx context.Context, o RestoreOptions, snapshot, why string, history uint64) (*RestoreReport, error) {
	fsys, homes := cmp.Or[disk.FS](o.FS, disk.OS{}), o.homes()
	if kind, zxid := storage.ParseName(filepath.Base(snapshot)); kind != storage.KindSnapshot || zxid == 0 {
		return nil, fmt.Errorf("%w in %s", ErrNoHistory, snapshot)
	}
	// A history that was set aside can be restored safely, so this makes one of the snapshot.
	o.Name = newName(fsys, homes)
	dir := filepath.Join(o.DataDir, o.Name)
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	_, zxid := storage.ParseName(filepath.Base(snapshot))
	if err := storage.WriteReplacedInfo(fsys, dir, storage.ReplacedInfo{Why: why, Last: zxid}); err != nil {
		return nil, err
	}
	if o.Member {
		origin := storage.Origin{Database: history}
		if history == 0 {
			origin = storage.Origin{Database: storage.NewDatabase(), Alone: true}
		}
		if err := storage.WriteOrigin(fsys, dir, origin); err != nil {
			return nil, err
		}
	}
	if err := storage.Move(fsys, snapshot, filepath.Join(dir, filepath.Base(snapshot))); err != nil {
		return nil, err
	}
	if err := errors.Join(fsys.SyncDir(dir), fsys.SyncDir(o.DataDir)); err != nil {
		return nil, err
	}
	r, err := Restore(ctx, o)
	if err != nil {
		return nil, err
	}
	r.Foreign = false
	if err := storage.EndRestore(fsys, versionDirs(homes)...); err != nil {
		return r, err
	}
	return r, explain(fsys, homes, r.Former, why+" was restored")
}

// newName returns the name of a directory for replaced data that does not exist yet.
func newName(fsys disk.FS, homes []string) string {
	for now := time.Now(); ; now = now.Add(time.Millisecond) {
		name := replaced.Name(replaced.ByServer, now)
		if !slices.ContainsFunc(homes, func(home string) bool {
			_, err := fsys.Stat(filepath.Join(home, name))
			return err == nil
		}) {
			return name
		}
	}
}

// explain changes the reason in the descriptions of a history that was set aside.
func explain(fsys disk.FS, homes []string, name, why string) error {
	for _, home := range homes {
		dir := filepath.Join(home, name)
		about, found, err := storage.ReadReplacedInfo(fsys, dir)
		if err != nil || !found {
			continue // the reason is only for people
		}
		about.Why = why
		if err := storage.WriteReplacedInfo(fsys, dir, about); err != nil {
			return err
		}
	}
	return nil
}
