package main

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
)

// The load with large values.
const (
	valueClients = 8
	valueZnodes  = 64
	valueHeapGB  = 4 // Apache's server keeps the last 500 transactions, and runs out of memory with 1 GB
)

// measureValues measures requests with large values.
func (s *suite) measureValues(ctx context.Context) error {
	text := fmt.Sprintf("Processor time of all servers for a request, and requests per second. %d clients wait for each answer, and use %d\n"+
		"znodes with random bytes. Each load runs for %v before it is measured for %v, in %d rounds that alternate.\n"+
		"Apache's servers have a heap of %d GB here, because 1 GB is too small for this load.\n\n"+
		"| servers | load | value | zkctl | Apache | ratio |\n|---|---|---|---|---|---|\n",
		valueClients, valueZnodes, s.o.warmup, s.o.duration, s.o.rounds, valueHeapGB)
	defer func(usual int) { s.heapGB = usual }(s.heapGB)
	s.heapGB = valueHeapGB
	for _, servers := range []int{1, 3} {
		for _, size := range []int{100_000, 1_000_000} {
			rows, err := s.valueRows(ctx, servers, size)
			if err != nil {
				return err
			}
			text += rows
		}
	}
	s.addSection("Large values", text)
	return nil
}

// valueRows measures one size. It starts new servers, because their logs grow by gigabytes.
func (s *suite) valueRows(ctx context.Context, servers, size int) (rows string, err error) {
	groups, err := s.start(ctx, servers, "")
	defer endAll(groups)
	if err != nil {
		return "", err
	}
	var benches []*bench.Bench
	for _, g := range groups {
		b, opened := bench.Open(ctx, bench.Config{
			Client: client.Config{Servers: g.addresses, Dial: new(net.Dialer).DialContext}, Path: "/bench",
			Connections: valueClients, Window: 1, Size: bench.Sizes{Min: size, Max: size}, Keys: valueZnodes,
			Timeout: patience, Processes: g.processes(), Keep: true,
		})
		if opened != nil {
			return "", opened
		}
		defer func() { err = errors.Join(err, b.Close(ctx)) }()
		benches = append(benches, b)
	}
	for _, kind := range []bench.Kind{bench.Get, bench.Set} {
		s.progress("%s: servers %d, values of %d bytes", kind, servers, size)
		sums, err := alternate(ctx, groups, benches, bench.Load{Kind: kind, Duration: s.o.duration, Warmup: s.o.warmup}, s.o.rounds)
		if err != nil {
			return "", err
		}
		cells := []string{"–", "–", "–"}
		for i, sum := range sums {
			cells[i] = fmt.Sprintf("%s µs (%s/s)", figure(float64(sum.CPUPerRequest().Nanoseconds())/1000), count(sum.PerSecond()))
		}
		if len(sums) > 1 {
			cells[2] = fmt.Sprintf("%.2f", sums[0].CPUPerRequest().Seconds()/sums[1].CPUPerRequest().Seconds())
		}
		rows += fmt.Sprintf("| %d | %s | %s KB | %s | %s | %s |\n", servers, kind, count(size/1000), cells[0], cells[1], cells[2])
	}
	return rows, nil
}
