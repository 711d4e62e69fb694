package watchquery

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// model answers a query for all servers at once, in the simplest way.
func model(q Query, servers [][]Row) (all Result) {
	counts := make(map[Row]int)
	for _, r := range slices.Concat(servers...) {
		if q.Path != "" && q.Path != "/" && r.Path != q.Path && !strings.HasPrefix(r.Path, q.Path+"/") || !strings.HasPrefix(r.Address, q.From) {
			continue
		}
		if q.Count && q.BySession {
			r = Row{Session: r.Session, Address: r.Address}
		} else if q.Count {
			r = Row{Path: r.Path}
		}
		counts[r]++
		all.Totals.Watches++
	}
	for r := range maps.Keys(counts) {
		r.Count = counts[r]
		all.Rows = append(all.Rows, r)
	}
	slices.SortFunc(all.Rows, q.compare)
	all.Totals.Rows = len(all.Rows)
	all.Rows = all.Rows[:min(len(all.Rows), cmp.Or(q.Top, len(all.Rows)))]
	return all
}

func TestQueriesAgreeWithModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		servers := make([][]Row, 1+random.IntN(3))
		for i := range servers {
			for _, p := range random.Perm(12) {
				for session := range 4 {
					if random.IntN(2) == 0 {
						path := []string{"/a/", "/ab/", "/b\t/"}[p%3] + fmt.Sprint(p)
						servers[i] = append(servers[i], Row{Path: path, Session: int64(i+127)<<56 + int64(session), Address: fmt.Sprintf("10.0.0.%d:1", session), Kind: "data"})
					}
				}
			}
		}
		q := Query{
			Path: []string{"", "/", "/a", "/a/3", "/none"}[random.IntN(5)], From: []string{"", "10.0.0.1"}[random.IntN(2)],
			Count: random.IntN(2) == 0, BySession: random.IntN(2) == 0, Top: []int{0, 1, 3, maxTop + 1}[random.IntN(4)],
		}
		var results []Result
		for _, rows := range servers {
			sent, err := Decode(q.ForEach(len(servers)).Encode())
			testutil.Must(t, err)
			var b strings.Builder
			testutil.Must(t, sent.Write(&b, slices.Values(rows)))
			r, err := Parse(b.String())
			testutil.Must(t, err)
			results = append(results, r)
			if _, err := Parse(b.String()[:random.IntN(b.Len()-1)]); err == nil {
				t.Fatal("a cut answer was accepted")
			}
		}
		if got, want := q.Merge(results), model(q, servers); !slices.Equal(got.Rows, want.Rows) || got.Totals != want.Totals {
			t.Fatalf("%+v:\n%v\nwant\n%v", q, got, want)
		}
	}
}

func TestDecodeRefuses(t *testing.T) {
	for _, text := range []string{"top=0", "top=-1", "top=99999999", "path=a", "from=x", "by=x", "count=x", "session=x", "other=1", "%"} {
		if q, err := Decode(text); err == nil {
			t.Errorf("%s: %+v", text, q)
		}
	}
}
