package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/lists"
)

// Kerberos is the login of a client with the mechanism GSSAPI. It holds the tickets, so clients can share one. Do not change
// or copy it after its first use.
type Kerberos struct {
	// Principal is the client; the default is the one in the keytab or the ticket cache.
	Principal string
	// Keytab is a file with its keys. Without it, the tickets of kinit are used.
	Keytab string
	// Cache is the file with those tickets; the default is that of kinit.
	Cache string
	// Config is the path of krb5.conf; the default is $KRB5_CONFIG or /etc/krb5.conf.
	Config string
	// Service is the principal of the servers, in which _HOST is the host of a server as [Config] has it. A name without a
	// slash means name/_HOST. The default is "zookeeper".
	Service string
	// Services are the principals of single servers, by their hosts. They replace Service.
	Services map[string]string

	mu      sync.Mutex
	tickets *kerberos.Initiator
}

// errOldTicket marks a refusal that a new ticket may overcome.
var errOldTicket = errors.New("a new ticket may help")

func (k *Kerberos) initiator() (*kerberos.Initiator, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tickets != nil {
		return k.tickets, nil
	}
	config, err := kerberos.LoadConfig(k.Config)
	if err != nil {
		return nil, err
	}
	k.tickets, err = kerberos.NewInitiator(config, kerberos.Credentials{Principal: k.Principal, Keytab: k.Keytab, Cache: k.Cache})
	return k.tickets, err
}

// service returns the principal of a server.
func (k *Kerberos) service(server string) string {
	host, _, _ := net.SplitHostPort(withPort(server))
	return kerberos.ServiceAt(cmp.Or(k.Services[host], k.Service, "zookeeper"), host)
}

// renewTickets holds valid tickets for all servers until stop is called. A ticket that it cannot get is reported by the login
// that needs it.
func (c *Client) renewTickets() (stop func()) {
	if c.cfg.SASL == nil || c.cfg.SASL.Kerberos == nil {
		return func() {}
	}
	k := c.cfg.SASL.Kerberos
	services := lists.Map(c.cfg.Servers, k.service)
	ctx, cancel := context.WithCancel(c.ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if in, err := k.initiator(); err == nil {
			in.Keep(ctx, func() []string { return services }, func(error) {})
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// login is [SASL.Login] with Kerberos.
func (k *Kerberos) login(ctx context.Context, server string, optional bool, exchange func([]byte) ([]byte, error)) error {
	var login *kerberos.Login
	in, err := k.initiator()
	if err == nil {
		login, err = in.Begin(ctx, k.service(server))
	}
	switch {
	case errors.Is(err, kerberos.ErrUnreachable):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", ErrAuthFailed, err)
	}
	var answer []byte
	for first := true; !login.Done(); first = false {
		token, err := login.Step(answer)
		if err != nil {
			return fmt.Errorf("%w: Kerberos: %w", ErrAuthFailed, err)
		}
		switch answer, err = exchange(token); {
		case errors.Is(err, ErrAuthFailed), errors.Is(err, ErrLoginRequired):
			err = fmt.Errorf("%w: %s refused the Kerberos ticket of %s for %s; its log says why", ErrAuthFailed, server, in.Principal(), k.service(server))
			if login.Refused() {
				return fmt.Errorf("%w; %w", err, errOldTicket)
			}
			return err
		case err != nil:
			return fmt.Errorf("SASL: %w", err)
		case first && len(answer) == 0 && optional:
			return nil
		}
	}
	return nil
}
