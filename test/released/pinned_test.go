package released

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
)

// pinnedInventory describes three servers on this machine, with the defaults of the release.
const pinnedInventory = `name: pinned
connection: local
paths: {baseDir: 'DIR/{name}', binary: DIR/bin/zkctl}
service: {manager: builtin}
ports: {client: 12181, quorum: 12888, election: 13888}
config: {preAllocSize: 8, admin.enableServer: false, maxClientCnxns: 70}
hosts:
  - {name: zk1, address: NET.1, config: {clientPortAddress: NET.1}}
  - {name: zk2, address: NET.2, config: {clientPortAddress: NET.2}}
  - {name: zk3, address: NET.3, config: {clientPortAddress: NET.3}}
`

// newPinned returns an installation that includes the home directory, and thereby the host's record.
func newPinned(t *testing.T) installation {
	t.Helper()
	in := newInstallation(t)
	t.Setenv("HOME", string(in))
	return in
}

// writePinned saves an ensemble with two revisions, of which the second pins the
// version, and with a reservation for zk2 that lasts a hundred years.
func writePinned(t *testing.T, version string) {
	network := freeNetwork(t)
	in := newPinned(t)
	first := strings.NewReplacer("DIR", string(in), "NET", network).Replace(pinnedInventory)
	save(t, in.file("hosts.yaml"), []byte(first))
	in.zkctl(t, "install", "--yes")
	number := strings.TrimPrefix(strings.Fields(string(zkctl(t, "version")))[1], "v")
	save(t, in.file("hosts.yaml"), fmt.Appendf(nil, "version: %s\n%s", number, strings.Replace(first, "maxClientCnxns: 70", "maxClientCnxns: 80", 1)))
	in.zkctl(t, "install", "--yes")
	status(t, 0, network, "--may-stop", address(network, 2), "--reserve", "876000h")
	in.zkctl(t, "stop", "--yes")
	in.keep(t, filepath.Join(version, "pinned"))
}

// TestReleasedPinned continues with the revisions, the pin and the reservation of a release.
func TestReleasedPinned(t *testing.T) {
	for _, from := range testutil.Glob(t, "testdata/files/*/pinned", 1) {
		t.Run(filepath.Base(filepath.Dir(from)), func(t *testing.T) { openPinned(t, from) })
	}
}

func openPinned(t *testing.T, from string) {
	network := networkOf(t, filepath.Join(from, "zk1", "conf"))
	claim(t, network)
	in, program := newPinned(t), cli.Zkctl{}
	in.restore(t, from)
	hosts, record := in.file("hosts.yaml"), testutil.GlobOne(t, in.file(".zkctl/host/*.json"))
	stored := revisions(t, record)

	pin, unpinned, _ := strings.Cut(string(testutil.ReadFile(t, hosts)), "\n")
	testutil.Contains(t, string(zkctl(t, "inventory", "pull", "localhost")), pin+"\n", "maxClientCnxns: 80")
	save(t, hosts, []byte(strings.Replace(unpinned, "maxClientCnxns: 80", "maxClientCnxns: 70", 1)))
	testutil.Contains(t, program.Exits(t, 1, "install", "--yes", "-i", hosts).Out, "outdated", "maxClientCnxns")
	save(t, hosts, []byte(unpinned))
	testutil.Contains(t, program.Exits(t, 1, "install", "--yes", "-i", hosts).Out, "pinned to version "+strings.TrimPrefix(pin, "version: "))

	in.zkctl(t, "install", "--yes", "--revert")
	if now := revisions(t, record); len(now) <= len(stored) || !holds(stored, now[:len(stored)]) {
		t.Errorf("after an installation, the revisions are\n%v\nand were\n%v", now, stored)
	}
	testutil.Contains(t, status(t, 3, network, "--may-stop", address(network, 1)), "reserved for "+address(network, 2))
	status(t, 0, network, "--release", address(network, 2))
	status(t, 0, network, "--may-stop", address(network, 1))
}

// status names the servers by their addresses. By the inventory they are on one machine, and could only stop together.
func status(t *testing.T, exit int, network string, args ...string) string {
	t.Helper()
	servers := address(network, 1) + "," + address(network, 2) + "," + address(network, 3)
	return cli.Zkctl{}.Exits(t, exit, append([]string{"status", "--servers", servers}, args...)...).Out
}

// revisions returns those of a host's record, in the form that holds compares.
func revisions(t *testing.T, record string) []any {
	t.Helper()
	return testutil.JSON[struct{ Revisions []any }](t, testutil.ReadFile(t, record)).Revisions
}
