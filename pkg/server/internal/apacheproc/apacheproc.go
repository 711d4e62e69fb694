// Package apacheproc finds an Apache ZooKeeper server that runs on a data directory. Such a server takes no lock, and under
// systemd it usually has no pid file. Only processes that this user may inspect are found, and none without /proc.
package apacheproc

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Configured returns the pid of an Apache server whose command line or zoo.cfg names a data directory, or 0.
func Configured(dir string) int {
	return find(func(p process) bool {
		return slices.ContainsFunc(p.apacheDirs(), func(its string) bool { return sameFile(p.path(its), dir) })
	})
}

// Writing returns the pid of a process that has a transaction log of a data directory open for writing, or 0. That finds
// a server that is embedded in another program, but only after its first write. It reads all descriptors, so it can be slow.
func Writing(dir string) int {
	return find(func(p process) bool { return p.writesLogIn(dir) })
}

// find returns the pid of another process that matches, or 0.
func find(matches func(process) bool) int {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && pid != os.Getpid() && matches(process("/proc/"+entry.Name())) {
			return pid
		}
	}
	return 0
}

// A process is a directory in /proc. The process can end at any time, so errors in reading it are ignored.
type process string

// path returns the name by which we reach a file that the process calls name. It does not clean the result, because
// ".." must apply to the target of the link cwd.
func (p process) path(name string) string {
	if filepath.IsAbs(name) {
		return string(p) + "/root" + name
	}
	return string(p) + "/cwd/" + name
}

// apacheDirs returns the data directories that the command line gives to an Apache server, directly or in its zoo.cfg.
func (p process) apacheDirs() (dirs []string) {
	if name, _ := os.ReadFile(string(p) + "/comm"); string(name) != "java\n" { // reading the command line of a hung process can hang
		return nil
	}
	line, _ := os.ReadFile(string(p) + "/cmdline")
	args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	class := slices.IndexFunc(args, func(arg string) bool {
		return strings.HasSuffix(arg, ".QuorumPeerMain") || strings.HasSuffix(arg, ".ZooKeeperServerMain")
	})
	if args = args[class+1:]; class < 0 || len(args) == 0 {
		return nil
	}
	if len(args) > 1 { // PORT DATADIR [TICKTIME [MAXCNXNS]]
		return args[1:2]
	}
	text, _ := limit.ReadFile(p.path(args[0]), limit.Settings)
	properties, _ := config.ParseProperties(text)
	for _, property := range properties {
		if key, value := strings.TrimSpace(property.Key), strings.TrimSpace(property.Value); value != "" && (key == "dataDir" || key == "dataLogDir") {
			dirs = append(dirs, value)
		}
	}
	return dirs
}

// writesLogIn reports whether the process has a transaction log of a data directory open for writing.
func (p process) writesLogIn(dir string) bool {
	fds, _ := filepath.Glob(string(p) + "/fd/*")
	return slices.ContainsFunc(fds, func(fd string) bool {
		target, _ := os.Readlink(fd)
		name := filepath.Base(target)
		if kind, _ := storage.ParseName(name); kind != storage.KindLog {
			return false
		}
		link, err := os.Lstat(fd) // its permissions are the mode in which the file was opened
		return err == nil && link.Mode()&0o200 != 0 && sameFile(fd, filepath.Join(dir, storage.VersionDir, name))
	})
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
