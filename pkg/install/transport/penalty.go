package transport

import (
	"context"
	"errors"
	"sync"
	"time"
)

// loginPenalty is what sshd charges an address for a refused login, by the default of PerSourcePenalties since OpenSSH 9.8.
// The charges add up, and run down with the time. Above 15 s, sshd drops all connections from that address, which may be a
// bastion's. A connection that ends before the login costs 1 s, which is no more than the pause of any caller that polls.
const loginPenalty = 5 * time.Second

// A refusal is a login that sshd has ended for another reason than the credentials.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// penalties slows the logins to hosts that refuse them, as a host does while it boots or shuts down. zkctl then owes
// at most two penalties, which leaves one for the user.
type penalties struct {
	mu   sync.Mutex
	owed map[string]debt // by the address of sshd
}

type debt struct {
	until time.Time
	last  error // the latest refusal
}

// await waits until a host can refuse one more login without harm. If ctx ends before, it returns the last refusal.
func (p *penalties) await(ctx context.Context, address string) error {
	p.mu.Lock()
	d := p.owed[address]
	p.mu.Unlock()
	if wait := time.Until(d.until.Add(-loginPenalty)); wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return d.last
		}
	}
	return nil
}

// count notes the result of a login.
func (p *penalties) count(address string, err error) {
	if !errors.Is(err, ErrAuth) && !errors.As(err, new(refusal)) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.owed[address] = debt{time.Now().Add(max(time.Until(p.owed[address].until), 0) + loginPenalty), err}
}
