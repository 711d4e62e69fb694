package compare

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// dirsOf compares the directories with those in a zoo.cfg.
func (c comparison) dirsOf(old Config) []Difference {
	dataPath, logPath := old.Dirs()
	data, logs, want := c.dir(dataPath), c.dir(logPath), c.Server.Paths
	var out []Difference
	if !data.is(c.dir(want.DataDir)) || !logs.is(c.dir(want.DataLogDir)) {
		what := fmt.Sprintf("%s has the snapshots in %s and the transaction logs in %s, but the inventory has %s and %s",
			old.File, data.Path, logs.Path, want.DataDir, want.DataLogDir)
		if !c.moves(old) {
			return []Difference{refuse(c.setPaths(data, logs), "%s", what)}
		}
		out = append(out, warn("to leave them where they are, "+c.setPaths(data, logs), "%s: the files will be moved", what))
	}
	standalone := data.Elected.IsZero()
	switch {
	case !data.hasFiles() && !logs.hasFiles():
		return append(out, warn("if the server had data, check that its disk is mounted", "there is nothing to take over: %s has no ZooKeeper data", data.Path))
	case data.Real == "" || logs.Real == "":
		lacks := data
		if logs.Real == "" {
			lacks = logs
		}
		return append(out, refuse("check that its disk is mounted", "%s names %s, which has no directory version-2: a part of the data is missing", old.File, lacks.Path))
	case logs.Logs:
		return out
	}
	// A member has no log until the first write after it copied a snapshot, and it gets what it lacks from its leader.
	d := c.logsMissing(data, logs)
	d.Refuse = standalone && data.Zxid != 0 || len(c.nearby(onlyLogs)) > 0 && (standalone || data.is(logs))
	return append(out, d)
}

// moves reports whether the installation moves the data from the directories of a zoo.cfg to those of the inventory.
func (c comparison) moves(old Config) bool {
	relative := func(key string) bool { return old.Get(key) != "" && !path.IsAbs(old.Get(key)) }
	return old.Use == InPlace && !relative("dataDir") && !relative("dataLogDir")
}

// dirsByData checks that the inventory's directories have both the snapshots and the logs.
func (c comparison) dirsByData() []Difference {
	data, logs := c.dir(c.Server.Paths.DataDir), c.dir(c.Server.Paths.DataLogDir)
	if !data.is(logs) && (data.Logs || logs.Snapshots) {
		what := fmt.Sprintf("dataDir %s has %s, and dataLogDir %s has %s", data.Path, content(data), logs.Path, content(logs))
		if data.Logs && logs.Logs || data.Snapshots && logs.Snapshots {
			return []Difference{refuse("set paths.dataDir and paths.dataLogDir as the old server had them, and move files that it no longer used away", "%s", what)}
		}
		wantData, wantLogs := data, logs
		if logs.Snapshots {
			wantData = logs
		}
		if data.Logs {
			wantLogs = data
		}
		return []Difference{refuse(c.setPaths(wantData, wantLogs), "%s", what)}
	}
	if !logs.Logs {
		return []Difference{c.logsMissing(data, logs)}
	}
	// Apache ZooKeeper 3.4 may have logs before its first snapshot, but it always creates version-2.
	if others := c.nearby(onlySnapshots); !data.Snapshots && (data.Real == "" || len(others) > 0) {
		do := "set paths.dataDir to the directory that has myid and version-2/snapshot.*"
		if len(others) > 0 {
			do = fmt.Sprintf("if %s has the snapshots of this server, %s", others[0].Path, c.setPaths(others[0], logs))
		}
		return []Difference{refuse(do, "%s has transaction logs, but %s has no snapshot", logs.Path, data.Path)}
	}
	return nil
}

// logsMissing refuses snapshots without transaction logs.
func (c comparison) logsMissing(data, logs Dir) Difference {
	do := []string{"set paths.dataLogDir to the directory that has version-2/log.*, and check that its disk is mounted"}
	if others := c.nearby(onlyLogs); len(others) > 0 {
		do = lists.Map(others, func(d Dir) string { return "if " + d.Path + " has the logs of this server, " + c.setPaths(data, d) })
	}
	do = append(do, fmt.Sprintf("if there are none, install into other directories with --ignore-data %s, and load the newest snapshot with zkctl restore", shellquote.Word(data.Path)))
	return refuse(strings.Join(do, "; "), "%s has snapshots up to zxid 0x%x, but %s has no transaction log: the server would start without any later write",
		data.Path, data.Zxid, logs.Path)
}

func onlyLogs(d Dir) bool      { return d.Logs && !d.Snapshots }
func onlySnapshots(d Dir) bool { return d.Snapshots && !d.Logs }

// nearby returns directories that may have the missing part of the data: no other server is known to use them.
func (c comparison) nearby(match func(Dir) bool) []Dir {
	var out []Dir
	for _, p := range slices.Sorted(maps.Keys(c.Dirs)) {
		d := c.dir(p)
		used := slices.ContainsFunc(c.Configs, func(old Config) bool {
			data, logs := old.Dirs()
			return !c.sharesDirs(old) && (d.is(c.dir(data)) || d.is(c.dir(logs)))
		})
		if match(d) && !d.Taken && !used && !slices.ContainsFunc(out, d.is) {
			out = append(out, d)
		}
	}
	return out
}

func content(d Dir) string {
	switch {
	case d.Snapshots && d.Logs:
		return "snapshots and transaction logs"
	case d.Snapshots:
		return "snapshots"
	case d.Logs:
		return "transaction logs"
	}
	return "no data"
}

func (c comparison) setPaths(data, logs Dir) string {
	return set(c.Server, fmt.Sprintf("paths: {dataDir: %s, dataLogDir: %s}", scalar(data.Path), scalar(logs.Path)))
}

var plain = regexp.MustCompile(`^[\w/.-]+$`)

// scalar returns a value as it must be written between the braces of YAML.
func scalar(value string) string {
	switch {
	case strings.ContainsAny(value, "\n\r\t"):
		return strconv.Quote(value)
	case !plain.MatchString(value):
		return "'" + strings.ReplaceAll(value, "'", "''") + "'"
	}
	return value
}
