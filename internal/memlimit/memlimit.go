// Package memlimit reads how much memory Linux lets this process have.
package memlimit

import (
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/cgroup"
)

// AllowanceName is the file in dataDir that a server has while its tree is near the memory limit.
const AllowanceName = "zkctl.memory"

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
	for _, dir := range cgroup.Dirs(func(name string) string { return read(root, name) }, "memory") {
		files = append(files, path.Join(dir, "memory.max"), path.Join(dir, "memory.high"), path.Join(dir, "memory.limit_in_bytes"))
	}
	return files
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

// Total returns all memory of the machine, or 0 if that is unknown.
func Total(root fs.FS) int64 {
	total, _ := kilobytes(read(root, "/proc/meminfo"), "MemTotal:")
	return total << 10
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
