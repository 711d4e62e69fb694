package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
)

// row is a line of the table of requests.
type row struct {
	Load    string
	Clients string
	Cells   map[string]cell // by the name of the servers
}

// cell is the result of a load.
type cell struct {
	PerSecond           float64
	P50, P99, P999, Max float64 // ms
	CPU                 float64 // µs for a request
}

// tableJobs returns the loads of the table. Clients that wait come last, because a JVM needs longest for them.
func tableJobs() []job {
	set := bench.Load{Kind: bench.Set}
	var jobs []job
	for _, l := range []bench.Load{set, {Kind: bench.Create}, {Kind: bench.Mix, Reads: 90}, {Kind: bench.Get}} {
		jobs = append(jobs, job{shape{16, 32}, l, usedZnodes})
	}
	return append(jobs, job{shape{64, 1}, set, usedZnodes}, job{shape{1, 1}, set, usedZnodes})
}

// warmEnsembles returns three servers of each kind that are filled and warm. Parts share them, because that takes minutes.
func (s *suite) warmEnsembles(ctx context.Context) (groups []*group, err error) {
	if s.figures.Warm != nil {
		return s.warm, nil
	}
	endAll(s.warm)
	if s.warm, err = s.start(ctx, 3); err != nil {
		return nil, err
	}
	for _, g := range s.warm {
		s.progress("%s: %d znodes", g.name, s.o.tree)
		if err := g.fill(ctx, s.o.tree); err != nil {
			return nil, err
		}
	}
	s.figures.Tree = s.o.tree
	s.figures.Warm, err = s.warmUp(ctx, s.warm, tableJobs())
	return s.warm, err
}

// measureTable measures how many requests three servers answer.
func (s *suite) measureTable(ctx context.Context) error {
	groups, err := s.warmEnsembles(ctx)
	if err != nil {
		return err
	}
	for _, j := range tableJobs() {
		r, err := s.measureRow(ctx, groups, j)
		if err != nil {
			return err
		}
		s.progress("%s, clients %s: zkctl %s, Apache %s", r.Load, r.Clients, r.Rate(nameZkctl), r.Rate(nameApache))
		s.figures.Requests = append(s.figures.Requests, r)
	}
	return nil
}

// openAll returns a load generator for each group. Close them also after an error.
func openAll(ctx context.Context, groups []*group, j job) (benches []*bench.Bench, err error) {
	for _, g := range groups {
		b, err := g.open(ctx, j, false)
		if err != nil {
			return benches, fmt.Errorf("%s: %w", g.name, err)
		}
		benches = append(benches, b)
	}
	return benches, nil
}

// measureRow measures one load. It deletes the znodes of the load, so the next one finds the same tree.
func (s *suite) measureRow(ctx context.Context, groups []*group, j job) (r row, err error) {
	benches, err := openAll(ctx, groups, j)
	defer func() {
		err = errors.Join(err, closeAll(ctx, benches))
		for _, g := range groups {
			err = errors.Join(err, g.rest(ctx))
		}
	}()
	if err != nil {
		return r, err
	}
	j.load.Duration, j.load.Warmup = s.o.duration, s.o.warmup
	results, err := inTurns(ctx, groups, benches, j.load, s.o.rounds)
	if err != nil {
		return r, err
	}
	r = newRow(j)
	for i, g := range groups {
		r.Cells[g.name] = newCell(results[i])
	}
	return r, nil
}

func newRow(j job) row {
	r := row{Load: string(j.load.Kind), Clients: strconv.Itoa(j.as.Connections), Cells: make(map[string]cell)}
	if j.as.Window > 1 {
		r.Clients += fmt.Sprintf(" × %d", j.as.Window)
	}
	if j.load.Kind == bench.Mix {
		r.Load = fmt.Sprintf("%d %% get, %d %% set", j.load.Reads, 100-j.load.Reads)
	}
	return r
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func newCell(rounds []*bench.Result) cell {
	sum := bench.Sum(rounds)
	at := func(percentile float64) float64 { return milliseconds(sum.Latency.Percentile(percentile)) }
	return cell{
		PerSecond: sum.PerSecond(), P50: at(50), P99: at(99), P999: at(99.9), Max: milliseconds(sum.Latency.Max()),
		CPU: float64(sum.CPUPerRequest().Nanoseconds()) / 1000,
	}
}

// none stands for a figure that was not measured.
const none = "–"

// Rate returns the requests per second of a kind of servers, and their processor time.
func (r row) Rate(servers string) string {
	c, ok := r.Cells[servers]
	if !ok {
		return none
	}
	return fmt.Sprintf("%s (%s µs)", count(c.PerSecond), figure(c.CPU))
}

// Latency returns the percentiles of a kind of servers.
func (r row) Latency(servers string) string {
	c, ok := r.Cells[servers]
	if !ok {
		return none
	}
	return fmt.Sprintf("%s / %s / %s", figure(c.P50), figure(c.P99), figure(c.P999))
}
