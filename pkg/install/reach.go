package install

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
)

// checkClients returns a [roll.ShutOutError] if clients cannot connect to a running server. It tries from this machine first.
// A firewall may allow only SSH from here, so it then tries the server's client address from the hosts.
func (s *Session) checkClients(ctx context.Context, v inventory.Server) error {
	m := s.connectedTo(v)
	if m == nil || !m.local && namesLoopback(v.ClientAddress) { // it was asked where its clients connect
		return nil
	}
	status := askServer(ctx, directTimeout, v, ClientEndpoint(v))
	var untrusted *tls.CertificateVerificationError
	switch {
	case status.State != fourletter.Unreachable:
		return nil
	case v.TLS.CA != "" && errors.As(status.Err, &untrusted):
		return &roll.ShutOutError{Endpoint: ClientEndpoint(v), Why: untrusted.Err.Error(), Do: "give the server a valid certificate for " + v.ClientAddress + " that the authority in " + v.TLS.CA + " has signed"}
	}
	for range 2 { // one lost packet must not end a roll
		if s.openFromHosts(ctx, m, v) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	key, bind := clientBinding(v)
	if bind == "" {
		return &roll.ShutOutError{Endpoint: ClientEndpoint(v), Why: "the server answers only on its own host",
			Do: "check clientAddress in the inventory, " + key + " in " + v.ConfigFile() + ", and the firewall"}
	}
	return &roll.ShutOutError{Endpoint: ClientEndpoint(v), Why: fmt.Sprintf("with %s=%s, the server listens only there", key, bind),
		Do: fmt.Sprintf("remove %s from the inventory; if clients are meant to use %s, set the host's clientAddress to that", key, bind)}
}

// clientBinding returns the key of zoo.cfg that binds the server's client port to an address, and that address. The
// address is "" if the inventory lets the server listen on all.
func clientBinding(v inventory.Server) (key, address string) {
	key = "clientPortAddress"
	if port, _ := v.ClientPort(); port == v.Ports.SecureClient {
		key = "secureClientPortAddress"
	}
	if address, _ = v.Config.Get(key); address == "0.0.0.0" || address == "::" {
		address = ""
	}
	return key, address
}

func namesLoopback(host string) bool { return isLoopback(host) || strings.EqualFold(host, "localhost") }

// openFromHosts reports whether one of the hosts can connect to the client port of a server at its client address.
func (s *Session) openFromHosts(ctx context.Context, own *machine, v inventory.Server) bool {
	_, bind := clientBinding(v)
	port, _ := v.ClientPort()
	addresses := []string{v.ClientAddress}
	if bind == "" && v.Address != v.ClientAddress && !namesLoopback(v.Address) {
		addresses = append(addresses, v.Address) // behind NAT, only the clients may reach the client address
	}
	onlyLoopback := namesLoopback(bind)
	if own.traits != nil { // Debian resolves a host's own name to 127.0.1.1
		a, _ := own.traits.addresses.of(bind)
		onlyLoopback = onlyLoopback || a.IsLoopback()
	}
	if !onlyLoopback || namesLoopback(v.ClientAddress) {
		if open, known := own.connects(ctx, addresses, port); open || !known {
			return true
		}
	}
	if namesLoopback(v.ClientAddress) {
		return false
	}
	others := slices.DeleteFunc(slices.Concat(s.machines, s.others), func(m *machine) bool { return m == own || m.host == nil })
	return slices.ContainsFunc(others[:min(len(others), 2)], func(m *machine) bool {
		open, _ := m.connects(ctx, addresses, port)
		return open
	})
}

// connects reports whether the machine can connect to a port at one of the addresses. known is false if the machine lacks
// the programs to try it.
func (m *machine) connects(ctx context.Context, addresses []string, port int) (open, known bool) {
	if m.local {
		return slices.ContainsFunc(addresses, func(a string) bool {
			conn, err := (&net.Dialer{Timeout: askTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(a, strconv.Itoa(port)))
			if err == nil {
				conn.Close()
			}
			return err == nil
		}), true
	}
	argv := []string{"/bin/sh", "-c", probe, "sh"}
	for _, a := range addresses {
		argv = append(argv, a, strconv.Itoa(port))
	}
	out, _ := m.output(ctx, argv...) // a host that does not answer has not connected
	return slices.Contains(strings.Fields(out), "open"), strings.TrimSpace(out) != "unable"
}

// forClients returns the statuses as clients see them: a server to which they cannot connect is unreachable. It also
// returns an error for each chosen server of that kind.
func (s *Session) forClients(ctx context.Context, statuses []fourletter.Status) ([]fourletter.Status, error) {
	out, errs := slices.Clone(statuses), make([]error, len(statuses))
	var wg sync.WaitGroup
	for i, v := range s.servers {
		if out[i].State != fourletter.Serving {
			continue
		}
		wg.Go(func() {
			var shut *roll.ShutOutError
			if !errors.As(s.checkClients(ctx, v), &shut) {
				return
			}
			out[i] = fourletter.Unasked(shut.Endpoint, shut)
			out[i].Address = statuses[i].Address
			if s.chosen(v) {
				errs[i] = fmt.Errorf("%s: %w", v.Name, shut)
			}
		})
	}
	wg.Wait()
	return out, errors.Join(errs...)
}

// listensElsewhere reports whether the zoo.cfg on the host of a server has other ports or addresses for clients than the
// inventory. The server uses them until its turn.
func (s *Session) listensElsewhere(v inventory.Server) bool {
	h := s.found[v.Name]
	if !h.runs || h.conf.file == "" {
		return false
	}
	key, _ := clientBinding(v)
	port, _ := v.ClientPort()
	wanted, _ := v.Config.Get(key)
	bind, _ := h.conf.settings.Get(key)
	has, _ := h.conf.settings.Get(strings.TrimSuffix(key, "Address"))
	return bind != wanted || has != strconv.Itoa(port)
}
