package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// ErrNoFiles is wrapped if a directory has no file of the requested kind.
var ErrNoFiles = errors.New("nothing to look at")

// Zxid is a zxid or a session, written in hexadecimal with 0x.
type Zxid int64

// String formats the number like Apache's tools.
func (z Zxid) String() string { return "0x" + strconv.FormatUint(uint64(z), 16) }

// MarshalText formats the number like String.
func (z Zxid) MarshalText() ([]byte, error) { return []byte(z.String()), nil }

// UnmarshalText parses the result of MarshalText.
func (z *Zxid) UnmarshalText(text []byte) (err error) {
	*z, err = ParseZxid(string(text))
	return err
}

// ParseZxid parses a zxid or a session in hexadecimal with 0x, as it is printed, or in decimal.
func ParseZxid(text string) (Zxid, error) {
	if v, err := strconv.ParseUint(text, 0, 64); err == nil {
		return Zxid(v), nil
	}
	return 0, fmt.Errorf("%q is not a number like 0x100000002", text)
}

// Files are the files that command line arguments select, sorted by the zxid in their names.
type Files struct {
	Snapshots []string
	Logs      []string
	// Dir is true if an argument was a directory. The files must then form one history.
	Dir bool
	// DataDir is true if all snapshots of the server are among them. Otherwise a gap in the logs cannot be judged.
	DataDir bool
}

// Find resolves arguments. A file has the given kind, whatever its name. A directory (dataDir,
// dataLogDir, or their version-2) selects all its files.
func Find(kind storage.Kind, args ...string) (Files, error) { return findOn(disk.OS{}, kind, args...) }

func findOn(fsys disk.FS, kind storage.Kind, args ...string) (Files, error) {
	var out Files
	var snaps, logs []zxidFile
	for _, arg := range args {
		st, err := fsys.Stat(arg)
		if err != nil {
			return Files{}, err
		}
		if !st.Dir {
			if kind == storage.KindSnapshot {
				snaps = append(snaps, parseFile(arg))
			} else {
				logs = append(logs, parseFile(arg))
			}
			continue
		}
		out.Dir = true
		s, l, err := inDir(fsys, arg)
		if err != nil {
			return Files{}, err
		}
		out.DataDir = out.DataDir || len(s) > 0 || len(l) == 0 || hasSmallFiles(fsys, filepath.Dir(l[0].path))
		snaps, logs = append(snaps, s...), append(logs, l...)
	}
	out.Snapshots, out.Logs = paths(snaps), paths(logs)
	if out.Dir && kind == storage.KindLog && len(logs) == 0 {
		return Files{}, fmt.Errorf("%w: no transaction log (log.*) in %s", ErrNoFiles, strings.Join(args, " or "))
	}
	if out.Dir && kind == storage.KindSnapshot && len(snaps) == 0 {
		return Files{}, fmt.Errorf("%w: no snapshot (snapshot.*) in %s", ErrNoFiles, strings.Join(args, " or "))
	}
	return out, nil
}

// hasSmallFiles reports whether a version-2 directory has files that a server keeps beside its snapshots.
func hasSmallFiles(fsys disk.FS, dir string) bool {
	return slices.ContainsFunc(append(storage.EpochNames(), storage.ReachedName), func(name string) bool {
		_, err := fsys.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// zxidFile is a file and the zxid in its name.
type zxidFile struct {
	path string
	zxid int64
}

func parseFile(path string) zxidFile {
	_, zxid := storage.ParseName(filepath.Base(path))
	return zxidFile{path, zxid}
}

func inDir(fsys disk.FS, arg string) (snaps, logs []zxidFile, err error) {
	dir, err := versionDir(fsys, arg)
	if err != nil {
		return nil, nil, err
	}
	s, l, err := storage.List(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	inside := func(f storage.NamedFile) zxidFile { return zxidFile{filepath.Join(dir, f.Name), f.Zxid} }
	return lists.Map(s, inside), lists.Map(l, inside), nil
}

// VersionDir returns the version-2 of a data directory, or the directory itself if it has none.
func VersionDir(dir string) (string, error) { return versionDir(disk.OS{}, dir) }

func versionDir(fsys disk.FS, dir string) (string, error) {
	below := filepath.Join(dir, storage.VersionDir)
	st, err := fsys.Stat(below)
	switch {
	case err == nil && st.Dir:
		return below, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", err
	}
	return dir, nil
}

func paths(list []zxidFile) []string {
	slices.SortStableFunc(list, func(a, b zxidFile) int { return cmp.Compare(a.zxid, b.zxid) })
	return lists.Unique(lists.Map(list, func(f zxidFile) string { return f.path }))
}

// recorded returns what the server has noted about the files.
func (f Files) recorded(fsys disk.FS) (logwalk.Record, error) {
	return storage.Recorded(fsys, slices.Compact(lists.Map(slices.Concat(f.Snapshots, f.Logs), filepath.Dir))...)
}

func walkFiles(paths []string) (list []logwalk.File) {
	return lists.Map(paths, func(path string) logwalk.File { return logwalk.File{Path: path, Zxid: parseFile(path).zxid} })
}
