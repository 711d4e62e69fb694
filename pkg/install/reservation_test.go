package install

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/test/sample"
)

// A tool reserves servers of an ensemble on this machine.
type tool struct {
	*testing.T
	inv *inventory.Inventory
}

func (o tool) with(do func(*client.Client, *reservation.Ledger)) {
	o.Helper()
	c, err := client.Open(o.Context(), client.Config{Servers: lists.Map(mustResolve(o.T, o.inv), spec.LocalEndpoint), Timeout: 30 * time.Second})
	must(o.T, err)
	defer c.Close()
	l, err := reservation.Read(o.Context(), c)
	must(o.T, err)
	do(c, l)
}

func (o tool) write(all ...reservation.Reservation) {
	o.Helper()
	o.with(func(_ *client.Client, l *reservation.Ledger) { must(o.T, l.Write(o.Context(), all)) })
}

// reserved returns the reserved servers, with a star for those of a roll.
func (o tool) reserved() (text string) {
	o.with(func(_ *client.Client, l *reservation.Ledger) {
		text = strings.Join(lists.Map(l.Reserved, func(r reservation.Reservation) string { return r.Server + map[bool]string{true: "*"}[r.Roll] }), " ")
	})
	return text
}

// act plans and applies an action. hook gets the events, and may be nil.
func (o tool) act(ctx context.Context, a Action, limit time.Duration, hook func(Event), only ...string) error {
	s := session(o.T, o.inv, func(opts *Options) { opts.Only, opts.Timeout, opts.Reporter = only, limit, &events{hook: hook} })
	return errOf(s.Apply(ctx, mustPlanAction(o.T, s, a)))
}

func beginsRestart(e Event) bool {
	return e.Kind == spec.Begin && strings.HasPrefix(e.What, "restart server")
}

func TestRollsAndReservations(t *testing.T) {
	sample.Omit(t)
	inv, _, _ := installLocal(t, 3)
	zk1 := reservation.Reservation{Server: "zk1", ID: 1, Until: time.Now().Add(time.Hour)}
	for _, step := range []struct {
		name string
		run  func(tool, reservation.Reservation)
	}{{"a roll reserves", rollReserves}, {"a roll obeys", rollObeys}, {"the tool's own server", toolKeepsItsTurn}, {"a roll waits", rollWaits}, {"interrupted", rollReleases}} {
		t.Run(step.name, func(t *testing.T) { step.run(tool{t, inv}, zk1) })
	}
}

func rollReserves(o tool, _ reservation.Reservation) {
	var seen []string
	must(o.T, o.act(o.Context(), RestartServers, time.Minute, func(e Event) {
		if beginsRestart(e) {
			seen = append(seen, e.Host+": "+o.reserved())
		}
	}))
	if slices.Sort(seen); fmt.Sprint(seen) != "[zk1: zk1* zk2: zk2* zk3: zk3*]" {
		o.Errorf("during the turns: %q", seen)
	}
	o.with(func(_ *client.Client, l *reservation.Ledger) {
		if l.Exists() {
			o.Errorf("the roll has left its znode, with %v", l.Reserved)
		}
	})
}

func rollObeys(o tool, zk1 reservation.Reservation) {
	o.write(zk1)
	untouched := func(e Event) {
		if beginsRestart(e) || strings.HasPrefix(e.What, "stop server") {
			o.Errorf("%s, although zk1 is reserved", e.What)
		}
	}
	s := session(o.T, o.inv, func(opts *Options) { opts.Timeout, opts.Reporter = time.Second, &events{hook: untouched} })
	removal, err := s.PlanRemove(o.Context(), "zk3", without(o.inv, "zk3"), Credentials{})
	must(o.T, err)
	defer func() { must(o.T, removal.Close()) }()
	for _, err := range []error{errOf(removal.Apply(o.Context())),
		o.act(o.Context(), RestartServers, time.Second, untouched), o.act(o.Context(), StopServers, time.Second, untouched, "zk2")} {
		mustFail(o.T, err, "another tool has reserved zk1 until")
		testutil.Contains(o.T, problem.Remedy(err), "zkctl status --release zk1")
	}
}

func toolKeepsItsTurn(o tool, zk1 reservation.Reservation) {
	o.write(zk1)
	for _, a := range []Action{RestartServers, StopServers, StartServers} {
		must(o.T, o.act(o.Context(), a, time.Minute, nil, "zk1"))
	}
	must(o.T, errOf(session(o.T, o.inv, nil).Verify(o.Context())))
	if got := o.reserved(); got != "zk1" {
		o.Errorf("%q are reserved", got)
	}
}

func rollWaits(o tool, zk1 reservation.Reservation) {
	o.write(zk1)
	released := false
	must(o.T, o.act(o.Context(), RestartServers, time.Minute, func(e Event) {
		if e.Kind == spec.Waiting && strings.Contains(e.What, "has reserved zk1") {
			released = true
			o.write()
		} else if beginsRestart(e) && !released {
			o.Errorf("%s before the release", e.What)
		}
	}, "zk2"))
}

// The reservation of a roll that was killed is not in the way of the next one.
func rollReleases(o tool, killed reservation.Reservation) {
	killed.Roll = true
	o.write(killed)
	ctx, interrupt := context.WithCancel(o.Context())
	defer interrupt()
	err := o.act(ctx, RestartServers, time.Minute, func(e Event) {
		if beginsRestart(e) {
			interrupt()
		}
	}, "zk2", "zk3")
	mustFail(o.T, err, "canceled")
	if got := o.reserved(); got != "" {
		o.Errorf("%q are reserved", got)
	}
}
