package storage

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// A server whose files are gone cannot always write them again: under systemd it may not create
// directories, and does not see new ones. So it sends its state to another process, as one line of
// JSON and a snapshot.

// ErrOtherDisk means that a data directory's path leads to another file system than it did before.
var ErrOtherDisk = errors.New("is not on the file system that had the data")

// rescueHead is the line before the snapshot.
type rescueHead struct {
	Zxid  int64        `json:"zxid"`
	Homes []rescueHome `json:"homes"` // dataDir, and dataLogDir if that is another one
	Files []rescueFile `json:"files"`
}

type rescueHome struct {
	Path   string `json:"path"`
	Device uint64 `json:"device"` // of its version-2
}

type rescueFile struct {
	Name string      `json:"name"` // relative to its home
	Home int         `json:"home"` // index in Homes
	Mode fs.FileMode `json:"mode"`
	Data []byte      `json:"data"`
}

// EncodeSnapshot writes the contents of a snapshot file to w. See [Store.WriteSnapshot] for digest.
func EncodeSnapshot(w io.Writer, snap Snapshotter, digest *uint64) error {
	return writeSnapshot(&sumWriter{w: w, sum: adler32.New()}, snap, digest)
}

// SendRescue writes a tree and the copies of the small files to w, for [ReadRescue]. The Store must
// be watched, and nothing may write to it any more.
func (s *Store) SendRescue(w io.Writer, snap Snapshotter, digest *uint64) error {
	head := rescueHead{Zxid: snap.Zxid()}
	for _, d := range s.watch.dirs {
		home, err := filepath.Abs(filepath.Dir(d.path))
		if err != nil {
			return err
		}
		head.Homes = append(head.Homes, rescueHome{home, d.device})
	}
	for path, f := range s.watch.copies() {
		file := rescueFile{Name: filepath.Base(path), Mode: f.mode, Data: f.data}
		switch filepath.Dir(path) {
		case s.snapDir:
			file.Name = filepath.Join(VersionDir, file.Name)
		case filepath.Dir(s.logDir):
			file.Home = len(head.Homes) - 1
		}
		head.Files = append(head.Files, file)
	}
	if err := json.NewEncoder(w).Encode(head); err != nil {
		return err
	}
	return EncodeSnapshot(w, snap, digest)
}

// A Rescue is the state of a server whose files are gone, while it is received. Call one of its
// methods, once.
type Rescue struct {
	head     rescueHead
	snapshot io.Reader
}

// ReadRescue begins to read what [Store.SendRescue] writes.
func ReadRescue(r io.Reader) (*Rescue, error) {
	in := bufio.NewReader(r)
	out := &Rescue{snapshot: in}
	line, err := in.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &out.head)
	}
	if err != nil {
		return nil, fmt.Errorf("receive the server's data: %w", err)
	}
	for _, f := range out.head.Files {
		name := strings.TrimPrefix(f.Name, VersionDir+"/")
		if name != filepath.Base(name) || name == VersionDir || !filepath.IsLocal(name) || name == "." || !worthCopying(name) ||
			f.Home < 0 || f.Home >= len(out.head.Homes) {
			return nil, fmt.Errorf("receive the server's data: unexpected file %q", f.Name)
		}
	}
	return out, nil
}

// SaveSnapshot writes the tree to a private snapshot in dir, checks it, and returns its path.
func (r *Rescue) SaveSnapshot(dir string) (string, error) {
	path, partial := filepath.Join(dir, SnapshotName(r.head.Zxid)), filepath.Join(dir, partialPrefix+SnapshotName(r.head.Zxid))
	f, err := createDump(partial)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), r.snapshot)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = VerifySnapshot(partial)
	}
	if err == nil {
		err = os.Rename(partial, path)
	}
	if err != nil {
		_ = os.Remove(partial) // the first error is returned
		return "", fmt.Errorf("write %s: %w", path, err)
	}
	return path, disk.OS{}.SyncDir(dir)
}

// RescueOptions are the arguments of [Rescue.Save].
type RescueOptions struct {
	// Dirs are dataDir, and dataLogDir if that is another one. They must be those of the server.
	Dirs []string
	// UID and GID are those of the server. They get the files if this process runs as root.
	UID, GID int
	// OtherDisk allows another file system than the one that had the data.
	OtherDisk bool
}

// Save writes the data directories, so that the server starts with its tree, its epochs and its other
// small files. It sets aside what is in version-2, and returns the directories that have it.
//
// After an interruption, no server starts with the directories: see [RejoiningName]. Another Rescue
// completes them.
func (r *Rescue) Save(o RescueOptions) (zxid int64, aside []string, err error) {
	if err := r.checkHomes(o); err != nil {
		return 0, nil, err
	}
	fsys, version := disk.OS{}, filepath.Join(o.Dirs[0], VersionDir)
	for _, home := range o.Dirs {
		if err := o.makeHome(home); err != nil {
			return 0, nil, err
		}
	}
	work, err := os.MkdirTemp(o.Dirs[0], ".zkctl-copy-")
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	snapshot, err := r.SaveSnapshot(work) // first, because the disk may be too small
	if err == nil {
		err = os.Chmod(snapshot, disk.DataMode)
	}
	if err != nil {
		return 0, nil, err
	}
	if err := r.saveFile(o, work, rescueFile{Name: filepath.Join(VersionDir, RejoiningName), Mode: 0o644, Data: r.accepted()}); err != nil {
		return 0, nil, err
	}
	if aside, err = o.setAside(); err != nil {
		return 0, nil, err
	}
	for _, f := range r.head.Files {
		if err := r.saveFile(o, work, f); err != nil {
			return 0, nil, err
		}
	}
	if err := o.place(snapshot, filepath.Join(version, filepath.Base(snapshot))); err != nil {
		return 0, nil, err
	}
	if err := fsys.Remove(filepath.Join(version, RejoiningName)); err != nil {
		return 0, nil, err
	}
	return r.head.Zxid, aside, fsys.SyncDir(version)
}

