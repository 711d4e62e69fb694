package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Credentials say as whom an [Initiator] logs in.
type Credentials struct {
	// Principal is the client. The default is the one of the keytab or the ticket cache.
	Principal string
	// Keytab is a file with its keys. Without it, the tickets of kinit are used.
	Keytab string
	// Cache is the ticket cache; the default is that of kinit.
	Cache string
}

// An Initiator gets tickets, keeps them, and logs in with them. It reads its keytab or ticket cache again whenever it needs
// a new ticket. It is safe for concurrent use.
type Initiator struct {
	config *Config
	from   Credentials
	client principal

	mu      sync.Mutex            // is not held during I/O
	tickets map[principal]*ticket // by service
	refused map[*ticket]bool      // are used only if there is no better one
}

// NewInitiator checks the keytab or the ticket cache. It does not contact a KDC.
func NewInitiator(c *Config, from Credentials) (_ *Initiator, err error) {
	in := &Initiator{config: c, from: from, tickets: make(map[principal]*ticket), refused: make(map[*ticket]bool)}
	if from.Principal != "" {
		if in.client, err = parsePrincipal(from.Principal, c.DefaultRealm()); err != nil {
			return nil, err
		}
	}
	if from.Keytab != "" {
		own, err := readKeys(from.Keytab, in.client)
		if err != nil {
			return nil, err
		}
		in.client = own[0].owner
		return in, nil
	}
	cache, err := in.readCache()
	if err != nil {
		return nil, err
	}
	in.client = cache.owner
	return in, nil
}

// Principal returns the name of the client.
func (in *Initiator) Principal() string { return in.client.String() }

func (in *Initiator) readCache() (*ticketCache, error) {
	cache, err := readCache(in.from.Cache, in.config)
	if err == nil && cache.owner != cmp.Or(in.client, cache.owner) {
		return nil, fmt.Errorf("the ticket cache belongs to %s: run kinit %s", cache.owner, in.client)
	}
	return cache, err
}

// service parses the principal of a service. Without a realm, it is in that of its host, or else in that of the client.
func (in *Initiator) service(name string) (principal, error) {
	return parsePrincipal(name, cmp.Or(in.config.realmOf(Host(name)), in.client.realm))
}

// held returns the ticket for a service, or nil, and whether the service has refused it.
func (in *Initiator) held(service principal) (t *ticket, refused bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	t = in.tickets[service]
	return t, in.refused[t]
}

func (in *Initiator) hold(service principal, t *ticket) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.refused, in.tickets[service])
	in.tickets[service] = t
}

// Begin starts a login to a service. It contacts a KDC only if it has no valid ticket, or the service has refused that.
func (in *Initiator) Begin(ctx context.Context, name string) (*Login, error) {
	service, err := in.service(name)
	if err != nil {
		return nil, err
	}
	t, refused := in.held(service)
	if t.valid() && !refused {
		return &Login{from: in, service: service, ticket: t, old: true}, nil
	}
	if t.valid() {
		// A KDC that is down must leave time to try the old ticket again.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 2*kdcStagger)
		defer cancel()
	}
	fetched, old, err := in.fetch(ctx, service)
	switch {
	case err == nil:
		return &Login{from: in, service: service, ticket: fetched, old: old}, nil
	case t.valid():
		return &Login{from: in, service: service, ticket: t}, nil
	}
	return nil, err
}

// fetch gets a new ticket and holds it. It is old if it comes from the ticket cache.
func (in *Initiator) fetch(ctx context.Context, service principal) (t *ticket, old bool, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("get a Kerberos ticket of %s for %s: %w", in.client, service, err)
		}
	}()
	defer contain(&err, "a key or an answer of the KDC")
	var granting *ticket
	if in.from.Keytab != "" {
		granting, err = in.grantingFromKeytab(ctx)
	} else {
		var cache *ticketCache
		if cache, err = in.readCache(); err != nil {
			return nil, false, err
		}
		if previous, _ := in.held(service); previous == nil && cache.tickets[service].valid() {
			in.hold(service, cache.tickets[service])
			return cache.tickets[service], true, nil
		}
		granting, err = in.grantingFromCache(ctx, cache)
	}
	if err != nil {
		return nil, false, err
	}
	if t, err = in.config.serviceTicket(ctx, granting, service); err != nil {
		return nil, false, err
	}
	in.hold(service, t)
	return t, false, nil
}

// grantingFromKeytab returns a ticket-granting ticket that is almost new, since no ticket outlives the one that it was got with.
func (in *Initiator) grantingFromKeytab(ctx context.Context) (*ticket, error) {
	service := ticketService(in.client.realm, in.client.realm)
	t, _ := in.held(service)
	if t.fresh(20) {
		return t, nil
	}
	own, err := readKeys(in.from.Keytab, in.client)
	if err != nil {
		return nil, err
	}
	if t, err = in.config.logIn(ctx, own); err != nil {
		return nil, err
	}
	in.hold(service, t)
	return t, nil
}

// grantingFromCache returns the ticket-granting ticket of kinit, and renews it if it can. The file is not changed.
func (in *Initiator) grantingFromCache(ctx context.Context, cache *ticketCache) (*ticket, error) {
	service := ticketService(in.client.realm, in.client.realm)
	t := cache.tickets[service]
	if renewed, _ := in.held(service); renewed != nil && (t == nil || renewed.end.After(t.end)) {
		t = renewed
	}
	switch {
	case t == nil:
		return nil, errors.New("the ticket cache has no ticket-granting ticket: run kinit")
	case !t.valid():
		return nil, fmt.Errorf("the ticket of kinit expired at %s: run kinit", stamp(t.end))
	case !t.fresh(4) && t.renewUntil.After(t.end):
		if renewed, err := in.config.exchange(ctx, t, service, true); err == nil { // otherwise t is still good
			t = renewed
		}
	}
	in.hold(service, t)
	return t, nil
}

// Keep holds tickets for the services until ctx ends, and replaces each after half of its life. So logins go on for hours
// without a KDC. It reports when that begins to fail, and nil when it works again.
func (in *Initiator) Keep(ctx context.Context, services func() []string, report func(error)) {
	const shortest, longest = time.Second, 30 * time.Second
	pause, failing := shortest, false
	for {
		err := in.refresh(ctx, services())
		if ctx.Err() != nil {
			return
		}
		if failing != (err != nil) {
			failing = !failing
			report(err)
		}
		if pause = min(pause*3/2, longest); !failing {
			pause = shortest
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// refresh replaces the tickets that are due, and returns the first error.
func (in *Initiator) refresh(ctx context.Context, names []string) (first error) {
	for _, name := range names {
		service, err := in.service(name)
		if t, _ := in.held(service); err == nil && !t.fresh(2) {
			_, _, err = in.fetch(ctx, service)
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
