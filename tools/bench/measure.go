package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// The names of the servers in the figures.
const (
	nameZkctl  = "zkctl"
	nameApache = "Apache"
	nameFloor  = "floor"
)

// valueSize is the number of bytes in each value.
const valueSize = 100

// usedZnodes is how many znodes a load reads and writes.
const usedZnodes = 1000

// start starts n servers of zkctl and n of Apache.
func (s *suite) start(ctx context.Context, n int, more string) ([]*group, error) {
	return s.startGroups(ctx, s.launchers, n, more)
}

// startGroups starts n servers with each launcher.
func (s *suite) startGroups(ctx context.Context, launchers []namedLauncher, n int, more string) (groups []*group, err error) {
	for _, l := range launchers {
		dir, err := os.MkdirTemp(s.dir, strings.ToLower(l.name)+"-")
		if err != nil {
			return groups, err
		}
		g, err := start(ctx, l.name, dir, l.launch, n, more)
		if g != nil {
			g.variant = l.variant
			groups = append(groups, g)
		}
		if err != nil {
			return groups, fmt.Errorf("%s: %w", l.name, err)
		}
		if l.name == nameApache {
			s.noteApache(fourletter.Client{}.Status(ctx, g.addresses[0]).Version)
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
func (g *group) open(ctx context.Context, s shape, keys int, keep bool) (*bench.Bench, error) {
	return g.openJob(ctx, job{as: s, size: valueSize, keys: keys}, keep)
}

// openJob lists the leader last. So a lone client is on a follower in each group, which takes two messages more.
func (g *group) openJob(ctx context.Context, j job, keep bool) (*bench.Bench, error) {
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
		Connections: j.as.Connections, Window: j.as.Window, Size: bench.Sizes{Min: j.size, Max: j.size}, Keys: j.keys,
		Timeout: patience, Processes: g.processes(), Keep: keep,
	})
}

// compare runs loads on all groups in turn, and returns the result of each load, by group. They use 1000 znodes.
func (s *suite) compare(ctx context.Context, groups []*group, as shape, loads ...bench.Load) (out [][]*bench.Result, err error) {
	if len(groups) > 1 && len(groups)*as.Connections+spareFiles > openFiles() { // one group after the other
		out = make([][]*bench.Result, len(loads))
		for _, g := range groups {
			results, err := s.compare(ctx, []*group{g}, as, loads...)
			if err != nil {
				return nil, err
			}
			for i := range results {
				out[i] = append(out[i], results[i]...)
			}
		}
		return out, nil
	}
	benches, err := openAll(ctx, groups, smallJob(as, bench.Load{}))
	defer func() { err = errors.Join(err, closeAll(ctx, benches)) }()
	if err != nil {
		return nil, err
	}
	for _, l := range loads {
		s.progress("%s: servers %d, clients %d, requests of each %d", l.Kind, len(groups[0].addresses), as.Connections, as.Window)
		sums, err := alternate(ctx, groups, benches, l, s.o.rounds)
		if err != nil {
			return nil, err
		}
		out = append(out, sums)
	}
	return out, nil
}

// spareFiles is how many files this process may have open beside the connections.
const spareFiles = 500

// openFiles returns how many files this process may open.
func openFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 1024 // the usual limit
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// idleTime is how long the wake-ups of a server are counted.
const idleTime = 10 * time.Second

// measureIdle counts the wake-ups of a server without clients, and its memory.
func (s *suite) measureIdle(ctx context.Context) error {
	groups, err := s.start(ctx, 1, "")
	defer endAll(groups)
	if err != nil {
		return err
	}
	if err := sleep(ctx, idleTime); err != nil { // a JVM goes on compiling
		return err
	}
	for _, g := range groups {
		p := g.processes()[0]
		before, err1 := switches(p)
		err2 := sleep(ctx, idleTime)
		after, err3 := switches(p)
		memory, err4 := p.Memory()
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			return err
		}
		s.figures.set("wake-ups per second", g.name, float64(after-before)/idleTime.Seconds())
		s.figures.set("idle memory", g.name, float64(memory)/1e6)
	}
	return nil
}

// measureRestart restarts a server with many znodes.
func (s *suite) measureRestart(ctx context.Context) error {
	groups, err := s.start(ctx, 1, "")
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
		s.figures.set("memory per znode", g.name, float64(memory-empty)/float64(s.o.znodes))
		s.figures.set("restart CPU", g.name, cpu.Seconds())
		s.figures.set("restart time", g.name, took.Seconds())
	}
	return nil
}

