package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/internal/apacheproc"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// ErrInUse is wrapped if a server runs on the directory.
var ErrInUse = errors.New("a server uses the directory")

// apachePID is the file in which zkServer.sh stores the pid of the server.
const apachePID = "zookeeper_server.pid"

// lockDirs locks data directories (the parents of version-2) against servers of this project. It
// returns an error if such a server has the lock, or if an Apache server runs on one of them.
func lockDirs(fsys disk.FS, dirs []string) (release func(), err error) {
	var locks []io.Closer
	release = func() {
		for _, l := range locks {
			l.Close()
		}
	}
	for _, dir := range dirs {
		if pid := runningApache(fsys, dir); pid != 0 {
			release()
			return nil, fmt.Errorf("%w: %s belongs to process %d (%s); stop it first", ErrInUse, dir, pid, apachePID)
		}
		l, err := fsys.Lock(filepath.Join(dir, storage.LockName))
		if err != nil {
			release()
			if errors.Is(err, disk.ErrLocked) {
				return nil, fmt.Errorf("%w: %s: %w; stop it first", ErrInUse, dir, err)
			}
			return nil, fmt.Errorf("lock %s: %w", dir, err)
		}
		locks = append(locks, l)
	}
	for _, dir := range dirs { // after the locks, so that a server of this project gets the error above
		if pid := apacheProcess(fsys, dir); pid != 0 {
			release()
			return nil, fmt.Errorf("%w: Apache ZooKeeper runs on %s as process %d; stop it first", ErrInUse, dir, pid)
		}
	}
	return release, nil
}

// apacheProcess returns the pid of an Apache server that runs on a data directory, with or without a pid file, or 0.
func apacheProcess(fsys disk.FS, dir string) int {
	if _, isReal := fsys.(disk.OS); !isReal {
		return 0
	}
	return cmp.Or(apacheproc.Configured(dir), apacheproc.Writing(dir))
}

// runningApache returns the pid in an Apache server's pid file. It returns 0 if that process has
// ended, or if the pid now belongs to another program or to this process.
func runningApache(fsys disk.FS, dir string) int {
	text, err := disk.ReadFile(fsys, filepath.Join(dir, apachePID), 1<<10)
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || pid <= 0 || pid == os.Getpid() || errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		return 0
	}
	line, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline"))
	if err == nil && !strings.Contains(string(line), "zookeeper") {
		return 0
	}
	return pid
}

// dataDirs returns the data directories whose version-2 has the files, without duplicates.
func dataDirs(fsys disk.FS, dirs ...string) ([]string, error) {
	var out []string
	for _, d := range dirs {
		v, err := versionDir(fsys, d)
		if err != nil {
			return nil, err
		}
		if filepath.Base(v) != storage.VersionDir {
			return nil, fmt.Errorf("%s is no data directory: it has no %s", d, storage.VersionDir)
		}
		if v, err = filepath.Abs(v); err != nil {
			return nil, err
		}
		out = lists.Add(out, filepath.Dir(v))
	}
	return out, nil
}

// versionDirs returns the version-2 directories of data directories.
func versionDirs(homes []string) (dirs []string) {
	return lists.Map(homes, func(home string) string { return filepath.Join(home, storage.VersionDir) })
}

// archiver moves files from version-2 to a directory beside it, where they keep their names. The
// directory has a file with the reason: see [replaced.Name].
type archiver struct {
	fs    disk.FS
	name  string // of the directories
	info  storage.ReplacedInfo
	made  map[string]bool
	Moved []string
}

// newArchiver returns an archiver for the files that a change of version-2 directories replaces.
// The first directory has the epochs.
func newArchiver(fsys disk.FS, word string, now time.Time, info storage.ReplacedInfo, versions ...string) *archiver {
	info.Last = storage.LastZxid(fsys, versions...)
	info.Epochs.Accepted, _ = storage.ReadEpoch(fsys, filepath.Join(versions[0], storage.AcceptedName))
	info.Epochs.Current, _ = storage.ReadEpoch(fsys, filepath.Join(versions[0], storage.EpochNames()[0]))
	return &archiver{fs: fsys, name: replaced.Name(word, now), info: info, made: map[string]bool{}}
}

// dir returns the target directory for a file of version-2.
func (a *archiver) dir(path string) string {
	return filepath.Join(filepath.Dir(filepath.Dir(path)), a.name)
}

// prepare creates the target directory for a file, and returns the new path.
func (a *archiver) prepare(path string) (to string, err error) {
	dir := a.dir(path)
	if !a.made[dir] {
		if err := a.fs.MkdirAll(dir, 0o755); err != nil {
			return "", err
		}
		if err := storage.WriteReplacedInfo(a.fs, dir, a.info); err != nil && !storage.CanSkipArchive(err) { // it is less important than the files
			return "", err
		}
		a.made[dir] = true
	}
	return filepath.Join(dir, filepath.Base(path)), nil
}

// link adds a hard link to a file that stays. If the file system has no links, the directory does
// not have the complete history; undoing the change immediately works nevertheless.
func (a *archiver) link(path string) error {
	to, err := a.prepare(path)
	if err != nil {
		return err
	}
	if err := a.fs.Link(path, to); err != nil && !storage.CanSkipLink(err) {
		return err
	}
	return nil
}

// move moves a file.
func (a *archiver) move(path string) error {
	to, err := a.prepare(path)
	if err != nil {
		return err
	}
	if err := storage.Move(a.fs, path, to); err != nil {
		return err
	}
	return a.moved(path, to)
}

// moved makes a move durable, first in the target directory.
func (a *archiver) moved(path, to string) error {
	a.Moved = append(a.Moved, to)
	return errors.Join(a.fs.SyncDir(filepath.Dir(to)), a.fs.SyncDir(filepath.Dir(path)))
}

// lockData finds the data directories as dataDirs does, and locks them.
func lockData(fsys disk.FS, dirs ...string) (homes []string, release func(), err error) {
	if homes, err = dataDirs(fsys, dirs...); err != nil {
		return nil, nil, err
	}
	release, err = lockDirs(fsys, homes)
	return homes, release, err
}
