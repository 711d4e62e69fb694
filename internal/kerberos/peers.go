package kerberos

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// Peers is Kerberos between the servers of an ensemble. It is safe for concurrent use.
type Peers struct {
	// Acceptor checks other servers, and Initiator logs in to them. Either may be nil.
	Acceptor  *Acceptor
	Initiator *Initiator
	// Service is the principal of the servers, as for [ServiceAt].
	Service string
	// Canonical replaces each host by the name that the DNS has for its address.
	Canonical bool

	names sync.Map // canonical names, by host
}

// name returns the name that a host has in principals.
func (p *Peers) name(ctx context.Context, host string) string {
	if !p.Canonical {
		return host
	}
	if known, ok := p.names.Load(host); ok {
		name, _ := known.(string)
		return name
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupHost(ctx, host) // without an answer, the host keeps its name
	for _, a := range addresses {
		if names, _ := net.DefaultResolver.LookupAddr(ctx, a); len(names) > 0 {
			name := strings.TrimSuffix(names[0], ".")
			p.names.Store(host, name)
			return name
		}
	}
	return host
}

// Begin starts a login to the server on a host.
func (p *Peers) Begin(ctx context.Context, host string) (*Login, error) {
	return p.Initiator.Begin(ctx, ServiceAt(p.Service, p.name(ctx, host)))
}

// Keep is [Initiator.Keep] for the servers on hosts.
func (p *Peers) Keep(ctx context.Context, hosts func() []string, report func(error)) {
	p.Initiator.Keep(ctx, func() (services []string) {
		for _, host := range hosts() {
			services = append(services, ServiceAt(p.Service, p.name(ctx, host)))
		}
		return services
	}, report)
}

// Admit checks that the client of a finished conversation is on one of the hosts, and acts as itself
// (SaslQuorumServerCallbackHandler.java).
func (p *Peers) Admit(ctx context.Context, c *Conversation, hosts []string) error {
	client := c.Username()
	if c.actsAs != "" && c.actsAs != client {
		return fmt.Errorf("%q asks to act as %.200q", client, c.actsAs)
	}
	own := Host(client)
	if own == "" || !slices.ContainsFunc(hosts, func(host string) bool { return strings.EqualFold(p.name(ctx, host), own) }) {
		return fmt.Errorf("the host in the principal %q is not that of a member, %q: write the same names in server.N and in the principals", client, hosts)
	}
	return nil
}
