package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// CutOptions configure Cut.
type CutOptions struct {
	Zxid   Zxid     // the last transaction to keep
	Dirs   []string // dataDir, and dataLogDir if it differs
	DryRun bool
	Now    time.Time // for the name of the directory with the former files
	FS     disk.FS   // nil means that of the operating system
}

// CutReport is the result of Cut.
type CutReport struct {
	Zxid      Zxid     `json:"zxid"` // the last remaining one
	DryRun    bool     `json:"dry_run"`
	Snapshots int      `json:"snapshots"` // set aside
	Logs      int      `json:"logs"`      // set aside completely
	Shortened string   `json:"shortened"` // the log file that now ends with Zxid; "" if none was shortened
	Lost      int64    `json:"lost"`      // number of transactions after Zxid
	Aside     []string `json:"aside"`     // the former files; moving them back undoes the cut
}

// Cut removes everything after a zxid from the logs and snapshots in the data directory of a
// stopped server. It deletes nothing, but sets the former files aside. It returns an error and
// changes nothing unless the remaining files lead to exactly that zxid.
func Cut(ctx context.Context, o CutOptions) (*CutReport, error) {
	fsys := cmp.Or[disk.FS](o.FS, disk.OS{})
	dirs, release, err := lockData(fsys, o.Dirs...)
	if err != nil {
		return nil, err
	}
	defer release()
	files, err := findOn(fsys, storage.KindOther, dirs...)
	if err != nil {
		return nil, err
	}
	if err := checkNoIntent(fsys, files); err != nil {
		return nil, err
	}
	p, err := planCut(ctx, fsys, files, o.Zxid)
	if err != nil {
		return nil, err
	}
	r := &CutReport{Zxid: o.Zxid, DryRun: o.DryRun, Snapshots: len(p.snapshots), Logs: len(p.logs), Shortened: p.shorten, Lost: p.lost, Aside: []string{}}
	if o.DryRun {
		return r, nil
	}
	p.dirs = versionDirs(dirs)
	a := newArchiver(fsys, replaced.ByCut, o.Now, storage.ReplacedInfo{Why: fmt.Sprintf("zkctl txnlog cut --zxid %v", o.Zxid), After: int64(o.Zxid)}, p.dirs...)
	err = p.execute(a, o.Zxid)
	r.Aside = append(r.Aside, a.Moved...)
	return r, err
}

// checkNoIntent returns an error if the next start of a server would complete an interrupted change
// of the files.
func checkNoIntent(fsys disk.FS, files Files) error {
	for _, path := range append(files.Snapshots, files.Logs...) {
		at := filepath.Join(filepath.Dir(path), storage.IntentName)
		if _, err := fsys.Stat(at); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s exists: a truncation was interrupted, and the server's next start completes it; start the server once before", at)
		}
	}
	return nil
}

// cutPlan lists the changes, in their order.
type cutPlan struct {
	snapshots []string // newest first
	logs      []string // newest first
	shorten   string
	before    []string // files that lead up to the cut and stay
	lost      int64
	dirs      []string // the version-2 directories
}

func planCut(ctx context.Context, fsys disk.FS, files Files, zxid Zxid) (*cutPlan, error) {
	p := &cutPlan{}
	for i := len(files.Snapshots) - 1; i >= 0; i-- {
		if parseFile(files.Snapshots[i]).zxid > int64(zxid) {
			p.snapshots = append(p.snapshots, files.Snapshots[i])
		}
	}
	c := chain{fs: fsys, goal: int64(zxid)}
	if err := c.follow(ctx, files); err != nil {
		return nil, fmt.Errorf("cannot cut after %v: %w", zxid, err)
	}
	if c.snapshot != "" {
		p.before = append(p.before, c.snapshot)
	}
	for i := len(files.Logs) - 1; i >= 0; i-- {
		path := files.Logs[i]
		before, after, dirty, err := countRecords(ctx, fsys, path, int64(zxid))
		switch {
		case err != nil:
			return nil, err
		case before == 0 && (after > 0 || dirty || parseFile(path).zxid > int64(zxid)):
			p.logs = append(p.logs, path)
		case after == 0 && !dirty:
			if i == len(files.Logs)-1 || parseFile(files.Logs[i+1]).zxid > c.base+1 {
				p.before = append(p.before, path)
			}
		default:
			if p.shorten != "" {
				return nil, fmt.Errorf("both %s and %s go beyond %v: these logs do not form one history", path, p.shorten, zxid)
			}
			p.shorten = path
		}
		p.lost += after
	}
	return p, nil
}

