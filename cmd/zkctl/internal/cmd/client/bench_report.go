package client

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// BenchReport is what bench prints with -o json and -o yaml.
type BenchReport struct {
	Ensembles []benchEnsemble `json:"ensembles"`
	Results   []benchResult   `json:"results"`
	// Comparisons has an element for each load, with --compare.
	Comparisons []benchComparison `json:"comparisons,omitempty"`
}

// benchEnsemble is one of the measured ensembles. The other parts of the report have its name.
type benchEnsemble struct {
	Name    string   `json:"name"` // A, or B for that of --compare
	Servers []string `json:"servers"`
}

// benchResult is the result of one load on one ensemble.
type benchResult struct {
	Ensemble    string       `json:"ensemble"`
	Load        string       `json:"load"`
	Connections int          `json:"connections"`
	Window      int          `json:"window"`            // requests that each connection had under way
	Rate        float64      `json:"rate_per_second"`   // that was asked for with --rate, or 0
	Seconds     float64      `json:"measured_seconds"`  // without the warm-up
	Answered    uint64       `json:"answered_requests"` // without errors, within that time
	PerSecond   float64      `json:"requests_per_second"`
	Latency     benchLatency `json:"latency"`
	// Reads and Writes are the parts of mix.
	Reads  *benchLatency `json:"reads,omitempty"`
	Writes *benchLatency `json:"writes,omitempty"`
	Failed uint64        `json:"failed_requests"`
	Errors []benchError  `json:"errors"`
	// LostConnections were replaced by others.
	LostConnections int     `json:"lost_connections"`
	Pause           float64 `json:"longest_pause_ms"` // in which no client got an answer
	// CPU and Memory are those of the processes of --pid: the processor time for each answered request, and the resident
	// memory at the end.
	CPU    *float64 `json:"server_cpu_us_per_request,omitempty"`
	Memory *int64   `json:"server_memory_bytes,omitempty"`
	// Ended is how many of these processes have ended.
	Ended  int     `json:"ended_servers,omitempty"`
	OwnCPU float64 `json:"client_cpu_us_per_request"` // of zkctl bench itself
}

// benchLatency has the answered requests that were sent within the measured time.
type benchLatency struct {
	Requests uint64 `json:"requests"`
	ui.LatencyTimes
	P95       float64    `json:"p95_ms"`
	P999      float64    `json:"p99_9_ms"`
	Histogram []benchBin `json:"histogram"`
}

// benchBin counts the latencies from the end of the bin before it to its own.
type benchBin struct {
	Below float64 `json:"below_ms"`
	Count uint64  `json:"requests"`
}

type benchError struct {
	Kind  string `json:"error"`
	Count uint64 `json:"requests"`
	First string `json:"first"` // the first one, with the server
}

// benchComparison has the figures of A divided by those of B.
type benchComparison struct {
	Load      string     `json:"load"`
	PerSecond benchRatio `json:"requests_per_second"`
	P50       benchRatio `json:"p50"`
	P99       benchRatio `json:"p99"`
	CPU       benchRatio `json:"server_cpu_per_request"`
}

// benchRatio is null if one of the figures is 0 or missing.
type benchRatio struct {
	All    *float64 `json:"ratio"`
	Lowest *float64 `json:"lowest_round"`
	Most   *float64 `json:"highest_round"`
}

// add adds the rounds of a load, by ensemble.
func (r *BenchReport) add(rounds [][]*bench.Result) {
	for i, list := range rounds {
		if len(list) > 0 {
			r.Results = append(r.Results, newBenchResult(r.Ensembles[i].Name, bench.Sum(list)))
		}
	}
	if len(rounds) == 2 && len(rounds[0]) > 0 && len(rounds[1]) > 0 {
		ratio := func(figure func(*bench.Result) float64) benchRatio {
			return compareRounds(rounds[0], rounds[1], figure)
		}
		r.Comparisons = append(r.Comparisons, benchComparison{
			Load:      string(rounds[0][0].Load.Kind),
			PerSecond: ratio((*bench.Result).PerSecond),
			P50:       ratio(func(r *bench.Result) float64 { return float64(r.Latency.Percentile(50)) }),
			P99:       ratio(func(r *bench.Result) float64 { return float64(r.Latency.Percentile(99)) }),
			CPU:       ratio(func(r *bench.Result) float64 { return float64(r.CPUPerRequest()) }),
		})
	}
}

