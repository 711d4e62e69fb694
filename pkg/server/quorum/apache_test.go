package quorum

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// The tests in this file cover bugs of Apache ZooKeeper that no other test would have
// caught. docs/dev/design.md lists all such bugs.

// A malformed message ends its connection. The next connection of the same server works
// normally (ZOOKEEPER-3769).
func TestElectionOutlivesBadMessages(t *testing.T) {
	u := openElectionTest(t, 2)
	good := appendNotification(nil, vote(2, 1), "")
	for i, bad := range [][]byte{
		jute.AppendBuffer(nil, good[:27]), jute.AppendBuffer(nil, good[:39]), jute.AppendBuffer(nil, good[:41]),
		jute.AppendInt(nil, 0), jute.AppendInt(nil, -1), jute.AppendInt(nil, maxFrame+1), {0, 0},
	} {
		conn := u.dial(greeting{sid: 3})
		if _, err := conn.Write(bad); err != nil {
			t.Fatal(err)
		}
		if len(bad) < 4 {
			_ = conn.Close()
		} else {
			u.expectClosed(conn)
		}
		again := u.dial(greeting{sid: 3})
		round := int64(100 + i)
		if _, err := again.Write(jute.AppendBuffer(nil, appendNotification(nil, vote(2, round), ""))); err != nil {
			t.Fatal(err)
		}
		u.expectDelivered(3, round)
		_ = again.Close()
	}
}

// An abandoned connection whose greeting is read late does not replace a newer one.
func TestElectionKeepsNewerConnection(t *testing.T) {
	u := openElectionTest(t, 2)
	old, err := net.Dial("tcp", u.members[1].ElectionAddresses()[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = old.Close() })
	write := func(conn net.Conn, b []byte) {
		_ = conn.SetDeadline(time.Now().Add(patience))
		if _, err := conn.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	newer := u.dial(greeting{sid: 3})
	write(newer, jute.AppendBuffer(nil, appendNotification(nil, vote(2, 1), "")))
	u.expectDelivered(3, 1)
	write(old, greeting{sid: 3}.append(nil))
	u.expectClosed(old)
	u.election.send(vote(3, 2))
	u.expectVote(newer, 2)
}

// nameServer answers every query for an address with the current one. While it is nil, no
// name exists.
func nameServer(t *testing.T) (present *atomic.Pointer[net.IP]) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	present = &atomic.Pointer[net.IP]{}
	go func() {
		b := make([]byte, 512)
		for {
			n, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(answer(b[:n], present.Load()), from)
		}
	}()
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = before
		_ = conn.Close()
	})
	return present
}

// answer builds a DNS response to a query (RFC 1035). For a query of type A it contains the
// address. If ip is nil, the response says that the name does not exist.
func answer(question []byte, ip *net.IP) []byte {
	end := 12
	for question[end] != 0 {
		end += int(question[end]) + 1
	}
	end += 5 // root label, type and class
	out := slices.Clone(question[:end])
	out[2], out[3] = 0x81, 0x80 // response, recursion desired and available
	binary.BigEndian.PutUint16(out[6:], 0)
	binary.BigEndian.PutUint32(out[8:], 0)
	switch {
	case ip == nil:
		out[3] |= 3
	case binary.BigEndian.Uint16(question[end-4:]) == 1:
		out[7] = 1
		out = append(out, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4)
		out = append(out, ip.To4()...)
	}
	return out
}

// Names are resolved each time they are needed. A server whose name did not resolve before,
// or whose address has changed, is dialed at its current address. Our own port opens as
// soon as our name resolves (ZOOKEEPER-4728).
func TestHostNamesAreResolvedAgain(t *testing.T) {
	present := nameServer(t)
	network := subnet()
	_, err := listenOnAll(t.Context(), []string{"zk1.example:13888"}, false)
	if err == nil {
		t.Fatal("a name that nobody knows is listened on")
	}
	for i := range 2 {
		ip := net.ParseIP(fmt.Sprintf("%s%d", network, i+1))
		present.Store(&ip)
		waitFor(t, "the new address", func() bool { // the former one is used while a lookup is slow
			all, _ := resolve(t.Context(), "zk1.example:13888")
			return slices.Equal(all, []string{ip.String() + ":13888"})
		})
		open, err := listenOnAll(t.Context(), []string{"zk1.example:13888"}, false)
		if err != nil || open[0].Addr().String() != ip.String()+":13888" {
			t.Fatal(open, err)
		}
		conn, err := dialAny(t.Context(), patience, []string{"zk1.example:13888"}, nil, nil)
		if err != nil || conn.RemoteAddr().String() != ip.String()+":13888" {
			t.Fatal(conn, err)
		}
		_ = conn.Close()
		closeAll(open)
	}
}

// The machine receives committed proposals before it starts to serve. Otherwise clients
// could read a state that is older than what the leader had reported as committed.
func TestServesWhatWasCommitted(t *testing.T) {
	e := newEnsemble(t, 3, 0)
	m := &orderedMachine{memory: newMemory(1)}
	p, err := NewPeer(e.servers[1].cfg, m, m)
	if err != nil {
		t.Fatal(err)
	}
	p.ctx = t.Context()
	p.execute(zab.Ready{Mark: 1, Commit: []zab.Proposal{{Zxid: zab.MakeZxid(1, 1)}},
		Role: &zab.RoleChange{Role: zab.Following, Phase: zab.Broadcast, Leader: 3, Epoch: 1, Serving: true}})
	if got := strings.Join(m.calls, " "); got != "commit serve" {
		t.Errorf("the machine was told: %s", got)
	}
}

// orderedMachine records the order of the calls.
type orderedMachine struct {
	*memory
	calls []string
}

func (m *orderedMachine) Commit(ps []zab.Proposal) {
	m.calls = append(m.calls, "commit")
	m.memory.Commit(ps)
}

func (m *orderedMachine) Term(t Term) {
	if t.Serving {
		m.calls = append(m.calls, "serve")
	}
	m.memory.Term(t)
}

// Failed connections do not leak sockets on either side (ZOOKEEPER-4736).
func TestFailedDialsLeaveNothing(t *testing.T) {
	open := func() int {
		list, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Skip("open files are seen in /proc only")
		}
		return len(list)
	}
	u := openElectionTest(t, 2, func(c *Config) { c.CnxTimeout = patience })
	l := u.listen(3)
	before := open()
	for i := range 20 {
		u.election.send(vote(3, int64(i))) // the larger sid dials back
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(patience / 5))
		if _, err := readGreeting(bufio.NewReader(conn)); err != nil {
			t.Fatal(err)
		}
		u.expectClosed(conn)
		_ = conn.Close()
		waitFor(t, "it can be dialled again", func() bool {
			u.election.mu.Lock()
			defer u.election.mu.Unlock()
			return !u.election.others[3].dialling
		})
	}
	for range 20 {
		conn := u.dial(greeting{sid: int64(u.election.cfg.Self)}) // refused
		_ = conn.SetDeadline(time.Now().Add(patience / 5))
		u.expectClosed(conn)
		_ = conn.Close()
	}
	waitFor(t, "all sockets are closed", func() bool { return open() <= before })
}
