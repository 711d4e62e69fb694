package gather

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Path leads from a machine to a port of a server on another one.
type Path struct {
	From    *Machine
	To      inventory.Server
	Port    int
	Clients bool // the port is for clients, and the servers do not need it
}

func (p Path) endpoint() string { return p.To.Address + " " + strconv.Itoa(p.Port) }

// Paths returns the paths that begin or end at a chosen machine.
func (fl *Fleet) Paths() (paths []Path) {
	for _, v := range fl.Servers {
		ports := []int{v.Ports.Quorum, v.Ports.Election}
		if _, bind := spec.ClientBinding(v); bind == "" {
			ports = append(ports, spec.PlainPort(v), v.Ports.SecureClient)
		}
		for n, port := range ports {
			for _, m := range slices.Concat(fl.Machines, fl.Others) {
				if port != 0 && m.Host != nil && !m.Has(v) && !fl.IsAway(v) && (fl.Chosen(v) || slices.Contains(fl.Machines, m)) {
					paths = append(paths, Path{From: m, To: v, Port: port, Clients: n > 1})
				}
			}
		}
	}
	return paths
}

// Reach is the result of trying paths.
type Reach struct {
	Blocks  []Block
	Untried map[string]string // why a machine could not try its paths, by its name
}

// Reach tries all [Fleet.Paths].
func (fl *Fleet) Reach() Reach { return fl.reach(fl.Paths()) }

// A trial is a path with a knock at each address of its server.
type trial struct {
	Path
	knocks []knock
	oneWay bool // the server's machine has no route back
}

// TryPaths finds the paths on which the servers cannot connect, or will be unable to when they run. It changes nothing on the
// hosts. What it cannot prove is not in the result.
func (fl *Fleet) TryPaths(ctx context.Context, paths []Path) Reach {
	knocks, untried := knockAll(ctx, paths)
	machines := slices.Collect(maps.Keys(knocks))
	for i, own := range parallel.Map(machines, func(_ int, m *Machine) []knock {
		return repeatSilent(knocks[m], func(pairs []string) string {
			out, _ := m.now(ctx, repeatStep, spec.Script, pairs...) // the first result stands then
			return out
		})
	}) {
		knocks[machines[i]] = own
	}
	return Reach{Untried: untried, Blocks: fl.blocks(ctx, paths, knocks)}
}

// TryPathsOnce is [Fleet.TryPaths] for a caller that repeats it. It does not knock again at a silent port.
func (fl *Fleet) TryPathsOnce(ctx context.Context, paths []Path) []Block {
	knocks, _ := knockAll(ctx, paths)
	return fl.blocks(ctx, paths, knocks)
}

// blocks explains the paths on which no knock found an open port.
func (fl *Fleet) blocks(ctx context.Context, paths []Path, knocks map[*Machine][]knock) []Block {
	var failed []trial
	for _, p := range paths {
		t := trial{Path: p, knocks: lists.Filter(knocks[p.From], func(k knock) bool { return k.endpoint == p.endpoint() })}
		if !p.Clients && len(spec.OfZkctl(p.From.Servers)) == 0 && p.From.Traits != nil { // Apache's server tries only one address
			first, _ := p.From.Traits.Addresses.Of(p.To.Address)
			t.knocks = lists.Filter(t.knocks, func(k knock) bool { return k.to == first })
		}
		if len(t.knocks) > 0 && !slices.ContainsFunc(t.knocks, func(k knock) bool { return k.result == open }) {
			failed = append(failed, t)
		}
	}
	for i, t := range failed {
		failed[i].oneWay = slices.ContainsFunc(failed, func(back trial) bool {
			return back.From.Has(t.To) && t.From.Has(back.To) && !slices.ContainsFunc(back.knocks, func(k knock) bool { return !k.noRoute })
		})
	}
	machines := lists.Unique(lists.Map(failed, func(t trial) string { return t.To.Machine() }))
	return slices.Concat(parallel.Map(machines, func(_ int, machine string) []Block {
		return fl.examine(ctx, lists.Filter(failed, func(t trial) bool { return t.To.Machine() == machine }))
	})...)
}

