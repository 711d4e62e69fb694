package route

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

// witnesses is the number of hosts that try a port.
const witnesses = 2

// ShutsOut reports whether the server was reached only on its own host, and other hosts cannot connect to its client
// port either. Then its clients are likely shut out too. It is false if no other host can try. Each way may be nil.
func (w *Way) ShutsOut(ctx context.Context, address string, all []*Way) bool {
	name, port, _ := net.SplitHostPort(address)
	if !w.Tunneled() || NamesLoopback(name) {
		return false
	}
	// Behind NAT, only the clients may reach the client address.
	addresses := slices.Compact([]string{address, net.JoinHostPort(w.Server.Address, port)})
	others := slices.DeleteFunc(slices.Clone(all), func(o *Way) bool { return o == nil || o.Server.Machine() == w.Server.Machine() })
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	var failed, open atomic.Bool
	var wg sync.WaitGroup
	for _, o := range others[:min(len(others), witnesses)] {
		for _, address := range addresses {
			wg.Go(func() {
				host, err := o.Host(ctx)
				if err != nil {
					return
				}
				conn, err := From{host}.Dial(ctx, address)
				if err == nil {
					open.Store(true)
					cancel()
					_ = conn.Close() // nothing was sent
				} else if !noTunnel(err) && !errors.Is(err, transport.ErrConnectionLost) {
					failed.Store(true)
				}
			})
		}
	}
	wg.Wait()
	return failed.Load() && !open.Load()
}
