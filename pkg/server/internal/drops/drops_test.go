package drops

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

func TestReport(t *testing.T) {
	const epoch = 3 << 32
	large := fmt.Errorf("malformed: %w", TooLarge{1100000, 1048575})
	for name, c := range map[string]struct {
		times int // two seconds apart
		err   func(n int64) error
		want  string
	}{
		"a large write, repeated": {3, func(int64) error { return large }, "the client 10.0.0.7 sends requests of 1100000 bytes, and jute.maxbuffer allows 1048575"},
		"a large write, twice":    {2, func(int64) error { return large }, ""},
		"a later epoch":           {3, func(int64) error { return Ahead{5 << 32, epoch + 9, 3} }, "has seen zxid 0x500000000"},
		"the same epoch":          {6, func(n int64) error { return Ahead{epoch + 9000, epoch + n, 3} }, "has seen zxid 0x300002328"},
		"the server lags":         {60, func(n int64) error { return Ahead{epoch + 10*n + 5, epoch + 10*n, 3} }, ""},
		"a new epoch has begun":   {3, func(int64) error { return Ahead{epoch + 1, 2 << 32, 3} }, ""},
		"other errors":            {9, func(int64) error { return io.EOF }, ""},
	} {
		var r Record
		now, conditions := time.Now(), condition.New(nil)
		for n := range int64(c.times) {
			now = now.Add(2 * time.Second)
			r.Add(now, netip.MustParseAddr("10.0.0.7"), c.err(n))
		}
		r.Report(now, conditions)
		if got, set := conditions.Get(condition.ClientsDropped); set != (c.want != "") || !strings.Contains(got.Text, c.want) {
			t.Errorf("%s: %+v", name, got)
		}
		if r.Report(now.Add(quiet+time.Second), conditions); len(conditions.List()) > 0 {
			t.Errorf("%s: the condition stays", name)
		}
	}
}

func TestFullComesAndGoes(t *testing.T) {
	var r Record
	now, conditions := time.Now(), condition.New(nil)
	for i, step := range []struct {
		after    time.Duration
		refusals int
		want     bool
	}{
		{0, 2, false},
		{time.Second, 1, true},
		{30 * time.Second, 0, true},
		{time.Second, 0, false},
		{time.Second, 2, false}, // the count begins again
		{time.Second, 1, true},
	} {
		now = now.Add(step.after)
		for range step.refusals {
			r.Add(now, netip.Addr{}, Full("9 connections in all (maxCnxns)"))
		}
		r.Report(now, conditions)
		if got, set := conditions.Get(openfiles.Code); set != step.want || set && !strings.Contains(got.Text, "maxCnxns") {
			t.Errorf("step %d: got %+v, want a condition: %t", i, got, step.want)
		}
	}
}
