// Package freeport gives tests unused TCP ports of 127.0.0.1.
//
// A port that the kernel picks can go to another socket before the test's server has bound it. So these
// ports are below the range of the kernel, and each process takes them from blocks that no other one uses.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

const (
	first  = 15000
	blocks = 85
	size   = 100
	// stride leaves a gap after each block, because the port for TLS is the client port plus 100 by default.
	stride = 2 * size
	// kept is how many blocks a process holds. Its oldest ports are then no longer in use.
	kept = 8
)

// A pool hands out the ports of its blocks. It holds a block by binding its first port for UDP.
type pool struct {
	mu        sync.Mutex
	claims    []net.PacketConn // oldest first
	next, end int              // what is left of the newest block
}

var process pool

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func (p *pool) take(n int) ([]int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ports []int
	for busy := 0; len(ports) < n; p.next++ {
		if p.next == p.end {
			if err := p.claim(); err != nil {
				return nil, err
			}
		}
		l, err := net.Listen("tcp", address(p.next))
		if err == nil {
			ports, err = append(ports, p.next), l.Close()
		}
		if err != nil {
			if busy++; busy > size {
				return nil, fmt.Errorf("find an unused port: %w", err)
			}
		}
	}
	return ports, nil
}

func (p *pool) claim() error {
	for _, block := range rand.Perm(blocks) {
		start := first + block*stride
		c, err := net.ListenPacket("udp", address(start))
		if err != nil {
			continue
		}
		p.claims, p.next, p.end = append(p.claims, c), start, start+size
		if len(p.claims) > kept {
			_ = p.claims[0].Close()
			p.claims = p.claims[1:]
		}
		return nil
	}
	return errors.New("find an unused port: other processes hold all blocks; run fewer tests at once")
}

// Take returns n different unused ports, for callers without a test.
func Take(n int) ([]int, error) { return process.take(n) }

// Many returns n different unused ports.
func Many(t testing.TB, n int) []int {
	t.Helper()
	ports, err := Take(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// One returns an unused port.
func One(t testing.TB) int {
	t.Helper()
	return Many(t, 1)[0]
}

// Address returns 127.0.0.1 with an unused port.
func Address(t testing.TB) string {
	t.Helper()
	return address(One(t))
}