// knockAll knocks once for each path, with one command on each machine.
func knockAll(ctx context.Context, paths []Path) (knocks map[*Machine][]knock, untried map[string]string) {
	machines := lists.Unique(lists.Map(paths, func(p Path) *Machine { return p.From }))
	errs := make([]error, len(machines))
	outs := parallel.Map(machines, func(i int, m *Machine) (out string) {
		own := lists.Filter(paths, func(p Path) bool { return p.From == m })
		out, errs[i] = m.now(ctx, knockStep, spec.Script, lists.Flat(own, func(p Path) []string { return strings.Fields(p.endpoint()) })...)
		return out
	})
	knocks, untried = make(map[*Machine][]knock), make(map[string]string)
	for i, m := range machines {
		var able bool
		if knocks[m], able = parseKnocks(outs[i]); errs[i] != nil {
			untried[m.Name] = errs[i].Error()
		} else if !able {
			untried[m.Name] = "this needs timeout, and bash or the nc of busybox"
		}
	}
	return knocks, untried
}

// now runs a script that changes nothing. Its output never comes from an earlier run: see [transport.Recall].
// It runs once, because [Machine.rejected] counts the knocks.
func (m *Machine) now(ctx context.Context, step, script string, args ...string) (string, error) {
	res, err := m.Host.Run(ctx, transport.Command{Argv: transport.Script(step, script, args...), Dir: "/", Reads: true, Once: true})
	return string(res.Stdout), err
}

// examine finds out why paths to one machine are not open.
func (fl *Fleet) examine(ctx context.Context, trials []trial) []Block {
	m := fl.ConnectedTo(trials[0].To)
	var tcp tcpState
	if slices.ContainsFunc(trials, func(t trial) bool { return t.knocks[0].to.IsValid() }) {
		tcp = m.readTCP(ctx)
	}
	// The server will not accept connections at the other addresses of its machine.
	deaf := func(t trial, k knock) bool {
		at := fl.listensAt(t.To)
		return !t.Clients && at.IsValid() && k.to != at && tcp.has(k.to)
	}
	var suspects []Path
	for _, t := range trials {
		for _, k := range t.knocks {
			if k.result == refused && !deaf(t, k) && (tcp.has(k.to) || tcp.listens(k.to, t.Port)) {
				suspects = append(suspects, t.at(k.to))
			}
		}
	}
	rejected := m.rejected(ctx, suspects, tcp)
	var faults []fault
	for _, t := range trials {
		usable := lists.Filter(t.knocks, func(k knock) bool { return !deaf(t, k) })
		if slices.ContainsFunc(usable, func(k knock) bool { return k.result == refused && !slices.ContainsFunc(rejected, t.at(k.to).same) }) {
			continue // the machine answers, and nothing listens yet
		}
		routed := lists.Filter(usable, func(k knock) bool { return !k.noRoute })
		f := fault{Path: t.Path, knock: cmp.Or(lists.First(routed, func(k knock) bool { return tcp.has(k.to) }), cmp.Or(routed...), cmp.Or(usable...))}
		f.own, f.oneWay, f.misnamed = tcp.has(f.to), t.oneWay, fl.misnamed(t.Path, tcp)
		if slices.ContainsFunc(t.knocks, func(k knock) bool { return k.result == refused && deaf(t, k) }) {
			f.listensAt = fl.listensAt(t.To)
		}
		faults = append(faults, f)
	}
	if len(faults) == 0 {
		return nil
	}
	return describe(faults, m.readFirewall(ctx))
}

// misnamed says that the machine of a path cannot resolve the name of its server, or not to the server's own address as others do.
// It returns "" otherwise.
func (fl *Fleet) misnamed(p Path, tcp tcpState) string {
	resolves := func(m *Machine) (netip.Addr, bool) {
		if m.Traits == nil {
			return netip.Addr{}, false
		}
		return m.Traits.Addresses.Of(p.To.Address)
	}
	wrong, known := resolves(p.From)
	if known && !wrong.IsValid() {
		return p.From.Name + " cannot resolve " + p.To.Address
	}
	for _, m := range fl.Machines {
		if right, _ := resolves(m); known && !tcp.has(wrong) && tcp.has(right) && !right.IsLoopback() {
			return fmt.Sprintf("%s resolves to %s on %s, but to %s on %s", p.To.Address, wrong, p.From.Name, right, m.Name)
		}
	}
	return ""
}

