package inspect

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// SetAside sets the history of a stopped server aside: snapshots, logs and currentEpoch move to a
// directory beside version-2. acceptedEpoch stays unless it is damaged. [storage.RejoinName]
// prevents the server from voting until it has the history of a leader. That file has the epoch
// that the server promised, which is at least accepted and the epoch in every file name. SetAside
// returns the new paths of the files. After an error or a crash it can be called again.
func SetAside(fsys disk.FS, accepted int64, now time.Time, dirs ...string) (moved []string, err error) {
	list, release, err := lockData(fsys, dirs...)
	if err != nil {
		return nil, err
	}
	defer release()
	files, err := historyFiles(fsys, list)
	if err != nil {
		return nil, err
	}
	for _, path := range files {
		if kind, zxid := storage.ParseName(filepath.Base(path)); kind != storage.KindOther && zxid != 0 {
			accepted = max(accepted, zxid>>32, 1) // 0 would mean that there never was a history, see storage.RejoinName
		}
	}
	first := filepath.Join(list[0], storage.VersionDir)
	a := newArchiver(fsys, replaced.ByRejoin, now, storage.ReplacedInfo{Why: "zkctl server rejoin: to be copied from the leader"}, versionDirs(list)...)
	if err := storage.BeginRejoin(fsys, first, promisedEpoch(fsys, first, accepted)); err != nil {
		return nil, err
	}
	for _, path := range files {
		if err := a.move(path); err != nil {
			return a.Moved, fmt.Errorf("set %s aside: %w", path, err)
		}
	}
	return a.Moved, storage.EndRejoin(fsys, first)
}

// promisedEpoch returns the maximum of accepted, of currentEpoch, which is never above the promised
// epoch, and of the epoch of an interrupted rejoin.
func promisedEpoch(fsys disk.FS, dir string, accepted int64) int64 {
	for _, name := range append(storage.EpochNames(), storage.RejoinName, storage.RejoiningName) {
		if epoch, ok := storage.ReadEpoch(fsys, filepath.Join(dir, name)); ok {
			accepted = max(accepted, epoch)
		}
	}
	return accepted
}

// historyFiles lists the files of a server's history in the order in which they must be moved.
// currentEpoch is the first: without it, and with RejoinName, the server has no vote, whatever
// other files remain.
func historyFiles(fsys disk.FS, homes []string) ([]string, error) {
	var epochs, damaged, rest []string
	for _, home := range homes {
		dir := filepath.Join(home, storage.VersionDir)
		infos, err := fsys.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, in := range infos {
			path := filepath.Join(dir, in.Name)
			switch name := in.Name; {
			case in.Dir:
			case slices.Contains(storage.EpochNames(), name):
				epochs = append(epochs, path)
			case name == storage.AcceptedName:
				if _, ok := storage.ReadEpoch(fsys, path); !ok {
					damaged = append(damaged, path)
				}
			case name == storage.IntentName, name == storage.ReachedName, name == storage.MembersName, name == storage.OriginName, name == storage.OriginCopyName, strings.HasPrefix(name, "snapshot."), strings.HasPrefix(name, "log."), strings.HasPrefix(name, "partial."):
				rest = append(rest, path)
			}
		}
	}
	return slices.Concat(epochs, damaged, rest), nil
}
