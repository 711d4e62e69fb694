package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// growing is a world in which zk1 is standalone until it restarts. The other servers run. Unless they are an ensemble of their own, they
// serve only after that.
type growing struct {
	*world
	othersServe bool
}

func (g growing) Status(ctx context.Context, v inventory.Server) fourletter.Status {
	switch {
	case g.down[v.Name] || slices.Contains(g.did, "start new zk1"):
	case v.ID == 1:
		return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeStandalone}
	case !g.othersServe:
		return fourletter.Status{State: fourletter.NotServing}
	}
	return g.world.Status(ctx, v)
}

func (g growing) Statuses(ctx context.Context) (out []fourletter.Status) {
	for _, v := range g.servers {
		out = append(out, g.Status(ctx, v))
	}
	return out
}

func (g growing) WaitServing(ctx context.Context, v inventory.Server, limit time.Duration) error {
	g.did = append(g.did, "await "+v.Name)
	return g.Wait(ctx, limit, v.Name, "", func() (string, bool) { return "", serves(g.Status(ctx, v)) })
}

// An interrupted run has left new servers running beside a standalone server, and they need a restart.
func TestRestartBesideStandalone(t *testing.T) {
	for name, tc := range map[string]struct {
		voters, observers int
		restarts          []int
		othersServe       bool
		fails, want       string
	}{
		"one of three":  {voters: 3, restarts: []int{1, 2}, want: "start new zk2, start new zk1, await zk1"},
		"all of three":  {voters: 3, restarts: []int{1, 2, 3}, want: "start new zk2, start new zk3, start new zk1, await zk1"},
		"one of two":    {voters: 2, restarts: []int{1, 2}, want: "start new zk2, start new zk1, await zk1"},
		"an observer":   {voters: 3, observers: 1, restarts: []int{1, 4}, want: "start new zk4, start new zk1, await zk1"},
		"a start fails": {voters: 3, restarts: []int{1, 2}, fails: "start new zk2", want: "start new zk2, start old zk2"},
		"they serve":    {voters: 3, restarts: []int{2, 1}, othersServe: true, want: "start new zk2, await zk2, start new zk1, await zk1"},
	} {
		g := growing{&world{down: make(map[string]bool), fails: tc.fails}, tc.othersServe}
		for id := 1; id <= tc.voters+tc.observers; id++ {
			g.servers = append(g.servers, inventory.Server{Name: fmt.Sprint("zk", id), ID: id, Role: inventory.Participant})
			if id > tc.voters {
				g.servers[id-1].Role = inventory.Observer
			}
		}
		r := &Roll{Ensemble: g, Timeout: time.Minute, Servers: g.servers, Base: g.servers[:tc.voters]}
		var turns []*Turn
		var err error
		for _, id := range tc.restarts {
			v := g.servers[id-1]
			turn := r.Turn(&Step{Server: v, Restart: true, Installed: true, Progress: new(Progress), Change: fake{w: g.world, server: v.Name},
				From: fake{w: g.world, server: v.Name, kind: "old"}, To: fake{w: g.world, server: v.Name, kind: "new"}}, ByRole)
			turn.Standalone, turn.Done = id == 1, func(e error) { err = errors.Join(err, e) }
			turns = append(turns, turn)
		}
		r.Take(t.Context(), turns)
		did := slices.DeleteFunc(g.did, func(s string) bool { return !strings.HasPrefix(s, "start") && !strings.HasPrefix(s, "await") })
		if got := strings.Join(did, ", "); got != tc.want || (err != nil) != (tc.fails != "") {
			t.Errorf("%s:\n got %s: %v\nwant %s", name, got, err, tc.want)
		}
	}
}
