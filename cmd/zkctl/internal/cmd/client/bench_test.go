package client

import (
	"bytes"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/bench"
)

// benchRound returns a result with latencies of 1 ms to 100 ms, times slower.
func benchRound(kind bench.Kind, slower int, processes int) *bench.Result {
	r := &bench.Result{
		Load: bench.Load{Kind: kind}, Connections: 64, Window: 16, Elapsed: 2 * time.Second, Answers: 1000, Pause: 900 * time.Millisecond,
		OwnCPU: time.Millisecond, Processes: processes, CPU: time.Duration(slower) * 10 * time.Millisecond, Memory: 50 << 20,
	}
	for i := range 1000 {
		d := time.Duration(i/10+1) * time.Millisecond * time.Duration(slower)
		r.Latency.Add(d)
		if i%10 == 0 {
			r.Writes.Add(d)
		} else {
			r.Reads.Add(d)
		}
	}
	return r
}

func TestBenchGolden(t *testing.T) {
	broken := benchRound(bench.Set, 1, 1)
	broken.Errors = []bench.ErrorCount{{Kind: "connection lost", Count: 12, First: "zk1:2181: the server closed the connection"}}
	broken.Reconnects, broken.Ended = 22, 1
	for _, c := range []struct {
		name      string
		ensembles int
		rounds    [][][]*bench.Result // by load and ensemble
	}{
		{"one", 1, [][][]*bench.Result{{{benchRound(bench.Get, 1, 0)}}, {{benchRound(bench.Mix, 2, 0)}}}},
		{"errors", 1, [][][]*bench.Result{{{broken}}, {{{Load: bench.Load{Kind: bench.Get}, Connections: 64, Window: 1}}}}},
		{"compare", 2, [][][]*bench.Result{
			{{benchRound(bench.Set, 1, 1), benchRound(bench.Set, 1, 1)}, {benchRound(bench.Set, 2, 1), benchRound(bench.Set, 3, 1)}},
			{{benchRound(bench.Mix, 3, 1)}, {benchRound(bench.Mix, 2, 1)}},
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := BenchReport{Ensembles: []benchEnsemble{{Name: "A", Servers: []string{"zk1:2181", "zk2:2181"}}, {Name: "B", Servers: []string{"zk9:2181"}}}[:c.ensembles]}
			for _, rounds := range c.rounds {
				r.add(rounds)
			}
			for suffix, o := range map[string]ui.Output{".txt": ui.OutputTable, ".json": ui.OutputJSON} {
				var out bytes.Buffer
				testutil.Must(t, o.Print(&out, r, r.table(ui.Screen{})))
				golden.Check(t, "bench-"+c.name+suffix, out.Bytes())
			}
		})
	}
}

func TestBenchSizes(t *testing.T) {
	for text, want := range map[string]bench.Sizes{"0": {}, "100": {Min: 100, Max: 100}, "1k-1MiB": {Min: 1 << 10, Max: 1 << 20}, "10-1000": {Min: 10, Max: 1000}} {
		if got, err := parseSizes(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-5", "5-", "10-5", "1x", "17MiB", "99999999", "1-2-3"} {
		if got, err := parseSizes(text); err == nil {
			t.Errorf("%q: %v, want an error", text, got)
		}
	}
}
