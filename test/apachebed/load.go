package apachebed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
)

const (
	writers    = 3
	writeEvery = 50 * time.Millisecond // for each writer
)

// A Load is a few clients that create znodes all the time. Each has a session with an ephemeral znode, and knows all servers.
// They use only operations that 3.4 has.
type Load struct {
	bed    *Bed
	config client.Config
	root   string
	stop   func()
	pace   sample.Pace

	mu      sync.Mutex
	written []string       // the acknowledged children of root
	owners  [writers]int64 // the session that has each writer's ephemeral znode
	last    [writers]time.Time
	report  Report
}

// A Report says what the writers have seen during some time.
type Report struct {
	Writes       int           // that were acknowledged
	Expired      int           // sessions; the writer goes on with a new one
	LongestPause time.Duration // the longest time for which one of the writers got no acknowledgement
}

// StartLoad starts writers, and returns when each has written. They run until [Load.Verify] or the end of the test.
func (b *Bed) StartLoad(t *testing.T) *Load {
	t.Helper()
	root, err := b.Connect(t).Create(t.Context(), "/load-", nil, client.Sequential)
	harness.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &Load{bed: b, config: b.ClientConfig(), root: root, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(l.stop)
	for i := range writers {
		l.last[i] = time.Now()
		running.Go(func() {
			for ctx.Err() == nil {
				l.session(ctx, t, i)
			}
		})
	}
	l.Take(t)
	return l
}

// session writes with one session until that or ctx ends. In the second case, the session stays open for Verify.
func (l *Load) session(ctx context.Context, t *testing.T, writer int) {
	c, err := client.Open(ctx, l.config)
	if err != nil {
		<-l.pace.Next(writeEvery)
		return
	}
	t.Cleanup(c.Leave)
	id := c.Session().ID
	for n, alive := 0, false; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-c.Done():
			l.mu.Lock()
			l.report.Expired++
			l.mu.Unlock()
			return
		case <-l.pace.Next(writeEvery):
		}
		if !alive {
			_, err := c.Create(ctx, l.ephemeral(id), nil, client.Ephemeral)
			alive = err == nil || errors.Is(err, client.ErrNodeExists)
			continue
		}
		name := fmt.Sprintf("%x-%d", uint64(id), n)
		if _, err := c.Create(ctx, l.root+"/"+name, []byte(name)); err == nil {
			l.acknowledged(writer, id, name)
		}
	}
}

func (l *Load) ephemeral(session int64) string {
	return fmt.Sprintf("%s/alive-%x", l.root, uint64(session))
}

func (l *Load) acknowledged(writer int, session int64, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written = append(l.written, name)
	l.report.Writes++
	l.report.LongestPause = max(l.report.LongestPause, time.Since(l.last[writer]))
	l.owners[writer], l.last[writer] = session, time.Now()
}

// Take waits until each writer has written again. It returns the report for the time since the last call, or since the start.
func (l *Load) Take(t *testing.T) Report {
	t.Helper()
	began := time.Now()
	var report Report
	harness.Within(patience)(t, "all writers write", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if i := slices.IndexFunc(l.last[:], began.After); i >= 0 {
			return fmt.Errorf("writer %d has not written for %v", i, time.Since(l.last[i]))
		}
		report, l.report = l.report, Report{}
		return nil
	})
	return report
}

// Verify is like [Load.Take], but then stops the writers. The test fails unless each server has all acknowledged writes and the
// ephemeral znodes of the current sessions. The caller judges expired sessions and pauses.
func (l *Load) Verify(t *testing.T) Report {
	t.Helper()
	report := l.Take(t)
	l.stop()
	for _, h := range l.bed.Servers {
		if err := l.check(t.Context(), l.bed.Connect(t, h)); err != nil {
			t.Errorf("%s: %v", h.Name, err)
		}
	}
	return report
}

// check looks for the znodes on one server. The writers have stopped.
func (l *Load) check(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := c.Sync(ctx, l.root); err != nil {
		return err
	}
	names, _, err := c.Children(ctx, l.root)
	if err != nil {
		return err
	}
	slices.Sort(names)
	lost := slices.DeleteFunc(slices.Clone(l.written), func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	})
	if len(lost) > 0 {
		return fmt.Errorf("%d of %d acknowledged writes are lost, first %s/%s", len(lost), len(l.written), l.root, lost[0])
	}
	for _, session := range l.owners {
		stat, err := c.Stat(ctx, l.ephemeral(session))
		if err != nil {
			return fmt.Errorf("the ephemeral znode of a writer: %w", err)
		}
		if stat.EphemeralOwner != session {
			return fmt.Errorf("%s belongs to the session %x", l.ephemeral(session), uint64(stat.EphemeralOwner))
		}
	}
	return nil
}
