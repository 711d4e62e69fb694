package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

const (
	probeRate = 2000 // gets per second
	// multiBytes and multiOps limit the transactions of the loads.
	multiBytes = 200_000
	multiOps   = 1000
)

// A churn leaves a server with much less data than it has had memory for.
type churn struct {
	name    string
	servers int
	run     func(context.Context, *client.Client) error
}

func churns() []churn {
	const (
		grow = "30,000 values grow from 200 to 1,800 bytes; 5 % stop at each step"
		thin = "90 % of 400,000 values of 1 KB are deleted at random"
	)
	return []churn{
		{grow, 1, growValues},
		{thin, 1, deleteMost(400_000, 1000)},
		{"90 % of 100,000 values of 3 KB are deleted at random", 1, deleteMost(100_000, 3000)},
		{grow, 3, growValues},
		{"90 % of 1,500,000 empty znodes are deleted at random", 1, deleteMost(1_500_000, 0)},
		{thin, 3, deleteMost(400_000, 1000)},
	}
}

// writeAll sends an operation for each number, in transactions. size is that of the data in an operation.
func writeAll(ctx context.Context, c *client.Client, numbers []int, size int, op func(path string) client.Op) error {
	for part := range slices.Chunk(numbers, min(multiOps, multiBytes/max(size, 1))) {
		ops := make([]client.Op, len(part))
		for i, n := range part {
			ops[i] = op(fmt.Sprint("/churn/", n))
		}
		if _, err := c.Multi(ctx, ops...); err != nil {
			return err
		}
	}
	return nil
}

// createAll creates n znodes, and returns their numbers in a random order that is the same for all servers.
func createAll(ctx context.Context, c *client.Client, n, size int) ([]int, error) {
	if _, err := c.Create(ctx, "/churn", nil); err != nil {
		return nil, err
	}
	numbers, data := rand.New(rand.NewPCG(1, 2)).Perm(n), make([]byte, size)
	return numbers, writeAll(ctx, c, slices.Sorted(slices.Values(numbers)), size, func(path string) client.Op { return client.CreateOp(path, data) })
}

func growValues(ctx context.Context, c *client.Client) error {
	changing, err := createAll(ctx, c, 30_000, 200)
	for size := 250; size <= 1800 && err == nil; size += 50 {
		data := make([]byte, size)
		changing = changing[len(changing)/20:]
		err = writeAll(ctx, c, slices.Sorted(slices.Values(changing)), size, func(path string) client.Op { return client.SetOp(path, data, client.AnyVersion) })
	}
	return err
}

func deleteMost(n, size int) func(context.Context, *client.Client) error {
	return func(ctx context.Context, c *client.Client) error {
		numbers, err := createAll(ctx, c, n, size)
		if err != nil {
			return err
		}
		return writeAll(ctx, c, numbers[n/10:], 0, func(path string) client.Op { return client.DeleteOp(path, client.AnyVersion) })
	}
}

// measureMemory measures what servers keep after each churn, and whether readers notice that they give it back.
func (s *suite) measureMemory(ctx context.Context) error {
	text := fmt.Sprintf("The largest resident memory among the servers, %v after the last write and without a restart. The bound is 100 MB plus\n"+
		"three times the data. Meanwhile, %s gets per second are sent. Their 99.9th percentile is for the first %v, in which\n"+
		"zkctl compacts its tree and returns the memory, and for the next %v. Moves are those of zkctl's compaction in the first period.\n\n"+
		"| load | servers | data | bound | resident | 99.9th percentile: first, next | moves |\n|---|---|---|---|---|---|---|\n",
		2*s.o.duration, count(probeRate), s.o.duration, s.o.duration)
	for _, load := range churns() {
		rows, err := s.memoryRows(ctx, load)
		if err != nil {
			return err
		}
		text += rows
	}
	s.addSection("Memory after changes", text)
	return nil
}

func (s *suite) memoryRows(ctx context.Context, load churn) (string, error) {
	groups, err := s.start(ctx, load.servers, "")
	defer endAll(groups)
	if err != nil {
		return "", err
	}
	var rows strings.Builder
	for _, g := range groups {
		s.progress("%s, servers %d: %s", g.name, load.servers, load.name)
		cells, err := s.afterChurn(ctx, g, load)
		if err != nil {
			return "", fmt.Errorf("%s, %s: %w", g.name, load.name, err)
		}
		fmt.Fprintf(&rows, "| %s | %d × %s | %s |\n", load.name, load.servers, g.name, cells)
		s.progress("%s", cells)
		g.end()
	}
	return rows.String(), nil
}

// afterChurn runs a load, and returns the cells with the figures after it.
func (s *suite) afterChurn(ctx context.Context, g *group, load churn) (cells string, err error) {
	probe, err := g.open(ctx, shape{len(g.addresses), 16}, 1000, true)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, probe.Close(ctx)) }()
	if _, err := probe.Run(ctx, bench.Load{Kind: bench.Get, Rate: probeRate, Duration: max(s.o.warmup, time.Millisecond)}); err != nil {
		return "", err
	}
	c, err := client.Open(ctx, client.Config{Servers: g.addresses, Timeout: 40 * time.Second})
	if err != nil {
		return "", err
	}
	if err := errors.Join(load.run(ctx, c), c.Close()); err != nil {
		return "", err
	}
	var slowest [2]float64
	var moves [2]int64
	for i := range slowest {
		if moves[i], err = g.figure(ctx, "tree_compaction_moves"); err != nil {
			return "", err
		}
		r, err := probe.Run(ctx, bench.Load{Kind: bench.Get, Rate: probeRate, Duration: s.o.duration})
		if err != nil || r.Failed() > 0 {
			return "", errors.Join(err, errors.New("gets have failed"))
		}
		slowest[i] = float64(r.Latency.Percentile(99.9).Microseconds()) / 1000
	}
	var resident int64
	for _, p := range g.processes() {
		n, err := p.Memory()
		if err != nil {
			return "", err
		}
		resident = max(resident, n)
	}
	data, err := g.figure(ctx, "approximate_data_size")
	return fmt.Sprintf("%d MB | %d MB | %d MB | %s ms, %s ms | %s", data/1e6, 100+3*data/1e6, resident/1e6,
		figure(slowest[0]), figure(slowest[1]), count(int(moves[1]-moves[0]))), err
}

// figure returns a number from mntr of the first server; 0 if it has none with this name.
func (g *group) figure(ctx context.Context, name string) (int64, error) {
	answer, err := fourletter.Ask(ctx, g.addresses[0], fourletter.Mntr)
	if err != nil {
		return 0, err
	}
	mntr, err := fourletter.ParseMntr(answer)
	n, _ := mntr.Int(name)
	return n, err
}
