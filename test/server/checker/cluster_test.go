package checker

import (
	"net"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A cluster is the set of servers that a test uses, with sids from 1. The
// methods that wait fail the test when they time out.
type cluster interface {
	Len() int
	Addrs() []string // host:port for clients, ordered by sid
	// Dial connects to one of Addrs.
	Dial(network, address string, timeout time.Duration) (net.Conn, error)
	Status(sid int) fourletter.Status
	WaitLeader(not ...int) int
	WaitAll()   // until all serve
	WaitLevel() // until all have applied the same transactions
}

// processes are servers that run as processes on this machine.
type processes struct{ *ensemble.Ensemble }

func (processes) Dial(network, address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout(network, address, timeout)
}
