package install

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Listener is a listening TCP socket and its process.
type Listener struct {
	Address net.IP
	Port    int
	PID     int    // 0 if the process is unknown
	Command string // the command line of the process
}

// Listeners returns the sockets that listen on these ports of a host.
func Listeners(ctx context.Context, host transport.Host, ports []int) ([]Listener, error) {
	if len(ports) == 0 {
		return nil, nil
	}
	out, err := driver.Host{Conn: host}.Output(ctx, listenersCommand(ports)...)
	return parseListening(out), err
}

// listeners returns the sockets that listen on these ports.
func (m *machine) listeners(ports []int) []Listener {
	return parseListening(m.output(listenersCommand(ports)...))
}

func listenersCommand(ports []int) []string {
	var patterns []string
	for _, p := range ports {
		patterns = append(patterns, fmt.Sprintf("%04X", p))
	}
	return shell(listening, strings.Join(patterns, "|"))
}
