package install

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// Ping describes the requests of [Ping.Run].
type Ping struct {
	TLS         *tls.Config // nil: without TLS
	Credentials Credentials
	Parent      string            // znode below which an ephemeral znode is created
	Count       int               // requests of each kind, at least 1
	Timeout     time.Duration     // for each request; 0 means 10 s
	Via         fourletter.Dialer // nil: over the network
}

// Times are the durations of equal requests, sorted.
type Times []time.Duration

// Percentile returns the duration that p percent of the requests did not exceed, or 0 if there were none.
func (t Times) Percentile(p float64) time.Duration {
	if len(t) == 0 {
		return 0
	}
	return t[max(0, int(math.Ceil(float64(len(t))*p/100))-1)]
}

// PingTimes are the durations of requests to one server.
type PingTimes struct {
	Connect time.Duration // TCP and TLS
	Session time.Duration // to open a session, which is a write
	Network Times         // of empty requests, which the server answers at once
	Reads   Times
	Writes  Times // of 100 bytes
}

// pingData is written by each write.
var pingData = make([]byte, 100)

// Run writes and reads an ephemeral znode through one server. The znode disappears with the session.
func (p Ping) Run(ctx context.Context, address string) (PingTimes, error) {
	p.Count, p.Timeout = max(p.Count, 1), cmp.Or(p.Timeout, 10*time.Second)
	sasl, previous := p.Credentials.SASL, p.Credentials.SASL.Previous()
	if previous == nil {
		return p.run(ctx, address, sasl)
	}
	current := *sasl
	current.PreviousPassword = "" // a session of this package has only one connection
	t, err := p.run(ctx, address, &current)
	if errors.Is(err, client.ErrAuthFailed) {
		return p.run(ctx, address, previous)
	}
	return t, err
}

// create creates the znode with the ACL of its parent. Nobody else needs it, so the client's own login will do as well.
func (p Ping) create(ctx context.Context, c *client.Client) (string, error) {
	path, mode := strings.TrimSuffix(p.Parent, "/")+"/zkctl-ping-", client.Ephemeral|client.Sequential
	node, err := c.Create(ctx, path, nil, mode, client.Inherit(client.PermRead|client.PermWrite))
	if !errors.As(err, new(*client.InheritError)) {
		return node, err
	}
	node, own := c.Create(ctx, path, nil, mode, client.WithACL(client.CreatorACL()...))
	if errors.Is(own, client.ErrInvalidACL) { // there is no login
		return "", err
	}
	return node, own
}

func (p Ping) run(ctx context.Context, address string, sasl *client.SASL) (t PingTimes, err error) {
	start := time.Now()
	dialing, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	conn, err := fourletter.Client{TLS: p.TLS, Via: p.Via}.Dial(dialing, address)
	if err != nil {
		return t, err
	}
	t.Connect = time.Since(start)
	defer func() {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}()
	start = time.Now()
	c, err := live.OpenSession(ctx, conn, address, p.Timeout, sasl)
	if t.Session = time.Since(start); err != nil {
		return t, err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	if err = live.Request(ctx, p.Timeout, live.AddTo(spec.Credentials(p.Credentials), c)); err != nil {
		return t, fmt.Errorf("authenticate: %w", err)
	}
	var node string
	err = live.Request(ctx, p.Timeout, func(ctx context.Context) (err error) {
		node, err = p.create(ctx, c)
		return err
	})
	if err != nil {
		return t, fmt.Errorf("create a znode below %s: %w", p.Parent, err)
	}
	for _, kind := range []struct {
		what string
		to   *Times
		send func(context.Context) error
	}{
		{"ping", &t.Network, c.Ping},
		{"read", &t.Reads, func(ctx context.Context) error { _, _, err := c.Get(ctx, node); return err }},
		{"write", &t.Writes, func(ctx context.Context) error { _, err := c.Set(ctx, node, pingData, -1); return err }},
	} {
		for range p.Count {
			start := time.Now()
			if err := live.Request(ctx, p.Timeout, kind.send); err != nil {
				return t, fmt.Errorf("%s: %w", kind.what, err)
			}
			*kind.to = append(*kind.to, time.Since(start))
		}
		slices.Sort(*kind.to)
	}
	return t, nil
}
