package inspect

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// ErrNoHistory is wrapped if a data directory has no usable history.
var ErrNoHistory = errors.New("no history")

// ForceNewEnsemble makes the history in a server's data directories that of a new ensemble. The
// server must be stopped. It then leads if every other voter can be reached and has no history, or
// has set it aside. Other servers with the former history are excluded. Only [storage.OriginName]
// changes, and the epochs of a restored history (see [storage.Store.Restore]).
func ForceNewEnsemble(fsys disk.FS, dirs ...string) error {
	list, release, err := lockData(fsys, dirs...)
	if err != nil {
		return err
	}
	defer release()
	if err := hasHistory(fsys, list); err != nil {
		return err
	}
	if err := storage.WriteOrigin(fsys, filepath.Join(list[0], storage.VersionDir), storage.Origin{Database: storage.NewDatabase(), Alone: true}); err != nil {
		return err
	}
	return storage.EndRestore(fsys, versionDirs(list)...)
}

// hasHistory returns an error if the directories have no transaction, or if the server has no vote.
func hasHistory(fsys disk.FS, homes []string) error {
	found := false
	for _, home := range homes {
		dir := filepath.Join(home, storage.VersionDir)
		infos, err := fsys.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, in := range infos {
			if in.Name == storage.RejoinName || in.Name == storage.RejoiningName {
				return fmt.Errorf("%w in %s: it was set aside, or never was there; this server can only copy it from another", ErrNoHistory, dir)
			}
			_, zxid := storage.ParseName(in.Name)
			found = found || zxid != 0
		}
	}
	if !found {
		return fmt.Errorf("%w in %s: there is no transaction", ErrNoHistory, filepath.Join(homes[0], storage.VersionDir))
	}
	return nil
}