// fill creates znodes that stay.
func (g *group) fill(ctx context.Context, n int) error {
	b, err := g.open(ctx, shape{4, 1}, n, true)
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

// snapshotRate is the number of writes per second during snapshots. It is low, so that the latencies are not those of a
// server that is overloaded.
const snapshotRate = 1000

// measureSnapshot compares the latencies of a server that writes one snapshot after the other with those of one that writes none.
func (s *suite) measureSnapshot(ctx context.Context) error {
	s.figures.Snapshot = curve{X: []float64{50, 90, 99, 99.9}}
	s.figures.SnapshotZnodes = s.o.znodes
	for _, c := range []struct{ name, config string }{
		{"no snapshot", "snapCount=1000000000\n"},
		{"snapshots", fmt.Sprintf("snapCount=%d\n", int(snapshotRate*s.o.duration.Seconds()))},
	} {
		groups, err := s.start(ctx, 1, c.config)
		for _, g := range groups {
			if err == nil {
				s.progress("%s, %d znodes, %s", g.name, s.o.znodes, c.name)
				err = s.snapshotLoad(ctx, g, c.name)
			}
		}
		endAll(groups)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) snapshotLoad(ctx context.Context, g *group, name string) error {
	if err := g.fill(ctx, s.o.znodes); err != nil {
		return err
	}
	b, err := g.open(ctx, shape{16, 16}, 1000, true)
	if err != nil {
		return err
	}
	r, err := b.Run(ctx, bench.Load{Kind: bench.Set, Rate: snapshotRate, Warmup: s.o.warmup, Duration: 2 * s.o.duration})
	if err := errors.Join(err, b.Close(ctx)); err != nil {
		return err
	}
	line := series{Name: g.name + ", " + name}
	for _, p := range s.figures.Snapshot.X {
		line.Y = append(line.Y, float64(r.Latency.Percentile(p).Microseconds())/1000)
	}
	s.figures.Snapshot.Series = append(s.figures.Snapshot.Series, line)
	files, err := filepath.Glob(filepath.Join(g.dataDir(0), "version-2", "snapshot.*"))
	if err != nil || name == "snapshots" && len(files) < 2 {
		return errors.Join(err, errors.New("no snapshot was written during the load; take a longer -duration"))
	}
	return nil
}

// requestCosts measures the processor time of reads and writes, and adds it to a curve.
func (s *suite) requestCosts(ctx context.Context, to *curve, x float64, groups []*group, as shape) error {
	short := func(k bench.Kind) bench.Load {
		return bench.Load{Kind: k, Duration: s.o.duration / 2, Warmup: s.o.warmup / 2}
	}
	results, err := s.compare(ctx, groups, as, short(bench.Get), short(bench.Set))
	if err != nil {
		return err
	}
	to.X = append(to.X, x)
	for i, kind := range []string{"get", "set"} {
		for j, g := range groups {
			to.add(g.name+" "+kind, len(to.X), float64(results[i][j].CPUPerRequest().Nanoseconds())/1000)
		}
	}
	return nil
}

// startWarm starts one server of each kind and warms it up for a curve.
func (s *suite) startWarm(ctx context.Context, of *curve) ([]*group, error) {
	groups, err := s.start(ctx, 1, "")
	if err == nil {
		as := shape{16, 16}
		of.Warm, err = s.warmUp(ctx, groups, []job{smallJob(as, bench.Load{Kind: bench.Get}), smallJob(as, bench.Load{Kind: bench.Set})})
	}
	return groups, err
}

// measureConnections measures requests of more and more clients, which wait for each answer.
func (s *suite) measureConnections(ctx context.Context) error {
	groups, err := s.startWarm(ctx, &s.figures.Connections)
	defer endAll(groups)
	for _, n := range []int{10, 100, 1000, 10000} {
		if err == nil {
			err = s.requestCosts(ctx, &s.figures.Connections, float64(n), groups, shape{n, 1})
		}
	}
	return err
}

// watchers is how many clients have the watches.
const watchers = 100

// measureWatches measures requests to znodes without watches while others have more and more.
func (s *suite) measureWatches(ctx context.Context) error {
	groups, err := s.startWarm(ctx, &s.figures.Watches)
	defer endAll(groups)
	if err != nil {
		return err
	}
	clients := make([][]*client.Client, len(groups))
	defer func() {
		for _, c := range slices.Concat(clients...) {
			c.Leave() // the servers are killed next
		}
	}()
	for i, g := range groups {
		for range watchers {
			c, err := client.Open(ctx, client.Config{Servers: g.addresses, Timeout: patience})
			if err != nil {
				return err
			}
			clients[i] = append(clients[i], c)
		}
	}
	there := 0
	for _, n := range []int{1, 10, 100, 1000, 10000, 100000} {
		for _, list := range clients {
			if err := addWatches(ctx, list, there, n); err != nil {
				return err
			}
		}
		there = n
		if err := s.requestCosts(ctx, &s.figures.Watches, float64(n), groups, shape{16, 16}); err != nil {
			return err
		}
	}
	return nil
}

// addWatches sets the watches from number from to number to. Each znode has one watch of each client.
func addWatches(ctx context.Context, clients []*client.Client, from, to int) error {
	path := func(n int) string { return fmt.Sprintf("/watched%d", n/len(clients)) }
	for n := from; n < to; n++ {
		if n%len(clients) > 0 {
			continue
		}
		if _, err := clients[0].Create(ctx, path(n), nil); err != nil {
			return err
		}
	}
	errs := make([]error, len(clients))
	var all sync.WaitGroup
	for i, c := range clients {
		all.Go(func() {
			for n := from; n < to && errs[i] == nil; n++ {
				if n%len(clients) == i {
					_, _, _, errs[i] = c.GetW(ctx, path(n))
				}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// measureZnodes measures requests to one of more and more znodes. The differences are small, and the speed of a machine changes
// within minutes. So there is a server for each number, and they are measured in turn, in short rounds. They write no snapshots,
// as that would disturb the others.
func (s *suite) measureZnodes(ctx context.Context) (err error) {
	var groups []*group
	var benches []*bench.Bench
	defer func() {
		for _, b := range benches {
			err = errors.Join(err, b.Close(ctx))
		}
		endAll(groups)
	}()
	to := &s.figures.Znodes
	for n := 1000; n <= s.o.most; n *= 10 {
		to.X = append(to.X, float64(n))
		started, err := s.start(ctx, 1, "snapCount=1000000000\n")
		if n > s.o.mostApache && len(started) > 1 {
			endAll(started[1:])
			started = started[:1]
		}
		groups = append(groups, started...)
		if err != nil {
			return err
		}
		for _, g := range started {
			s.progress("%s, %d znodes", g.name, n)
			b, err := g.open(ctx, shape{16, 16}, n, true)
			if b != nil {
				benches = append(benches, b)
			}
			if err != nil {
				return err
			}
			if _, err := b.Run(ctx, bench.Load{Kind: bench.Get, Duration: s.o.warmup / 2}); err != nil { // creates the znodes
				return err
			}
		}
	}
	for _, kind := range []bench.Kind{bench.Get, bench.Set} {
		s.progress("%s: %d servers in turn", kind, len(benches))
		sums, err := alternate(ctx, groups, benches, bench.Load{Kind: kind, Duration: s.o.duration, Warmup: s.o.warmup / 2}, 5*s.o.rounds)
		if err != nil {
			return err
		}
		points := make(map[string]int)
		for i, sum := range sums {
			name := groups[i].name + " " + string(kind)
			points[name]++
			to.add(name, points[name], float64(sum.CPUPerRequest().Nanoseconds())/1000)
		}
	}
	return s.measureInUse(ctx, groups, benches)
}

// measureInUse measures requests to 1000 znodes of the smallest and the largest server of zkctl.
func (s *suite) measureInUse(ctx context.Context, groups []*group, benches []*bench.Bench) error {
	if len(groups) == 0 {
		return fmt.Errorf("-most-znodes %d: the curve begins at 1000", s.o.most)
	}
	largest := len(groups) - 1
	for groups[largest].name != nameZkctl {
		largest--
	}
	s.figures.MostZnodes = int(s.figures.Znodes.X[len(s.figures.Znodes.X)-1])
	pair, both := []*group{groups[0], groups[largest]}, []*bench.Bench{benches[0], benches[largest]}
	for _, kind := range []bench.Kind{bench.Get, bench.Set} {
		s.progress("%s: 1000 of all znodes", kind)
		sums, err := alternate(ctx, pair, both, bench.Load{Kind: kind, Keys: 1000, Duration: s.o.duration, Warmup: s.o.warmup / 2}, 5*s.o.rounds)
		if err != nil {
			return err
		}
		for i, size := range []string{"few", "many"} {
			s.figures.set(string(kind)+" in use", size, float64(sums[i].CPUPerRequest().Nanoseconds())/1000)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// noteApache records the number in the version that a server of Apache reports.
func (s *suite) noteApache(version string) {
	s.figures.Machine.Apache = version[:strings.IndexAny(version+"-", "-, ")]
}
