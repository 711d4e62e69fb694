package roll

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
)

// world is an ensemble of three servers in memory, in which zk1 leads. Its waits end at once.
type world struct {
	servers []inventory.Server
	down    map[string]bool
	fails   string // the action that fails
	did     []string

	inPlace func(context.Context) (bool, error) // of each step; may be nil
	kills   string                              // the action during which zk3 dies
	look    func([]fourletter.Status)           // of the present watch; may be nil
}

func (w *world) act(what string) error {
	if w.down["zk3"] = w.down["zk3"] || what == w.kills; w.look != nil {
		w.look(w.Statuses(context.Background()))
	}
	if w.did = append(w.did, what); what == w.fails {
		return errors.New("it is broken")
	}
	return nil
}

func (w *world) Status(_ context.Context, v inventory.Server) fourletter.Status {
	switch {
	case w.down[v.Name]:
		return fourletter.Status{State: fourletter.Unreachable}
	case w.down["zk3"] && w.down["zk2"] && w.kills != "":
		return fourletter.Status{State: fourletter.NotServing}
	case v.ID == 1:
		return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeLeader}
	}
	return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeFollower}
}

func (w *world) Statuses(ctx context.Context) (out []fourletter.Status) {
	for _, v := range w.servers {
		out = append(out, w.Status(ctx, v))
	}
	return out
}

func (w *world) CheckClients(context.Context, inventory.Server) error { return nil }

func (w *world) WaitServing(ctx context.Context, v inventory.Server, limit time.Duration) error {
	return w.Wait(ctx, limit, v.Name, "", func() (string, bool) { return "", !w.down[v.Name] })
}

func (w *world) Wait(_ context.Context, _ time.Duration, _, _ string, is func() (string, bool)) error {
	if _, ok := is(); !ok {
		return errors.New("timed out")
	}
	return nil
}

func (w *world) Watch(_ context.Context, look func([]fourletter.Status)) func() {
	w.look = look
	return func() { w.look = nil }
}

func (w *world) Warn(string, string) { w.did = append(w.did, "warn") }

func (w *world) Do(ctx context.Context, _, _ string, _ time.Duration, do func(context.Context) error) error {
	return do(ctx)
}

// fake is a driver of a server in a world, or its change.
type fake struct {
	driver.Driver
	w            *world
	server, kind string
}

func (f fake) Start(context.Context) error {
	err := f.w.act("start " + f.kind + " " + f.server)
	f.w.down[f.server] = err != nil
	return err
}

func (f fake) Stop(context.Context) error {
	f.w.down[f.server] = true
	return f.w.act("stop " + f.kind + " " + f.server)
}

func (fake) StartLimit() time.Duration             { return time.Minute }
func (fake) LastComplaint(context.Context) string  { return "" }
func (fake) Empty() bool                           { return false }
func (f fake) Write(context.Context) (bool, error) { return true, f.w.act("write " + f.server) }
func (f fake) Switch(context.Context) error        { return f.w.act("switch " + f.server) }
func (f fake) Undo(context.Context) error          { return f.w.act("undo " + f.server) }

// restart takes a turn for each server, and returns their errors.
func (w *world) restart(ctx context.Context, e Ensemble) (err error) {
	r := &Roll{Ensemble: e, Timeout: time.Minute}
	var turns []*Turn
	for i, name := range []string{"zk1", "zk2", "zk3"} {
		v := inventory.Server{Name: name, ID: i + 1, Role: inventory.Participant}
		t := r.Turn(&Step{Server: v, Restart: true, Installed: true, InPlace: w.inPlace, Voters: []int{1, 2, 3}, Progress: new(Progress),
			From: fake{w: w, server: name, kind: "old"}, To: fake{w: w, server: name, kind: "new"}, Change: fake{w: w, server: name}}, ByRole)
		t.Done = func(e error) { err = errors.Join(err, e) }
		w.servers, turns = append(w.servers, v), append(turns, t)
	}
	r.Servers, r.Base = w.servers, w.servers
	r.Take(ctx, turns)
	return err
}

func TestRestart(t *testing.T) {
	turn := func(name string) string {
		return strings.ReplaceAll("write #, stop old #, switch #, start new #, ", "#", name)
	}
	for _, tc := range []struct{ name, down, fails, want, says string }{
		{name: "the leader is last", want: turn("zk2") + turn("zk3") + turn("zk1")},
		{name: "a server that does not serve is first", down: "zk3", want: turn("zk3") + turn("zk2") + turn("zk1")},
		{name: "a failed start goes back to the old driver", fails: "start new zk3",
			want: turn("zk2") + turn("zk3") + "stop new zk3, undo zk3, start old zk3, ", says: "zk3: its former files were put back, and it was started again and serves"},
		{name: "a failed write stops nothing", fails: "write zk2", want: "write zk2, undo zk2, ", says: "zk2: its former files were put back"},
		{name: "no quorum of the others", down: "zk2 zk3", says: "zk3 does not answer, and a quorum needs 2"},
	} {
		w := &world{down: make(map[string]bool), fails: tc.fails}
		for _, name := range strings.Fields(tc.down) {
			w.down[name] = true
		}
		says := ""
		if err := w.restart(t.Context(), w); err != nil {
			says = err.Error()
		}
		if got := strings.Join(append(w.did, ""), ", "); got != tc.want || !strings.Contains(says, tc.says) || tc.says == "" && says != "" {
			t.Errorf("%s:\n got %s%q\nwant %s%q", tc.name, got, says, tc.want, tc.says)
		}
	}
}