// at returns the path to one address of the server.
func (p Path) at(a netip.Addr) Path {
	p.To.Address = a.String()
	return p
}

func (p Path) same(o Path) bool { return p.From == o.From && p.endpoint() == o.endpoint() }

// rejected returns those refused paths to this machine that a firewall has refused in its place.
//
// The caller sees no difference between a firewall's refusal and a port on which nothing listens. The machine does: its TCP
// counts each reset that it sends, and those of a firewall are not among them. So it knocks again, and compares. Other
// traffic can only raise the count, which hides a firewall but never invents one. A port that listens needs no count.
func (m *Machine) rejected(ctx context.Context, paths []Path, before tcpState) []Path {
	const times = 3
	if len(paths) == 0 {
		return nil
	}
	knocks, untried := knockAll(ctx, slices.Repeat(paths, times))
	after := m.readTCP(ctx)
	var found, silent []Path
	refusals := 0
	for _, p := range paths {
		own := lists.Filter(knocks[p.From], func(k knock) bool { return k.endpoint == p.endpoint() })
		switch {
		case len(own) == 0 || slices.ContainsFunc(own, func(k knock) bool { return k.result == open }):
		case before.listens(own[0].to, p.Port) && after.listens(own[0].to, p.Port):
			found = append(found, p)
		case after.has(own[0].to):
			silent = append(silent, p)
			refusals += lists.Count(own, func(k knock) bool { return k.result == refused })
		}
	}
	switch resets := after.resets - before.resets; {
	case len(untried) > 0 || !before.counts || !after.counts || resets < 0:
	case resets == 0 && refusals > 0: // the kernel limits the rate of refusals by ICMP, so some may be missing
		found = append(found, silent...)
	case resets >= times*len(silent):
	case len(silent) > 1:
		found = append(found, m.rejected(ctx, silent[:len(silent)/2], after)...)
		found = append(found, m.rejected(ctx, silent[len(silent)/2:], m.readTCP(ctx))...)
	case resets < refusals:
		found = append(found, silent...)
	}
	return found
}

// TCPScript prints the number of resets that the machine's TCP has sent, its listening sockets, and its addresses.
const TCPScript = `awk '$1 == "Tcp:" {if (n) print "resets", $n; for (i = 2; i <= NF; i++) if ($i == "OutRsts") n = i}' /proc/net/snmp 2>/dev/null
cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" {split($2, a, ":"); print "socket", a[1], a[2], $10}'
` + ownAddresses

// tcpState is the output of [TCPScript]. Its zero value knows nothing.
type tcpState struct {
	resets    int
	counts    bool // resets is known
	listeners []hostfact.Listener
	own       []netip.Addr
}

// readTCP returns the present state of a machine, which may be nil.
func (m *Machine) readTCP(ctx context.Context) tcpState {
	if m == nil {
		return tcpState{}
	}
	out, _ := m.now(ctx, "read the counters of TCP", TCPScript) // nothing is proved then
	first, _, _ := strings.Cut(out, "\n")
	resets, err := strconv.Atoi(strings.TrimPrefix(first, "resets "))
	return tcpState{resets: resets, counts: err == nil, listeners: hostfact.ParseListening(out), own: ParseAddresses(out).Own}
}

// has reports whether a connection from another machine to an address arrives at this one.
func (s tcpState) has(a netip.Addr) bool { return !a.IsLoopback() && slices.Contains(s.own, a) }

// listens reports whether a socket accepts connections to an address.
func (s tcpState) listens(a netip.Addr, port int) bool {
	return slices.ContainsFunc(s.listeners, func(l hostfact.Listener) bool {
		at, _ := netip.AddrFromSlice(l.Address)
		return l.Port == port && a.IsValid() && !a.IsLoopback() && (at.Unmap() == a || at.IsUnspecified() && (at.Is6() || a.Is4()))
	})
}
