package mistakes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
)

// A site has the ports for four servers on this machine, of which zkctl installs three with its defaults.
type site struct {
	cli.Zkctl
	ports []int
}

func newSite(t *testing.T) site {
	dir := t.TempDir()
	s := site{cli.Zkctl{Dir: dir, Env: append(os.Environ(), "HOME="+dir, "ZKCTL_INVENTORY=hosts.yaml")}, freeport.Many(t, 12)}
	text := fmt.Sprintf("connection: local\npaths: {baseDir: '%s/{name}'}\nconfig: {clientPortAddress: 127.0.0.1, admin.enableServer: false}\nhosts:\n", dir)
	for i := range 3 {
		text += fmt.Sprintf("  - {name: zk%d, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}}\n", i+1, s.ports[3*i], s.ports[3*i+1], s.ports[3*i+2])
	}
	testutil.WriteFile(t, filepath.Join(dir, "hosts.yaml"), text, 0o644)
	t.Cleanup(func() { s.Try(t, "uninstall", "--yes", "--delete-data") })
	return s
}

func (s site) address(id int) string { return fmt.Sprint("127.0.0.1:", s.ports[3*id-3]) }

// apache starts Apache's server with an id and a member list, in which 4 is an observer. It runs until stop is called.
func (s site) apache(t *testing.T, id int, members ...int) (stop func()) {
	dir := filepath.Join(s.Dir, "apache")
	testutil.Must(t, os.MkdirAll(dir, 0o755))
	testutil.WriteFile(t, filepath.Join(dir, "myid"), fmt.Sprint(id), 0o644)
	text := fmt.Sprintf("tickTime=500\ninitLimit=20\nsyncLimit=10\nstandaloneEnabled=false\nadmin.enableServer=false\ndataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\n", dir, s.ports[3*id-3])
	for _, m := range members {
		text += fmt.Sprintf("server.%d=127.0.0.1:%d:%d%s\n", m, s.ports[3*m-2], s.ports[3*m-1], map[int]string{4: ":observer"}[m])
	}
	cmd := ensemble.Java(t)(testutil.WriteFile(t, filepath.Join(dir, "zoo.cfg"), text, 0o644))
	testutil.Must(t, cmd.Start())
	stop = func() {
		_ = cmd.Process.Kill() // it may have been stopped before
		_ = cmd.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// awaitRefusal waits until zk1 has refused a server.
func (s site) awaitRefusal(t *testing.T, id int) {
	ensemble.Eventually(t, "a refusal", func() bool {
		return strings.Contains(string(testutil.ReadFile(t, filepath.Join(s.Dir, "zk1/log/zookeeper.log"))), fmt.Sprintf("it claims to be server %d: SASL authentication failed", id))
	})
}

func TestDefaultsKeepFormerApacheOut(t *testing.T) {
	sample.Case(t, true)
	s := newSite(t)
	stop := s.apache(t, 3, 3)
	ensemble.Eventually(t, "a write to the former ensemble", func() bool {
		return s.Run(t, "znode", "create", "/former", "--servers", s.address(3)).Status == 0
	})
	stop()
	for _, file := range []string{"currentEpoch", "acceptedEpoch"} { // as after more elections than the new ensemble has had
		testutil.WriteFile(t, filepath.Join(s.Dir, "apache/version-2", file), "70", 0o644)
	}
	s.Exits(t, 0, "install", "--yes")
	s.Exits(t, 0, "znode", "create", "/acked")
	s.Exits(t, 0, "stop", "--yes")
	s.apache(t, 3, 1, 2, 3)
	s.Run(t, "start", "--only", "zk1", "--timeout", "1s") // alone with the former server, it has no quorum
	s.awaitRefusal(t, 3)
	s.Run(t, "start", "--only", "zk2")
	ensemble.Eventually(t, "the acknowledged write", func() bool { return s.Run(t, "znode", "stat", "/acked", "--servers", s.address(1)).Status == 0 })
	testutil.Lacks(t, s.Exits(t, 0, "znode", "ls", "/", "--servers", s.address(1)).Out, "former")
}

func TestDefaultsGiveStrangersNothing(t *testing.T) {
	sample.Case(t, true)
	s := newSite(t)
	s.Exits(t, 0, "install", "--yes")
	login := testutil.WriteFile(t, filepath.Join(s.Dir, "login"), "digest:billing:pw", 0o600)
	s.Exits(t, 0, "znode", "create", "--acl", "auth::cdrwa", "--auth-file", login, "/billing", "hunter2")
	s.apache(t, 4, 1, 2, 3, 4)
	s.awaitRefusal(t, 4)
	if out, err := exec.Command("grep", "-rl", "hunter2", filepath.Join(s.Dir, "apache")).Output(); err == nil {
		t.Errorf("the stray server has the protected value in %s", out)
	}

	dump := s.Exits(t, 0, "register", "/billing", "--name", "token-4711", "--acl", "auth::cdrwa", "--auth-file", login, "--", cli.Binary(t), "4lw", "dump").Out
	testutil.Contains(t, dump, "Sessions with Ephemerals (1)")
	testutil.Lacks(t, dump, "token-4711")
}
