package halfdead

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/zkctl/zkctl/test/internal/nameserver"
)

// serveNames gives a server two name servers on its own loopback interface.
func (e *Ensemble) serveNames(sid int) error {
	var conf []byte
	for i := range e.silentNames {
		ip := net.IPv4(127, 0, 0, byte(i+1))
		conf = fmt.Appendln(conf, "nameserver", ip)
		if err := e.net.Node(sid).Do(func() error {
			conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: 53})
			if err == nil {
				e.nameServers = append(e.nameServers, conn)
				go nameserver.Serve(conn, func(sid int) string { return e.net.Node(sid).Addr.String() }, &e.silentNames[i])
			}
			return err
		}); err != nil {
			return err
		}
	}
	return os.WriteFile(e.servers[sid].dir+".resolv", conf, 0o600)
}

// silence makes the first n name servers of all servers silent, and lets the others answer.
func silence(n int) step {
	return func(_ context.Context, e *Ensemble, _ int) error {
		for i := range e.silentNames {
			e.silentNames[i].Store(i < n)
		}
		return nil
	}
}
