package purge

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
)

// MinKeep is the minimum number of snapshots that a purge keeps, as with Apache ZooKeeper.
const MinKeep = 3

// ErrKeep means that fewer snapshots than [MinKeep] were requested.
var ErrKeep = errors.New("too few snapshots to keep")

// Job is a purge of one server's directories. Its methods do not modify it, so it can be used from
// many goroutines.
type Job struct {
	DataDir string // as in zoo.cfg, the directory above version-2
	LogDir  string // dataLogDir of zoo.cfg; "" means DataDir
	Keep    int    // number of valid snapshots to keep, at least MinKeep
	// KeepFor also keeps what is needed for the state at any time that is at most so long ago.
	KeepFor time.Duration
	// Check reads a complete snapshot, as a server would load it, and returns an error if it is
	// invalid. If Check is nil, only the first and last bytes are checked, as by Apache ZooKeeper.
	Check func(path string) error
	// Replaced are the limits for replaced histories beside version-2. If it is nil, none is
	// removed.
	Replaced *Limits
	// NoWait returns ErrLocked immediately if another purge of DataDir is running, instead of
	// waiting for it.
	NoWait bool

	evenOpen bool // see GiveUp
	// around, if set, executes each removal of a file and each sync of a directory. Tests use it to
	// make them fail.
	around func(op, name string, act func() error) error
	// statfs, if set, returns the free space and the size of a file system.
	statfs func(dir string) (free, size int64, err error)
}

func (j Job) step(op, name string, act func() error) error {
	if j.around == nil {
		return act()
	}
	return j.around(op, name, act)
}

// Rejected is an invalid snapshot, with the reason.
type Rejected struct {
	File
	Err error
}

// Plan lists the changes of a purge.
type Plan struct {
	Keep   []File     // the valid snapshots to keep, and the logs since the oldest of them; oldest first
	Remove []File     // in the order of removal
	Broken []Rejected // invalid snapshots; they stay, because they are newer than the oldest one to keep
	Others []string   // paths of other files in version-2
	// Nothing is the reason why Remove is empty, or "".
	Nothing string

	Replaced []Replaced // the replaced histories to remove, oldest first
	Aside    []Replaced // the replaced histories that stay
	Busy     string     // why none of them may be removed now, or ""
}

// Bytes returns the disk space that the plan frees.
func (p Plan) Bytes() int64 {
	var n int64
	for _, f := range p.Remove {
		n += f.Disk
	}
	return n
}

// Plan reads the directories and decides which files to remove. It changes nothing and takes no
// lock. After an error about replaced histories the rest of the plan is valid.
func (j Job) Plan() (Plan, error) {
	if j.Keep < MinKeep {
		return Plan{}, fmt.Errorf("keep %d: %w, the minimum is %d", j.Keep, ErrKeep, MinKeep)
	}
	var p Plan
	snapshots, logs, err := j.collect(&p)
	if err != nil {
		return Plan{}, err
	}
	p.choose(filepath.Join(j.DataDir, versionDir), j.Keep, snapshots, logs, func(f File) error { return j.test(f.Path) })
	j.keepHistory(&p, snapshots, logs)
	err = j.planReplaced(&p)
	return p, err
}

// keepHistory takes the files that KeepFor needs out of the removals of a plan. These begin with the newest valid snapshot
// that was complete KeepFor ago. The snapshots after it are not read.
func (j Job) keepHistory(p *Plan, snapshots, logs []File) {
	if j.KeepFor <= 0 || len(p.Remove) == 0 {
		return
	}
	since := time.Now().Add(-j.KeepFor)
	old := func(f File) bool { return !f.info.ModTime().After(since) }
	kept, _ := split(p.Keep, Snapshot)
	older, _ := split(p.Remove, Snapshot)
	reaches := old(kept[0])
	for _, f := range slices.Backward(older) {
		if reaches {
			break
		}
		if old(f) {
			if err := j.test(f.Path); err != nil {
				p.Broken = slices.Insert(p.Broken, 0, Rejected{f, err})
				continue
			}
			reaches = true
		} else if quickTest(f.Path) != nil {
			continue // it stays, but nothing depends on it
		}
		kept = slices.Insert(kept, 0, f)
	}
	p.Remove = nil
	if p.divide(kept, snapshots, logs); !reaches {
		p.Keep, p.Remove = slices.Concat(kept, logs), nil
	}
	if len(p.Remove) == 0 {
		p.Nothing = "all files are needed for the history of " + humanize.Duration(j.KeepFor)
	}
}

