package ensemble

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

// javaPackages are the Debian packages of Apache's server and its dependencies.
const javaPackages = "default-jre-headless libzookeeper-java"

// javaDir is where Debian installs jars.
const javaDir = "/usr/share/java"

// ClassPath returns the class path of Apache's client and server as packaged by
// Debian. The test needs them; see [need.Installed].
func ClassPath(t testing.TB) string {
	t.Helper()
	need.Program(t, "java", javaPackages)
	names := []string{"zookeeper", "zookeeper-jute"}
	for _, name := range names {
		need.File(t, filepath.Join(javaDir, name+".jar"), javaPackages)
	}
	names = append(names, "commons-cli", "commons-io", "jackson-annotations", "jackson-core", "jackson-databind", "jline",
		"metrics-core", "netty-buffer", "netty-common", "netty-handler", "netty-transport", "netty-transport-native-epoll",
		"netty-transport-native-unix-common", "netty-resolver", "netty-codec", "slf4j-api", "slf4j-simple", "log4j-1.2", "snappy-java")
	paths := make([]string, 0, len(names))
	for _, name := range names {
		path := filepath.Join(javaDir, name+".jar")
		if _, err := os.Stat(path); err == nil {
			paths = append(paths, path)
		}
	}
	return strings.Join(paths, ":")
}

// Java returns a launcher for Apache's server from Debian's packages.
func Java(t testing.TB) Launcher {
	t.Helper()
	return apacheServer(t, ClassPath(t), "-Dorg.slf4j.simpleLogger.defaultLogLevel=info")
}

// Zkctl returns a launcher for the server under test.
func Zkctl(t testing.TB) Launcher {
	t.Helper()
	path := Binary(t)
	return func(config string) *exec.Cmd {
		return exec.Command(path, "server", "start-foreground", "--config", config)
	}
}
