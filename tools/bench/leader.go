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

// What happens to the leader.
const killed, moved = "killed", "moved"

// change is what clients noticed of a change of the leader.
type change struct {
	pause           time.Duration // the longest time without an answer to a write
	idlers, writers int           // connections that were lost
	failed          uint64        // writes
	ended           bool          // the clients were watched until the pause had ended
	resent          bool          // the writers did not wait for answers, so failed means nothing
}

const changeHead = `Three servers have %d idle clients, and %d writers that wait for each answer. The leader is killed or moved %d times, and the
clients are watched for %.0f s each time. The pause is the longest time in which no writer completes a write. When the leader is killed,
all clients are on the other two servers. A killed server is started again, so these servers are not warm.
Apache ZooKeeper has no command that moves the leader.

| the leader is | server | pause of writes: median, longest | idle clients disconnected | writers disconnected | failed writes |
|---|---|---|---|---|---|
`

// measureLeader measures what clients notice when the leader is killed or moved.
func (s *suite) measureLeader(ctx context.Context) error {
	groups, err := s.start(ctx, 3)
	defer endAll(groups)
	if err != nil {
		return err
	}
	text := fmt.Sprintf(changeHead, changeIdlers, changeWriters, changes, afterChange.Seconds())
	for _, how := range []struct {
		name   string
		groups []*group
		change func(context.Context, *group, int) (change, error)
	}{{killed, groups, s.killLeader}, {moved, groups[:1], s.moveLeader}} {
		for _, g := range how.groups {
			row, err := s.changeRow(how.name, g.name, func() (change, error) {
				leader, err := g.leader(ctx)
				if err != nil {
					return change{}, err
				}
				return how.change(ctx, g, leader)
			})
			if err != nil {
				return err
			}
			text += row
		}
		if s.o.etcd != "" {
			rows, err := s.etcdChanges(ctx, how.name)
			if err != nil {
				return err
			}
			text += rows
		}
	}
	if s.o.etcd != "" {
		text += fmt.Sprintf(etcdChangeMethod, s.figures.Origin.Etcd, etcdResend.Milliseconds())
	}
	s.addSection("A change of the leader", text)
	return nil
}

// changeRow repeats a leader change, and returns its row of the table.
func (s *suite) changeRow(how, server string, once func() (change, error)) (string, error) {
	s.progress("%s: the leader is %s", server, how)
	var all []change
	for range changes {
		c, err := once()
		if err != nil {
			return "", fmt.Errorf("%s, the leader is %s: %w", server, how, err)
		}
		all = append(all, c)
	}
	return fmt.Sprintf("| %s | %s | %s |\n", how, server, changeCells(all)), nil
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
	ended, failed := all[0].ended, fmt.Sprint(sum.failed)
	if all[0].resent {
		failed = none
	}
	return fmt.Sprintf("%s, %s | %d of %d | %d of %d | %s", pauseText(pauses[len(all)/2], ended), pauseText(slices.Max(pauses), ended),
		sum.idlers, len(all)*changeIdlers, sum.writers, len(all)*changeWriters, failed)
}

// pauseText formats a pause. One that lasted about as long as the clients were watched may not have ended.
func pauseText(d time.Duration, ended bool) string {
	text := count(milliseconds(d)) + " ms"
	if !ended && d >= afterChange*9/10 {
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