func compareRounds(a, b []*bench.Result, figure func(*bench.Result) float64) (r benchRatio) {
	divide := func(a, b *bench.Result) *float64 {
		if x, y := figure(a), figure(b); x > 0 && y > 0 {
			return new(x / y)
		}
		return nil
	}
	r.All = divide(bench.Sum(a), bench.Sum(b))
	for i := range min(len(a), len(b)) {
		v := divide(a[i], b[i])
		if v == nil {
			continue
		}
		if r.Lowest == nil || *v < *r.Lowest {
			r.Lowest = v
		}
		if r.Most == nil || *v > *r.Most {
			r.Most = v
		}
	}
	return r
}

func newBenchResult(ensemble string, r *bench.Result) benchResult {
	out := benchResult{
		Ensemble: ensemble, Load: string(r.Load.Kind), Connections: r.Connections, Window: r.Window, Rate: r.Load.Rate,
		Seconds: r.Elapsed.Seconds(), Answered: r.Answers, PerSecond: r.PerSecond(), Latency: newBenchLatency(&r.Latency),
		Failed: r.Failed(), Errors: []benchError{}, LostConnections: r.Reconnects, Pause: ui.Milliseconds(r.Pause),
		Ended: r.Ended, OwnCPU: microseconds(r.OwnCPUPerRequest()),
	}
	if r.Load.Kind == bench.Mix {
		out.Reads, out.Writes = new(newBenchLatency(&r.Reads)), new(newBenchLatency(&r.Writes))
	}
	for _, e := range r.Errors {
		out.Errors = append(out.Errors, benchError{Kind: e.Kind, Count: e.Count, First: e.First})
	}
	if r.Processes > 0 {
		out.CPU, out.Memory = new(microseconds(r.CPUPerRequest())), new(r.Memory)
	}
	return out
}

