package ensemble

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// All servers use the same ports, as their addresses differ.
const (
	clientPort   = 2181
	quorumPort   = 2888
	electionPort = 3888
	claimPort    = 2180
)

// A subnet is the first three bytes of a loopback network that only one
// ensemble uses.
type subnet string

// claimSubnet finds a network that no other test on this machine uses. A
// listener holds the claim until the test ends.
func claimSubnet(t testing.TB) subnet {
	t.Helper()
	const tries = 100
	var err error
	for range tries {
		s := subnet(fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256)))
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("%s.254:%d", s, claimPort)); err == nil {
			t.Cleanup(func() { _ = l.Close() })
			return s
		}
	}
	t.Fatalf("no free loopback network found: %v", err)
	return ""
}

// host returns the address at which server from reaches server to.
func (s subnet) host(from, to int) string {
	if from == to {
		return fmt.Sprintf("%s.%d", s, to)
	}
	return fmt.Sprintf("%s.%d", s, 10*from+to)
}

// A network is the set of relays between all pairs of servers.
type network struct {
	gates  map[[2]int]*gate // traffic from one server to another
	relays map[[2]int][]*relay
	syncs  syncs
}

// newNetwork makes relays between all servers. A relay to a quorum port waits
// up to patience for a server that does not listen yet.
func newNetwork(s subnet, servers int, patience time.Duration) (*network, error) {
	n := &network{gates: make(map[[2]int]*gate), relays: make(map[[2]int][]*relay)}
	n.pairs(servers, func(from, to int) { n.gates[[2]int{from, to}] = newGate() })
	var failed error
	n.pairs(servers, func(from, to int) {
		for _, port := range []int{quorumPort, electionPort} {
			r := &relay{target: fmt.Sprintf("%s:%d", s.host(to, to), port), forward: n.gates[[2]int{from, to}], backward: n.gates[[2]int{to, from}]}
			if port == quorumPort {
				r.patience, r.spy = patience, func() func([]byte) { return n.syncs.watch(to, from) }
			}
			if err := r.listen(fmt.Sprintf("%s:%d", s.host(from, to), port)); err != nil {
				failed = err
				continue
			}
			n.relays[[2]int{from, to}] = append(n.relays[[2]int{from, to}], r)
		}
	})
	if failed != nil {
		n.close()
	}
	return n, failed
}

func (n *network) pairs(servers int, do func(from, to int)) {
	for from := 1; from <= servers; from++ {
		for to := 1; to <= servers; to++ {
			if from != to {
				do(from, to)
			}
		}
	}
}

func (n *network) heal() {
	for _, g := range n.gates {
		g.set(true)
	}
}

func (n *network) close() {
	n.heal()
	for _, relays := range n.relays {
		for _, r := range relays {
			r.close()
		}
	}
}

// OneWay blocks everything that server from sends to server to from now on; the
// other direction works. Connections stay open.
func (e *Ensemble) OneWay(from, to int) { e.block([2]int{from, to}) }

// block closes gates at the same moment. Only then does it look for connections
// that bypass them, which takes longer.
func (e *Ensemble) block(directions ...[2]int) {
	for _, d := range directions {
		e.net.gates[d].set(false)
	}
	e.endDirect(directions)
}

// Cut blocks all traffic between two servers. Connections stay open, as they do
// when a cable is unplugged.
func (e *Ensemble) Cut(a, b int) { e.block([2]int{a, b}, [2]int{b, a}) }

// Mend reverts Cut and OneWay between two servers. Data that was held back
// arrives now, unless the connections were Reset.
func (e *Ensemble) Mend(a, b int) {
	e.net.gates[[2]int{a, b}].set(true)
	e.net.gates[[2]int{b, a}].set(true)
}

// Isolate cuts a server off from all others; its clients still reach it.
func (e *Ensemble) Isolate(sid int) { e.Partition([]int{sid}) }

// Partition cuts the servers of one side off from all others.
func (e *Ensemble) Partition(side []int) {
	in := make(map[int]bool)
	for _, sid := range side {
		in[sid] = true
	}
	var directions [][2]int
	e.net.pairs(len(e.servers), func(from, to int) {
		if in[from] != in[to] {
			directions = append(directions, [2]int{from, to})
		}
	})
	e.block(directions...)
}

// Reset breaks all connections between two servers. They can make new ones.
func (e *Ensemble) Reset(a, b int) {
	for _, pair := range [][2]int{{a, b}, {b, a}} {
		for _, r := range e.net.relays[pair] {
			r.reset()
		}
	}
}

// Heal reverts every Cut, OneWay, Isolate and Partition. Data that was held
// back arrives now.
func (e *Ensemble) Heal() { e.net.heal() }