// zk3 dies during each action of the first turn.
func TestOutageEndsTheRoll(t *testing.T) {
	for kills, want := range map[string]string{
		"write zk2":     "write zk2, warn, undo zk2",
		"stop old zk2":  "write zk2, warn, stop old zk2, switch zk2, start new zk2",
		"switch zk2":    "write zk2, stop old zk2, warn, switch zk2, start new zk2",
		"start new zk2": "write zk2, stop old zk2, switch zk2, warn, start new zk2",
	} {
		w := &world{down: make(map[string]bool), kills: kills}
		err := w.restart(t.Context(), w)
		if got := strings.Join(w.did, ", "); got != want || w.down["zk2"] || !errors.Is(err, ErrOutage) || !strings.Contains(err.Error(), "zk3 does not answer") {
			t.Errorf("during %s:\n got %s: %v\nwant %s", kills, got, err, want)
		}
	}
}

// closed is a world in which zk2 shuts out its clients after its restart.
type closed struct{ *world }

func (c closed) CheckClients(context.Context, inventory.Server) error {
	if slices.Contains(c.did, "start new zk2") {
		return &ShutOutError{Endpoint: "zk2:2181", Why: "refused"}
	}
	return nil
}

func TestPutBackKeepsTheQuorum(t *testing.T) {
	for kills, says := range map[string]string{"": "former files were put back", "start new zk2": "a stop would interrupt the service: zk3 does not answer"} {
		w := &world{down: make(map[string]bool), kills: kills}
		err := w.restart(t.Context(), closed{w})
		if err == nil || !strings.Contains(err.Error(), says) || slices.Contains(w.did, "stop new zk2") != (kills == "") {
			t.Errorf("zk3 dies during %q: %q: %v", kills, w.did, err)
		}
	}
}

func TestClosedConnectionIsNoOutage(t *testing.T) {
	w := &world{down: make(map[string]bool)}
	w.inPlace = func(context.Context) (bool, error) {
		w.look([]fourletter.Status{{State: fourletter.NotServing}, {State: fourletter.NotServing}, {State: fourletter.Unreachable, Err: fourletter.ErrEmpty}})
		return false, nil
	}
	if err := w.restart(t.Context(), w); err != nil {
		t.Error(err)
	}
}

// A restart in place fails, because zk3 has just died.
func TestNoStopInPlaceOfRestartInPlace(t *testing.T) {
	w := &world{down: make(map[string]bool), kills: "in place"}
	w.inPlace = func(context.Context) (bool, error) { return false, w.act("in place") }
	if err := w.restart(t.Context(), w); !errors.Is(err, ErrOutage) || slices.Contains(w.did, "stop old zk2") {
		t.Errorf("%q: %v", w.did, err)
	}
}

// crowd is a world with clients on zk2. When that has restarted, one of them connects to zk1 with each poll, if they return.
type crowd struct {
	*world
	clients, back int64
	returns       bool
}

func (c *crowd) Statuses(ctx context.Context) []fourletter.Status {
	all := c.world.Statuses(ctx)
	all[0].Connections, all[1].Connections, all[2].Connections = 1+c.back, 1, 1
	if !slices.Contains(c.did, "start new zk2") {
		all[1].Connections += c.clients
	} else if c.returns && c.back < c.clients {
		c.back++
	}
	c.did = append(c.did, "poll")
	return all
}

func (*crowd) Watch(context.Context, func([]fourletter.Status)) func() { return func() {} }

// Wait gives up after five polls.
func (c *crowd) Wait(ctx context.Context, limit time.Duration, server, what string, is func() (string, bool)) (err error) {
	for range 5 {
		if err = c.world.Wait(ctx, limit, server, what, is); err == nil {
			break
		}
	}
	return err
}

func TestRestartWaitsForClients(t *testing.T) {
	for name, tc := range map[string]struct {
		crowd
		polls int
	}{
		"no clients":      {crowd{}, 1},
		"they return":     {crowd{clients: 3, returns: true}, 4},
		"they have ended": {crowd{clients: 3}, 6},
	} {
		w := &world{down: make(map[string]bool)}
		tc.world = w
		if err := w.restart(t.Context(), &tc.crowd); err != nil {
			t.Fatal(err)
		}
		got, want := strings.Join(w.did, ", "), "start new zk2, "+strings.Repeat("poll, ", tc.polls)+"write zk3"
		if !strings.Contains(got, want) || !strings.HasSuffix(got, "start new zk1") {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}
