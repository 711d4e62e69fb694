package halfdead

import (
	"flag"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

var (
	duration = flag.Duration("stability.duration", time.Minute, "how long each case of TestStability lasts")
	znodes   = flag.Int("stability.znodes", 2_000_000, "number of znodes in the case snapshots")
)

// TestStability makes servers slow, but not faulty. None of them may leave its leader.
func TestStability(t *testing.T) {
	o := Options{Servers: 3, realDisk: true}
	t.Run("busy", func(t *testing.T) {
		sample.Long(t)
		e := start(t, o)
		for range 4 {
			p, err := startProcess(exec.Command("sh", "-c", "while :; do :; done"))
			must(t, err)
			t.Cleanup(p.kill)
		}
		endure(t, e, 1000, 0)
	})
	t.Run("slow-link", func(t *testing.T) {
		sample.Long(t)
		e, slow := start(t, o), testbed.Shape{Delay: 75 * time.Millisecond, Loss: 0.01}
		for sid := range e.servers {
			must(t, e.shape(t.Context(), sid, slow, slow))
		}
		endure(t, e, 1000, 50)
	})
	t.Run("snapshots", func(t *testing.T) {
		sample.Long(t)
		if endure(t, start(t, o), *znodes, 0) == 0 {
			t.Error("the leader wrote no snapshot: choose a longer DURATION")
		}
	})
}

// endure writes to a number of znodes at a rate, or at full speed with 0. It returns how many snapshots the leader wrote.
func endure(t *testing.T, e *Ensemble, keys int, rate float64) int {
	ctx := t.Context()
	first := e.leader(t, 0)
	departed := departures(t, e)
	b, err := bench.Open(ctx, bench.Config{
		Client: client.Config{Servers: e.addrs(), Dial: e.net.Node(0).Dial}, Path: "/load", Keep: true,
		Connections: 16, Window: 32, Size: bench.Sizes{Min: 100, Max: 100}, Keys: keys, Timeout: patience,
	})
	must(t, err)
	defer func() { must(t, b.Close(ctx)) }()
	_, err = b.Run(ctx, bench.Load{Kind: bench.Get, Duration: time.Millisecond}) // creates the znodes
	must(t, err)
	snapshots := func() int {
		files, err := filepath.Glob(e.servers[first.sid].path("version-2/snapshot.*"))
		must(t, err)
		return len(files)
	}
	written := 0
	for left := *duration; left > 0; left -= time.Minute {
		before := snapshots()
		r, err := b.Run(ctx, bench.Load{Kind: bench.Set, Rate: rate, Duration: min(left, time.Minute)})
		must(t, err)
		written += snapshots() - before
		t.Logf("%.0f writes a second, median %v, longest pause %v; %d snapshots so far", r.PerSecond(), r.Latency.Percentile(50), r.Pause, written)
		now := e.leader(t, 0)
		if n := departures(t, e) - departed; now != first || n > 0 || r.Answers == 0 || len(r.Errors) > 0 {
			t.Fatalf("the leader was %+v and is %+v, servers began %d elections; %d writes, errors %v", first, now, n, r.Answers, r.Errors)
		}
		for _, s := range e.servers {
			cli.Must(t, "purge", "--config", s.path("zoo.cfg"))
		}
	}
	return written
}

// departures returns how often servers have lost their leader or ceased to lead.
func departures(t *testing.T, e *Ensemble) (n int) {
	for _, s := range e.servers {
		record, err := events.Read(s.dir)
		must(t, err)
		n += len(slices.DeleteFunc(record, func(e events.Event) bool { return e.Kind != events.NoLeader }))
	}
	return n
}
