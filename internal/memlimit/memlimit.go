// Package memlimit reads how much memory Linux lets this process have.
package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Cgroup returns the lowest memory limit of the process's cgroup and of those above it, and the
// file that has it. The limit is 0 if there is none. root is the root of the file system.
func Cgroup(root fs.FS) (limit int64, file string) {
	for _, name := range limitFiles(root) {
		// "max" in version 2, and a number near 2^63 in version 1, mean no limit.
		n, err := strconv.ParseInt(strings.TrimSpace(read(root, name)), 10, 64)
		if err == nil && n > 0 && n < 1<<60 && (limit == 0 || n < limit) {
			limit, file = n, name
		}
	}
	return limit, file
}

// limitFiles returns the files that may have a limit for this process.
func limitFiles(root fs.FS) (files []string) {
	var v1, v2 string // the cgroups of the process
	for line := range strings.Lines(read(root, "/proc/self/cgroup")) {
		switch f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3); {
		case len(f) < 3:
		case f[1] == "":
			v2 = f[2]
		case slices.Contains(strings.Split(f[1], ","), "memory"):
			v1 = f[2]
		}
	}
	for line := range strings.Lines(read(root, "/proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		mount, kind := strings.Fields(before), strings.Fields(after)
		switch {
		case len(mount) < 5 || len(kind) < 3:
		case kind[0] == "cgroup2" && v2 != "":
			files = appendFiles(files, v2, mount[3], mount[4], "memory.max", "memory.high")
		case kind[0] == "cgroup" && v1 != "" && slices.Contains(strings.Split(kind[2], ","), "memory"):
			files = appendFiles(files, v1, mount[3], mount[4], "memory.limit_in_bytes")
		}
	}
	return files
}

// appendFiles appends the files with these names of a cgroup and its ancestors. The cgroup top is
// mounted at dir. In a container, it is usually the container's own.
func appendFiles(files []string, group, top, dir string, names ...string) []string {
	below, ok := strings.CutPrefix(group+"/", strings.TrimSuffix(top, "/")+"/")
	if !ok || strings.HasPrefix(below, "../") {
		return files
	}
	for below = path.Clean("/" + below); ; below = path.Dir(below) {
		for _, name := range names {
			files = append(files, path.Join(dir, below, name))
		}
		if below == "/" {
			return files
		}
	}
}

// Machine returns the memory that the process has, and that the machine can still give it without
// swapping. It returns 0 if that is unknown.
func Machine(root fs.FS) int64 {
	available, ok := kilobytes(read(root, "/proc/meminfo"), "MemAvailable:")
	if !ok {
		return 0
	}
	own, _ := kilobytes(read(root, "/proc/self/status"), "RssAnon:")
	return (available + own) << 10
}

// kilobytes returns the number of a line such as "MemAvailable:  1024 kB".
func kilobytes(text, key string) (int64, bool) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, key); ok {
			n, err := strconv.ParseInt(strings.Trim(rest, " \tkB\n"), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// read returns the text of a file, or "" if it cannot be read.
func read(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, strings.TrimPrefix(name, "/"))
	return string(text)
}
