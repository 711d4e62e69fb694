package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Limits of the finding about sequence counters. Servers report those that have used half of their numbers.
const (
	counterHigh = 70                   // percent of the numbers
	counterSoon = 180 * 24 * time.Hour // a lower counter is reported if it ends before that
)

// counters reports the znodes whose sequence numbers end soon, or have ended.
func counters(f Facts) []Finding {
	type found struct {
		fourletter.Counter
		on Server
	}
	byPath := make(map[string]found) // all servers have the same znodes, but some may lag
	for _, s := range f.Servers {
		for _, c := range s.Status.Counters {
			if uint32(c.Next) > uint32(byPath[c.Path].Next) {
				byPath[c.Path] = found{c, s}
			}
		}
	}
	var out []Finding
	for _, c := range slices.SortedFunc(maps.Values(byPath), func(a, b found) int {
		return cmp.Or(cmp.Compare(uint32(b.Next), uint32(a.Next)), cmp.Compare(a.Path, b.Path))
	}) {
		if x, ok := counterFinding(c.Counter, f.At); ok {
			if c.Path != "" {
				x.Commands = []string{"zkctl znode stat " + f.ask(c.on) + " " + shellquote.Word(c.Path)}
			}
			out = append(out, x)
		}
	}
	return out
}

func counterFinding(c fourletter.Counter, now time.Time) (x Finding, ok bool) {
	x = Finding{
		Code:   SequenceLimit,
		Advice: "let the clients use a new parent. Or stop them, and delete the znode and create it again, which starts its numbers at 0",
	}
	if c.Path == "" {
		c.Path, x.Advice = "a znode that not everybody may read", "ask the AdminServer for /commands/environment as the super user to get its path. Then "+x.Advice
	}
	if c.Path == "/" {
		x.Advice = "let the clients create their sequential znodes below another parent"
	}
	if c.Next == math.MaxInt32 || c.Next < 0 {
		x.Severity, x.What = Error, fmt.Sprintf("the sequence counter of %s has reached its limit of %d", c.Path, math.MaxInt32)
		x.Why = "new sequential children get the same or negative numbers, so creates fail, and locks and queues lose their order"
		return x, true
	}
	percent := int64(c.Next) * 100 / math.MaxInt32
	x.What = fmt.Sprintf("the sequence counter of %s is at %d, which is %d%% of its limit", c.Path, c.Next, percent)
	lived := now.Sub(time.UnixMilli(c.Created))
	if c.Created <= 0 || lived < time.Hour { // the rate is unknown
		return x, percent >= counterHigh
	}
	left := time.Duration(float64(lived) * (float64(math.MaxInt32-c.Next) / float64(c.Next)))
	x.What += fmt.Sprintf(". At its average rate so far, the numbers end in %s", humanize.Age(left))
	return x, percent >= counterHigh || left < counterSoon
}