func (r *Rescue) checkHomes(o RescueOptions) error {
	var paths []string
	for _, h := range r.head.Homes {
		paths = append(paths, h.Path)
	}
	if !slices.Equal(paths, o.Dirs) {
		return fmt.Errorf("the server was started with %s, but its zoo.cfg now names %s; change that back", strings.Join(paths, " and "), strings.Join(o.Dirs, " and "))
	}
	for _, h := range r.head.Homes {
		if !o.OtherDisk && onOtherDevice(filepath.Join(h.Path, VersionDir), h.Device) {
			return fmt.Errorf("%s %w", h.Path, ErrOtherDisk)
		}
	}
	return nil
}

// accepted returns the contents for the file RejoiningName: the epoch that the server has promised.
func (r *Rescue) accepted() []byte {
	epoch := "0"
	for _, f := range r.head.Files {
		if f.Name == filepath.Join(VersionDir, acceptedName) {
			epoch, _, _ = strings.Cut(string(f.Data), "\n")
		}
	}
	return addChecksum(RejoiningName, epoch)
}

// saveFile writes a small file in the directory work, and moves it to its place.
func (r *Rescue) saveFile(o RescueOptions, work string, f rescueFile) error {
	path := filepath.Join(work, "file")
	if err := disk.WriteAtomic(disk.OS{}, path, f.Data, f.Mode.Perm()); err != nil {
		return err
	}
	to := filepath.Join(o.Dirs[f.Home], f.Name)
	if err := os.Chmod(path, f.Mode.Perm()); err != nil {
		return err
	}
	if f.Home > 0 { // it may be copied to another file system, which must not follow a link
		if err := os.Remove(to); err != nil && !notExist(err) {
			return err
		}
	}
	return o.place(path, to)
}

// place moves a file durably, and gives it to the server.
func (o RescueOptions) place(from, to string) error {
	if err := Move(disk.OS{}, from, to); err != nil {
		return err
	}
	return errors.Join(o.give(to), disk.OS{}.SyncDir(filepath.Dir(to)))
}

// give makes the server the owner of a file that belongs to root.
func (o RescueOptions) give(path string) error {
	if os.Geteuid() != 0 || o.UID == 0 {
		return nil
	}
	if owner, err := ownerOf(path); err != nil || owner != 0 {
		return err
	}
	return os.Lchown(path, o.UID, o.GID)
}

func ownerOf(path string) (int, error) {
	var st syscall.Stat_t
	if err := syscall.Lstat(path, &st); err != nil {
		return 0, &fs.PathError{Op: "lstat", Path: path, Err: err}
	}
	return int(st.Uid), nil
}

// makeHome creates a data directory and its version-2, if they are missing.
func (o RescueOptions) makeHome(home string) error {
	if owner, err := ownerOf(home); err == nil && os.Geteuid() == 0 && owner != 0 && o.UID != 0 && owner != o.UID {
		return fmt.Errorf("%s belongs to user %d, but the server runs as user %d; change its owner", home, owner, o.UID)
	}
	if err := o.makeParents(filepath.Dir(home)); err != nil {
		return err
	}
	for _, dir := range []string{home, filepath.Join(home, VersionDir)} {
		if err := (disk.OS{}).MkdirAll(dir, 0o750); err != nil {
			return err
		}
		if err := o.give(dir + "/"); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(home) // root may have copied the directory, with the files that a server opens
	for _, e := range entries {
		if name := e.Name(); filepath.Ext(name) == ".lock" || filepath.Ext(name) == ".pid" || strings.HasPrefix(name, "zkctl.") {
			err = errors.Join(err, o.give(filepath.Join(home, name)))
		}
	}
	return err
}

// makeParents creates the directories above a data directory. Every user may enter them, whatever
// the umask is.
func (o RescueOptions) makeParents(dir string) error {
	if _, err := os.Stat(dir); !notExist(err) {
		return err
	}
	if err := o.makeParents(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := (disk.OS{}).MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// setAside moves the files in the version-2 directories to directories beside them.
func (o RescueOptions) setAside() (aside []string, err error) {
	fsys, name := disk.OS{}, replaced.Name(replaced.ByRejoin, time.Now())
	for _, home := range o.Dirs {
		from, to := filepath.Join(home, VersionDir), filepath.Join(home, name)
		files, err := fsys.ReadDir(from)
		if err != nil {
			return nil, err
		}
		files = slices.DeleteFunc(files, func(f disk.Info) bool { return f.Dir || f.Name == RejoiningName })
		if len(files) == 0 {
			continue
		}
		if err := fsys.MkdirAll(to, 0o750); err != nil {
			return nil, err
		}
		about := ReplacedInfo{Why: "files were gone, and the data were written again from the server's memory", Last: LastZxid(fsys, from)}
		if err := errors.Join(WriteReplacedInfo(fsys, to, about), o.give(to), o.give(filepath.Join(to, ReplacedInfoName))); err != nil {
			return nil, err
		}
		for _, f := range files {
			if err := Move(fsys, filepath.Join(from, f.Name), filepath.Join(to, f.Name)); err != nil {
				return nil, err
			}
		}
		if err := errors.Join(fsys.SyncDir(to), fsys.SyncDir(from)); err != nil {
			return nil, err
		}
		aside = append(aside, to)
	}
	return aside, nil
}
