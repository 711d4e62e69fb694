package testbed

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strconv"
)

// A Controller is the machine from which the hosts are managed. It has its own
// network namespace with an address on the hosts' switch, and uses the
// machine's own files. Its methods are safe for concurrent use.
type Controller struct {
	Name string     // [ControllerName]
	Addr netip.Addr // address on the hosts' switch

	ns    *netns
	hosts map[string]netip.Addr
}

// Command prepares a command that runs in the controller's network. It differs
// from [exec.CommandContext] only in its first arguments, which enter the
// namespace.
func (c *Controller) Command(ctx context.Context, argv ...string) *exec.Cmd {
	return command(ctx, "nsenter", append([]string{"--net=" + c.ns.path(), "--"}, argv...)...)
}

// Do runs f on a thread in the controller's network. Sockets that f creates
// itself belong to this network, but not those of goroutines that it starts.
func (c *Controller) Do(f func() error) error { return c.ns.do(f) }

// Dial connects from the controller. The connection can be used by any
// goroutine. The host in address is an IP address or the name of a host
// ("h1:2181").
func (c *Controller) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addr, known := c.hosts[host]
	if !known {
		if addr, err = netip.ParseAddr(host); err != nil {
			return nil, fmt.Errorf("dial %s: neither the name of a host nor an address: %w", address, err)
		}
	}
	var conn net.Conn
	err = c.ns.do(func() error { // with a single literal address, the dialer stays on this thread
		var d net.Dialer
		var err error
		conn, err = d.DialContext(ctx, network, net.JoinHostPort(addr.String(), port))
		return err
	})
	return conn, err
}

// Listen listens on an address of the controller, for example "10.77.0.1:0".
func (c *Controller) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	var l net.Listener
	err := c.ns.do(func() error {
		var lc net.ListenConfig
		var err error
		l, err = lc.Listen(ctx, network, address)
		return err
	})
	return l, err
}

// Dial connects from the host itself, so it also works if the host is cut off.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	h.tb.net.mu.Lock()
	ns := h.tb.net.ports[h.index]
	h.tb.net.mu.Unlock()
	if ns == nil {
		return nil, ErrOff
	}
	return (&Controller{ns: ns, hosts: h.tb.ctl.hosts}).Dial(ctx, network, address)
}

// Addr6 returns the link-local IPv6 address of the host, with the zone under which the controller reaches it.
func (h *Host) Addr6() (addr netip.Addr, err error) {
	addr = netip.MustParseAddr(fmt.Sprintf("fe80::77:ff:fe00:%x", h.index)) // it follows from hardwareAddr
	err = h.tb.ctl.Do(func() error {
		link, err := net.InterfaceByName("eth0")
		if err == nil {
			addr = addr.WithZone(strconv.Itoa(link.Index))
		}
		return err
	})
	return addr, err
}
