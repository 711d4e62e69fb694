package recipes_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

const patience = 30 * time.Second

func session(t *testing.T) *client.Client {
	t.Helper()
	return zkclient.Open(t, client.Config{Servers: servers})
}

type result struct {
	hold *recipes.Hold
	err  error
}

// ask asks for a lock in the background and returns when the request is in the queue.
func ask(t *testing.T, path string, lock func(context.Context, *client.Client, string, recipes.Options) (*recipes.Hold, error)) <-chan result {
	t.Helper()
	c := session(t)
	before := length(t, c, path)
	out := make(chan result, 1)
	go func() {
		h, err := lock(t.Context(), c, path, recipes.Options{})
		out <- result{h, err}
	}()
	testutil.Waiter{Limit: patience, Pause: 5 * time.Millisecond}.Until(t, "the request is in the queue", func() bool { return length(t, c, path) > before })
	return out
}

func length(t *testing.T, c *client.Client, path string) int {
	t.Helper()
	list, err := recipes.Queue(t.Context(), c, path)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		t.Fatal(err)
	}
	return len(list)
}

func got(t *testing.T, r <-chan result) *recipes.Hold {
	t.Helper()
	select {
	case r := <-r:
		if r.err != nil {
			t.Fatal(r.err)
		}
		return r.hold
	case <-time.After(patience):
		t.Fatal("the lock was not acquired")
	}
	return nil
}

func release(t *testing.T, h *recipes.Hold) {
	t.Helper()
	testutil.Must(t, h.Release())
}

// TestOrder has readers before and after a writer, and a writer at the end.
func TestOrder(t *testing.T) {
	const path = "/order"
	first, second := ask(t, path, recipes.SharedLock), ask(t, path, recipes.SharedLock)
	writer := ask(t, path, recipes.Lock)
	third := ask(t, path, recipes.SharedLock)
	last := ask(t, path, recipes.Lock)
	a, b := got(t, first), got(t, second)
	list, err := recipes.Queue(t.Context(), session(t), path)
	testutil.Must(t, err)
	for i, want := range []int{0, 0, 2, 1, 4} {
		if list[i].Ahead != want {
			t.Errorf("request %d waits for %d, not %d", i, list[i].Ahead, want)
		}
	}
	release(t, a)
	if len(writer) > 0 {
		t.Error("a writer got the lock of a reader")
	}
	release(t, b)
	w := got(t, writer)
	if len(third) > 0 {
		t.Error("a reader got the lock of a writer")
	}
	release(t, w)
	c := got(t, third)
	release(t, c)
	d := got(t, last)
	if a.Token() >= w.Token() || w.Token() >= c.Token() || c.Token() >= d.Token() {
		t.Errorf("tokens %d, %d, %d, %d", a.Token(), w.Token(), c.Token(), d.Token())
	}
	release(t, d)
	if n := length(t, session(t), path); n != 0 {
		t.Errorf("%d requests are left", n)
	}
}

// TestLeavesNothing ends requests that do not get the lock.
func TestLeavesNothing(t *testing.T) {
	c := session(t)
	hold := got(t, ask(t, "/leave", recipes.Lock))
	if _, err := recipes.Lock(t.Context(), c, "/leave", recipes.Options{Try: true}); !errors.Is(err, recipes.ErrTaken) {
		t.Errorf("with Try: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := recipes.Lock(ctx, c, "/leave", recipes.Options{}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("with a deadline: %v", err)
	}
	children, _, err := c.Children(t.Context(), "/leave")
	testutil.Must(t, err)
	id := strings.TrimPrefix(hold.Node(), "/leave/_c_")[:8]
	for _, name := range children {
		if !strings.Contains(name, id) {
			t.Errorf("%s is left", name)
		}
	}
	release(t, hold)
}

// TestLost takes a lock away in two ways.
func TestLost(t *testing.T) {
	lost := func(h *recipes.Hold, want error) {
		t.Helper()
		select {
		case <-h.Lost():
		case <-time.After(patience):
			t.Fatal("the loss was not noticed")
		}
		if !errors.Is(h.Err(), want) || h.Until().After(time.Now()) {
			t.Errorf("%v, until %v", h.Err(), h.Until())
		}
	}
	c := session(t)
	h, err := recipes.Lock(t.Context(), c, "/lost", recipes.Options{})
	testutil.Must(t, err)
	testutil.Must(t, c.Delete(t.Context(), h.Node(), client.AnyVersion))
	lost(h, recipes.ErrDeleted)
	release(t, h) // its other znodes
	h, err = recipes.Lock(t.Context(), c, "/lost", recipes.Options{})
	testutil.Must(t, err)
	c.Leave()
	lost(h, client.ErrClosed)
}

// TestSlots compares the number of slots with that of others.
func TestSlots(t *testing.T) {
	c := session(t)
	h, err := recipes.Semaphore(t.Context(), c, "/slots/a", 1, recipes.Options{})
	testutil.Must(t, err)
	if _, err := recipes.Semaphore(t.Context(), c, "/slots/a", 2, recipes.Options{}); err == nil || !strings.Contains(err.Error(), "has 1 slots, not 2") {
		t.Errorf("with another number: %v", err)
	}
	next := ask(t, "/slots/a", func(ctx context.Context, c *client.Client, path string, o recipes.Options) (*recipes.Hold, error) {
		return recipes.Semaphore(ctx, c, path, 1, o)
	})
	if len(next) > 0 {
		t.Error("two have one slot")
	}
	release(t, h)
	release(t, got(t, next))
}

// TestMemberChanges changes a list in all ways.
func TestMemberChanges(t *testing.T) {
	c, ctx := session(t), t.Context()
	steps := []struct {
		do   func() error
		want string
	}{
		{func() error { _, err := c.Create(ctx, "/list", nil); return err }, ""},
		{func() error { _, err := c.Create(ctx, "/list/b", []byte("1")); return err }, "b1 "},
		{func() error { _, err := c.Create(ctx, "/list/a", []byte("1")); return err }, "a1 b1 "},
		{func() error { _, err := c.Set(ctx, "/list/b", []byte("2"), client.AnyVersion); return err }, "a1 b2 "},
		{func() error { return c.Delete(ctx, "/list/a", client.AnyVersion) }, "b2 "},
		{func() error { return c.Delete(ctx, "/list/b", client.AnyVersion) }, ""},
		{func() error { return c.Delete(ctx, "/list", client.AnyVersion) }, ""},
		{func() error { _, err := c.Create(ctx, "/list", nil); return err }, ""},
		{func() error { _, err := c.Create(ctx, "/list/c", nil); return err }, "c "},
		{func() error { return c.Delete(ctx, "/list/c", client.AnyVersion) }, ""},
		{func() error { return c.Delete(ctx, "/list", client.AnyVersion) }, ""},
	}
	lists := make(chan string, 100)
	watcher := session(t)
	go func() {
		_ = recipes.WatchMembers(ctx, watcher, "/list", func(list []recipes.Member) error {
			text := ""
			for _, m := range list {
				text += m.Name + string(m.Data) + " "
			}
			lists <- text
			return nil
		})
	}()
	last := <-lists
	for i, s := range steps {
		testutil.Must(t, s.do())
		for last != s.want {
			select {
			case last = <-lists:
			case <-time.After(patience):
				t.Fatalf("step %d: %q, not %q", i, last, s.want)
			}
		}
	}
}
