package report

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/samples"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const (
	sampleEvery = 10 * time.Second
	sampleHours = 12
)

// sampleNames are the figures of a sample, in their order.
var sampleNames = [...]string{"requests", "latency", "connections", "outstanding", "sync", "znodes", "free"} //nolint:gochecknoglobals // constant

// A Sampler keeps the figures of the last hours for the charts of the page. It reads counters that exist anyway.
type Sampler struct {
	ring *samples.Ring

	mu     sync.Mutex
	at     time.Time // of the last sample
	totals totals    // then
	row    [len(sampleNames)]float32
}

// totals are counters since the start, or since the statistics were reset.
type totals struct{ requests, latency, syncs, syncTime int64 }

// NewSampler returns a Sampler without samples.
func NewSampler() *Sampler {
	return &Sampler{ring: samples.New(int(sampleHours*time.Hour/sampleEvery), len(sampleNames))}
}

// WatchSamples takes a sample every few seconds until ctx ends.
func (s *Reporter) WatchSamples(ctx context.Context) error {
	s.Samples.begin(readTotals(s.Metrics))
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-periodic.After(sampleEvery):
			s.Sample(time.Now())
		}
	}
}

func (x *Sampler) begin(t totals) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.at, x.totals = time.Now(), t
}

func readTotals(m *metrics.Metrics) totals {
	return totals{
		requests: m.ReadLatency.Count() + m.UpdateLatency.Count(), latency: m.ReadLatency.Sum() + m.UpdateLatency.Sum(),
		syncs: m.FsyncTime.Count(), syncTime: m.FsyncTime.Sum(),
	}
}

// Sample adds a sample. A value is NaN if nothing was measured.
func (s *Reporter) Sample(now time.Time) {
	x := s.Samples
	x.mu.Lock()
	defer x.mu.Unlock()
	before, took := x.totals, now.Sub(x.at)
	x.at, x.totals = now, readTotals(s.Metrics)
	if x.totals.requests < before.requests || x.totals.syncs < before.syncs {
		before = totals{} // the statistics were reset
	}
	requests, syncs := x.totals.requests-before.requests, x.totals.syncs-before.syncs
	znodes := 0
	s.Pipeline.View(func(t *tree.Tree) { znodes = t.NodeCount() })
	x.row = [...]float32{
		float32(float64(requests) / took.Seconds()),
		average(x.totals.latency-before.latency, requests),
		float32(s.connectionCount()),
		float32(s.Pipeline.Stats().Outstanding()),
		average(x.totals.syncTime-before.syncTime, syncs),
		float32(znodes),
		s.FreeSpace(),
	}
	x.ring.Add(now, x.row[:])
}

func average(sum, count int64) float32 { return float32(float64(sum) / float64(count)) } // NaN without any

// Samples implements [page.Source].
func (p *pageSource) Samples(without int) page.Samples {
	list, total := p.s.Samples.ring.After(without)
	out := page.Samples{
		Run: p.s.Start.UnixMilli(), Seconds: int(sampleEvery.Seconds()), Hours: sampleHours, Total: total,
		Times: make([]int64, len(list)), Series: make([]page.Series, len(sampleNames)),
	}
	for i, name := range sampleNames {
		out.Series[i] = page.Series{Name: name, Values: make([]*float32, len(list))}
	}
	for i, sample := range list {
		out.Times[i] = sample.At.Unix()
		for k := range sampleNames {
			if v := &sample.Values[k]; !math.IsNaN(float64(*v)) { // JSON has none
				out.Series[k].Values[i] = v
			}
		}
	}
	return out
}
