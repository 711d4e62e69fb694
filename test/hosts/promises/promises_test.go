// Package promises has operations at the places where features meet. A case only says what the operator does. Nearly all checks
// are those of test/internal/fixture.
package promises

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // a case waits for about half of its time; the command line is parsed later, and wins
	os.Exit(ensemble.IntegrationMain(m))
}

// begin marks a case, which runs beside the others.
func begin(t *testing.T, always bool) {
	t.Helper()
	sample.Case(t, always)
	t.Parallel()
}

// installed returns an ensemble with the inventory of zkctl init, and the addresses of its hosts.
func installed(t *testing.T, hosts int) (*fixture.Fixture, []string) {
	t.Helper()
	f := fixture.Boot(t, testbed.Options{Hosts: hosts, NoSync: true}).Case(t)
	var addresses []string
	for _, h := range f.Servers {
		addresses = append(addresses, h.Addr.String())
	}
	f.Expect(t, 0, "zkctl init "+strings.Join(addresses, " ")+" >hosts.yaml")
	f.SetUp().Expect(t, 0, "zkctl install -i hosts.yaml --yes")
	return f, addresses
}

// The applications go on writing while each host is patched. A patch takes longer than the time for which a new leader keeps
// all transactions in memory, so the former leader gets a snapshot too.
func TestPatchBesideBusyApplications(t *testing.T) {
	begin(t, false)
	f, addresses := installed(t, 3)
	f.OK(t, "znode", "create", "/busy", "-i", "hosts.yaml")
	f.OK(t, "restart", "-i", "hosts.yaml", "--yes", "--run",
		fmt.Sprintf("sleep 5; seq 700 | sed 's|^|set /busy |' | /usr/local/bin/zkctl shell --servers %s >/dev/null", strings.Join(addresses, ",")))
}

func TestRemoveFourthVoter(t *testing.T) {
	begin(t, true)
	f, _ := installed(t, 4)
	f.SetUp().OK(t, "leader", "move", "zk3", "-i", "hosts.yaml", "--yes")
	f.OK(t, "remove", "zk4", "-i", "hosts.yaml", "--yes")
}

// The machine that the leader has left takes the place of another one.
func TestReplaceOntoRemovedHost(t *testing.T) {
	begin(t, false)
	f, addresses := installed(t, 4)
	f.SetUp().OK(t, "leader", "move", "zk4", "-i", "hosts.yaml", "--yes")
	f.SetUp().OK(t, "remove", "zk4", "-i", "hosts.yaml", "--yes")
	replace := "zkctl replace zk1 --address " + addresses[3] + " -i hosts.yaml --yes"
	out := f.Expect(t, 1, replace, addresses[3]+" has the data of server 4", "ssh root@"+addresses[3]+" mv ").All()
	for _, move := range regexp.MustCompile(`mv \S+ \S+`).FindAllString(out, -1) {
		harness.Exec(t, f.Servers[3], move)
	}
	f.Expect(t, 0, replace)
}

// An application has set an ACL of its own, and a disk is lost.
func TestReplaceLeavesACLs(t *testing.T) {
	begin(t, false)
	f := fixture.Boot(t, testbed.Options{Hosts: 3, NoSync: true}).Case(t)
	f.Write(t, "hosts.yaml", `ssh: {user: root}
auth: {acls: [{path: /app, acl: ["world:anyone:cdrwa"]}]}
hosts: [{name: zk1, address: 10.77.0.11}, {name: zk2, address: 10.77.0.12}, {name: zk3, address: 10.77.0.13}]
`)
	f.SetUp().OK(t, "install", "-i", "hosts.yaml", "--yes")
	f.OK(t, "znode", "create", "/app/own", "--acl", "world:anyone:ra", "-i", "hosts.yaml")
	f.SetUp().OK(t, "stop", "-i", "hosts.yaml", "--only", "zk2", "--yes")
	harness.Exec(t, f.Servers[1], "rm -r /var/lib/zkctl/zkdata /var/lib/zkctl/zkdatalog")
	f.OK(t, "replace", "zk2", "-i", "hosts.yaml", "--yes")
	if out := f.OK(t, "znode", "getAcl", "/app/own", "-i", "hosts.yaml").Stdout; strings.Contains(out, "cdrwa") {
		t.Errorf("the ACL is now %s", out)
	}
}

// The priority makes the new server the next leader. Each new server joins before the restarts, so these keep the quorum. The others must
// dial a server with a lower id back, at an address that they do not know yet.
func TestReplaceOntoAnotherAddress(t *testing.T) {
	begin(t, false)
	f := fixture.Boot(t, testbed.Options{Hosts: 5, NoSync: true}).Case(t)
	f.Write(t, "hosts.yaml", `ssh: {user: root}
hosts:
  - {name: zk1, address: 10.77.0.11}
  - {name: zk2, address: 10.77.0.12}
  - {name: zk3, address: 10.77.0.13, leaderPriority: 10}
`)
	f.SetUp().OK(t, "install", "-i", "hosts.yaml", "--yes")
	f.SetUp().OK(t, "leader", "move", "zk1", "-i", "hosts.yaml", "--yes")
	f.OK(t, "replace", "zk3", "--address", "10.77.0.14", "-i", "hosts.yaml", "--yes")
	f.OK(t, "replace", "zk1", "--address", "10.77.0.15", "-i", "hosts.yaml", "--yes")
	testutil.Lacks(t, f.OK(t, "events", "--since", "1h", "-i", "hosts.yaml").Stdout, "no quorum")
}

// The last server of Apache ZooKeeper has a port for JMX, which the others no longer have.
func TestStartTheLastApacheServer(t *testing.T) {
	begin(t, false)
	b := apachebed.Start(t, apachebed.Options{Layout: apachebed.Tarball34})
	b.Expect(t, 0, "zkctl adopt h1 >hosts.yaml")
	b.SetUp().OK(t, "migrate", "--only", "h1", "--only", "h2", "-i", "hosts.yaml", "--yes")
	b.OK(t, "stop", "--only", "h3", "-i", "hosts.yaml", "--yes")
	b.OK(t, "start", "--only", "h3", "-i", "hosts.yaml")
}