func microseconds(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

func newBenchLatency(h *bench.Histogram) benchLatency {
	at := func(p float64) float64 { return ui.Milliseconds(h.Percentile(p)) }
	out := benchLatency{
		Requests: h.Count(), LatencyTimes: ui.LatencyTimes{P50: at(50), P90: at(90), P99: at(99), Max: ui.Milliseconds(h.Max())},
		P95: at(95), P999: at(99.9), Histogram: []benchBin{},
	}
	for _, b := range h.Bins() {
		out.Histogram = append(out.Histogram, benchBin{Below: ui.Milliseconds(b.Below), Count: b.Count})
	}
	return out
}

// table returns the function that prints the report for people.
func (r *BenchReport) table(to ui.Screen) func(io.Writer) error {
	return func(w io.Writer) error {
		compared, processes := len(r.Ensembles) > 1, slices.ContainsFunc(r.Results, func(x benchResult) bool { return x.CPU != nil })
		if compared {
			for _, e := range r.Ensembles {
				fmt.Fprintf(w, "%s: %s\n", e.Name, ui.PlainText(strings.Join(e.Servers, ",")))
			}
			fmt.Fprintln(w)
		}
		t := &ui.Table{Columns: []ui.Column{
			{Title: "LOAD"}, {Title: "CLIENTS", Right: true, Drop: 2}, {Title: "REQ/S", Right: true}, {Title: "P50", Right: true}, {Title: "P95", Right: true, Drop: 3},
			{Title: "P99", Right: true}, {Title: "P99.9", Right: true, Drop: 1}, {Title: "MAX", Right: true}, {Title: "ERRORS", Right: true},
		}}
		if processes {
			t.Columns = append(t.Columns, ui.Column{Title: "CPU/REQ", Right: true}, ui.Column{Title: "MEMORY", Right: true})
		}
		for i := range r.Results {
			x := &r.Results[i]
			name := x.Load
			if compared {
				name += " " + x.Ensemble
			}
			x.addTo(t, name, processes)
			if compared && i%2 == 1 {
				r.Comparisons[i/2].addTo(t, processes)
			}
		}
		if _, err := t.Write(w, to); err != nil {
			return err
		}
		return r.notes(w, processes)
	}
}

// addTo adds the lines of a result.
func (x *benchResult) addTo(t *ui.Table, name string, processes bool) {
	clients := strconv.Itoa(x.Connections)
	if x.Window > 1 {
		clients += "x" + strconv.Itoa(x.Window)
	}
	line := func(name, clients string, l benchLatency, tail ...string) {
		share := float64(l.Requests) / float64(max(x.Latency.Requests, 1))
		cells := []string{name, clients, strconv.FormatFloat(share*x.PerSecond, 'f', 0, 64)}
		if l.Requests == 0 {
			cells = append(cells, "", "", "", "", "")
		} else {
			cells = append(cells, ui.ShortMS(l.P50), ui.ShortMS(l.P95), ui.ShortMS(l.P99), ui.ShortMS(l.P999), ui.ShortMS(l.Max))
		}
		tail = append(tail, make([]string, len(t.Columns)-len(cells)-len(tail))...)
		t.Add(ui.ToneNone, append(cells, tail...)...)
	}
	tail := []string{strconv.FormatUint(x.Failed, 10)}
	if processes && x.CPU != nil {
		tail = append(tail, strconv.FormatFloat(*x.CPU, 'f', 1, 64)+"µs", humanize.Size(*x.Memory))
	}
	line(name, clients, x.Latency, tail...)
	if x.Reads != nil && x.Writes != nil {
		line("  reads", "", *x.Reads)
		line("  writes", "", *x.Writes)
	}
}

// addTo adds the line with the ratios.
func (c *benchComparison) addTo(t *ui.Table, processes bool) {
	times := func(r benchRatio) string {
		if r.All == nil {
			return ""
		}
		return fmt.Sprintf("%.2fx", *r.All)
	}
	cells := []string{"  A/B", "", times(c.PerSecond), times(c.P50), "", times(c.P99), "", "", ""}
	if processes {
		cells = append(cells, times(c.CPU), "")
	}
	t.Add(ui.ToneLead, cells...)
}

// notes explains the table, and what went wrong.
func (r *BenchReport) notes(w io.Writer, processes bool) error {
	text := "(P50 to MAX are latencies in ms"
	if slices.ContainsFunc(r.Results, func(x benchResult) bool { return x.Window > 1 }) {
		text += "; 64x16 is 64 clients with 16 requests under way"
	}
	if processes {
		text += "; CPU/REQ is the processor time of the servers for a request"
	}
	var b strings.Builder
	b.WriteString(cmdutil.Wrap(text + ")\n"))
	for _, c := range r.Comparisons {
		if c.PerSecond.Lowest != nil {
			fmt.Fprintf(&b, "%s: A has %.2f to %.2f times the requests per second of B, by round\n", c.Load, *c.PerSecond.Lowest, *c.PerSecond.Most)
		}
	}
	for _, x := range r.Results {
		name := x.Load
		if len(r.Ensembles) > 1 {
			name += " " + x.Ensemble
		}
		for _, e := range x.Errors {
			fmt.Fprintf(&b, "%s: %d failed: %s (first %s)\n", name, e.Count, ui.PlainText(e.Kind), ui.PlainText(e.First))
		}
		if x.LostConnections > 0 {
			fmt.Fprintf(&b, "%s: lost connections: %d; longest time without an answer: %sms\n", name, x.LostConnections, ui.ShortMS(x.Pause))
		}
		if x.Ended > 0 {
			fmt.Fprintf(&b, "%s: processes of --pid that have ended: %d\n", name, x.Ended)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// verdict returns the error for requests that failed.
func (r *BenchReport) verdict() error {
	answered, failed := false, false
	for _, x := range r.Results {
		answered, failed = answered || x.Latency.Requests > 0, failed || x.Failed > 0
	}
	switch {
	case !answered:
		return &problem.Problem{Err: errors.New("no request was answered"), Do: "zkctl doctor examines the servers"}
	case failed:
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return nil
}
