package inspect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
)

// Count is the number of transactions with a property, such as a type or a path.
type Count struct {
	Name  string `json:"name"`
	Txns  int64  `json:"txns"`
	Bytes int64  `json:"bytes"` // of those transactions
}

// LogStats are statistics about the transactions that a filter selects.
type LogStats struct {
	Txns    int64     `json:"txns"`
	Bytes   int64     `json:"bytes"` // of transactions
	First   Zxid      `json:"first"`
	Last    Zxid      `json:"last"`
	From    time.Time `json:"from"` // the leaders' clocks, UTC
	To      time.Time `json:"to"`
	Seconds float64   `json:"seconds"`       // between From and To
	Rate    float64   `json:"txns_per_sec"`  // on average; 0 when no time passed
	Peak    int64     `json:"peak_per_sec"`  // transactions in the busiest second
	PeakAt  time.Time `json:"peak_at"`       // that second
	Failed  int64     `json:"failed"`        // requests that were logged as errors
	Epochs  []int64   `json:"epochs"`        // of the zxids
	Types   []Count   `json:"types"`         // most frequent first
	Paths   []Count   `json:"path_prefixes"` // most bytes first; a multi counts once for each
	Clients []Count   `json:"sessions"`      // most frequent first
	// Findings are what of the logs could not be read, and is not counted.
	Findings []Finding `json:"findings"`
}

// maxNames limits the number of separate counts. All further names count as "(others)".
const maxNames = 1 << 16

// Stats counts the transactions of log files by type, by the first depth names of the path, and by
// session. top limits the length of the last two lists (0: no limit).
func Stats(ctx context.Context, files Files, f Filter, depth, top int) (*LogStats, error) {
	s := &LogStats{Epochs: []int64{}}
	types, prefixes, sessions := counter{}, counter{}, counter{}
	second, inSecond := int64(0), int64(0)
	findings, err := Dump(ctx, files, DumpOptions{Filter: f}, func(e *Entry) error {
		s.add(e)
		types.add(e.Type, e.Bytes)
		sessions.add(e.Session.String(), e.Bytes)
		seen := map[string]bool{}
		for _, p := range e.Paths() {
			if p = Prefix(p, depth); !seen[p] {
				seen[p] = true
				prefixes.add(p, e.Bytes)
			}
		}
		if at := e.Time.Unix(); at != second {
			second, inSecond = at, 0
		}
		if inSecond++; inSecond > s.Peak {
			s.Peak, s.PeakAt = inSecond, e.Time.Truncate(time.Second)
		}
		return nil
	})
	s.Findings = findings
	byTxns := func(a, b Count) int { return cmp.Or(cmp.Compare(b.Txns, a.Txns), cmp.Compare(a.Name, b.Name)) }
	byBytes := func(a, b Count) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) }
	s.Types, s.Paths, s.Clients = types.list(byTxns, 0), prefixes.list(byBytes, top), sessions.list(byTxns, top)
	if s.Seconds = s.To.Sub(s.From).Seconds(); s.Seconds > 0 {
		s.Rate = float64(s.Txns) / s.Seconds
	}
	return s, err
}

func (s *LogStats) add(e *Entry) {
	if s.Txns == 0 {
		s.First = e.Zxid
	}
	if s.From.IsZero() || e.Time.Before(s.From) {
		s.From = e.Time
	}
	if e.Time.After(s.To) {
		s.To = e.Time
	}
	s.Txns++
	s.Bytes += int64(e.Bytes)
	s.Last = e.Zxid
	s.Epochs = lists.Add(s.Epochs, int64(e.Zxid)>>32)
	if e.Error != "" {
		s.Failed++
	}
}

// Prefix returns the first depth names of a path. With depth 0 it returns the whole path.
func Prefix(p string, depth int) string {
	if depth <= 0 || p == "/" || p == "" {
		return p
	}
	return firstNames(p, depth)
}

type counter map[string]*Count

func (c counter) add(name string, bytes int) {
	n := c[name]
	if n == nil {
		if len(c) >= maxNames {
			name = "(others)"
		}
		if n = c[name]; n == nil {
			n = &Count{Name: name}
			c[name] = n
		}
	}
	n.Txns++
	n.Bytes += int64(bytes)
}

func (c counter) list(order func(a, b Count) int, top int) []Count {
	out := make([]Count, 0, len(c))
	for n := range maps.Values(c) {
		out = append(out, *n)
	}
	slices.SortFunc(out, order)
	return firstN(out, top)
}
