package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/zkctl/zkctl/pkg/bench"
)

// The load with large values.
const (
	valueClients = 8
	valueZnodes  = 64
	valueHeapGB  = 4 // Apache's server keeps the last 500 transactions, and runs out of memory with 1 GB
)

// measureValues measures requests with large values.
func (s *suite) measureValues(ctx context.Context) error {
	defer func(usual int) { s.heapGB = usual }(s.heapGB)
	s.heapGB = valueHeapGB
	for _, servers := range s.o.servers {
		text := fmt.Sprintf("Processor time of all servers for a request, and requests per second. %d clients wait for each answer, and use %d\n"+
			"znodes with random bytes. Apache's servers have a heap of %d GB here, because 1 GB is too small for this load.\n\n"+
			"| load | value | zkctl | Apache | ratio |\n|---|---|---|---|---|\n", valueClients, valueZnodes, valueHeapGB)
		warmed := ""
		for _, size := range []int{100_000, 1_000_000} {
			rows, warm, err := s.valueRows(ctx, servers, size)
			if err != nil {
				return err
			}
			text, warmed = text+rows, warmed+fmt.Sprintf("\n- %s KB: %s", count(size/1000), warmText(warm))
		}
		s.addSection("Large values on "+serversText(servers), text+warmed)
	}
	return nil
}

// valueRows measures one size. It starts new servers, because their logs grow by gigabytes.
func (s *suite) valueRows(ctx context.Context, servers, size int) (rows string, warm []warmth, err error) {
	groups, err := s.start(ctx, servers, "")
	defer endAll(groups)
	if err != nil {
		return "", nil, err
	}
	var jobs []job
	for _, kind := range []bench.Kind{bench.Get, bench.Set} {
		jobs = append(jobs, job{as: shape{valueClients, 1}, load: bench.Load{Kind: kind}, size: size, keys: valueZnodes})
	}
	if warm, err = s.warmUp(ctx, groups, jobs); err != nil {
		return "", nil, err
	}
	benches, err := openAll(ctx, groups, jobs[0])
	defer func() { err = errors.Join(err, closeAll(ctx, benches)) }()
	if err != nil {
		return "", nil, err
	}
	for _, j := range jobs {
		sums, err := alternate(ctx, groups, benches, bench.Load{Kind: j.load.Kind, Duration: s.o.duration, Warmup: s.o.warmup}, s.o.rounds)
		if err != nil {
			return "", nil, err
		}
		cells := []string{none, none, none}
		for i, sum := range sums {
			cells[i] = fmt.Sprintf("%s µs (%s/s)", figure(float64(sum.CPUPerRequest().Nanoseconds())/1000), count(sum.PerSecond()))
		}
		if len(sums) > 1 {
			cells[2] = fmt.Sprintf("%.2f", sums[0].CPUPerRequest().Seconds()/sums[1].CPUPerRequest().Seconds())
		}
		line := fmt.Sprintf("| %s | %s KB | %s | %s | %s |", j.load.Kind, count(size/1000), cells[0], cells[1], cells[2])
		s.progress("servers %d %s", servers, line)
		rows += line + "\n"
	}
	return rows, warm, nil
}
