package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
)

// The names of the servers in the figures.
const (
	nameZkctl  = "zkctl"
	nameApache = "Apache"
)

// valueSize is the number of bytes in each value.
const valueSize = 100

// usedZnodes is how many znodes a load reads and writes.
const usedZnodes = 1000

// start starts n servers of zkctl and n of Apache.
func (s *suite) start(ctx context.Context, n int) (groups []*group, err error) {
	for _, l := range s.launchers {
		dir, err := os.MkdirTemp(s.dir, strings.ToLower(l.name)+"-")
		if err != nil {
			return groups, err
		}
		g, err := start(ctx, l.name, dir, l.launch, n)
		if g != nil {
			groups = append(groups, g)
		}
		if err != nil {
			return groups, fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return groups, nil
}

func endAll(groups []*group) {
	for _, g := range groups {
		g.end()
	}
}

// shape is how many clients send requests, and how many requests each has under way.
type shape struct{ Connections, Window int }

// open returns a load generator for a group. With keep, it does not delete its znodes, which takes long if they are many.
// The leader is listed last. So a lone client is on a follower in each group, which takes two messages more.
func (g *group) open(ctx context.Context, j job, keep bool) (*bench.Bench, error) {
	addresses := slices.Clone(g.addresses)
	if last := len(addresses) - 1; last > 0 {
		leader, err := g.leader(ctx)
		if err != nil {
			return nil, err
		}
		addresses[leader], addresses[last] = addresses[last], addresses[leader]
	}
	return g.openAt(ctx, addresses, j, keep)
}

func (g *group) openAt(ctx context.Context, addresses []string, j job, keep bool) (*bench.Bench, error) {
	return bench.Open(ctx, bench.Config{
		Client: client.Config{Servers: addresses, Dial: new(net.Dialer).DialContext}, Path: "/bench",
		Connections: j.as.Connections, Window: j.as.Window, Size: bench.Sizes{Min: valueSize, Max: valueSize}, Keys: j.keys,
		Timeout: patience, Processes: g.processes(), Keep: keep,
	})
}

// measureRestart restarts a server with many znodes.
func (s *suite) measureRestart(ctx context.Context) error {
	groups, err := s.start(ctx, 1)
	defer endAll(groups)
	if err != nil {
		return err
	}
	s.figures.RestartZnodes = s.o.znodes
	for _, g := range groups {
		empty, _, _, err := g.restart(ctx)
		if err != nil {
			return err
		}
		s.progress("%s, %d znodes", g.name, s.o.znodes)
		if err := g.fill(ctx, s.o.znodes); err != nil {
			return err
		}
		memory, cpu, took, err := g.restart(ctx)
		if err != nil {
			return err
		}
		s.figures.set("empty memory", g.name, float64(empty)/1e6)
		s.figures.set("memory per znode", g.name, float64(memory-empty)/float64(s.o.znodes))
		s.figures.set("restart CPU", g.name, cpu.Seconds())
		s.figures.set("restart time", g.name, took.Seconds())
	}
	return nil
}

// fill creates znodes that stay.
func (g *group) fill(ctx context.Context, n int) error {
	b, err := g.open(ctx, job{as: shape{4, 1}, keys: n}, true)
	if err != nil {
		return err
	}
	_, err = b.Run(ctx, bench.Load{Kind: bench.Get, Duration: time.Millisecond})
	return errors.Join(err, b.Close(ctx))
}

// settle is how long a server has after its start before its memory is measured.
const settle = 10 * time.Second

// restart stops the only server and starts it. It returns the processor time and the time until it serves, and its memory a
// moment later.
func (g *group) restart(ctx context.Context) (memory int64, cpu, took time.Duration, err error) {
	if err := g.stop(0); err != nil {
		return 0, 0, 0, err
	}
	began := time.Now()
	if err := g.run(0); err != nil {
		return 0, 0, 0, err
	}
	if err := g.await(ctx); err != nil {
		return 0, 0, 0, err
	}
	took = time.Since(began)
	p := g.processes()[0]
	cpu, err1 := p.CPU()
	err2 := sleep(ctx, settle)
	memory, err3 := p.Memory()
	return memory, cpu, took, errors.Join(err1, err2, err3)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
