package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestNetworks(t *testing.T) {
	t.Parallel()
	need.Program(t, "nft", "nftables")
	play(t, testbed.Plain, []scene{
		{"rejecting firewall", rejectingFirewall, 3},
		{"no IPv6", func(t *testing.T, w *world) { w.OK(t, "plan", "-i", w.named(t, "fd00:77::1$i", "10.77.0.1$i")) }, 3},
		{"no route", noRoute, 3},
		{"other firewalls", otherFirewalls, 3},
		{"firewall after the check", firewallAfterCheck, installed},
		{"new host and new port", firewallAndChanges, 3},
		{"ufw", realUFW, 3},
		{"IPv6 dropped", droppedIPv6, 3},
		{"no IPv4 route", noIPv4Route, 3},
		{"several addresses", severalAddresses, 3},
		{"without bash", withoutBash, 3},
	}...)
}

// filter gives hosts a rule of nftables for incoming packets, until the test ends.
func filter(t *testing.T, hosts []*testbed.Host, rule string) {
	t.Helper()
	harness.ExecAll(t, hosts, "nft 'table inet test { chain in { type filter hook input priority 0; iif lo accept; "+rule+"; }; }'")
	undo(t, hosts, "nft flush ruleset")
}

// named returns an inventory in which host $i has the name node$i, with these addresses.
func (w *world) named(t *testing.T, addresses ...string) string {
	t.Helper()
	harness.ExecAll(t, w.Servers, `for i in 1 2 3; do for a in `+strings.Join(addresses, " ")+`; do echo "$a node$i"; done; done >>/etc/hosts`)
	text := regexp.MustCompile(`address: (10.77.0.1(.))`).ReplaceAllString(inventorySpec{}.text(w.Servers), "address: node$2, ssh: {address: $1}")
	return testutil.TempFile(t, "hosts.yaml", text)
}

// addAddress gives host $i another address.
func (w *world) addAddress(t *testing.T, address string) {
	t.Helper()
	for i, h := range w.Servers {
		execIn(t, h, fmt.Sprintf("i=%d; sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0 net.ipv6.conf.eth0.accept_dad=0; ip addr add %s dev eth0", i+1, address))
	}
}

// A reset by the firewall looks like a port on which nothing listens yet.
func rejectingFirewall(t *testing.T, w *world) {
	filter(t, w.Servers[1:2], "ip saddr 10.77.0.13 tcp dport 3888 reject with tcp reset; tcp dport 2181 reject with tcp reset")
	out := w.Exits(t, 1, "plan", "-i", w.inventory(t, inventorySpec{})).All()
	says(t, out, "port 3888 of h2 (10.77.0.12) is not reachable from h3: a firewall rejects", "port 3888 from 10.77.0.13 in the firewall of h2",
		"client port 2181 of h2 (10.77.0.12) is not reachable from h1 and h3")
	saysNot(t, out, "2888", "of h1", "of h3")
}

func otherFirewalls(t *testing.T, w *world) {
	for _, verdict := range []string{"reject", "reject with icmpx admin-prohibited", "drop"} {
		t.Run(verdict, func(t *testing.T) {
			filter(t, w.Servers[:1], "tcp dport { 2888, 3888 } "+verdict)
			says(t, w.Exits(t, 1, "plan", "-i", w.inventory(t, inventorySpec{})).All(),
				"ports 2888 and 3888 of h1 (10.77.0.11) are not reachable from h2 and h3", "from 10.77.0.12 and 10.77.0.13 in the firewall of h1")
		})
	}
}

func noRoute(t *testing.T, w *world) {
	execIn(t, w.Servers[0], "ip route add unreachable 10.77.0.12")
	out := w.Exits(t, 1, "plan", "-i", w.inventory(t, inventorySpec{})).All()
	says(t, out, "from h1: there is no route to 10.77.0.12", "from h2: h1 has no route back", "add the route on h1")
	saysNot(t, out, "in the firewall")
}

