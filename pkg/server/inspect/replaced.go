package inspect

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// Replaced is a history that was set aside: see [replaced.Name].
type Replaced struct {
	Name  string    `json:"name"`  // of its directories
	Dirs  []string  `json:"dirs"`  // one, or two if dataLogDir differs from dataDir
	When  time.Time `json:"when"`  // time of the replacement
	Why   string    `json:"why"`   // "" if unknown
	After Zxid      `json:"after"` // the replaced transactions come after it
	Last  Zxid      `json:"last"`  // the end of the history
	Files int       `json:"files"` // snapshots and logs
	Bytes int64     `json:"bytes"` // of all files; some may also be linked in version-2
	Error string    `json:"error"` // why its description cannot be read, or ""
}

// ListReplaced lists the histories that were set aside beside the version-2 of data directories,
// oldest first.
func ListReplaced(fsys disk.FS, dirs ...string) ([]Replaced, error) {
	list, err := dataDirs(fsys, dirs...)
	if err != nil {
		return nil, err
	}
	out := []Replaced{}
	for _, home := range list {
		infos, err := fsys.ReadDir(home)
		if err != nil {
			return nil, err
		}
		for _, in := range infos {
			word, when, ok := replaced.Parse(in.Name)
			if !ok || !in.Dir {
				continue
			}
			at := slices.IndexFunc(out, func(r Replaced) bool { return r.Name == in.Name })
			if at < 0 {
				at = len(out)
				out = append(out, Replaced{Name: in.Name, When: when, Why: defaultReason(word)})
			}
			if err := out[at].add(fsys, filepath.Join(home, in.Name)); err != nil {
				return nil, err
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Replaced) int { return a.When.Compare(b.When) })
	return out, nil
}

// defaultReason returns the reason for a directory without a description.
func defaultReason(word string) string {
	switch word {
	case replaced.ByRejoin:
		return "zkctl server rejoin"
	case replaced.ByCut:
		return "zkctl txnlog cut"
	}
	return ""
}

// add adds one of the directories.
func (r *Replaced) add(fsys disk.FS, dir string) error {
	infos, err := fsys.ReadDir(dir)
	if err != nil {
		return err
	}
	r.Dirs = append(r.Dirs, dir)
	for _, in := range infos {
		if kind, _ := storage.ParseName(in.Name); kind != storage.KindOther {
			r.Files++
		}
		r.Bytes += in.Size
	}
	info, found, err := storage.ReadReplacedInfo(fsys, dir)
	switch {
	case err != nil:
		r.Error = err.Error()
	case found:
		r.Why, r.After, r.Last = info.Why, Zxid(info.After), Zxid(info.Last)
		return nil
	}
	r.Last = max(r.Last, Zxid(storage.LastZxid(fsys, dir)))
	return nil
}

// RestoreOptions configure Restore.
type RestoreOptions struct {
	Name    string // of the history to restore
	DataDir string
	LogDir  string // dataLogDir; "" means DataDir
	Member  bool   // of an ensemble: see [storage.Store.Restore]
	// TrustEmpty is snapshot.trust.empty.
	TrustEmpty bool
	Logger     *slog.Logger
	FS         disk.FS // nil means that of the operating system
}

// RestoreReport is the result of Restore.
type RestoreReport struct {
	Name   string `json:"name"`   // of the restored history
	Last   Zxid   `json:"last"`   // the end of the history now
	Former string `json:"former"` // the directory with the history that it replaced; restoring that undoes it
	// Foreign is true if the other servers of the ensemble do not have that history. This server
	// then does not start as a member.
	Foreign bool `json:"foreign"`
}

// Restore restores a history that was set aside, and sets the present one aside. The server must be
// stopped. It changes nothing unless the files lead to the end of that history. After an error or a
// crash it can be called again.
func Restore(ctx context.Context, o RestoreOptions) (*RestoreReport, error) {
	options, err := o.storeOptions()
	if err != nil {
		return nil, err
	}
	s, err := storage.Open(options)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	former, err := s.Restore(o.Name, o.Member)
	if err != nil {
		return nil, err
	}
	r, err := s.Recover(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s was restored, but a server cannot start with it: %w; restore %s to undo that", o.Name, err, former)
	}
	return &RestoreReport{Name: o.Name, Last: Zxid(r.LastZxid), Former: former, Foreign: o.Member && r.EpochsErr != nil}, nil
}

// storeOptions returns how to open the store, unless a server uses its directories.
func (o RestoreOptions) storeOptions() (storage.Options, error) {
	options := storage.Options{
		DataDir: o.DataDir, LogDir: cmp.Or(o.LogDir, o.DataDir), ForceSync: true, TrustEmpty: o.TrustEmpty, NoMakeDirs: true,
		Member: o.Member, FS: cmp.Or[disk.FS](o.FS, disk.OS{}), Logger: o.Logger,
	}
	release, err := lockDirs(options.FS, o.homes())
	if err == nil {
		release() // the store takes the locks itself
	}
	return options, err
}

// homes returns dataDir, and dataLogDir if it differs.
func (o RestoreOptions) homes() []string {
	return slices.Compact([]string{o.DataDir, cmp.Or(o.LogDir, o.DataDir)})
}
