package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// sessionTimeout is the session timeout of the clients in this package. The
// servers accept it unchanged.
const sessionTimeout = 10 * time.Second

// report holds the fields of `zkctl status -o json` that the tests use.
type report struct {
	Verdict string
	Reasons []string
	Leader  *string
	Servers []struct {
		Name, Address, State string
		ID                   int
		Role, Zxid           *string
		Version              *string
	}
}

// status runs zkctl status and checks that its exit status matches the verdict.
func (w *world) status(t *testing.T, inv string) report {
	t.Helper()
	r := w.zkctl(t, "status", "-i", inv, "-o", "json", "--timeout", "2s")
	var out report
	if err := json.Unmarshal([]byte(r.stdout), &out); err != nil {
		t.Fatalf("status: %v\n%s", err, r.all())
	}
	if want, ok := map[string]int{"healthy": 0, "degraded": 3, "not_serving": 4}[out.Verdict]; !ok || r.code != want {
		t.Errorf("verdict %q with exit status %d", out.Verdict, r.code)
	}
	return out
}

// healthy waits until one server leads and all others follow.
func (w *world) healthy(t *testing.T, inv string) report {
	t.Helper()
	var out report
	eventually(t, "a healthy ensemble", func() error {
		if out = w.status(t, inv); out.Verdict != "healthy" {
			return fmt.Errorf("%s: %s", out.Verdict, strings.Join(out.Reasons, "; "))
		}
		return nil
	})
	return out
}

// leader waits for the ensemble to be healthy and returns its leader's host.
func (w *world) leader(t *testing.T, inv string) *testbed.Host {
	t.Helper()
	return w.host(t, *w.healthy(t, inv).Leader)
}

func (w *world) host(t *testing.T, name string) *testbed.Host {
	t.Helper()
	for _, h := range w.hosts() {
		if h.Name == name {
			return h
		}
	}
	t.Fatalf("no host %q", name)
	return nil
}

// others returns all hosts except h.
func (w *world) others(h *testbed.Host) []*testbed.Host {
	return slices.DeleteFunc(slices.Clone(w.hosts()), func(o *testbed.Host) bool { return o == h })
}

// newLeader waits until the other hosts report a leader other than old.
func (w *world) newLeader(t *testing.T, inv string, old *testbed.Host) *testbed.Host {
	t.Helper()
	var out *testbed.Host
	eventually(t, "a leader besides "+old.Name, func() error {
		r := w.status(t, inv)
		if r.Leader == nil || *r.Leader == old.Name || r.Verdict == "not_serving" {
			return fmt.Errorf("%s: %s", r.Verdict, strings.Join(r.Reasons, "; "))
		}
		out = w.host(t, *r.Leader)
		return nil
	})
	return out
}

// connect creates a client on the controller for the servers of some hosts.
func (w *world) connect(t *testing.T, hosts []*testbed.Host) (*zk.Conn, <-chan zk.Event) {
	t.Helper()
	conn, events := hostclient.Start(t, w.tb, w.log, hosts, sessionTimeout, 3*time.Second)
	if w.login != "" {
		eventually(t, "the login of a client", func() error { return conn.AddAuth("digest", []byte(w.login)) })
	}
	return conn, events
}

// writer is a writing client that must keep its session.
type writer struct {
	*hostclient.Writer
	w       *world
	expired atomic.Bool
}

// startWriter starts a client that writes until check is called.
func (w *world) startWriter(t *testing.T) *writer {
	t.Helper()
	return w.startWriterOn(t, w.hosts())
}

// startWriterOn is startWriter with a client that knows only some hosts.
func (w *world) startWriterOn(t *testing.T, hosts []*testbed.Host) *writer {
	t.Helper()
	conn, events := w.connect(t, hosts)
	wr := &writer{w: w}
	go func() {
		for e := range events {
			if e.State == zk.StateExpired {
				wr.expired.Store(true)
			}
		}
	}()
	wr.Writer = hostclient.StartWriter(t, conn, fmt.Sprintf("/writer-%d", time.Now().UnixNano()), 0)
	return wr
}

// check stops writing and checks that every server has every acknowledged
// write.
func (wr *writer) check(t *testing.T, inv string) {
	t.Helper()
	wr.checkOn(t, inv, wr.w.hosts())
}

// checkOn is check for the servers on some hosts.
func (wr *writer) checkOn(t *testing.T, inv string, hosts []*testbed.Host) {
	t.Helper()
	wr.Halt()
	wr.w.healthy(t, inv)
	acked := wr.Acked()
	t.Logf("%d writes acknowledged, %d without answer, longest gap %v", len(acked), wr.Unknown, wr.Longest.Round(time.Millisecond))
	if wr.expired.Load() {
		t.Error("the client lost its session")
	}
	for _, h := range hosts {
		conn, _ := wr.w.connect(t, []*testbed.Host{h})
		have := hostclient.Children(t, conn, wr.Root)
		hostclient.WantWrites(t, h.Name, have, acked)
		if max := len(acked) + wr.Unknown; len(have) > max {
			t.Errorf("%s: %d znodes after at most %d writes", h.Name, len(have), max)
		}
		conn.Close()
	}
}
