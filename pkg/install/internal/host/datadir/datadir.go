// Package datadir reads the data directories of a server on its host: which snapshots and logs they have, and from which
// history and epoch these are. It looks at the names of the files and at the small files beside them.
package datadir

import (
	"context"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Of returns the directories of a server's data without duplicates.
func Of(v inventory.Server) []string {
	return slices.Compact([]string{v.Paths.DataDir, v.Paths.DataLogDir})
}

// Files describes the snapshots and logs in data directories.
type Files struct {
	Data      safety.Data
	NoVote    bool     // the server waits for the data of a leader
	Zxid      int64    // the last one in a file name; the data include at least this transaction
	Snapshots []string // their paths; nil if there is a log
	Sizes     string   // the names and sizes of these snapshots

	Newest     transport.FileInfo // the newest snapshot; zero if there is none
	NewestZxid int64
	Count      int             // of the snapshots
	Logs       map[int64]int64 // the size of each log, by its first zxid
}

// LogsFrom returns the size of the logs that have the transactions from a zxid on.
func (f Files) LogsFrom(zxid int64) (size int64) {
	for _, first := range slices.Sorted(maps.Keys(f.Logs)) {
		if first <= zxid { // the logs before this one are not needed
			size = 0
		}
		size += f.Logs[first]
	}
	return size
}

// ParseName parses the name of a snapshot or log.
func ParseName(name string) (isLog bool, zxid int64, ok bool) {
	kind, zxid := storage.ParseName(name)
	return kind == storage.KindLog, zxid, kind != storage.KindOther && zxid != math.MaxInt64 // that is the fence of a migration
}

// firstZxid is the zxid of a new ensemble before its first transaction.
const firstZxid = 1 << 32

// List lists the snapshots and logs in data directories.
func List(ctx context.Context, h transport.Host, dirs []string) (Files, error) {
	files := Files{Data: safety.None, Logs: make(map[int64]int64)}
	for _, dir := range dirs {
		dir = path.Join(dir, "version-2")
		entries, err := hostfile.List(ctx, h, dir)
		if err != nil {
			return Files{}, err
		}
		for _, e := range entries {
			isLog, at, ok := ParseName(e.Name)
			if files.NoVote = files.NoVote || e.Name == storage.RejoinName; !ok {
				continue
			}
			files.Zxid = max(files.Zxid, at)
			switch {
			case isLog || at != 0 && at != firstZxid:
				files.Data = safety.Held
			case files.Data == safety.None:
				files.Data = safety.Fresh
			}
			if isLog {
				files.Logs[at] = e.Size
				continue
			}
			if files.Count++; at >= files.NewestZxid {
				files.Newest, files.NewestZxid = e, at
			}
			files.Snapshots = append(files.Snapshots, path.Join(dir, e.Name))
			files.Sizes += fmt.Sprintf("%s %d\n", e.Name, e.Size)
		}
	}
	if len(files.Logs) > 0 {
		files.Snapshots, files.Sizes = nil, ""
	}
	return files, nil
}

// An Origin says where the data in a directory version-2 come from.
type Origin struct {
	History uint64 // its number, or 0
	Alone   bool   // a standalone server wrote the data, and was in no ensemble since
	Voters  int    // of the ensemble that served them last; 0 if unknown, as with reconfigEnabled
}

// ReadOrigin uses the same rule as the server itself. It reads the file zkctl.origin, or else its copy. Without both, it looks
// for epochs, because only members of an ensemble have them.
func ReadOrigin(ctx context.Context, h transport.Host, dir string) (o Origin, err error) {
	entries, err := hostfile.List(ctx, h, dir)
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e transport.FileInfo) bool { return e.Name == name })
	}
	name := lists.First([]string{storage.OriginName, storage.OriginCopyName}, has)
	if name == "" || name == storage.OriginCopyName && has(RejoinFile) { // an earlier release leaves the copy when it sets a history aside
		return Origin{Alone: !has(CurrentEpochFile)}, err
	}
	text, err := hostfile.Read(ctx, h, path.Join(dir, name))
	head, members, _ := strings.Cut(string(text), "\n--\n")
	for line := range strings.Lines(head) {
		line = strings.TrimSpace(line)
		if number, ok := strings.CutPrefix(line, "database "); ok {
			o.History, _ = strconv.ParseUint(number, 16, 64) // an invalid number counts as unknown
		}
		o.Alone = o.Alone || line == "alone"
	}
	served, _, _ := strings.Cut(members, "\n--\n")
	o.Voters = strings.Count(served, ":participant")
	return o, err
}

// Format returns the format of a server's data: see storage.Format.
func Format(ctx context.Context, h transport.Host, v inventory.Server) (int, error) {
	file := path.Join(v.Paths.DataDir, "version-2", "zkctl.format")
	text, err := hostfile.Read(ctx, h, file)
	if err != nil || text == nil {
		return 1, err
	}
	number, _, _ := strings.Cut(string(text), "\n")
	format, err := strconv.Atoi(number)
	if err != nil {
		return 0, &problem.Problem{Op: "read " + file + " on", On: v.Name, Err: fmt.Errorf("it contains %.20q instead of a number", text)}
	}
	return format, nil
}

// MarkFile returns the file in a data directory that names its server.
func MarkFile(dataDir string) string { return path.Join(dataDir, ".zkctl") }

// Mark returns the content of that file for a server.
func Mark(v inventory.Server) []byte {
	return []byte("# Written by zkctl: whose data these are.\nensemble=" + v.Ensemble + "\nserver=" + v.Name + "\n")
}

// Files in version-2 that begin with an epoch. The last one also means that the server has no vote.
const (
	AcceptedEpochFile = "acceptedEpoch"
	CurrentEpochFile  = "currentEpoch"
	RejoinFile        = "zkctl.rejoin"
)

// ReadEpoch reads one of the epoch files of a server. The epoch is 0 if the file is missing or has no number.
func ReadEpoch(ctx context.Context, h transport.Host, v inventory.Server, name string) (int64, error) {
	text, err := hostfile.Read(ctx, h, path.Join(v.Paths.DataDir, "version-2", name))
	line, _, _ := strings.Cut(string(text), "\n")
	if n, parseErr := strconv.ParseInt(strings.TrimSpace(line), 10, 32); parseErr == nil {
		return n, err
	}
	return 0, err
}

// HighestEpoch returns the highest epoch that a server has data of, or has accepted.
func HighestEpoch(ctx context.Context, h transport.Host, v inventory.Server) (int64, error) {
	files, err := List(ctx, h, Of(v))
	known := epoch.Of(files.Zxid)
	for _, name := range []string{AcceptedEpochFile, CurrentEpochFile, RejoinFile} {
		if err == nil {
			var n int64
			n, err = ReadEpoch(ctx, h, v, name)
			known = max(known, n)
		}
	}
	return known, err
}
