package gather

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Inside asks a server on its own host, at the port without TLS that its process has there. That may not be the one in the
// inventory. ok is false if it does not answer.
func Inside(ctx context.Context, h transport.Host, name string, host *doctor.Host) (s doctor.Server, ok bool) {
	port := 0
	for _, p := range host.Ports {
		if p.What == clientPort && p.Own {
			port = p.Number
		}
	}
	if port == 0 {
		return s, false
	}
	const timeout = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s = Network(ctx, Target{Name: name, Address: net.JoinHostPort(host.ClientAddress, strconv.Itoa(port)), Via: route.From{Host: h}}, timeout)
	return s, s.Status.State != fourletter.Unreachable
}
