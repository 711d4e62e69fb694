package interop

import (
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// A line is a release line of Apache's server, with the Debian release that has
// it.
type line struct{ version, suite string }

var (
	line34 = line{"3.4", "bullseye"}
	line39 = line{"3.9", "trixie"}
)

// jars returns the class path for the client of a release line.
func (l line) jars(t *testing.T) string {
	t.Helper()
	path, err := ensemble.ReleaseClassPath(l.suite, ensemble.ClassPath(t))
	need.Installed(t, err, "libzookeeper-java of Debian "+l.suite)
	return path
}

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
	if out, err := exec.Command(javac, args...).CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return program{name: name, args: javaProgram(classes+":"+path, class)}
}

// A client of 3.4 has neither create2 nor today's watches, and uses older
// formats for the handshake, for setting watches and for closing a session.
func TestJavaClient34(t *testing.T) {
	compile(t, "the Java client of 3.4", line34.jars(t), "OldClient", "StaticHostProvider").compare(t)
}

// The client of the newest release line runs the same program as any other Java
// client.
func TestJavaClient39(t *testing.T) {
	compile(t, "the Java client of 3.9", line39.jars(t), "JavaClient").compare(t)
}
