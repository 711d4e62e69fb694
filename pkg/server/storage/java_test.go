package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

// javaJars is the directory with the jars of Debian's ZooKeeper package.
const javaJars = "/usr/share/java"

// startJava starts Debian's ZooKeeper as a standalone server on a directory. It runs until stop is
// called.
func startJava(t *testing.T, dir string, snapshots int) (address string, stop func() string) {
	t.Helper()
	need.Program(t, "java", "default-jdk-headless")
	need.File(t, javaJars+"/zookeeper.jar", "libzookeeper-java")
	port := freeport.One(t)
	cfg := filepath.Join(t.TempDir(), "zoo.cfg")
	text := fmt.Sprintf("tickTime=500\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nsnapCount=%d\nadmin.enableServer=false\n4lw.commands.whitelist=*\n", dir, port, snapshots)
	testutil.Must(t, os.WriteFile(cfg, []byte(text), 0o600))
	jars := testutil.Glob(t, javaJars+"/*.jar", 0)
	cmd := exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", fmt.Sprintf("-Dzookeeper.snapCount=%d", snapshots), "-Dzookeeper.preAllocSize=64",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", need.DebianJNI(), "-cp", strings.Join(keepJars(jars), ":"),
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", cfg)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	testutil.Must(t, cmd.Start())
	gone := make(chan error, 1)
	go func() { gone <- cmd.Wait() }()
	stopped := false
	stop = func() string {
		if !stopped {
			stopped = true
			_ = cmd.Process.Kill() // simulates a crash
			<-gone
		}
		return out.String()
	}
	t.Cleanup(func() {
		if log := stop(); t.Failed() {
			t.Log(log)
		}
	})
	address = fmt.Sprintf("127.0.0.1:%d", port)
	testutil.Waiter{Limit: time.Minute, Pause: 50 * time.Millisecond}.Until(t, "the Java server serves", func() bool {
		if len(gone) > 0 {
			t.Fatalf("the Java server ended with %v", cmd.ProcessState)
		}
		return strings.Contains(ask(t, address, "srvr"), "Mode: standalone")
	})
	return address, stop
}

// keepJars omits bundles that contain their own slf4j back end.
func keepJars(all []string) []string {
	var jars []string
	for _, j := range all {
		base := filepath.Base(j)
		for _, want := range []string{"zookeeper.jar", "zookeeper-jute.jar", "slf4j-api.jar", "slf4j-simple.jar", "netty-", "snappy-java.jar", "commons-", "jackson-", "metrics-core.jar", "jline.jar", "servlet-api.jar", "jetty9-"} {
			if strings.HasPrefix(base, want) && !strings.Contains(base, "netty-all") {
				jars = append(jars, j)
			}
		}
	}
	return jars
}

// ask returns the answer to a four-letter word, or nothing.
func ask(t *testing.T, address, word string) string {
	answer, _ := fourletter.Client{Timeout: 5 * time.Second}.Ask(t.Context(), address, word)
	return string(answer)
}

var dial = gozk.Client{Timeout: 20 * time.Second}.Connect

func osOptions(dir string) Options {
	return Options{DataDir: dir, PreAllocKB: 64, ForceSync: true, MaxRecord: 2 * jute.DefaultMaxBuffer}
}

func TestReadJavaFiles(t *testing.T) {
	testutil.NoRace(t)
	dir := t.TempDir()
	address, stop := startJava(t, dir, 20)
	c := dial(t, address)
	acl := zk.DigestACL(zk.PermAll, "user", "secret")
	for i := range 60 {
		gozk.Create(t, c, fmt.Sprintf("/a%03d", i), fmt.Sprint(i), 0)
	}
	must := func(_ any, err error) {
		t.Helper()
		testutil.Must(t, err)
	}
	must(c.Create("/closed", nil, 0, acl))
	must(c.Create("/eph", []byte("e"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)))
	must(c.Set("/a001", []byte("changed"), -1))
	must(nil, c.Delete("/a002", -1))
	must(c.Multi(&zk.SetDataRequest{Path: "/a003", Data: []byte("multi"), Version: -1}, &zk.CreateRequest{Path: "/a003/x", Acl: zk.WorldACL(zk.PermAll)}))
	if _, err := c.Create("/a001", nil, 0, acl); !errors.Is(err, zk.ErrNodeExists) {
		t.Fatal(err)
	}
	zxid := fieldOf(ask(t, address, "srvr"), "Zxid: ")
	nodes := fieldOf(ask(t, address, "srvr"), "Node count: ")
	stop()

	_, r := mustOpen(t, osOptions(dir))
	if got := fmt.Sprintf("0x%x", r.LastZxid); got != zxid || fmt.Sprint(r.Tree.NodeCount()) != nodes {
		t.Fatalf("recovered %s with %d znodes, the Java server had %s with %s", got, r.Tree.NodeCount(), zxid, nodes)
	}
	if len(r.Warnings) != 0 { // a different digest would cause a warning
		t.Fatal(r.Warnings)
	}
	for path, want := range map[string]string{"/a001": "changed", "/a003": "multi", "/eph": "e", "/a059": "59"} {
		if n, ok := r.Tree.Get(path); !ok || string(n.Data()) != want {
			t.Errorf("%s: %v %t", path, n, ok)
		}
	}
	if _, ok := r.Tree.Get("/a002"); ok {
		t.Error("/a002 is there")
	}
}

