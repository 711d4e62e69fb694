package freeport

import (
	"net"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func newPool(t *testing.T) *pool {
	p := new(pool)
	t.Cleanup(func() {
		for _, c := range p.claims {
			_ = c.Close()
		}
	})
	return p
}

func TestPoolsShareNoPort(t *testing.T) {
	seen := map[int]bool{}
	for range 2 {
		ports, err := newPool(t).take(size + 1)
		if err != nil || len(ports) != size+1 {
			t.Fatal(ports, err)
		}
		for _, port := range ports {
			if seen[port] || seen[port+100] {
				t.Errorf("port %d, or its port for TLS, was given twice", port)
			}
			seen[port], seen[port+100] = true, true
		}
	}
}

func TestPortInUseIsSkipped(t *testing.T) {
	p := newPool(t)
	ports, err := p.take(1)
	testutil.Must(t, err)
	l, err := net.Listen("tcp", address(ports[0]))
	testutil.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	p.next = ports[0]
	if again, err := p.take(1); err != nil || again[0] == ports[0] {
		t.Errorf("got %v, %v while port %d is in use", again, err, ports[0])
	}
}
