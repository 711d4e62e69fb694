package ensemble

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

// archiving lets one test of a process make an archive of classes, while the others wait.
var archiving sync.Mutex

// apacheServer returns a launcher for Apache's server with a class path and flags for the JVM. The JVM maps the
// classes from an archive, which halves the CPU time of its start.
func apacheServer(t testing.TB, classPath string, flags ...string) Launcher {
	t.Helper()
	if archive := classArchive(t, classPath); archive != "" {
		flags = append([]string{"-XX:SharedArchiveFile=" + archive}, flags...)
	}
	return quorumPeer(classPath, flags...)
}

func quorumPeer(classPath string, flags ...string) Launcher {
	return func(config string) *exec.Cmd {
		args := []string{"-XX:+IgnoreUnrecognizedVMOptions", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dzookeeper.admin.enableServer=false",
			need.DebianJNI()}
		return exec.Command("java", append(append(args, flags...), "-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config)...)
	}
}

// classArchive returns the archive of the classes that a server loads, or "" if there is none. The first call on a
// machine runs a server to make it, and keeps it in the user's cache.
func classArchive(t testing.TB, classPath string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	archive := filepath.Join(cache, "zkctl-test", "classes", archiveName(classPath))
	archiving.Lock()
	defer archiving.Unlock()
	if exists(archive) {
		return archive
	}
	if os.MkdirAll(filepath.Dir(archive), 0o755) != nil {
		return ""
	}
	partial := fmt.Sprintf("%s.%d", archive, os.Getpid()) // other test processes may do the same
	defer func() { _ = os.Remove(partial) }()
	launch := quorumPeer(classPath, "-XX:ArchiveClassesAtExit="+partial)
	e := Start(t, Options{Launch: func(int) Launcher { return launch }})
	if e.servers[0].stop() != nil || os.Rename(partial, archive) != nil {
		return ""
	}
	return archive
}

// archiveName returns a name that changes with the JVM and with each jar, because an archive fits only these.
func archiveName(classPath string) string {
	java, _ := exec.LookPath("java")
	sum := sha256.New()
	for _, path := range append(strings.Split(classPath, ":"), java) {
		if info, err := os.Stat(path); err == nil {
			_, _ = fmt.Fprintln(sum, path, info.Size(), info.ModTime().Unix())
		}
	}
	return fmt.Sprintf("%.8x.jsa", sum.Sum(nil))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