// start has no check of the network, so it shows what install does about a firewall that the check has missed.
func firewallAfterCheck(t *testing.T, w *world) {
	inv := w.inv
	w.SetUp().OK(t, "stop", "-i", inv, "--yes")
	filter(t, w.Servers, "tcp dport { 2888, 3888 } reject with tcp reset")
	r := w.Exits(t, 1, "start", "-i", inv, "--yes", "--timeout", "2m")
	says(t, r.All(), "3888 of h1 (10.77.0.11) are not reachable from h2 and h3: a firewall rejects", "from 10.77.0.12 and 10.77.0.13 in the firewall of h1")
	if r.Took > time.Minute {
		t.Errorf("it took %v", r.Took)
	}
}

// The firewalls admit only what the ensemble has needed so far.
func firewallAndChanges(t *testing.T, w *world) {
	filter(t, w.Servers[:2], "ip saddr { 10.77.0.11, 10.77.0.12 } tcp dport { 2888, 3888 } accept; tcp dport 2800-3999 reject with tcp reset")
	w.OK(t, "install", "-i", w.inventory(t, inventorySpec{hosts: w.Servers[:2]}), "--yes")
	says(t, w.Exits(t, 1, "plan", "-i", w.inventory(t, inventorySpec{hosts: w.Servers[:2], extra: "ports: {election: 3889}"})).All(), "port 3889 of h1 (10.77.0.11) is not reachable from h2")
	says(t, w.Exits(t, 1, "plan", "-i", w.inventory(t, inventorySpec{})).All(), "ports 2888 and 3888 of h2 (10.77.0.12) are not reachable from h3")
}

// The commands that the check prints open the ports.
func realUFW(t *testing.T, w *world) {
	need.Program(t, "ufw", "ufw")
	h, inv := w.Servers[0], w.inventory(t, inventorySpec{})
	execIn(t, h, "sed -i s/^IPV6=yes/IPV6=no/ /etc/default/ufw; ufw logging off; ufw default reject; ufw allow 22/tcp; ufw reject 2888/tcp; ufw reject 2181/tcp; ufw --force enable")
	for _, command := range regexp.MustCompile(`run as root on h1: (.*)`).FindAllStringSubmatch(w.Exits(t, 1, "plan", "-i", inv).All(), -1) {
		execIn(t, h, command[1])
	}
	saysNot(t, w.OK(t, "install", "-i", inv, "--yes").All(), "not reachable")
	if rules := execIn(t, h, "ufw status"); regexp.MustCompile(`888/tcp +ALLOW +Anywhere`).MatchString(rules) {
		t.Errorf("the ports between the servers are open to all:\n%s", rules)
	}
}

// The operator's machine does not know the names, so doctor lets the hosts try each other's client ports.
func droppedIPv6(t *testing.T, w *world) {
	w.addAddress(t, "fd00:77::1$i/64")
	filter(t, w.Servers, "meta nfproto ipv6 meta l4proto tcp drop")
	inv := w.named(t, "fd00:77::1$i", "10.77.0.1$i")
	saysNot(t, w.OK(t, "install", "-i", inv, "--yes").All(), "not reachable", "every address")
	saysNot(t, w.Zkctl(t, "doctor", "-i", inv).All(), "clients-shut-out")
}

func noIPv4Route(t *testing.T, w *world) {
	w.addAddress(t, "fd00:77::1$i/64")
	w.addAddress(t, "10.88.0.1$i/32")
	says(t, w.OK(t, "install", "-i", w.named(t, "10.88.0.1$i", "fd00:77::1$i"), "--yes").All(), "listens on every address")
}

func severalAddresses(t *testing.T, w *world) {
	w.addAddress(t, "10.88.0.1$i/32")
	w.OK(t, "install", "-i", w.named(t, "10.88.0.1$i", "10.77.0.1$i"), "--yes")
}

func withoutBash(t *testing.T, w *world) {
	need.Program(t, "busybox", "busybox")
	harness.ExecAll(t, w.Servers, `usermod -s /bin/sh root; mv /usr/bin/bash /usr/bin/bash.off`)
	rejectingFirewall(t, w)
}
