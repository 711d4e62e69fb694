package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
)

// table has the loads on one or on three servers.
type table struct {
	Servers int
	Znodes  int
	Warm    []warmth
	Rows    []row
}

// row is a line of a table.
type row struct {
	Load    string
	Clients string
	Floor   string          // the variant that was fastest
	Cells   map[string]cell // by the name of the servers
}

// cell is the result of a load.
type cell struct {
	PerSecond           float64
	Rounds              []float64 // the rate of each
	P50, P99, P999, Max float64   // ms
	// These are for a request. CPU is in µs. Calls is 0 if system calls cannot be counted.
	CPU, Calls, Switches float64
}

// tableJobs returns the loads for a number of servers. Clients that wait come last, because a JVM needs longest for them.
func tableJobs(servers int) []job {
	create, set := bench.Load{Kind: bench.Create}, bench.Load{Kind: bench.Set}
	jobs := []job{smallJob(shape{16, 64}, set), smallJob(shape{16, 64}, create)}
	if servers > 1 {
		jobs = nil
		for _, l := range []bench.Load{set, create, {Kind: bench.Mix, Reads: 90}, {Kind: bench.Get}} {
			jobs = append(jobs, smallJob(shape{16, 32}, l))
		}
	}
	return append(jobs, smallJob(shape{64, 1}, set), smallJob(shape{1, 1}, set))
}

// measureTables measures the loads of the tables.
func (s *suite) measureTables(ctx context.Context) (err error) {
	for _, n := range s.o.servers {
		err = errors.Join(err, s.measureTable(ctx, n))
	}
	return err
}

func (s *suite) measureTable(ctx context.Context, servers int) error {
	groups, err := s.start(ctx, servers, "")
	defer endAll(groups)
	if err != nil {
		return err
	}
	floors, err := s.startGroups(ctx, s.floors, servers, "")
	defer endAll(floors)
	if err != nil {
		return err
	}
	for _, g := range groups {
		s.progress("%s: servers %d, znodes %d", g.name, servers, s.o.tree)
		if err := g.fill(ctx, s.o.tree); err != nil {
			return err
		}
	}
	t := &table{Servers: servers, Znodes: s.o.tree}
	if t.Warm, err = s.warmUp(ctx, groups, tableJobs(servers)); err != nil {
		return err
	}
	for _, j := range tableJobs(servers) {
		r, err := s.measureRow(ctx, groups, floors, j)
		if err != nil {
			return err
		}
		s.progress("%s, clients %s: zkctl %s, Apache %s, floor %s", r.Load, r.Clients, r.Rate(nameZkctl), r.Rate(nameApache), r.Rate(nameFloor))
		if t.Rows = append(t.Rows, r); len(t.Rows) == 1 {
			s.figures.Tables = append(s.figures.Tables, t)
		}
		s.save()
	}
	return nil
}

// openAll returns a load generator for each group. Close them also after an error.
func openAll(ctx context.Context, groups []*group, j job) (benches []*bench.Bench, err error) {
	for _, g := range groups {
		b, err := g.openJob(ctx, j, false)
		if err != nil {
			return benches, fmt.Errorf("%s: %w", g.name, err)
		}
		benches = append(benches, b)
	}
	return benches, nil
}

// fastest returns the variant of the floor that has the highest rate in a short trial.
func (s *suite) fastest(ctx context.Context, floors []*group, j job) (best *group, err error) {
	benches, err := openAll(ctx, floors, j)
	defer func() { err = errors.Join(err, closeAll(ctx, benches)) }()
	if err != nil {
		return nil, err
	}
	j.load.Duration, j.load.Warmup = s.o.duration/5, s.o.warmup
	sums, err := alternate(ctx, floors, benches, j.load, 2)
	most := -1.0
	for i, sum := range sums {
		if sum.PerSecond() > most {
			best, most = floors[i], sum.PerSecond()
		}
	}
	return best, err
}

// measureRow measures one load. It deletes the znodes of the load, so the next one finds the same tree.
func (s *suite) measureRow(ctx context.Context, groups, floors []*group, j job) (r row, err error) {
	best, err := s.fastest(ctx, floors, j)
	if err != nil {
		return r, err
	}
	groups = append(slices.Clone(groups), best)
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
	r = newRow(j, best.variant)
	j.load.Duration, j.load.Warmup = s.o.duration/10, 0
	for i, g := range groups {
		c := newCell(results[i])
		if c.Calls, c.Switches, err = g.countWork(ctx, benches[i], j.load); err != nil {
			return r, err
		}
		r.Cells[g.name] = c
	}
	return r, nil
}

func newRow(j job, floor string) row {
	r := row{Load: string(j.load.Kind), Clients: strconv.Itoa(j.as.Connections), Floor: floor, Cells: make(map[string]cell)}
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
	c := cell{
		PerSecond: sum.PerSecond(), P50: at(50), P99: at(99), P999: at(99.9), Max: milliseconds(sum.Latency.Max()),
		CPU: float64(sum.CPUPerRequest().Nanoseconds()) / 1000,
	}
	for _, r := range rounds {
		c.Rounds = append(c.Rounds, r.PerSecond())
	}
	return c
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

// Latency returns the percentiles and the maximum of a kind of servers.
func (r row) Latency(servers string) string {
	c, ok := r.Cells[servers]
	if !ok {
		return none
	}
	return fmt.Sprintf("%s / %s / %s / %s", figure(c.P50), figure(c.P99), figure(c.P999), figure(c.Max))
}

// Work returns the system calls and the context switches of a kind of servers.
func (r row) Work(servers string) string {
	c, ok := r.Cells[servers]
	if !ok {
		return none
	}
	small := func(v float64) string {
		if v < 0.1 {
			return fmt.Sprintf("%.3f", v)
		}
		return figure(v)
	}
	if c.Calls == 0 {
		return none + " / " + small(c.Switches)
	}
	return small(c.Calls) + " / " + small(c.Switches)
}

// BesideApache returns zkctl's rate and processor time as multiples of Apache's, and the range of the former over the rounds.
func (r row) BesideApache() string {
	ours, theirs := r.Cells[nameZkctl], r.Cells[nameApache]
	if len(theirs.Rounds) == 0 {
		return none
	}
	var ratios []float64
	for i, rate := range theirs.Rounds {
		ratios = append(ratios, ours.Rounds[i]/rate)
	}
	return fmt.Sprintf("%s× (%s to %s); %.2f", figure(ours.PerSecond/theirs.PerSecond), figure(slices.Min(ratios)), figure(slices.Max(ratios)), ours.CPU/theirs.CPU)
}

// BesideFloor returns the rate of a kind of servers as a share of the floor's, and their processor time as a multiple.
func (r row) BesideFloor(servers string) string {
	c, ok := r.Cells[servers]
	floor := r.Cells[nameFloor]
	if !ok || floor.PerSecond == 0 {
		return none
	}
	return fmt.Sprintf("%.0f %%; %s", 100*c.PerSecond/floor.PerSecond, figure(c.CPU/floor.CPU))
}

// serversText names one or three servers in a heading.
func serversText(n int) string {
	if n == 1 {
		return "one server"
	}
	return "three servers"
}
