package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// Limits are the maximum age and size of replaced histories beside version-2.
type Limits struct {
	Age   time.Duration // older ones are removed
	Bytes int64         // of disk space for all of them; above that the oldest ones are removed
}

// DefaultLimits returns a week and 10 GiB.
func DefaultLimits() Limits { return Limits{Age: 7 * 24 * time.Hour, Bytes: 10 << 30} }

// freeEnough is the maximum free space, in bytes, that the limits preserve on a file system. It is
// less on small ones: a tenth of the size.
const freeEnough = 10 << 30

// Replaced is a history that was set aside by a server that truncated it or copied a leader's
// state, or by a command.
type Replaced struct {
	Name string    // of its directories: the operation and the time
	When time.Time // from the name
	Dirs []string  // one, or two if LogDir differs from DataDir
	// Disk is the number of bytes that removing it frees. It excludes files that are also linked in
	// version-2 or in a newer one.
	Disk   int64
	Reason string // why it is removed, or why it stays although it exceeds a limit

	files   []os.FileInfo
	devices []uint64 // of the directory of each file
	foreign string   // a name in it that no server writes
}

func (j Job) homes() []string {
	if filepath.Clean(j.logDir()) == filepath.Clean(j.DataDir) {
		return []string{j.DataDir}
	}
	return []string{j.DataDir, j.logDir()}
}

// planReplaced decides which replaced histories to remove.
func (j Job) planReplaced(p *Plan) error {
	if j.Replaced == nil {
		return nil
	}
	list, err := listReplaced(j.homes())
	if err != nil || len(list) == 0 {
		return err
	}
	// After listing, because later histories are not in the list.
	if p.Busy, err = j.busy(); err != nil {
		return err
	}
	short, err := j.shortOfRoom()
	if err != nil {
		return err
	}
	p.Replaced, p.Aside = j.Replaced.choose(list, time.Now(), short, p.Busy)
	return nil
}

// busy returns the reason why no replaced history may be removed now, or "".
func (j Job) busy() (string, error) {
	for _, f := range []struct{ name, reason string }{
		{"zkctl.intent", "the history is being replaced"},
		{"zkctl.rejoining", "zkctl server rejoin was interrupted"},
		{"zkctl.rejoin", "this server has not yet followed a leader since"},
	} {
		_, err := os.Lstat(filepath.Join(j.DataDir, versionDir, f.name))
		if err == nil {
			return f.reason, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("purge: %w", err)
		}
	}
	return "", nil
}

// choose divides a list, which is sorted by age, oldest first. A history younger than the limit
// stays if there is enough space. The newest and the largest one stay in any case, so that a later
// small one cannot displace all data that a server had.
func (l Limits) choose(list []Replaced, now time.Time, short int64, busy string) (remove, stay []Replaced) {
	total := int64(0)
	largest := 0
	for i, r := range list {
		total += r.Disk
		if r.Disk >= list[largest].Disk {
			largest = i
		}
	}
	for i, r := range list {
		over := ""
		switch {
		case now.Sub(r.When) >= l.Age:
			over = fmt.Sprintf("it is older than %v", l.Age)
		case total > l.Bytes:
			over = fmt.Sprintf("all of it takes more than %d bytes", l.Bytes)
		case short > 0:
			over = "the disk is nearly full"
		}
		switch {
		case over == "":
		case busy != "":
			r.Reason = busy
		case r.foreign != "":
			r.Reason = "it holds " + r.foreign + ", which no server made"
		case now.Sub(r.When) < l.Age && (i == largest || i == len(list)-1):
			r.Reason = "the newest and the largest stay until they are old"
		default:
			r.Reason = over
			remove = append(remove, r)
			total -= r.Disk
			short -= r.Disk
			continue
		}
		stay = append(stay, r)
	}
	return remove, stay
}

// shortOfRoom returns how many bytes must be freed until the file systems have enough free space.
func (j Job) shortOfRoom() (int64, error) {
	short := int64(0)
	for _, home := range j.homes() {
		free, size, err := j.room(home)
		if err != nil {
			return 0, fmt.Errorf("purge: room in %s: %w", home, err)
		}
		short = max(short, min(size/10, freeEnough)-free)
	}
	return short, nil
}

func (j Job) room(dir string) (free, size int64, err error) {
	if j.statfs != nil {
		return j.statfs(dir)
	}
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), nil
}

