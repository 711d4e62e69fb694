package install

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
)

// listenOnAllKey makes a server listen on every address of its host for the other servers.
const listenOnAllKey = "quorumListenOnAllIPs"

// hostAddresses are the addresses that a machine knows.
type hostAddresses struct {
	names map[string][]netip.Addr // by host name, as a server on the machine resolves it; no entry if unknown
	own   []netip.Addr            // of its network interfaces; empty if unknown
}

// addressScript prints the addresses of each name in its arguments, from /etc/hosts if the name is there and else from
// the host's resolver, and the addresses of the host's own interfaces. That is the order in which a server resolves.
const addressScript = `for n; do (
  a=$(awk -v n="$n" '{sub(/#.*/, ""); for (i = 2; i <= NF; i++) if (tolower($i) == tolower(n)) {print $1; next}}' /etc/hosts 2>/dev/null)
  [ -n "$a" ] || { command -v getent >/dev/null || exit 0; a=$(getent ahosts "$n" | awk '{print $1}'); }
  echo "name $n" $a
) & done; wait
awk '/32 host LOCAL/ {print "own", last} {last = $2}' /proc/net/fib_trie 2>/dev/null | sort -u
awk '{print "own6", $1}' /proc/net/if_inet6 2>/dev/null; :`

func parseAddresses(out string) hostAddresses {
	known := hostAddresses{names: make(map[string][]netip.Addr)}
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		switch {
		case len(f) < 2:
		case f[0] == "name":
			known.names[f[1]] = []netip.Addr{}
			for _, text := range f[2:] {
				if a, err := netip.ParseAddr(text); err == nil {
					known.names[f[1]] = append(known.names[f[1]], a.Unmap())
				}
			}
		case f[0] == "own":
			if a, err := netip.ParseAddr(f[1]); err == nil {
				known.own = append(known.own, a)
			}
		case f[0] == "own6":
			if b, err := hex.DecodeString(f[1]); err == nil && len(b) == 16 {
				known.own = append(known.own, netip.AddrFrom16([16]byte(b)))
			}
		}
	}
	return known
}

// of returns the address that a server on the machine uses for a host: the first IPv4 address, or the first address if
// there is no IPv4 one. ok is false if the result is unknown. The address is invalid if the machine cannot resolve the
// name.
func (h hostAddresses) of(host string) (a netip.Addr, ok bool) {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap(), true
	}
	all, ok := h.names[host]
	if at := slices.IndexFunc(all, netip.Addr.Is4); at >= 0 {
		return all[at], ok
	}
	if len(all) > 0 {
		return all[0], ok
	}
	return netip.Addr{}, ok
}

// has reports whether an address belongs to one of the machine's interfaces. It is true as well if the interfaces are
// unknown.
func (h hostAddresses) has(a netip.Addr) bool {
	sameKind := func(o netip.Addr) bool { return o.Is4() == a.Is4() }
	return a.IsLoopback() || slices.Contains(h.own, a.WithZone("")) || !slices.ContainsFunc(h.own, sameKind)
}

// apart reports whether two servers run on different machines and talk over the network.
func apart(a, b inventory.Server) bool {
	return a.Machine() != b.Machine() && !probe.IsLoopback(a.Address) && !probe.IsLoopback(b.Address)
}

// listensOnAll reports whether a server must listen on every address of its host. This is so if the host resolves the
// server's name to an address at which the other servers cannot reach it. Debian's installer gives a host's own name
// 127.0.1.1, and in many clouds a host does not have its public address. A value in the inventory takes precedence.
func (fl *fleet) listensOnAll(v inventory.Server) bool {
	m := fl.machineOf(v.Name)
	if _, set := v.Config.Get(listenOnAllKey); set || m == nil || m.traits == nil || !fl.hasRemotePeer(v) {
		return false
	}
	known := m.traits.addresses
	a, _ := known.of(v.Address)
	return a.IsValid() && (a.IsLoopback() || !known.has(a))
}

// address checks that each server listens at an address that the servers on other machines can reach, and that no name
// of another machine resolves to this one.
func (i *inspector) address() {
	if i.m.traits == nil {
		return
	}
	known := i.m.traits.addresses
	for _, v := range i.m.servers {
		if i.hosts.hasRemotePeer(v) {
			i.ownAddress(v, known)
		}
	}
	for _, o := range i.hosts.servers {
		if a, _ := known.of(o.Address); apart(i.m.servers[0], o) && a.IsLoopback() {
			i.find(i.m.name, Fail, "fix the line of "+o.Address+" in /etc/hosts on that host",
				"%s, the address of %s, resolves to %s here, which is this host itself", o.Address, o.Name, a)
		}
	}
}

func (i *inspector) ownAddress(v inventory.Server, known hostAddresses) {
	all, set := v.Config.Get(listenOnAllKey)
	a, resolved := known.of(v.Address)
	what := v.Address + " resolves to " + a.String() + " on this host, and the other servers cannot reach it there"
	if !a.IsLoopback() {
		what = "this host has no network interface with the address " + a.String()
	}
	switch {
	case all == "true":
		i.pass(v.Name, "the server listens on every address")
	case !resolved: // the host has no getent
	case !a.IsValid():
		i.find(v.Name, Fail, "add a line with its network address to /etc/hosts on that host, or set config."+listenOnAllKey+": true",
			"this host cannot resolve its own address %s, so the server could not listen there", v.Address)
	case !a.IsLoopback() && known.has(a):
		i.pass(v.Name, "the server listens on %s", a)
	case set:
		i.find(v.Name, Fail, "remove "+listenOnAllKey+" from config of the inventory", "%s, and with %s=%s the server does not listen elsewhere", what, listenOnAllKey, all)
	default:
		i.find(v.Name, Warn, "to listen on one address only, let /etc/hosts on that host map "+v.Address+" to a network interface",
			"%s: the server listens on every address (%s=true)", what, listenOnAllKey)
	}
}
