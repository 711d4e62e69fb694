package curator

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/maven"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

const curatorRecipes = "org.apache.curator.framework.recipes."

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// needsLatency reports whether a test assumes that one of its threads runs before the server has answered.
// Such a test fails on a busy machine, and sooner with a faster server.
func needsLatency(method string) bool {
	return slices.Contains([]string{
		"leader.TestLeaderLatch#testResettingOfLeadershipAfterConcurrentLeadershipChange()",
		"queue.TestDistributedPriorityQueue#testAdditions()", // the second put must be sent before the consumer hears of the first
		"shared.TestSharedCount#testDisconnectReconnectEventDoesNotFireValueWatcher()",
	}, strings.TrimPrefix(method, curatorRecipes))
}

// heardSeed reports whether a listener of testMultiClients heard all values, and before them the initial value 10. A SharedCount
// reports its value at the event CONNECTED. The test assumes that Curator's thread delivers that event before the first answer.
func heardSeed(method, out string) bool {
	m := regexp.MustCompile(`expected: <\[10, ([\d, ]+)\]> but was: <\[([\d, ]+)\]>`).FindStringSubmatch(out)
	return method == curatorRecipes+"shared.TestSharedCount#testMultiClients()" && m != nil && m[1] == m[2]
}

// countedEarly reports whether testCallbackNotifyLeader has missed only the last of its 17 callbacks. Its listener wakes the test's
// thread while that callback still waits in the same executor. No server takes part in this race.
func countedEarly(method, out string) bool {
	return method == curatorRecipes+"leader.TestLeaderLatch#testCallbackNotifyLeader()" && strings.Contains(out, "expected: <16> but was: <17>")
}

// TestCuratorSuite runs the tests that Curator publishes for its recipes, with zkctl in the place of each server that they start.
func TestCuratorSuite(t *testing.T) {
	for _, name := range []string{"atomic", "barriers", "cache", "leader", "locks", "nodes", "queue", "shared", "watch"} {
		t.Run(name, func(t *testing.T) {
			sample.Long(t)
			t.Parallel() // they mostly sleep
			checkCurator(t, "--select-package", curatorRecipes+name,
				"--exclude-classname", curatorRecipes+"leader.TestLeaderSelectorEdges") // it puts a Java class into the server
		})
	}
}

// checkCurator runs some of Curator's tests. Some race with their own threads, so one that passes at the second try is
// excused if it also fails with Apache's servers, with the same exception at the same line. A test that needs latency
// must instead pass with a slow connection. The race of [countedEarly] is too rare to repeat.
func checkCurator(t *testing.T, selection ...string) {
	const group, version, triesWithApache = "org.apache.curator:curator-", ":5.9.0", 20
	path := maven.ClassPath(t, group+"recipes"+version, group+"recipes"+version+":tests", group+"framework"+version+":tests", group+"test"+version,
		"org.junit.platform:junit-platform-console-standalone:1.10.2", "org.apache.commons:commons-math:2.2", "org.assertj:assertj-core:3.23.1",
		"org.awaitility:awaitility:4.1.1", "org.slf4j:slf4j-nop:1.7.36", "org.slf4j:slf4j-api:1.7.36",
		"-org.junit.jupiter:*", "-ch.qos.logback:*", "-io.netty:netty-tcnative-boringssl-static")
	classes := t.TempDir()
	testutil.Run(t, exec.Command(need.Program(t, "javac", "default-jdk-headless"), "-d", classes, "-sourcepath", classes, "-cp", path,
		"testdata/ZooKeeperServerEmbeddedAdapter.java", "testdata/SlowSocket.java", "testdata/ZooKeeperTestable.java"))
	ours, apache := []string{"-cp", classes + ":" + path}, []string{"-cp", path}
	out, err := runJUnit(t, ours, selection...)
	if err == nil {
		return
	}
	t.Logf("the first try:\n%s", out)
	failures := junitFailures(out)
	if !strings.Contains(out, fmt.Sprintf("Failures (%d):", len(failures))) {
		t.Fatalf("something else than a test method has failed: %v", err)
	}
	for _, f := range failures {
		if needsLatency(f.method) || heardSeed(f.method, out) {
			slow := append(slices.Clone(ours), "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.SlowSocket")
			if out, err := runJUnit(t, slow, "--select-method", f.method); err != nil {
				t.Errorf("%s has also failed with a slow connection: %v\n%s", f.method, err, out)
			}
			t.Attr("flaky", f.method+" needed a slow connection")
			continue
		}
		if out, err := runJUnit(t, ours, "--select-method", f.method); err != nil {
			t.Errorf("%s has failed twice: %v\n%s", f.method, err, out)
			continue
		}
		if countedEarly(f.method, out) {
			t.Attr("flaky", f.method+" counted before its last callback")
			continue
		}
		same := false
		for try := 0; try < triesWithApache && !same; try++ {
			out, _ := runJUnit(t, apache, "--select-method", f.method) // the output tells
			same = slices.Contains(junitFailures(out), f)
		}
		t.Attr("flaky", fmt.Sprintf("%s passed at the second try, after %s; the same with Apache's servers: %t", f.method, f.how, same))
		if !same {
			t.Errorf("%s passed only at the second try, and did not fail like that in %d tries with Apache's servers", f.method, triesWithApache)
		}
	}
}

type junitFailure struct{ method, how string }

// junitFailures returns the methods that have failed, each with the class of its exception. The line of the test follows
// if it is among the frames that JUnit prints.
func junitFailures(out string) (all []junitFailure) {
	head := regexp.MustCompile(`^className = '(.+?)', methodName = '(.+?)', methodParameterTypes = '(.*?)'\]\s+=> ([\w.$]+)`)
	line := regexp.MustCompile(`\(Test\w+\.java:\d+\)`)
	for part := range strings.SplitSeq(out, "MethodSource [") {
		if m := head.FindStringSubmatch(part); m != nil {
			all = append(all, junitFailure{m[1] + "#" + m[2] + "(" + m[3] + ")", m[4] + line.FindString(part)})
		}
	}
	return all
}

// runJUnit runs the selected tests in a JVM with the given options.
func runJUnit(t *testing.T, options []string, selection ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "java", slices.Concat(options, []string{
		"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + t.TempDir(),
		"org.junit.platform.console.ConsoleLauncher", "execute",
		"--disable-ansi-colors", "--disable-banner", "--fail-if-no-tests",
	}, selection)...)
	cmd.Env = append(os.Environ(), "ZKCTL="+ensemble.Binary(t))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // the JVM then ends its servers
	out, err := cmd.CombinedOutput()
	t.Logf("%s", regexp.MustCompile(`\d+ tests \w+`).FindAll(out, -1))
	return string(out), err
}
