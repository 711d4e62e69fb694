package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/zkctl/zkctl/internal/kerberos"
)

func (s *SASL) logsInWithKerberos() bool {
	return s != nil && s.Login && s.Kerberos != nil && s.Kerberos.Initiator != nil
}

func (s *SASL) acceptsKerberos() bool { return s.Kerberos != nil && s.Kerberos.Acceptor != nil }

// prepare returns the function that logs in to the server with these addresses. It gets a ticket first, because the other
// server does not wait for a KDC.
func (s *SASL) prepare(ctx context.Context, addresses []string) (func(io.ReadWriter) error, error) {
	if !s.logsInWithKerberos() {
		return s.login, nil
	}
	login, err := s.Kerberos.Begin(ctx, hostIn(addresses[0]))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errAuth, err)
	}
	return func(conn io.ReadWriter) error {
		first, err := login.Step(nil)
		if err != nil {
			return fmt.Errorf("%w: %w", errAuth, err)
		}
		if err = prove(conn, login, first, s.Kerberos.Initiator.Principal()); errors.Is(err, errLoginRefused) {
			login.Refused()
		}
		return err
	}, nil
}

// memberLogin is a login with Kerberos that only members can finish.
type memberLogin struct {
	*kerberos.Conversation
	admit func(*kerberos.Conversation) error
}

func (m memberLogin) Step(token []byte) ([]byte, error) {
	answer, err := m.Conversation.Step(token)
	if err == nil && m.Done() {
		err = m.admit(m.Conversation)
	}
	return answer, err
}

// keepTickets holds tickets for all other servers, so that an election needs no KDC.
func (p *Peer) keepTickets() {
	p.cfg.SASL.Kerberos.Keep(p.ctx, p.directory.otherHosts, func(err error) {
		if err != nil {
			p.log.Warn("cannot get or renew a Kerberos ticket for another server; new connections to it fail once the last one has expired", "err", err)
		} else {
			p.log.Info("the Kerberos tickets for all other servers are renewed")
		}
	})
}

func hostIn(address string) string {
	host, _, _ := net.SplitHostPort(address) // the addresses of members have been checked
	return host
}

// hosts returns all hosts of all servers, sorted.
func (d *directory) hosts() (hosts []string) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, m := range d.members {
		for _, address := range m.ElectionAddresses() {
			hosts = append(hosts, hostIn(address))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// otherHosts returns the first host of each other server.
func (d *directory) otherHosts() (hosts []string) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for sid, m := range d.members {
		if addresses := m.ElectionAddresses(); sid != d.self && len(addresses) > 0 {
			hosts = append(hosts, hostIn(addresses[0]))
		}
	}
	return hosts
}