// listReplaced lists the replaced histories, oldest first.
func listReplaced(homes []string) ([]Replaced, error) {
	var list []Replaced
	for _, home := range homes {
		entries, err := os.ReadDir(home)
		if err != nil {
			return nil, fmt.Errorf("purge: %w", err)
		}
		for _, e := range entries {
			_, when, ok := replaced.Parse(e.Name())
			if !ok || !e.IsDir() {
				continue
			}
			i := slices.IndexFunc(list, func(r Replaced) bool { return r.Name == e.Name() })
			if i < 0 {
				i = len(list)
				list = append(list, Replaced{Name: e.Name(), When: when})
			}
			if err := list[i].add(filepath.Join(home, e.Name())); err != nil {
				return nil, fmt.Errorf("purge: %w", err)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Replaced) int { return cmp.Or(a.When.Compare(b.When), cmp.Compare(a.Name, b.Name)) })
	measure(list)
	return list, nil
}

func (r *Replaced) add(dir string) error {
	r.Dirs = append(r.Dirs, dir)
	device := DeviceOf(dir)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() || !fromServer(e.Name()) {
			r.foreign = filepath.Join(dir, e.Name())
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // another purge has removed it
		}
		if err != nil {
			return err
		}
		r.files, r.devices = append(r.files, info), append(r.devices, device)
	}
	return nil
}

// fromServer reports whether a file name is one that is set aside.
func fromServer(name string) bool {
	_, _, ok := ParseName(name)
	return ok || strings.HasPrefix(name, "partial.") || strings.HasPrefix(name, "zkctl.") ||
		slices.Contains([]string{"acceptedEpoch", "currentEpoch", "currentEpoch.tmp", "updatingEpoch"}, name)
}

// inode identifies a file that may have several names.
type inode struct{ dev, ino uint64 }

func inodeOf(info fs.FileInfo) (id inode, links uint64) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return inode{uint64(st.Dev), st.Ino}, uint64(st.Nlink)
	}
	return inode{}, 1
}

// measure sets the Disk sizes, assuming that the oldest histories are removed first. A file counts
// for the newest history that has it, and not at all if it is linked elsewhere.
func measure(list []Replaced) {
	names := map[inode]uint64{}
	for _, r := range list {
		for _, f := range r.files {
			id, _ := inodeOf(f)
			names[id]++
		}
	}
	for i := range slices.Backward(list) {
		for _, f := range list[i].files {
			id, links := inodeOf(f)
			if links <= names[id] {
				list[i].Disk += onDisk(f)
				names[id] = 0 // counted
			}
		}
	}
}

// removeReplaced removes the replaced histories of the plan, one after the other.
func (j Job) removeReplaced(ctx context.Context, p Plan, r *Result) error {
	var errs []error
	for _, set := range p.Replaced {
		if err := ctx.Err(); err != nil {
			errs = append(errs, fmt.Errorf("purge stopped before %s: %w", set.Dirs[0], context.Cause(ctx)))
			break
		}
		if busy, err := j.busy(); busy != "" || err != nil {
			errs = append(errs, err)
			break // a restore began in the meantime
		}
		err := j.removeSet(set)
		errs = append(errs, err)
		if err == nil {
			r.Replaced = append(r.Replaced, set)
		}
	}
	return errors.Join(errs...)
}

// removeSet removes the directories of one history. The file with its description is removed last.
func (j Job) removeSet(set Replaced) error {
	for _, dir := range set.Dirs {
		home, err := os.OpenRoot(filepath.Dir(dir))
		if err != nil {
			return fmt.Errorf("purge: %w", err)
		}
		err = j.removeDir(home, set.Name, dir)
		home.Close()
		if err != nil {
			return fmt.Errorf("purge %s: %w; check who owns it", dir, err)
		}
	}
	return nil
}

func (j Job) removeDir(home *os.Root, name, dir string) error {
	entries, err := fs.ReadDir(home.FS(), name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b fs.DirEntry) int {
		return cmp.Compare(strings.Count(a.Name(), "zkctl."), strings.Count(b.Name(), "zkctl."))
	})
	for _, e := range entries {
		if !fromServer(e.Name()) || !e.Type().IsRegular() {
			return fmt.Errorf("%s was not made by a server", e.Name())
		}
		if err := j.step("remove", filepath.Join(dir, e.Name()), func() error { return home.Remove(filepath.Join(name, e.Name())) }); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := j.step("remove", dir, func() error { return home.Remove(name) }); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
