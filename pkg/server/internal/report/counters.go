package report

import (
	"cmp"
	"slices"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// maxCounters limits the sequence counters in envi.
const maxCounters = 20

// highCounters returns the sequence counters that are closest to their end, the highest first. Those that are
// hidden from the viewer have no path.
func (w *words) highCounters(v *viewer) (list []fourletter.Counter) {
	if !w.s.Pipeline.Serving() {
		return nil
	}
	w.s.Pipeline.View(func(t *tree.Tree) {
		for path, n := range t.HighCounters() {
			list = append(list, fourletter.Counter{Path: path, Next: n.StoredCVersion(), Created: n.Ctime()})
		}
	})
	slices.SortFunc(list, func(a, b fourletter.Counter) int {
		return cmp.Or(cmp.Compare(uint32(b.Next), uint32(a.Next)), cmp.Compare(a.Path, b.Path))
	})
	list = list[:min(len(list), maxCounters)]
	for i, c := range list {
		if v.hide(c.Path) {
			list[i].Path = ""
		}
	}
	return list
}
