package halfdead

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/internal/hostclient"
)

// Each server has a writer that stays with it, and an idle lock holder that may move to another.
const (
	WriteEvery     = 50 * time.Millisecond
	WriteSize      = 2000            // bytes, which fill a packet
	SessionTimeout = 6 * time.Second // of the lock holders
)

type clients struct {
	e       *Ensemble
	writers []*hostclient.Writer
	holders map[int]*client.Client // by their first server, like the maps below

	mu            sync.Mutex
	writes        map[int][]time.Time
	lost, doubled map[int]bool
}

// startClients returns when all clients work. Close them also after an error.
func (e *Ensemble) startClients(ctx context.Context) (*clients, error) {
	c := &clients{e: e, holders: map[int]*client.Client{}, writes: map[int][]time.Time{}, lost: map[int]bool{}, doubled: map[int]bool{}}
	for sid := range e.servers {
		if err := c.hold(ctx, sid); err != nil {
			return c, fmt.Errorf("take a lock on server %d: %w", sid, err)
		}
	}
	for sid := range e.servers {
		c.writers = append(c.writers, hostclient.NewWriter(hostclient.Options{
			Client: client.Config{Servers: []string{e.addr(sid)}, Timeout: 40 * time.Second, Dial: e.net.Node(0).Dial},
			Root:   "/writes", Pause: WriteEvery, Steady: true,
			Value: func(string) []byte { return make([]byte, WriteSize) },
			Then: func(ctx context.Context, writer *client.Client, w hostclient.Write) error {
				c.written(ctx, sid, writer, w)
				return nil
			},
		}))
	}
	return c, c.settle(ctx)
}

func lockName(sid int) string { return fmt.Sprint("lock-", sid) }

// hold takes a lock through a server.
func (c *clients) hold(ctx context.Context, sid int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var mayMove atomic.Bool
	defer mayMove.Store(true)
	var left time.Time
	holder, err := client.Open(ctx, client.Config{
		Servers: c.e.addrs(), Timeout: SessionTimeout,
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if !mayMove.Load() && address != c.e.addr(sid) {
				return nil, errors.New("not the first server of this client")
			}
			return c.e.net.Node(0).Dial(ctx, network, address)
		},
		OnState: func(s client.State) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if s == client.Connecting && mayMove.Load() {
				left = time.Now()
			} else if s == client.Connected && !left.IsZero() && time.Since(left) > SessionTimeout {
				c.lost[sid] = true
			}
		},
	})
	if err != nil {
		return err
	}
	c.holders[sid] = holder
	_, err = holder.Create(ctx, "/"+lockName(sid), nil, client.Ephemeral)
	return err
}

// written records a write through a server, and looks for free locks. It deletes the znode, because the time that a server
// needs to catch up must not depend on how long the clients have run.
func (c *clients) written(ctx context.Context, sid int, writer *client.Client, w hostclient.Write) {
	times := []time.Time{w.At}
	if writer.Delete(ctx, w.Path, client.AnyVersion) == nil {
		times = append(times, time.Now())
	}
	locks, _, err := writer.Children(ctx, "/")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes[sid] = append(c.writes[sid], times...)
	for first, holder := range c.holders {
		if err == nil && !slices.Contains(locks, lockName(first)) {
			c.lost[first] = true
			c.doubled[first] = c.doubled[first] || holder.Session().State == client.Connected
		}
	}
}

// settle waits until each writer has written again, and each holder is connected or has lost its session.
func (c *clients) settle(ctx context.Context) error {
	since := time.Now()
	return await(ctx, "the clients of all servers to work", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for sid, holder := range c.holders {
			if !slices.ContainsFunc(c.writes[sid], since.Before) || !c.lost[sid] && holder.Session().State != client.Connected {
				return false
			}
		}
		return true
	})
}

func (c *clients) result(victim int, since time.Time) Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := Result{Victim: victim}
	for sid := 1; sid <= len(c.holders); sid++ {
		last := since
		for _, at := range c.writes[sid] {
			if sid != victim && at.After(last) {
				r.Pause, last = max(r.Pause, at.Sub(last)), at
			}
		}
		if c.lost[sid] {
			r.Lost = append(r.Lost, sid)
		}
		if c.doubled[sid] {
			r.Doubled = append(r.Doubled, sid)
		}
	}
	return r
}

func (c *clients) close() {
	for _, w := range c.writers {
		w.Close()
	}
	for _, holder := range c.holders {
		holder.Leave()
	}
}
