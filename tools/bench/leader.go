package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
)

// The measurement of a change of the leader.
const (
	changes       = 5 // of each kind
	changeWriters = 4
	changeIdlers  = 20
	beforeChange  = 500 * time.Millisecond
	afterChange   = 3 * time.Second
)

// change is what clients noticed of a change of the leader.
type change struct {
	pause           time.Duration // the longest time without an answer to a write
	idlers, writers int           // connections that were lost
	failed          uint64        // writes
}

// measureLeader measures what clients notice when the leader is killed or moved.
func (s *suite) measureLeader(ctx context.Context) error {
	groups, err := s.start(ctx, 3)
	defer endAll(groups)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("Three servers have %d idle clients, and %d that write and wait for each answer. The leader is killed or moved %d times, and\n"+
		"the clients are watched for %v each time. When it is killed, all clients are on the other two servers. A killed server starts\n"+
		"again, so these servers are not warm. Apache has no command that moves the leader.\n\n"+
		"| the leader is | server | pause of writes: median, longest | idle clients disconnected | writers disconnected | failed writes |\n|---|---|---|---|---|---|\n",
		changeIdlers, changeWriters, changes, afterChange)
	for _, how := range []struct {
		name   string
		groups []*group
		change func(context.Context, *group, int) (change, error)
	}{{"killed", groups, s.killLeader}, {"moved", groups[:1], s.moveLeader}} {
		for _, g := range how.groups {
			s.progress("%s: the leader is %s", g.name, how.name)
			var all []change
			for range changes {
				leader, err := g.leader(ctx)
				if err != nil {
					return fmt.Errorf("%s: %w", g.name, err)
				}
				c, err := how.change(ctx, g, leader)
				if err != nil {
					return fmt.Errorf("%s, the leader is %s: %w", g.name, how.name, err)
				}
				all = append(all, c)
			}
			text += fmt.Sprintf("| %s | %s | %s |\n", how.name, g.name, changeCells(all))
		}
	}
	s.addSection("A change of the leader", text)
	return nil
}

// changeCells sums up changes.
func changeCells(all []change) string {
	var sum change
	var pauses []time.Duration
	for _, c := range all {
		pauses = append(pauses, c.pause)
		sum.idlers, sum.writers, sum.failed = sum.idlers+c.idlers, sum.writers+c.writers, sum.failed+c.failed
	}
	slices.Sort(pauses)
	return fmt.Sprintf("%s, %s | %d of %d | %d of %d | %d", pauseText(pauses[len(all)/2]), pauseText(slices.Max(pauses)),
		sum.idlers, len(all)*changeIdlers, sum.writers, len(all)*changeWriters, sum.failed)
}

// pauseText formats a pause. One that lasted about as long as the clients were watched may not have ended.
func pauseText(d time.Duration) string {
	text := count(milliseconds(d)) + " ms"
	if d >= afterChange*9/10 {
		return "at least " + text
	}
	return text
}

// killLeader kills the leader under clients of the other servers, and starts it again.
func (s *suite) killLeader(ctx context.Context, g *group, leader int) (change, error) {
	others := slices.Delete(slices.Clone(g.addresses), leader, leader+1)
	c, err := s.watchChange(ctx, g, others, g.commands[leader].Process.Kill)
	if err != nil {
		return c, err
	}
	g.kill(leader)
	if err := g.run(leader); err != nil {
		return c, err
	}
	return c, errors.Join(g.await(ctx), g.rest(ctx))
}

// moveLeader makes the next server the leader under clients of all servers. zkctl leader move runs the same command on the host.
func (s *suite) moveLeader(ctx context.Context, g *group, leader int) (change, error) {
	next := (leader + 1) % len(g.addresses)
	c, err := s.watchChange(ctx, g, g.addresses, func() error {
		config := filepath.Join(g.dataDir(leader), "zoo.cfg")
		out, err := exec.CommandContext(ctx, s.o.binary, "server", "hand-over", "--config", config, "--to", strconv.Itoa(next+1)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("zkctl server hand-over: %w: %s", err, out)
		}
		return nil
	})
	if err != nil {
		return c, err
	}
	return c, g.await(ctx)
}

// watchChange calls event while clients are connected to the addresses.
func (s *suite) watchChange(ctx context.Context, g *group, addresses []string, event func() error) (c change, err error) {
	const never = 1e-6 // requests per second
	loads := []bench.Load{{Kind: bench.Get, Rate: never, Duration: time.Millisecond}, {Kind: bench.Set, Duration: s.o.warmup}}
	var benches []*bench.Bench
	defer func() { err = errors.Join(err, closeAll(ctx, benches)) }()
	for i, clients := range []int{changeIdlers, changeWriters} {
		b, err := g.openAt(ctx, addresses, job{as: shape{clients, 1}, keys: 10}, true)
		if err != nil {
			return c, err
		}
		benches = append(benches, b)
		if _, err := g.load(ctx, b, loads[i]); err != nil {
			return c, err
		}
	}
	var running sync.WaitGroup
	var results [2]*bench.Result
	var errs [2]error
	for i, l := range loads {
		l.Duration = beforeChange + afterChange
		running.Go(func() { results[i], errs[i] = benches[i].Run(ctx, l) })
	}
	if err = sleep(ctx, beforeChange); err == nil {
		err = event()
	}
	running.Wait()
	if err := errors.Join(err, errs[0], errs[1]); err != nil {
		return c, err
	}
	c = change{pause: results[1].Pause, idlers: results[0].Reconnects, writers: results[1].Reconnects}
	for _, e := range results[1].Errors {
		if e.Kind != "not connected" { // these are attempts to connect
			c.failed += e.Count
		}
	}
	return c, nil
}
