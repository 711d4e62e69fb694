package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/held"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A file is a snapshot or a log.
type file struct {
	path    string
	zxid    int64 // in its name
	written time.Time
}

// files are the snapshots and logs of a server, sorted by zxid. They stay open, so a purge does not affect the reader.
type files struct {
	*held.Files
	snapshots, logs []file
	record          logwalk.Record
}

// holdFiles opens the files of data directories, or of their version-2.
func holdFiles(fsys disk.FS, dirs []string) (*files, error) {
	f := &files{Files: held.On(fsys)}
	for _, dir := range dirs {
		if st, err := fsys.Stat(filepath.Join(dir, storage.VersionDir)); err == nil && st.Dir {
			dir = filepath.Join(dir, storage.VersionDir)
		}
		if err := f.hold(dir); err != nil {
			f.Close()
			return nil, err
		}
		if record, _ := storage.Recorded(fsys, dir); record.Path != "" { // without it, the other hosts confirm where epochs ended
			f.record = record
		}
	}
	if len(f.snapshots)+len(f.logs) == 0 {
		return nil, fmt.Errorf("there is no snapshot and no log in %q", dirs)
	}
	byZxid := func(a, b file) int { return cmp.Compare(a.zxid, b.zxid) }
	slices.SortStableFunc(f.snapshots, byZxid)
	slices.SortStableFunc(f.logs, byZxid)
	return f, nil
}

func (f *files) hold(dir string) error {
	infos, err := f.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, in := range infos {
		if in.Name == storage.IntentName || in.Name == storage.RejoiningName || in.Name == storage.FenceName {
			return fmt.Errorf("the files in %s are being replaced or are outdated: it has %s", dir, in.Name)
		}
		path := filepath.Join(dir, in.Name)
		kind, zxid := storage.ParseName(in.Name)
		if in.Dir || kind == storage.KindOther || f.Has(path) {
			continue
		}
		if found, err := f.Hold(path); err != nil {
			return err
		} else if !found {
			continue // it was purged just now
		}
		if kind == storage.KindSnapshot {
			f.snapshots = append(f.snapshots, file{path, zxid, in.ModTime})
		} else {
			f.logs = append(f.logs, file{path, zxid, in.ModTime})
		}
	}
	return nil
}

// errEnough ends the reading of logs early.
var errEnough = errors.New("enough was read")

// readLog calls visit with the records of a log. lost says why the file may have had more; it is "" at a clean end, and
// after a record that was torn by a crash or is being written.
func (f *files) readLog(ctx context.Context, log file, visit func(txn.Header, []byte) error) (lost string, err error) {
	l, err := storage.OpenLogOn(f, log.path)
	if err != nil {
		return "", err
	}
	defer l.Close()
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return "", ctx.Err()
		}
		rec, err := l.Next()
		if err != nil {
			return endOfLog(l, log, err)
		}
		h, err := txn.DecodeHeader(rec.Data)
		if err == nil {
			err = visit(h, rec.Data)
		}
		if err != nil {
			return "", err
		}
	}
}

func endOfLog(l *storage.LogReader, log file, end error) (lost string, err error) {
	var damage *storage.DamageError
	switch {
	case errors.Is(end, io.EOF):
		if lost, err = l.CheckEnd(); lost != "" {
			lost = fmt.Sprintf("%s has lost its end: %s", log.path, lost)
		}
		return lost, err
	case errors.As(end, &damage):
		if lost, err = l.CheckTorn(damage); lost != "" {
			lost = damage.Error()
		}
		return lost, err
	}
	return "", end
}

// walk calls visit with the transactions after a zxid, up to last or to the first gap. It returns the zxid that it reached.
func (f *files) walk(ctx context.Context, after, last int64, visit func(txn.Header, []byte) error) (int64, error) {
	w := logwalk.Walk{Logs: walkFiles(f.logs), Record: f.record, Goal: last, SkipEmpty: true}
	w.From(after)
	err := w.Run(func(i int) (int64, error) {
		if w.Last >= last {
			return 0, logwalk.ErrDone
		}
		var valid int64
		_, err := f.readLog(ctx, f.logs[i], func(h txn.Header, data []byte) error {
			valid += int64(len(data))
			if place, err := w.Take(h.Zxid); place != logwalk.Next {
				return err
			}
			return visit(h, data)
		})
		return valid, err
	})
	if errors.Is(err, logwalk.ErrCorrupt) {
		err = nil
	}
	return w.Last, err
}

func walkFiles(files []file) (list []logwalk.File) {
	return lists.Map(files, func(f file) logwalk.File { return logwalk.File{Path: f.path, Zxid: f.zxid} })
}
