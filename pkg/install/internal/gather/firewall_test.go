package gather

import (
	"net/netip"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

// The output of firewall-cmd is a sample, not that of a running firewalld.
func TestHowToOpen(t *testing.T) {
	const firewalld = "firewalld\ndefault: public\ninternal (default)\n  interfaces: eth1 eth2\nwork\n  sources: ipset:office 10.0.9.0/24\n" +
		"address: eth0 192.0.2.1/24\naddress: eth1 10.0.0.1/24\naddress: eth1 fd00::1/64\n"
	rule := func(zone, family, from string) string {
		return "run as root on zk1: firewall-cmd --permanent --zone=" + zone + " --add-rich-rule='rule family=" + family + " source address=" + from +
			" port port=2888 protocol=tcp accept' && firewall-cmd --reload"
	}
	for _, tc := range []struct {
		script, to, from string
		clients          bool
		want             string
	}{
		{firewalld, "10.0.0.1", "10.0.0.2", false, rule("internal", "ipv4", "10.0.0.2")},
		{firewalld, "10.0.0.1", "10.0.9.2", false, rule("work", "ipv4", "10.0.9.2")},
		{firewalld, "192.0.2.1", "192.0.2.2", false, rule("public", "ipv4", "192.0.2.2")},
		{firewalld, "fd00::1", "fd00::2", false, rule("internal", "ipv6", "fd00::2")},
		{firewalld, "10.0.0.1", "10.0.0.2", true, "run as root on zk1: firewall-cmd --permanent --zone=internal --add-port=2888/tcp && firewall-cmd --reload"},
		{"ufw\n", "10.0.0.1", "10.0.0.2", false, "run as root on zk1: ufw prepend allow proto tcp from 10.0.0.2 to any port 2888"},
		{"", "10.0.0.1", "10.0.0.2", false, "allow TCP port 2888 from 10.0.0.2 in the firewall of zk1 (nftables or iptables), and in any on the way there"},
	} {
		f := fault{
			Path:  Path{From: &Machine{Servers: []inventory.Server{{Address: "zk2.test"}}}, To: inventory.Server{Name: "zk1"}, Port: 2888, Clients: tc.clients},
			knock: knock{to: netip.MustParseAddr(tc.to), from: netip.MustParseAddr(tc.from)}, own: true,
		}
		if got := parseFirewall(tc.script).howToOpen([]fault{f}); got != tc.want {
			t.Errorf("got  %s\nwant %s", got, tc.want)
		}
	}
}
