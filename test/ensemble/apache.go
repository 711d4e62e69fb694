package ensemble

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/maven"
	"github.com/zkctl/zkctl/test/need"
)

// These are the releases of Apache ZooKeeper that CI runs, beside Debian's, which [Java] starts.
const (
	Line34 = "3.4.14"
	Line39 = "3.9.7"
	// Reference is the release that zkctl reports as its version. Tests that compare answers exactly use it.
	Reference = Line39
)

// ApacheReleases returns the oldest supported release of Apache ZooKeeper, and the last one of each line.
func ApacheReleases() []string {
	return []string{"3.4.6", Line34, "3.5.10", "3.6.4", "3.7.2", "3.8.8", Line39, "3.10.0"}
}

// artifacts returns a release with its libraries, but for those that log, edit lines or bring OpenSSL.
func artifacts(release string) []string {
	return []string{
		"org.apache.zookeeper:zookeeper:" + release,
		"-org.slf4j:*", "-ch.qos.logback:*", "-log4j:*", "-jline:*", "-io.netty:netty-tcnative-boringssl-static",
	}
}

// ReleaseJars returns the jars that Apache has published for a release, and the libraries that they ask for. A server
// also needs a logger, and since 3.6 metrics-core and snappy-java.
func ReleaseJars(t testing.TB, release string) []string {
	t.Helper()
	return filepath.SplitList(maven.ClassPath(t, artifacts(release)...))
}

// ReleaseClassPath puts the jars of a release in the place of ZooKeeper's in path, the class path of Debian's server.
func ReleaseClassPath(release, path string) (string, error) {
	own, err := maven.Resolve(artifacts(release)...)
	if err != nil {
		return "", err
	}
	others := slices.DeleteFunc(filepath.SplitList(path), func(jar string) bool { return strings.HasPrefix(filepath.Base(jar), "zookeeper") })
	return own + ":" + strings.Join(others, ":"), nil
}

// ClassPathOf returns the class path of a release's client and server, or that of Debian's if release is "".
func ClassPathOf(t testing.TB, release string) string {
	t.Helper()
	if release == "" {
		return ClassPath(t)
	}
	need.Program(t, "mvn", "maven")
	path, err := ReleaseClassPath(release, ClassPath(t))
	testutil.Must(t, err)
	return path
}

// JavaOf returns a launcher for the server of [ClassPathOf], with system properties "name=value".
func JavaOf(t testing.TB, release string, properties ...string) Launcher {
	t.Helper()
	flags := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
	for _, p := range properties {
		flags = append(flags, "-D"+p)
	}
	return apacheServer(t, ClassPathOf(t, release), flags...)
}
