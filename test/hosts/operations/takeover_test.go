package operations

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/sample"
)

// A migration replaces three servers of Apache ZooKeeper on this machine.
type migration struct {
	*ensemble.Ensemble
	dir string // for the inventory and the files of zkctl
}

// host returns a host of the inventory. Its paths have DIR for the directory of
// the old server.
func (m migration) host(sid int, paths string) string {
	address, _, _ := net.SplitHostPort(m.Addr(sid))
	return fmt.Sprintf("  - {name: zk%d, id: %[1]d, address: %s, config: {clientPortAddress: %[2]s}, paths: {%s}}\n",
		sid, address, strings.ReplaceAll(paths, "DIR", m.Dir(sid)))
}

func (m migration) write(t *testing.T, hosts ...string) {
	t.Helper()
	text := fmt.Sprintf(`name: migration
connection: local
paths: {baseDir: '%[1]s/{name}', binary: %[1]s/bin/zkctl}
config: {tickTime: 200, initLimit: 50, syncLimit: 25, preAllocSize: 1024, admin.enableServer: false}
hosts:
%s`, m.dir, strings.Join(hosts, ""))
	harness.Must(t, os.WriteFile(filepath.Join(m.dir, "hosts.yaml"), []byte(text), 0o600))
}

func (m migration) zkctl(t *testing.T, args ...string) (string, error) {
	env := append(os.Environ(), "HOME="+m.dir, "XDG_STATE_HOME="+m.dir)
	r := cli.Zkctl{Env: env}.Try(t, append(args, "--yes", "-i", filepath.Join(m.dir, "hosts.yaml"))...)
	if *fixture.Chatty {
		t.Log(r.Out)
	}
	return r.Out, r.Err
}

// refuses checks that zk1 is not taken over with these hosts, and that its
// files stay as they are.
func (m migration) refuses(t *testing.T, hosts []string, says ...string) {
	t.Helper()
	m.write(t, hosts...)
	before := testutil.Listing(t, m.Dir(1))
	out, err := m.zkctl(t, "install", "--take-over", "--only", "zk1")
	if err == nil {
		t.Fatalf("zk1 was taken over with\n%s\n%s", strings.Join(hosts, ""), out)
	}
	for _, want := range append(says, "nothing was changed") {
		testutil.Contains(t, out, strings.ReplaceAll(want, "DIR", m.Dir(1)))
	}
	if after := testutil.Listing(t, m.Dir(1)); !slices.Equal(after, before) {
		t.Errorf("the files were\n%s\nand are\n%s", before, after)
	}
}

func (m migration) connect(t *testing.T, sid int) *client.Client {
	t.Helper()
	return zkclient.Visit(t, client.Config{Servers: []string{m.Addr(sid)}})
}

// TestTakeOver tries inventories that would lose the transaction logs or split
// the ensemble, with and without the old zoo.cfg. Then it migrates one server
// after the other.
func TestTakeOver(t *testing.T) {
	sample.Omit(t)
	testutil.Long(t, "starts Apache ZooKeeper")
	t.Parallel()
	java := ensemble.Java(t)
	m := migration{dir: t.TempDir()}
	m.Ensemble = ensemble.Start(t, ensemble.Options{Servers: 3, Direct: true, Config: map[string]string{"snapCount": "20"},
		Launch: func(int) ensemble.Launcher { return java }})
	const znodes = 40
	c := m.connect(t, 1)
	for i := range znodes {
		_, err := c.Create(t.Context(), fmt.Sprintf("/n%d", i), nil)
		harness.Must(t, err)
	}
	harness.Must(t, c.Close())

	const both = "dataDir: DIR/zkdata, dataLogDir: DIR/zkdatalog"
	right := []string{m.host(1, both), m.host(2, both), m.host(3, both)}
	withoutLogs := append([]string{m.host(1, "dataDir: DIR/zkdata")}, right[1:]...)
	t.Cleanup(func() {
		if out, err := m.zkctl(t, "uninstall"); err != nil && !t.Failed() {
			t.Errorf("uninstall: %v\n%s", err, out)
		}
	})
	m.write(t, right...)
	if out, err := m.zkctl(t, "install", "--take-over", "--only", "zk1"); err == nil || !strings.Contains(out, "the old server still runs") {
		t.Fatalf("beside the old server: %v\n%s", err, out)
	}
	m.Stop(1)
	second, _, _ := net.SplitHostPort(m.Addr(2))
	mistakes := func(source string) {
		m.refuses(t, withoutLogs, `"paths: {`+both+`}" for host zk1`)
		m.refuses(t, right[:1], source, "- {name: zk2, address: "+second+", id: 2, ", "- {name: zk3, ")
	}
	mistakes("DIR/zoo.cfg has server.2")
	harness.Must(t, os.Remove(filepath.Join(m.Dir(1), "zoo.cfg")))
	mistakes("the newest snapshot in DIR/zkdata has server.2")

	// zk1 has no zoo.cfg any more, and zk2 reaches its data through a symbolic link.
	link := filepath.Join(m.dir, "link")
	harness.Must(t, os.Symlink(filepath.Join(m.Dir(2), "zkdata"), link))
	m.write(t, right[0], m.host(2, "dataDir: "+link+", dataLogDir: DIR/zkdatalog/"), right[2])
	for sid := 1; sid <= 3; sid++ {
		if sid > 1 {
			m.Stop(sid)
		}
		out, err := m.zkctl(t, "install", "--take-over", "--only", fmt.Sprintf("zk%d", sid))
		if err != nil || sid > 1 && !strings.Contains(out, "snapCount: 20") {
			t.Fatalf("zk%d: %v\n%s", sid, err, out)
		}
		names, err := hostclient.List(t.Context(), m.connect(t, sid), "/")
		if err != nil || len(names) != znodes+1 {
			t.Errorf("zk%d has %d znodes: %v", sid, len(names)-1, err)
		}
	}
	if out, err := m.zkctl(t, "install", "--take-over"); err != nil || !strings.Contains(out, "nothing to do") {
		t.Errorf("a second run: %v\n%s", err, out)
	}
}
