package interop

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// These are the Debian packages that the tests of Apache's clients need.
const (
	javacPackages = "default-jdk-headless libzookeeper-java"
	zkCliPackages = "zookeeper"
	cPackages     = "gcc libzookeeper-mt-dev"
)

// javaClient compiles a Java client program.
func javaClient(t *testing.T, class string) program {
	t.Helper()
	return compile(t, "Apache's Java client", ensemble.ClassPath(t), class)
}

// javaProgram returns the command that runs a compiled program.
func javaProgram(path, class string) []string {
	return []string{"java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=info", "-cp", path, class}
}

func TestJavaClient(t *testing.T) {
	sample.Omit(t) // the fixed part has TestJavaClient39
	javaClient(t, "JavaClient").compare(t)
}

// compileC compiles a program for Apache's C library.
func compileC(t *testing.T, source string) program {
	t.Helper()
	gcc, binary := need.Program(t, "gcc", cPackages), filepath.Join(t.TempDir(), "client")
	need.File(t, "/usr/include/zookeeper/zookeeper.h", cPackages)
	testutil.Run(t, exec.Command(gcc, "-Wall", "-DTHREADED", "-o", binary, "testdata/"+source, "-lzookeeper_mt", "-lpthread"))
	return program{name: "the C client", args: []string{binary}}
}

func TestCClient(t *testing.T) { compileC(t, "client.c").compare(t) }

// zkCli.sh runs each line separately. Times, zxids and log messages are masked.
func TestZkCli(t *testing.T) {
	commands := string(testutil.ReadFile(t, "testdata/zkcli.txt"))
	setup{}.likeApache(t, 3, func(t *testing.T, e *ensemble.Ensemble) string {
		first := zkCli(t, e, commands)
		roll(e)
		return first + "-- after other servers took over\n" + zkCli(t, e, "ls -R /\nget /a\nquit\n")
	})
}

func zkCli(t *testing.T, e *ensemble.Ensemble, commands string, flags ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, need.Program(t, "/usr/share/zookeeper/bin/zkCli.sh", zkCliPackages), "-server", e.ConnectString())
	cmd.Stdin = strings.NewReader(commands)
	cmd.Env = append(os.Environ(), "ZOO_LOG_DIR="+t.TempDir(), "JVMFLAGS=-Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "+strings.Join(flags, " "))
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("zkCli.sh: %v\n%s", err, out) // the exit status depends on the last command
	}
	return maskZkCli(string(out))
}

// maskZkCli removes messages of zkCli.sh about itself, and replaces everything
// that differs between runs.
func maskZkCli(out string) string {
	var b strings.Builder
	noise := regexp.MustCompile(`^(Connecting to|Welcome|JLine|WATCHER::|WatchedEvent|log4j:|SLF4J:|\d{4}-\d\d-\d\d|$)|^\s+at |ERROR|WARN|INFO|Exiting JVM`)
	masks := []struct {
		of   *regexp.Regexp
		with string
	}{
		{regexp.MustCompile(`^\[zk: [^\]]*\] ?`), "> "},
		{regexp.MustCompile(`(([cmp]Z|[cmp]z)xid = )0x[0-9a-f]+`), "${1}ZXID"},
		{regexp.MustCompile(`([cm]time = ).*`), "${1}TIME"},
		{regexp.MustCompile(`(ephemeralOwner = 0x)[0-9a-f]{2,}`), "${1}SESSION"},
	}
	for _, line := range strings.Split(out, "\n") {
		line = strings.TrimRight(line, " \r")
		for _, m := range masks {
			line = m.of.ReplaceAllString(line, m.with)
		}
		if !noise.MatchString(line) && line != ">" {
			fmt.Fprintln(&b, line)
		}
	}
	return b.String()
}
