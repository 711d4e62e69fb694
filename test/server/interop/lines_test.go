package interop

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// compile compiles a Java program in testdata with a class path and returns the
// command that runs it. Source files in the class path are ignored, as 3.4 has
// some that newer Java versions do not accept.
func compile(t *testing.T, name, path, class string, others ...string) program {
	t.Helper()
	javac, classes := need.Program(t, "javac", javacPackages), t.TempDir()
	args := []string{"-J-XX:+UseSerialGC", "-J-XX:TieredStopAtLevel=1", "-d", classes, "-sourcepath", classes, "-cp", path}
	for _, source := range append(others, class) {
		args = append(args, "testdata/"+source+".java")
	}
	testutil.Run(t, exec.Command(javac, args...))
	return program{name: name, args: javaProgram(classes+":"+path, class)}
}

// before reports whether a version is older than the line 3.minor.
func before(version string, minor int) bool {
	var line int
	_, err := fmt.Sscanf(version, "3.%d", &line)
	return err == nil && line < minor
}

// clientOf compiles a program for the Java client of a release.
func clientOf(t *testing.T, release string) program {
	t.Helper()
	name, path := "the Java client of "+release, ensemble.ClassPathOf(t, release)
	switch {
	case release == ensemble.Line34:
		return compile(t, name, path, "OldClient", "StaticHostProvider")
	case before(release, 7): // JavaClient calls whoAmI
		return compile(t, name, path, "OldClient")
	}
	return compile(t, name, path, "JavaClient")
}

// A client of 3.4 has neither create2 nor today's watches, and uses older
// formats for the handshake, for setting watches and for closing a session.
func TestJavaClient34(t *testing.T) {
	sample.Omit(t) // the fixed part has TestJavaClient39
	clientOf(t, ensemble.Line34).compare(t)
}

// The client of the newest release line runs the same program as any other Java
// client.
func TestJavaClient39(t *testing.T) { clientOf(t, ensemble.Line39).compare(t) }
