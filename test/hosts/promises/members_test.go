package promises

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

const hostsFile = "hosts.yaml"

// awaitLog waits until the server on a host has logged a text.
func awaitLog(t *testing.T, h *testbed.Host, text string) {
	t.Helper()
	fixture.Eventually(t, h.Name+" logs "+text, func() error {
		_, err := h.Exec(t.Context(), "grep", "-q", text, "/var/log/zkctl/zookeeper.log")
		return err
	})
}

func TestDefaultsAdmitOnlyMembers(t *testing.T) {
	begin(t, true)
	f, _ := installed(t, 3)
	for _, h := range f.Servers {
		if f.AdmitsStranger(t.Context(), h) {
			t.Errorf("%s talks to a server that is no member", h.Name)
		}
	}
	codes := lists.Map(f.Doctor(t, "--security", "-i", hostsFile).Findings, func(x fixture.Finding) string { return string(x.Code) })
	if want := []string{"login-not-required", "znodes-writable", "clients-without-tls"}; !slices.Equal(codes, want) {
		t.Errorf("doctor --security reports %q, want %q", codes, want)
	}
}

// A host that leaves while it is down boots with a password that no longer counts.
func TestRemovedHostStaysOut(t *testing.T) {
	begin(t, false)
	f, _ := installed(t, 3)
	leader, gone := f.Roles(t, hostsFile)
	harness.Must(t, gone.Kill(t.Context()))
	f.OK(t, "remove", fmt.Sprint("zk", 1+slices.Index(f.Servers, gone)), "-i", hostsFile, "--yes")
	f.OK(t, "znode", "create", "/later", "for members only", "-i", hostsFile)
	harness.Must(t, gone.Boot(t.Context()))
	awaitLog(t, leader, "SASL authentication failed: .*password")
	harness.Exec(t, gone, "! grep -r 'for members only' /var/lib/zkctl")
}

// An installed ensemble does not lock a server out silently when it gets the password.
func TestPasswordNamesOutsiders(t *testing.T) {
	begin(t, false)
	f := fixture.Boot(t, testbed.Options{Hosts: 4, NoSync: true}).Case(t)
	const hosts = "ssh: {user: root}\nhosts: [{name: zk1, address: 10.77.0.11}, {name: zk2, address: 10.77.0.12}, {name: zk3, address: 10.77.0.13}]\n"
	f.Write(t, hostsFile, hosts+"auth: {servers: {open: true}}\n")
	f.SetUp().OK(t, "install", "-i", hostsFile, "--yes")
	if !f.AdmitsStranger(t.Context(), f.Servers[0]) {
		t.Error("an open server does not talk to a stranger")
	}
	stray := f.Servers[3]
	harness.CopyIn(t, stray, f.Program, "/root/zkctl", "755")
	harness.Exec(t, stray, `mkdir /root/stray && cd /root/stray && echo 4 >myid && printf '%s\n' dataDir=$PWD clientPort=2181 initLimit=10 syncLimit=5 \
"$1" server.4=10.77.0.14:2888:3888:observer >zoo.cfg && ../zkctl server start --config zoo.cfg`, harness.Exec(t, f.Servers[0], "grep '^server[.]' /etc/zkctl/zoo.cfg"))
	fixture.Eventually(t, "the stray server serves", func() error {
		_, err := stray.Exec(t.Context(), "/root/zkctl", "znode", "ls", "/", "--servers", "127.0.0.1")
		return err
	})

	f.Write(t, hostsFile, hosts)
	f.Expect(t, 1, "zkctl install -i hosts.yaml --yes", "the inventory lacks server 4 at 10.77.0.14", "--allow-lockout")
	f.Expect(t, 0, "zkctl install -i hosts.yaml --yes --allow-lockout", "would be locked out: server 4 at 10.77.0.14")
	f.OK(t, "znode", "create", "/later", "for members only", "-i", hostsFile)
	awaitLog(t, f.Leader(t, hostsFile), "from=10.77.0.14.*does not authenticate")
	harness.Exec(t, stray, "! grep -r 'for members only' /root/stray")
}

// The hosts know themselves as 127.0.1.1, as Debian's installer has it, so a clone starts without any change.
func TestCloneGetsNoVote(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]string{"with its data": ":", "empty": "rm -r /var/lib/zkctl/*/version-2"} {
		t.Run(name, func(t *testing.T) {
			begin(t, name == "with its data")
			f := fixture.Boot(t, testbed.Options{Hosts: 4, NoSync: true}).Case(t)
			first, second, original, clone := f.Servers[0], f.Servers[1], f.Servers[2], f.Servers[3]
			const ownName = `names=$(sed "s/^.* $1\$/127.0.1.1 $1/" /etc/hosts) && echo "$names" >/etc/hosts`
			text := "ssh: {user: root}\nconfig: {tickTime: 500}\nhosts:\n"
			for _, h := range f.Servers[:3] {
				harness.Exec(t, h, ownName, h.Name)
				text += fmt.Sprintf("  - {name: %s, address: %[1]s, clientAddress: %s, ssh: {address: %[2]s}}\n", h.Name, h.Addr)
			}
			f.Write(t, hostsFile, text)
			f.SetUp().OK(t, "install", "-i", hostsFile, "--yes")
			harness.Must(t, original.CloneTo(t.Context(), clone))
			harness.Must(t, second.Kill(t.Context()))
			f.OK(t, "znode", "create", "/acked", "--servers", first.Addr.String()+","+original.Addr.String())
			harness.Each(t, []*testbed.Host{first, original}, func(h *testbed.Host) error { return h.Kill(t.Context()) })
			harness.Must(t, clone.Boot(t.Context()))
			const server = "/etc/init.d/zkctl-h3"
			harness.Exec(t, clone, server+" stop; "+prepare+" && "+ownName+" && "+server+" start", original.Name)
			harness.Must(t, second.Boot(t.Context()))

			fixture.Eventually(t, "the clone is reported", func() error {
				if out := f.Zkctl(t, "4lw", "envi", "--servers", second.Addr.String()).Stdout; !strings.Contains(out, "runs at "+clone.Addr.String()) {
					return fmt.Errorf("envi: %s", out)
				}
				return nil
			})
			testutil.Lacks(t, f.Zkctl(t, "4lw", "srvr", "--servers", second.Addr.String()).Stdout, "Mode:")
			harness.Must(t, original.Boot(t.Context()))
			f.AwaitStatus(t, hostsFile, "the original serves", func(s fixture.Status) bool { return s.Serves(original.Name) && s.Serves(second.Name) })
			f.OK(t, "znode", "stat", "/acked", "--servers", second.Addr.String())
		})
	}
}

// Each host's connections come from an address that no member list has.
func TestMembersBehindNAT(t *testing.T) {
	begin(t, false)
	need.Program(t, "nft", "nftables")
	f := fixture.Boot(t, testbed.Options{Hosts: 3, NoSync: true}).Case(t)
	for i, h := range f.Servers {
		harness.Exec(t, h, `ip addr add $1/24 dev eth0 &&
nft "table ip test { chain out { type nat hook postrouting priority 100; oif eth0 tcp dport { 2888, 3888 } snat to $1; }; }"`, fmt.Sprint("10.77.0.10", i+1))
	}
	f.Expect(t, 0, "zkctl init 10.77.0.11 10.77.0.12 10.77.0.13 >hosts.yaml")
	f.OK(t, "install", "-i", hostsFile, "--yes")
	f.OK(t, "restart", "-i", hostsFile, "--yes")
	awaitLog(t, f.Leader(t, hostsFile), "server authenticated.* from=10.77.0.10")
}
