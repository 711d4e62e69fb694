package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
)

// A warm-up consists of passes, each of which runs all loads. The rate is steady when the last steadyPasses passes were at most
// steadyGain faster than as many before them, twice in a row.
const (
	steadyPasses = 3
	steadyGain   = 0.02
	mostPasses   = 18 // they take -most-warmup together
)

// warmCreates is the number of creates per second in a warm-up. Without a limit, a faster server would get a larger tree.
const warmCreates = 5000

// warmth tells how a warm-up went.
type warmth struct {
	Name   string // of the servers
	Took   time.Duration
	Steady bool      // false if the limit has ended it
	Rates  []float64 // of each pass: the geometric mean of its loads
}

// A job is a load with the clients that send it.
type job struct {
	as   shape
	load bench.Load
	keys int
}

// steady reports whether the rates of the passes have stopped rising. Once could be chance.
func steady(rates []float64) bool { return level(rates) && level(rates[:len(rates)-1]) }

func level(rates []float64) bool {
	if len(rates) < 2*steadyPasses {
		return false
	}
	var before, last float64
	for i, rate := range rates[len(rates)-2*steadyPasses:] {
		if i < steadyPasses {
			before += rate
		} else {
			last += rate
		}
	}
	return last <= before*(1+steadyGain)
}

// warmUp runs the jobs on one group after the other, until its rate is steady.
func (s *suite) warmUp(ctx context.Context, groups []*group, jobs []job) (all []warmth, err error) {
	for _, g := range groups {
		w, err := g.warmUp(ctx, jobs, s.o.mostWarmup/mostPasses)
		if err != nil {
			return nil, fmt.Errorf("warm up %s: %w", g.name, err)
		}
		s.progress("%s Rates: %.0f", warmText([]warmth{w}), w.Rates)
		all = append(all, w)
	}
	return all, nil
}

func (g *group) warmUp(ctx context.Context, jobs []job, pass time.Duration) (w warmth, err error) {
	var benches []*bench.Bench
	defer func() { err = errors.Join(err, closeAll(ctx, benches), g.rest(ctx)) }()
	for _, j := range jobs {
		b, err := g.open(ctx, j, false)
		if err != nil {
			return w, err
		}
		benches = append(benches, b)
	}
	for w.Name = g.name; !w.Steady && len(w.Rates) < mostPasses; w.Steady = steady(w.Rates) {
		began := time.Now()
		var logs, counted float64
		for i, j := range jobs {
			j.load.Duration = pass / time.Duration(len(jobs))
			if j.load.Kind == bench.Create {
				j.load.Rate = warmCreates
			}
			r, err := g.load(ctx, benches[i], j.load)
			if err != nil {
				return w, err
			}
			if j.load.Rate == 0 {
				logs, counted = logs+math.Log(max(r.PerSecond(), 1)), counted+1
			}
		}
		w.Took, w.Rates = w.Took+time.Since(began), append(w.Rates, math.Exp(logs/counted))
	}
	return w, nil
}

// warmText says how long warm-ups took.
func warmText(all []warmth) string {
	var texts []string
	for _, w := range all {
		text := fmt.Sprintf("%.0f s for %s", w.Took.Seconds(), w.Name)
		if !w.Steady {
			text += " (the limit; its rate was still rising)"
		}
		texts = append(texts, text)
	}
	return "The warm-up took " + strings.Join(texts, " and ") + "."
}

// Servers rest if they use less than a fifth of a processor for restStep. That is awaited for at most mostRest.
const restStep, mostRest = 50 * time.Millisecond, 3 * time.Second

// rest waits until the servers have finished what a load has started, such as a snapshot. It would slow down the next group.
func (g *group) rest(ctx context.Context) error {
	last := -restStep
	for range mostRest / restStep {
		var used time.Duration
		for _, p := range g.processes() {
			cpu, err := p.CPU()
			if err != nil {
				return err
			}
			used += cpu
		}
		if used-last < restStep/5 {
			break
		}
		last = used
		if err := sleep(ctx, restStep); err != nil {
			return err
		}
	}
	return nil
}

// load runs a load, and fails if a request failed.
func (g *group) load(ctx context.Context, b *bench.Bench, l bench.Load) (*bench.Result, error) {
	r, err := b.Run(ctx, l)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", g.name, l.Kind, err)
	}
	if len(r.Errors) > 0 {
		return nil, fmt.Errorf("%s, %s: %d requests failed: %s", g.name, l.Kind, r.Failed(), r.Errors[0].First)
	}
	return r, nil
}

// turns returns the order in which n groups are measured in some rounds. None is always the first.
func turns(n, rounds int) (all []int) {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	for range rounds {
		all = append(all, order...)
		slices.Reverse(order)
	}
	return all
}

// inTurns runs a load on all groups in turn, and returns the rounds of each.
func inTurns(ctx context.Context, groups []*group, benches []*bench.Bench, l bench.Load, rounds int) ([][]*bench.Result, error) {
	results := make([][]*bench.Result, len(groups))
	for _, i := range turns(len(groups), rounds) {
		g, part := groups[i], l
		part.Duration = max(l.Duration/time.Duration(rounds), time.Millisecond)
		if len(results[i]) > 0 {
			part.Warmup = min(l.Warmup, part.Duration/10)
		}
		r, err := g.load(ctx, benches[i], part)
		if err == nil {
			err = g.rest(ctx)
		}
		if err != nil {
			return nil, err
		}
		results[i] = append(results[i], r)
	}
	return results, nil
}

func closeAll(ctx context.Context, benches []*bench.Bench) (err error) {
	for _, b := range benches {
		err = errors.Join(err, b.Close(ctx))
	}
	return err
}