func fieldOf(text, name string) string {
	_, rest, _ := strings.Cut(text, name)
	line, _, _ := strings.Cut(rest, "\n")
	return line
}

func TestJavaReadsOurFiles(t *testing.T) {
	testutil.NoRace(t)
	for _, c := range []struct {
		name        string
		digest      bool
		compression Compression
		killed      bool
	}{{"with digest", true, Plain, false}, {"without digest", false, Plain, false}, {"gz", true, Gzip, false}, {"snappy", true, Snappy, false}, {"after a kill", true, Plain, true}} {
		t.Run(c.name, func(t *testing.T) {
			withDigest := c.digest
			dir := t.TempDir()
			o := osOptions(dir)
			o.Compression = c.compression
			s, r := mustOpen(t, o)
			list := recs(1, 50)
			for i := 0; i < len(list); i += 10 {
				mustAppend(t, s, list[i:i+10]...)
			}
			apply(t, r.Tree, list[:30]...)
			var digest *uint64
			if withDigest {
				d := r.Tree.Digest()
				digest = &d
			}
			_, err := s.WriteSnapshot(r.Tree.Snapshot(), digest)
			testutil.Must(t, err)
			testutil.Must(t, s.Roll())
			mustAppend(t, s, recs(51, 60)...)
			if c.killed { // the files as they are now, with marks after the records
				dir = t.TempDir()
				testutil.Must(t, os.CopyFS(dir, os.DirFS(s.o.DataDir)))
			}
			testutil.Must(t, s.Close())
			// The Java server must read the remaining snapshot. It refuses to start without any.
			testutil.Must(t, os.Remove(filepath.Join(dir, VersionDir, SnapshotFileName(0, c.compression))))
			address, stop := startJava(t, dir, 1000)
			if got := fieldOf(ask(t, address, "mntr"), "zk_digest_mismatches_count\t"); got != "0" {
				t.Errorf("the Java server counts %q digest mismatches", got)
			}
			c := dial(t, address)
			for z := 1; z <= 60; z++ {
				if _, _, err := c.Get(fmt.Sprintf("/n%x", z)); err != nil {
					t.Fatalf("/n%x: %v", z, err)
				}
			}
			gozk.Create(t, c, "/java", "", 0)
			out := stop()
			// Without a digest, the Java server logs that it is missing, as with snapshots of older
			// releases.
			if withDigest && strings.Contains(strings.ToLower(out), "digest") || complains(out) {
				t.Errorf("the Java server complains: %s", out)
			}
			_, r = mustOpen(t, osOptions(dir))
			if _, ok := r.Tree.Get("/java"); !ok || len(zxidsOf(r.Tree)) != 60 || len(r.Warnings) != 0 {
				t.Fatal(ok, zxidsOf(r.Tree), r.Warnings)
			}
		})
	}
}

// complains reports whether a Java server has logged an error about its files. It ignores one
// error: if the server gets a four-letter word before it has loaded its database, it fails to close
// that connection properly, because its zkDb is null.
func complains(log string) bool {
	for line := range strings.Lines(log) {
		if strings.Contains(line, "ERROR") && !strings.Contains(line, "Error closing a command socket") {
			return true
		}
	}
	return false
}

// TestSamples reads files that unmodified Apache servers wrote.
func TestSamples(t *testing.T) {
	dirs := testutil.Glob(t, "testdata/*/version-2", 1)
	for _, dir := range dirs {
		t.Run(filepath.Base(filepath.Dir(dir)), func(t *testing.T) {
			to := t.TempDir()
			testutil.Must(t, os.CopyFS(filepath.Join(to, VersionDir), os.DirFS(dir)))
			s, err := Open(osOptions(to))
			testutil.Must(t, err)
			r, err := s.Recover(context.Background())
			if err != nil || len(r.Warnings) != 0 {
				t.Fatal(r, err)
			}
			for _, path := range []string{"/sample/a", "/sample/seq0000000001", "/sample/acl"} {
				if _, ok := r.Tree.Get(path); !ok {
					t.Errorf("%s is not there", path)
				}
			}
			snaps, _, err := s.list()
			testutil.Must(t, err)
			for _, f := range snaps {
				if _, _, err := ReadSnapshotFile(filepath.Join(s.snapDir, f.Name), tree.Options{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