// countRecords counts a file's transactions up to zxid and after it. dirty is true if the last
// valid one is followed by damage.
func countRecords(ctx context.Context, fsys disk.FS, path string, zxid int64) (before, after int64, dirty bool, err error) {
	err = eachRecordOn(ctx, fsys, path, func(_ int64, rec storage.Record) error {
		if rec.Zxid <= zxid {
			before++
		} else {
			after++
		}
		return nil
	})
	if errors.Is(err, storage.ErrCorrupt) {
		return before, after, true, nil
	}
	return before, after, false, err
}

// execute makes the changes. After an interruption at any point, the remaining files form a history
// that ends between zxid and the former end.
func (p *cutPlan) execute(a *archiver, zxid Zxid) error {
	short := ""
	if p.shorten != "" {
		short = filepath.Join(filepath.Dir(p.shorten), "partial."+filepath.Base(p.shorten))
		_ = a.fs.Remove(short) // from an earlier attempt; CopyLog fails if it still exists
		if _, err := storage.CopyLog(a.fs, p.shorten, short, int64(zxid)); err != nil {
			return err
		}
	}
	if err := p.removeReached(a.fs); err != nil {
		return err
	}
	if len(p.snapshots)+len(p.logs) > 0 || short != "" {
		for _, path := range p.before {
			if err := a.link(path); err != nil {
				return err
			}
		}
	}
	for _, path := range append(p.snapshots, p.logs...) {
		if err := a.move(path); err != nil {
			return fmt.Errorf("set %s aside: %w", path, err)
		}
	}
	if short == "" {
		return nil
	}
	to, err := a.prepare(p.shorten)
	if err == nil {
		err = a.fs.Link(p.shorten, to) // a link, so that the log exists at any time
	}
	if err == nil {
		err = a.fs.SyncDir(filepath.Dir(to))
	}
	if err == nil {
		err = a.fs.Rename(short, p.shorten)
	}
	if err != nil {
		return fmt.Errorf("shorten %s: %w", p.shorten, err)
	}
	return a.moved(p.shorten, to)
}

// removeReached removes the files that say that the removed history must exist.
func (p *cutPlan) removeReached(fsys disk.FS) error {
	for _, dir := range p.dirs {
		err := fsys.Remove(filepath.Join(dir, storage.ReachedName))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err = errors.Join(err, fsys.SyncDir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// chain checks whether snapshots and logs lead to a zxid.
type chain struct {
	fs       disk.FS
	goal     int64
	snapshot string // the first file; "" if the history begins with the log
	base     int64  // zxid of the snapshot
}

func (c *chain) follow(ctx context.Context, files Files) error {
	record, _ := files.recorded(c.fs) // a cut is the last resort for damaged files
	w := logwalk.Walk{Logs: walkFiles(files.Logs), Record: record, Goal: c.goal}
	err := w.Start(walkFiles(files.Snapshots), func(f logwalk.File) error { return storage.VerifySnapshotOn(c.fs, f.Path) })
	if err != nil {
		return err
	}
	c.snapshot, c.base = w.Base.Path, w.Base.Zxid
	err = w.Run(func(i int) (int64, error) {
		l, err := storage.OpenLogOn(c.fs, files.Logs[i])
		if err != nil {
			return 0, err
		}
		defer func() { _ = l.Close() }() // it was only read
		err = eachRecordOf(ctx, l, func(_ int64, rec storage.Record) error {
			_, err := w.Take(rec.Zxid)
			return err
		})
		if errors.As(err, new(*storage.DamageError)) { // records lost by damage are found as a gap
			err = nil
		}
		return l.Offset(), err
	})
	switch {
	case err != nil:
		return err
	case !w.Begun:
		return errors.New("there is no whole snapshot up to it, and no log from the start")
	case w.Last != c.goal:
		return fmt.Errorf("snapshots and logs lead to %v only; cut there, or at an earlier zxid that zkctl txnlog dump shows", Zxid(w.Last))
	}
	return nil
}
