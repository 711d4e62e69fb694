package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// firewall drops what the hosts send from their client port, until the test ends. to selects the receivers for ip-rule.
func firewall(t *testing.T, hosts []*testbed.Host, to string) {
	t.Helper()
	rule := to + " ipproto tcp sport 2181 blackhole"
	harness.ExecAll(t, hosts, "ip rule add "+rule)
	undo(t, hosts, "ip rule del "+rule)
}

// toOperator selects the controller.
const toOperator = "to 10.77.0.1"

// undo runs a script on the hosts when the test ends.
func undo(t *testing.T, hosts []*testbed.Host, script string) {
	t.Cleanup(func() { harness.ExecAll(t, hosts, script) })
}

// forbidForwarding keeps sshd from forwarding connections, until the test ends.
func forbidForwarding(t *testing.T, hosts []*testbed.Host) {
	t.Helper()
	// sshd writes its pid file when it listens again.
	const reload = ` /etc/ssh/sshd_config; p=$(cat /run/sshd.pid); rm /run/sshd.pid; kill -HUP $p; until [ -s /run/sshd.pid ]; do sleep 0.05; done`
	harness.ExecAll(t, hosts, `sed -i '1i AllowTcpForwarding no'`+reload)
	undo(t, hosts, `sed -i 1d`+reload)
}

// with returns a world whose commands use this inventory and these variables.
func (w *world) with(t *testing.T, name, inventory string, env ...string) *world {
	t.Helper()
	w.Write(t, name, inventory)
	return w.withEnv(append(env, "ZKCTL_INVENTORY="+name, "EDITOR=true")...)
}

// The operator is behind a jump host, and only the hosts resolve the names of the servers. Clients must log in.
func TestSSHAlone(t *testing.T) {
	w := boot(t, testbed.Plain, 4)
	hosts, jump := w.Servers[:3], fmt.Sprintf("user: root, bastions: [root@%s]", w.Servers[3].Addr)
	spec := inventorySpec{ssh: jump, config: []string{"reconfigEnabled: true"},
		extra: "auth: {required: true, superUser: admin, users: [{name: admin, password: {file: admin}}]}"}
	named := spec.text(nil)
	for _, h := range hosts {
		named += fmt.Sprintf("  - {name: %s, address: %[1]s.test, ssh: {address: %s}}\n", h.Name, h.Addr)
		harness.ExecAll(t, hosts, fmt.Sprintf("echo %s %s.test >>/etc/hosts", h.Addr, h.Name))
	}
	w = w.with(t, "hosts.yaml", named)
	writePasswords(t, filepath.Join(w.Dir, "hosts.yaml"), "1", "admin", "template")
	w.SASL = &client.SASL{User: "admin", Password: passwordOf("admin", "1")}
	must(t, os.Mkdir(filepath.Join(w.Dir, "backups"), 0o700))
	w.OK(t, "install", "--yes")
	w.types(t, dailyCommands()...)

	t.Run("clients are shut out", func(t *testing.T) {
		firewall(t, hosts[:1], "to all")
		w.types(t, sshCommand{line: "status", says: "answers only on its own host", status: 3})
		w.types(t, sshCommand{line: "doctor", says: "h1: clients-shut-out", status: 3})
	})
	reads := []sshCommand{{line: "status", says: "asked on their hosts"}, {line: "znode get /a", says: "first"}}
	t.Run("dropped", func(t *testing.T) {
		firewall(t, hosts, toOperator)
		w.with(t, "dropped.yaml", spec.text(hosts)).types(t, reads...)
		w.with(t, "dropped.yaml", spec.text(hosts), "ZKCTL_ROUTE=network").Exits(t, 4, "status", "--timeout", "1s")
	})
	t.Run("rejected", func(t *testing.T) {
		for _, h := range hosts { // the controller takes the address, so that it refuses its own connections
			w.onController(t, fmt.Sprintf("ip route add local %s dev lo", h.Addr))
			defer w.onController(t, fmt.Sprintf("ip route del local %s dev lo", h.Addr))
		}
		w.with(t, "rejected.yaml", spec.text(hosts)).types(t, reads...)
	})
	t.Run("password", func(t *testing.T) {
		spec := spec
		spec.ssh = "user: " + testbed.SudoPasswordUser
		passwordOnlyIfShutOut(t, w.userWithoutKey(t).with(t, "password.yaml", spec.text(hosts)), hosts)
	})
	t.Run("no forwarding", func(t *testing.T) {
		forbidForwarding(t, hosts)
		w.OK(t, "znode", "delete", "/a")
		w.types(t, dailyCommands()...)
		w.OK(t, "restart", "--yes")
		s := w.with(t, "sudo.yaml", strings.Replace(named, "user: root", "user: "+testbed.SudoPasswordUser, 1)).terminal(t, "doctor", "--same-password")
		s.answer(t, testbed.SudoPasswordUser, testbed.SudoPasswordPassword)
		s.expect(t, "the client port of h3 is not reachable from here")      // the relay also works under sudo with a password
		s.cmd.Wait(t)                                                        // the elections of the restart may be a finding
		awaitIn(t, hosts[0], `! grep -sa '/dev/tc[p]' /proc/[0-9]*/cmdline`) // the relays end
	})
	w.types(t, otherCommands()...)
	must(t, hosts[1].Kill(t.Context()))
	w.types(t, lastCommands()...)
}

func (w *world) onController(t *testing.T, line string) {
	t.Helper()
	testutil.Run(t, w.Controller().Command(t.Context(), strings.Fields(line)...))
}

// passwordOnlyIfShutOut has a user who needs a password for SSH. One silent server is reported without a login.
func passwordOnlyIfShutOut(t *testing.T, w *world, hosts []*testbed.Host) {
	firewall(t, hosts[:1], toOperator)
	saysNot(t, w.terminal(t, "status").end(t, 3), "password of")
	firewall(t, hosts[1:], toOperator)
	s := w.terminal(t, "status")
	for range hosts {
		s.answer(t, "password of "+testbed.SudoPasswordUser, testbed.SudoPasswordPassword)
	}
	says(t, s.end(t, 0), "asked on their hosts")
}

// The host has no zkctl at first, and its sshd does not forward.
func TestMigrationOverSSHAlone(t *testing.T) {
	jar := need.File(t, "/usr/share/java/zookeeper.jar", "libzookeeper-java")
	w := boot(t, testbed.Plain, 1)
	h := w.Servers[0]
	execIn(t, h, `mkdir -p /opt/zk/data; cd /opt/zk
printf '%s\n' tickTime=2000 dataDir=/opt/zk/data clientPort=2181 admin.enableServer=false >zoo.cfg
setsid java -Xmx128m -XX:TieredStopAtLevel=1 -cp "$1" org.apache.zookeeper.server.quorum.QuorumPeerMain /opt/zk/zoo.cfg >zookeeper.out 2>&1 </dev/null &`, jar)
	w.awaitExit(t, 0, "status", "--servers", h.Addr.String())
	firewall(t, w.Servers, toOperator)
	forbidForwarding(t, w.Servers)
	w.with(t, "hosts.yaml", w.OK(t, "adopt", "root@"+h.Addr.String()).Stdout).types(t, migrationCommands()...)
}
