package install

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// writer is a client that creates znodes all the time. It reconnects to any server.
type writer struct {
	mu    sync.Mutex
	acked []string
	stop  chan struct{}
	ended sync.WaitGroup
}

func startWriter(t *testing.T, servers []inventory.Server) *writer {
	w := &writer{stop: make(chan struct{})}
	w.ended.Go(func() {
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		var c *client.Client
		for i := 0; ; i++ {
			select {
			case <-w.stop:
				if c != nil {
					_ = c.Close()
				}
				return
			case <-pace.C:
			}
			if c == nil {
				if c, _ = openClient(t.Context(), spec.LocalEndpoint(servers[i%len(servers)]), nil, Credentials{}); c == nil {
					continue
				}
			}
			path := fmt.Sprintf("/w%d", i)
			if _, err := c.Create(t.Context(), path, nil); err != nil {
				_ = c.Close()
				c = nil
				continue
			}
			w.mu.Lock()
			w.acked = append(w.acked, path)
			w.mu.Unlock()
		}
	})
	t.Cleanup(w.end)
	return w
}

func (w *writer) end() {
	select {
	case <-w.stop:
	default:
		close(w.stop)
	}
	w.ended.Wait()
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// progress waits until another write is acknowledged.
func (w *writer) progress(t *testing.T) {
	t.Helper()
	before := w.count()
	wait.Until(t, "another write", func() bool { return w.count() > before })
}

// check ends the writer, and checks that all servers have every acknowledged write.
func (w *writer) check(t *testing.T, servers []inventory.Server) {
	t.Helper()
	w.end()
	for _, v := range servers {
		c, err := openClient(t.Context(), spec.LocalEndpoint(v), nil, Credentials{})
		must(t, err)
		must(t, c.Sync(t.Context(), "/"))
		names, _, err := c.Children(t.Context(), "/")
		must(t, err)
		slices.Sort(names)
		lost := 0
		for _, path := range w.acked {
			if _, found := slices.BinarySearch(names, path[1:]); !found {
				lost++
			}
		}
		if lost > 0 {
			t.Errorf("%s has lost %d of %d acknowledged writes", v.Name, lost, len(w.acked))
		}
		_ = c.Close()
	}
}

func mustChange(t *testing.T, c *HostChange, err error) {
	t.Helper()
	defer c.Close()
	must(t, err)
	must(t, errOf(c.Apply(t.Context())))
	must(t, errOf(c.After().Verify(t.Context())))
	mustBeInstalled(t, c.After())
}

// This removes a follower and then the leader of an ensemble, renames a host whose directories have its name, and adds
// the former leader again, while a client writes.
func TestChangeHostsWhileClientWrites(t *testing.T) {
	testutil.NoRace(t)
	sample.Omit(t)
	inv := localInventory(t, t.TempDir(), 4, freePorts(t, 12), "")
	all := inv
	uninstallAtEnd(t, inv)
	install(t, inv, nil)
	w := startWriter(t, session(t, inv, nil).Servers())
	find := func(leads bool) string {
		for _, v := range session(t, inv, nil).Servers() {
			if (roleOf(t, inv, v.Name) == fourletter.ModeLeader) == leads {
				return v.Name
			}
		}
		t.Fatalf("no server with leader %v", leads)
		return ""
	}
	leader := ""
	for _, leads := range []bool{false, true} {
		leader = find(leads)
		s, after := session(t, inv, nil), without(inv, leader)
		w.progress(t)
		c, err := s.PlanRemove(t.Context(), leader, after, Credentials{})
		mustChange(t, c, err)
		gone := serverOf(t, inv, leader)
		_, confErr := os.Stat(gone.ConfigFile())
		if _, err := os.Stat(filepath.Join(gone.Paths.DataDir, "version-2")); err != nil || !errors.Is(confErr, os.ErrNotExist) {
			t.Errorf("%s: the data: %v; zoo.cfg: %v", leader, err, confErr)
		}
		inv = after
		w.progress(t)
	}

	name := find(false)
	after := renamed(inv, name, "other")
	uninstallAtEnd(t, after)
	c, err := session(t, inv, nil).PlanRename(t.Context(), name, "other", after)
	mustChange(t, c, err)
	if id := ids(session(t, after, nil))["other"]; fmt.Sprintf("zk%d", id) != name {
		t.Errorf("%s has id %d under its new name", name, id)
	}

	back := *after
	back.Hosts = append([]inventory.Host{}, after.Hosts...)
	for _, h := range all.Hosts {
		if h.Name == leader {
			back.Hosts = append(back.Hosts, h)
		}
	}
	install(t, &back, revert)
	w.progress(t)
	w.check(t, session(t, &back, nil).Servers())
}

// With reconfigEnabled, the member list changes before the server stops, and no other server restarts.
func TestRemoveWithReconfig(t *testing.T) {
	need.Integration(t)
	inv := localInventory(t, t.TempDir(), 3, freePorts(t, 9), "  reconfigEnabled: true\n  skipACL: \"yes\"\n")
	uninstallAtEnd(t, inv)
	install(t, inv, nil)
	mustBeDone(t, inv, 0)
	leader := ""
	for _, v := range session(t, inv, nil).Servers() {
		if roleOf(t, inv, v.Name) == fourletter.ModeLeader {
			leader = v.Name
		}
	}
	after := without(inv, leader)
	c, err := session(t, inv, nil).PlanRemove(t.Context(), leader, after, Credentials{})
	if steps := lines(c.Plan); slices.ContainsFunc(steps, func(s string) bool { return strings.HasPrefix(s, "restart") }) || !strings.HasPrefix(steps[0], "change the member list") {
		t.Errorf("the plan is %q", steps)
	}
	mustChange(t, c, err)
	mustBeDone(t, after, 0)
}
