// Package names resolves the names of an ensemble's servers, so that an election does not depend on DNS.
//
// Each use of a name starts a lookup in the background. If that fails or is slow, the last answer
// is used. Like the resolver, the answers belong to the process.
package names

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// grace is how long after its start a lookup is waited for, although there is a former answer.
	// While DNS works, an address that has gone to another host is thus not dialed.
	grace = 100 * time.Millisecond
	// lookupLimit ends a lookup. The resolver may need to try several silent servers.
	lookupLimit = time.Minute
	// maxEntries limits a cache, since anybody can announce a name on the election port.
	maxEntries = 1024
)

var forward, reverse cache

// Addresses returns the IP addresses of a host, at least one. An address and the empty host stand
// for themselves. The caller must not change the result.
func Addresses(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return []string{host}, nil
	}
	return forward.get(ctx, host, net.DefaultResolver.LookupHost)
}

// Of returns the names of an IP address that resolve to it again. The caller must not change the result.
func Of(ctx context.Context, ip string) ([]string, error) {
	return reverse.get(ctx, ip, Confirmed)
}

// Confirmed is [Of] without a cache.
func Confirmed(ctx context.Context, ip string) ([]string, error) {
	return confirm(ctx, ip, net.DefaultResolver.LookupAddr, net.DefaultResolver.LookupHost)
}

// confirm leaves out the names that do not lead back to ip. Whoever owns an address can give it any name, but only the
// owner of a name sets its addresses. If DNS fails for some names, it returns the others and an error.
func confirm(ctx context.Context, ip string, namesOf, addressesOf resolver) (names []string, failed error) {
	want, err := netip.ParseAddr(ip)
	if err != nil {
		return nil, err
	}
	claimed, err := namesOf(ctx, ip)
	if len(claimed) == 0 {
		return nil, err
	}
	isWanted := func(text string) bool {
		a, err := netip.ParseAddr(text)
		return err == nil && a.Unmap().WithZone("") == want.Unmap().WithZone("")
	}
	for _, name := range claimed {
		var dns *net.DNSError
		switch addresses, err := addressesOf(ctx, name); {
		case slices.ContainsFunc(addresses, isWanted):
			names = append(names, name)
		case err != nil && (!errors.As(err, &dns) || !dns.IsNotFound):
			failed = err
		}
	}
	if len(names) == 0 && failed == nil {
		failed = &net.DNSError{Name: ip, Err: fmt.Sprintf("its names %q do not resolve to this address", claimed), IsNotFound: true}
	}
	return names, failed
}

type resolver func(ctx context.Context, key string) ([]string, error)

// A cache has the newest lookup of each key.
type cache struct {
	mu      sync.Mutex
	lookups map[string]*lookup
}

type lookup struct {
	began  time.Time
	former []string // the answer of the lookup before
	done   chan struct{}

	// These are set before done is closed.
	answer []string
	err    error
}

func (c *cache) get(ctx context.Context, key string, resolve resolver) ([]string, error) {
	l := c.start(ctx, key, resolve)
	var slow <-chan time.Time
	if l.former != nil {
		slow = time.After(grace - time.Since(l.began))
	}
	select {
	case <-l.done:
		return l.answer, l.err
	case <-slow:
		return l.former, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("lookup %s: %w", key, ctx.Err())
	}
}

// start returns a running lookup. It outlasts ctx, so that a later caller gets a slow answer.
func (c *cache) start(ctx context.Context, key string, resolve resolver) *lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &lookup{began: time.Now(), done: make(chan struct{})}
	last := c.lookups[key]
	if last != nil {
		select {
		case <-last.done:
			l.former = last.answer
		default:
			return last
		}
	}
	if c.lookups == nil {
		c.lookups = map[string]*lookup{}
	}
	if last != nil || len(c.lookups) < maxEntries {
		c.lookups[key] = l
	}
	go l.run(context.WithoutCancel(ctx), key, resolve)
	return l
}

// run keeps the former answer after an error, unless DNS says that the name does not exist.
func (l *lookup) run(ctx context.Context, key string, resolve resolver) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	l.answer, l.err = resolve(ctx, key)
	var dns *net.DNSError
	if gone := errors.As(l.err, &dns) && dns.IsNotFound; l.err != nil && !gone && l.former != nil {
		l.answer, l.err = l.former, nil
	}
}
