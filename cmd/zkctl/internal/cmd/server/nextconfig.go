package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"syscall"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/listening"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/portuse"
)

// checkNext returns why a server must not change from one configuration to the next in place. The probe cannot tell, because
// it opens neither data nor ports.
func checkNext(ctx context.Context, now, next *config.Config) error {
	if now.DataDir != next.DataDir || now.DataLogDir != next.DataLogDir {
		return errors.New("dataDir or dataLogDir has changed" + tryMark + "correct that; or stop the server, move its data, and start it")
	}
	for _, address := range addressesOf(next) {
		if slices.Contains(addressesOf(now), address) {
			continue
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err == nil {
			_ = l.Close()
		} else if !errors.Is(err, syscall.EADDRINUSE) || !listening.OnlyOwn(address) {
			return fmt.Errorf("%w%s", portuse.Explain(err, address), correctThat)
		}
	}
	return nil
}

// addressesOf returns the addresses without which a server does not run.
func addressesOf(c *config.Config) (all []string) {
	add := func(host string, port int) {
		if port > 0 {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	add(c.ClientPortAddress, c.ClientPort)
	add(c.SecureClientPortAddress, c.SecureClientPort)
	if c.Metrics.Prometheus() {
		add(c.Metrics.Host, c.Metrics.Port)
		add(c.Metrics.Host, c.MetricsSecurePort)
	}
	if c.Distributed() && !c.QuorumListenOnAllIPs {
		all = slices.Concat(all, c.Self().QuorumAddresses(), c.Self().ElectionAddresses())
	}
	return all
}

// termsOf returns the settings that decide whether a connection is kept.
func termsOf(c *config.Config) inplace.Terms {
	return inplace.Terms{
		NoHold: c.Distributed() && c.ClientHoldTime == 0, LocalSessions: c.LocalSessionsEnabled && c.Distributed(), SuperUsers: c.SuperUsers,
		MinTimeout: c.MinSessionTimeout, MaxTimeout: c.MaxSessionTimeout, MaxPerIP: c.MaxClientCnxns, MaxConns: c.MaxCnxns,
	}
}
