package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// VersionDir is the directory below dataDir and dataLogDir with the files of format version 2, the
// only version.
const VersionDir = "version-2"

const (
	snapshotPrefix = "snapshot."
	logPrefix      = "log."
	partialPrefix  = "partial." // of a snapshot that is being written
	lockName       = "zkctl.lock"
	intentName     = "zkctl.intent"
)

// Kind is the type of a file in a version-2 directory, according to its name.
type Kind int

// The kinds of files. KindOther is every file that is neither a snapshot nor a log.
const (
	KindOther Kind = iota
	KindSnapshot
	KindLog
)

// SnapshotName returns the file name of the snapshot of the tree after zxid.
func SnapshotName(zxid int64) string { return snapshotPrefix + hex(zxid) }

// LogName returns the name of the log file that starts with zxid.
func LogName(zxid int64) string { return logPrefix + hex(zxid) }

func hex(zxid int64) string { return strconv.FormatUint(uint64(zxid), 16) }

// ParseName returns the kind of a file and the zxid in its name, which is given without a
// directory. The names of compressed snapshots end in ".gz" or ".snappy". Every name that ZooKeeper
// would not write exactly so is KindOther.
func ParseName(name string) (Kind, int64) {
	if rest, ok := strings.CutPrefix(name, logPrefix); ok {
		if zxid, ok := parseHex(rest); ok {
			return KindLog, zxid
		}
	}
	if rest, ok := strings.CutPrefix(name, snapshotPrefix); ok {
		rest = strings.TrimSuffix(strings.TrimSuffix(rest, gzSuffix), snappySuffix)
		if zxid, ok := parseHex(rest); ok {
			return KindSnapshot, zxid
		}
	}
	return KindOther, 0
}

func parseHex(s string) (int64, bool) {
	if s == "" || strings.ToLower(s) != s || s[0] == '+' || s[0] == '-' {
		return 0, false
	}
	v, err := strconv.ParseUint(s, 16, 64)
	return int64(v), err == nil
}

// NamedFile is a snapshot or a log file.
type NamedFile struct {
	Name string // without the directory
	Zxid int64  // from the name
	Size int64  // bytes
}

// List returns the snapshots and the log files in a directory, each sorted by zxid. It ignores
// other files.
func List(fsys disk.FS, dir string) (snapshots, logs []NamedFile, err error) {
	infos, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("list %s: %w", dir, err)
	}
	for _, in := range infos {
		if in.Dir {
			continue
		}
		kind, zxid := ParseName(in.Name)
		switch f := (NamedFile{in.Name, zxid, in.Size}); kind {
		case KindSnapshot:
			snapshots = append(snapshots, f)
		case KindLog:
			logs = append(logs, f)
		}
	}
	slices.SortStableFunc(snapshots, byZxid)
	slices.SortStableFunc(logs, byZxid)
	return snapshots, logs, nil
}

func byZxid(a, b NamedFile) int {
	return cmp.Or(cmp.Compare(a.Zxid, b.Zxid), cmp.Compare(a.Name, b.Name))
}

// epochOf returns the epoch of a zxid: its high 32 bits.
func epochOf(zxid int64) int64 { return zxid >> 32 }

// walkFiles returns the files of a directory for a walk.
func walkFiles(dir string, files []NamedFile) (list []logwalk.File) {
	for _, f := range files {
		list = append(list, logwalk.File{Path: filepath.Join(dir, f.Name), Zxid: f.Zxid})
	}
	return list
}

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