// Choose applies the rule of the package comment to files that are not in a local directory; dir is
// used in messages. keep is the number of valid snapshots to keep, at least [MinKeep]. Both lists
// are sorted by zxid. The result lists the files in the order in which they must be removed.
func Choose(dir string, keep int, snapshots, logs []File, test func(File) error) Plan {
	var p Plan
	p.choose(dir, max(keep, MinKeep), snapshots, logs, test)
	return p
}

func (p *Plan) choose(dir string, keep int, snapshots, logs []File, test func(File) error) {
	valid := p.pickValid(keep, snapshots, test)
	if len(valid) < keep {
		p.Keep = append(slices.Clone(valid), logs...)
		p.Nothing = fmt.Sprintf("%d valid snapshots in %s, and %d are to be kept", len(valid), dir, keep)
		return
	}
	p.divide(valid, snapshots, logs)
	if len(p.Remove) == 0 {
		p.Nothing = fmt.Sprintf("nothing is older than the %d snapshots to be kept and their logs", keep)
	}
}

func (j Job) logDir() string {
	return cmp.Or(j.LogDir, j.DataDir)
}

// collect lists the snapshots in DataDir and the logs in LogDir. If these differ, it ignores logs
// in DataDir and snapshots in LogDir.
func (j Job) collect(p *Plan) (snapshots, logs []File, err error) {
	inData, others, err := list(j.DataDir)
	if err != nil {
		return nil, nil, err
	}
	p.Others = others
	snapshots, misplaced := split(inData, Snapshot)
	if filepath.Clean(j.logDir()) == filepath.Clean(j.DataDir) {
		logs, _ = split(inData, Log)
		return snapshots, logs, nil
	}
	inLog, others, err := list(j.logDir())
	if err != nil {
		return nil, nil, err
	}
	logs, misplacedToo := split(inLog, Log)
	p.Others = slices.Concat(p.Others, misplaced, others, misplacedToo)
	return snapshots, logs, nil
}

func list(dir string) ([]File, []string, error) {
	files, others, err := scan(filepath.Join(dir, versionDir))
	if errors.Is(err, fs.ErrNotExist) {
		advice := "is this the directory that zoo.cfg names, and has a server run there?"
		if filepath.Base(dir) == versionDir {
			advice = "name the directory above " + versionDir
		}
		return nil, nil, fmt.Errorf("purge %s: %w; %s", dir, err, advice)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("purge %s: %w", dir, err)
	}
	return files, others, nil
}

// pickValid returns the newest valid snapshots, at most keep; oldest first.
func (p *Plan) pickValid(keep int, snapshots []File, test func(File) error) []File {
	var valid []File
	for _, f := range slices.Backward(snapshots) {
		if len(valid) == keep {
			break
		}
		if err := test(f); err != nil {
			p.Broken = append(p.Broken, Rejected{f, err})
			continue
		}
		valid = append(valid, f)
	}
	slices.Reverse(valid)
	slices.Reverse(p.Broken)
	return valid
}

func (j Job) test(path string) error {
	if err := quickTest(path); err != nil || j.Check == nil {
		return err
	}
	return j.Check(path)
}

// divide applies the rule of the package comment.
func (p *Plan) divide(valid, snapshots, logs []File) {
	oldest := valid[0].Zxid
	p.Remove = append(p.Remove, lists.Filter(snapshots, func(f File) bool { return f.Zxid < oldest })...)
	var first uint64 // the log with the transaction after the oldest snapshot
	for _, f := range logs {
		if f.Zxid <= oldest {
			first = f.Zxid
		}
	}
	p.Keep = slices.Clone(valid)
	for _, f := range logs {
		if f.Zxid < first {
			p.Remove = append(p.Remove, f)
		} else {
			p.Keep = append(p.Keep, f)
		}
	}
}
