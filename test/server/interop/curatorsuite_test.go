package interop

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/maven"
)

// TestCuratorSuite runs the tests that Curator publishes for its recipes, with zkctl in the place of each server that they start.
func TestCuratorSuite(t *testing.T) {
	needMatrix(t)
	const group, version = "org.apache.curator:curator-", ":5.9.0"
	const recipes = "org.apache.curator.framework.recipes."
	path := maven.ClassPath(t, group+"recipes"+version, group+"recipes"+version+":tests", group+"framework"+version+":tests", group+"test"+version,
		"org.junit.platform:junit-platform-console-standalone:1.10.2", "org.apache.commons:commons-math:2.2", "org.assertj:assertj-core:3.23.1",
		"org.awaitility:awaitility:4.1.1", "org.slf4j:slf4j-nop:1.7.36", "org.slf4j:slf4j-api:1.7.36",
		"-org.junit.jupiter:*", "-ch.qos.logback:*", "-io.netty:netty-tcnative-boringssl-static")
	java := compile(t, "Curator's tests", path, "curator/ZooKeeperServerEmbeddedAdapter").args
	for _, name := range []string{"atomic", "barriers", "cache", "leader", "locks", "nodes", "queue", "shared", "watch"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // they mostly sleep
			out, err := runJUnit(t, java, "--select-package", recipes+name,
				"--exclude-classname", recipes+"leader.TestLeaderSelectorEdges") // it puts a Java class into the server
			if err == nil {
				return
			}
			// Some tests race with their own threads, so Curator's CI repeats failures, too.
			var again []string
			for _, m := range regexp.MustCompile(`className = '(.+?)', methodName = '(.+?)'`).FindAllStringSubmatch(out, -1) {
				again = append(again, "--select-method="+m[1]+"#"+m[2])
			}
			if len(again) > 0 {
				t.Logf("these failures are repeated once:\n%s", out)
				out, err = runJUnit(t, java, again...)
			}
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

// runJUnit runs the selected tests in the place of the main class of a Java command.
func runJUnit(t *testing.T, java []string, selection ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, java[0], slices.Concat(java[1:len(java)-1], []string{
		"-Xmx512m", "-Djava.io.tmpdir=" + t.TempDir(), "org.junit.platform.console.ConsoleLauncher", "execute",
		"--disable-ansi-colors", "--disable-banner", "--fail-if-no-tests",
	}, selection)...)
	cmd.Env = append(os.Environ(), "ZKCTL="+ensemble.Binary(t))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // the JVM then ends its servers
	out, err := cmd.CombinedOutput()
	t.Logf("%s", regexp.MustCompile(`\d+ tests \w+`).FindAll(out, -1))
	return string(out), err
}
