// Package oldmembers converts between member lists and the deprecated fields in which programs for
// commit 82bbaf7 describe them.
package oldmembers

//lint:file-ignore SA1019 This package implements the deprecated fields.

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// FillServer returns s with its deprecated fields set.
func FillServer(s config.Server) config.Server {
	s.Sid, s.Observer = zab.Sid(s.ID), s.Role == config.Observer
	s.Quorum, s.Election = s.QuorumAddresses(), s.ElectionAddresses()
	return s
}

// Fill returns m with its deprecated field set.
func Fill(m config.Membership) config.Membership {
	m.Members = nil
	for _, s := range m.Servers {
		m.Members = append(m.Members, FillServer(s))
	}
	return m
}

// ReadServer returns the server that the deprecated fields of s describe. If they have no address,
// it returns s.
func ReadServer(s config.Server) (config.Server, error) {
	if len(s.Quorum) == 0 && len(s.Election) == 0 {
		s.ID = cmp.Or(s.ID, int64(s.Sid))
		return s, nil
	}
	out := config.Server{ID: int64(s.Sid), ClientHost: s.ClientHost, ClientPort: s.ClientPort}
	if s.Observer {
		out.Role = config.Observer
	}
	if len(s.Quorum) != len(s.Election) {
		return out, fmt.Errorf("server %d has %d quorum and %d election addresses; give it one of each for every host", s.Sid, len(s.Quorum), len(s.Election))
	}
	for i := range s.Quorum {
		host, quorumPort, quorumErr := split(s.Quorum[i])
		other, electionPort, electionErr := split(s.Election[i])
		if err := errors.Join(quorumErr, electionErr); err != nil {
			return out, fmt.Errorf("server %d: %w", s.Sid, err)
		}
		if host != other {
			return out, fmt.Errorf("server %d has its quorum port on %s and its election port on %s; use one host for both", s.Sid, host, other)
		}
		out.Addresses = append(out.Addresses, config.Address{Host: host, QuorumPort: quorumPort, ElectionPort: electionPort})
	}
	return out, nil
}

func split(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil {
		return "", 0, fmt.Errorf("address %q must be host:port", address)
	}
	return host, port, nil
}

// ReadServers returns the servers that members describe, by ascending id.
func ReadServers(members []config.Server) ([]config.Server, error) {
	servers, errs := make([]config.Server, len(members)), make([]error, len(members))
	for i, m := range members {
		servers[i], errs[i] = ReadServer(m)
	}
	slices.SortFunc(servers, func(a, b config.Server) int { return cmp.Compare(a.ID, b.ID) })
	return servers, errors.Join(errs...)
}

// Read returns m, with the servers of its deprecated field if it has no others.
func Read(m config.Membership) (_ config.Membership, err error) {
	if len(m.Servers) == 0 && len(m.Members) > 0 {
		m.Servers, err = ReadServers(m.Members)
	}
	return m, err
}
