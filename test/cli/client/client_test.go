package client

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// patient returns a context for requests that may wait for an election.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), ensemble.Patience)
	t.Cleanup(cancel)
	return ctx
}

func next(t *testing.T, w *client.Watch) client.Event {
	t.Helper()
	select {
	case e, ok := <-w.Events():
		if !ok {
			t.Fatalf("the watch ended without an event: %v", w.Err())
		}
		return e
	case <-time.After(ensemble.Patience):
		t.Fatal("no event")
	}
	return client.Event{}
}

// TestSessionSurvives moves a client between servers: its ephemeral znode and its watches stay.
func TestSessionSurvives(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Config: map[string]string{"fastFailover": "false", "syncLimit": "50", "forceSync": "no"}})
	e.WaitAll()
	ctx := patient(t)
	other := zkclient.Open(t, client.Config{Servers: e.Addrs()})
	if _, err := other.Create(ctx, "/chroot", nil); err != nil {
		t.Fatal(err)
	}
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), Chroot: "/chroot", Timeout: 20 * time.Second})
	if path, err := c.Create(ctx, "/e-", []byte("x"), client.Ephemeral, client.Sequential); err != nil || path != "/e-0000000000" {
		t.Fatalf("created %q, %v", path, err)
	}
	_, _, once, err := c.GetW(ctx, "/e-0000000000")
	testutil.Must(t, err)
	_, soon, err := c.StatW(ctx, "/later")
	if !errors.Is(err, client.ErrNoNode) || soon == nil {
		t.Fatalf("StatW of a missing znode: %v, %v", soon, err)
	}
	all, err := c.AddWatch(ctx, "/", true)
	testutil.Must(t, err)
	id := c.Session().ID
	for range 3 {
		was := c.Session().Server
		sid := 1 + slices.Index(e.Addrs(), was)
		e.Kill(sid)
		testutil.Must(t, c.Sync(ctx, "/"))
		if event := next(t, all); event.Type != client.EventReconnected {
			t.Fatalf("%+v after a lost connection", event)
		}
		e.Restart(sid)
		e.WaitAll()
	}
	if s := c.Session(); s.ID != id || s.State != client.Connected {
		t.Fatalf("the session %x became %+v", id, s)
	}
	_, err = other.Create(ctx, "/chroot/later", nil)
	testutil.Must(t, err)
	_, err = other.Set(ctx, "/chroot/e-0000000000", []byte("y"), client.AnyVersion)
	testutil.Must(t, err)
	if event := next(t, soon); event.Type != client.EventCreated || event.Path != "/later" {
		t.Errorf("%+v for a new znode", event)
	}
	if event := next(t, once); event.Type != client.EventDataChanged || event.Path != "/e-0000000000" {
		t.Errorf("%+v for changed data", event)
	}
	if _, more := <-once.Events(); more {
		t.Error("a one-time watch has two events")
	}
	for _, want := range []client.EventType{client.EventCreated, client.EventDataChanged} {
		if event := next(t, all); event.Type != want {
			t.Errorf("%+v, want %v", event, want)
		}
	}
	testutil.Must(t, c.Close())
	testutil.Must(t, other.Sync(ctx, "/")) // its server may be behind
	if _, err := other.Stat(ctx, "/chroot/e-0000000000"); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("the ephemeral znode after Close: %v", err)
	}
	if _, _, err := c.Get(ctx, "/"); !errors.Is(err, client.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
