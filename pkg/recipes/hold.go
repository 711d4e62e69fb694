package recipes

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

var (
	// ErrInDanger is the cause of a loss when the servers have not confirmed the session for two thirds of its timeout.
	ErrInDanger = errors.New("no quorum has confirmed the session in time")
	// ErrDeleted is the cause of a loss when somebody has deleted the znode of the lock.
	ErrDeleted = errors.New("the znode of the lock was deleted")
)

// A Hold is a lock that this client holds, or its leadership.
type Hold struct {
	c       *client.Client
	nodes   []string
	token   int64
	renewed func(time.Time)
	lost    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	until   time.Time
	timeout time.Duration
	cause   error
}

// hold starts to watch over a lock that the client has got.
func hold(ctx context.Context, c *client.Client, nodes []string, o Options) (*Hold, error) {
	h := &Hold{c: c, nodes: nodes, renewed: o.Renewed, lost: make(chan struct{})}
	alive, stop := context.WithCancel(context.Background())
	h.stop = stop
	watches := make([]*client.Watch, len(nodes))
	var err error
	for i := 0; i < len(nodes) && err == nil; i++ {
		var stat client.Stat
		if stat, watches[i], err = c.StatW(ctx, nodes[i]); i == 0 {
			h.token = stat.Czxid
		}
	}
	if err == nil { // the lock may have been free long ago, and the session may have ended since
		for err = h.confirm(ctx); lostAnswer(ctx, err); {
			err = h.confirm(ctx)
		}
	}
	if err != nil {
		for _, w := range watches {
			if w != nil {
				w.Close()
			}
		}
		stop()
		return nil, err
	}
	h.running.Go(func() { h.keep(alive) })
	for i, w := range watches {
		h.running.Go(func() { h.watch(alive, nodes[i], w) })
	}
	return h, nil
}

// watch reports the loss of the lock as soon as one of its znodes is deleted.
func (h *Hold) watch(ctx context.Context, node string, w *client.Watch) {
	for w != nil {
		select {
		case <-ctx.Done():
			return // the deletion of the znode ends the watch; Close would cost the connection to a server of version 3.4
		case e, ok := <-w.Events():
			if !ok {
				return // keep reports the end of the session
			}
			if e.Type == client.EventDeleted {
				h.lose(ErrDeleted, true)
				return
			}
		}
		w = h.watchAgain(ctx, node)
	}
}

// watchAgain sets the next watch on a znode of the lock. It returns nil if the lock has ended.
func (h *Hold) watchAgain(ctx context.Context, node string) *client.Watch {
	for {
		_, w, err := h.c.StatW(ctx, node)
		switch {
		case err == nil:
			return w
		case errors.Is(err, client.ErrNoNode):
			w.Close()
			h.lose(ErrDeleted, true)
			return nil
		}
		select { // the server may have too many requests
		case <-ctx.Done():
			return nil
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Token returns a number for fencing. It is greater than those of all earlier holders that exclude this one. It is the zxid
// with which the znode of the lock was created.
func (h *Hold) Token() int64 { return h.token }

// Node returns the path of the znode of the lock.
func (h *Hold) Node() string { return h.nodes[0] }

// Lost returns a channel that is closed when the program must stop its work, because the session is in danger or has ended,
// or somebody has deleted the znode. [Hold.Until] tells how much time is left, and [Hold.Err] the reason.
func (h *Hold) Lost() <-chan struct{} { return h.lost }

// Until returns the time until which no other client can get the lock. It is in the past if the lock is lost already.
func (h *Hold) Until() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.until
}

// Timeout returns the session timeout.
func (h *Hold) Timeout() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.timeout
}

// Err returns why the lock was lost, or nil.
func (h *Hold) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cause
}

// Release gives the lock back. If the servers do not answer, it returns an error, and the lock ends with the session.
func (h *Hold) Release() error {
	h.stop()
	h.running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := remove(ctx, h.c, h.nodes); err != nil && h.c.Err() == nil {
		return err
	}
	return nil
}

// keep confirms the session until the lock is lost or given back.
func (h *Hold) keep(ctx context.Context) {
	for {
		timeout := h.Timeout()
		pause := time.NewTimer(min(timeout/6, time.Until(h.Until().Add(-timeout/3))))
		select {
		case <-ctx.Done():
			pause.Stop()
			return
		case <-h.c.Done():
			h.lose(h.c.Err(), true)
			return
		case <-pause.C:
		}
		if !h.renew(ctx) {
			return
		}
	}
}

// renew confirms the session, and reports whether the lock is still held.
func (h *Hold) renew(ctx context.Context) bool {
	soon, cancel := context.WithDeadline(ctx, h.Until().Add(-h.Timeout()/3))
	defer cancel()
	err := h.confirm(soon)
	for lostAnswer(soon, err) {
		err = h.confirm(soon)
	}
	switch {
	case err == nil:
		return true
	case ctx.Err() != nil: // released
		return false
	case errors.Is(err, client.ErrNoNode):
		h.lose(ErrDeleted, true)
		return false
	case h.c.Err() != nil:
		h.lose(h.c.Err(), true)
		return false
	case soon.Err() != nil:
		h.lose(fmt.Errorf("%w (%w)", ErrInDanger, err), false)
		return false
	}
	// The server refused the request, for example because it has too many. Ask again after the pause.
	return true
}

// confirm makes a transaction that changes nothing, and fails if the znode is gone. A quorum must log it.
func (h *Hold) confirm(ctx context.Context) error {
	sent, before := time.Now(), h.c.Session().Timeout
	if _, err := h.c.Multi(ctx, client.CheckOp(h.nodes[0], client.AnyVersion)); err != nil {
		return err
	}
	timeout := min(before, h.c.Session().Timeout)
	h.mu.Lock()
	if h.cause == nil {
		h.until, h.timeout = sent.Add(timeout), timeout
	}
	until := h.until
	h.mu.Unlock()
	if h.renewed != nil {
		h.renewed(until)
	}
	return nil
}

// lose ends the lock. If over is set, another client may have it already.
func (h *Hold) lose(cause error, over bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now := time.Now(); over && h.until.After(now) {
		h.until = now
	}
	if h.cause != nil {
		return
	}
	h.cause = cause
	h.stop()
	close(h.lost)
}
