package trees

import (
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/limit"
)

// maxImplied is the most parents that a file may leave out. A short path can imply a thousand.
const maxImplied = 1_000_000

// arrange sorts the znodes of a file, adds the missing parents, and notes the children of each.
func arrange(list []*entry) ([]*entry, error) {
	known := make(map[string]*entry, len(list)+1)
	for _, e := range list {
		if err := limit.CheckPath(e.path); err != nil {
			return nil, fmt.Errorf("%.200s: %w", e.at, err)
		}
		if other := known[e.path]; other != nil {
			return nil, fmt.Errorf("%s: %s is there already, at %s", e.at, e.path, other.at)
		}
		known[e.path] = e
	}
	listed := len(list)
	for _, e := range slices.Clone(list) {
		for p := e.path; p != "/"; {
			p = path.Dir(p)
			if known[p] != nil {
				break
			}
			known[p] = &entry{path: p, implied: true, at: e.at}
			list = append(list, known[p])
		}
		if len(list)-listed > maxImplied {
			return nil, fmt.Errorf("%.200s: too many parents are left out: the limit is %d; list them in the file", e.at, maxImplied)
		}
	}
	if known["/"] == nil {
		list = append(list, &entry{path: "/", implied: true})
		known["/"] = list[len(list)-1]
	}
	slices.SortFunc(list, func(a, b *entry) int { return compare(a.path, b.path) })
	for _, e := range list {
		if e.path != "/" {
			parent := known[path.Dir(e.path)]
			parent.kids = append(parent.kids, path.Base(e.path))
		}
	}
	for _, e := range list {
		if !e.stated {
			e.counter = guessCounter(e.kids)
		}
	}
	return list, nil
}
