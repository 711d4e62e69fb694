// Package history reads what zkctl znode log would show from the files of some servers, as if the others were lost.
package history

import (
	"context"
	"io"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/past"
)

// Host returns a server that serves, and whose data directory and log directory this process can read.
func Host(name string, applied int64, dirs ...string) past.Host {
	return past.Host{Name: name, Serving: true, Applied: past.Zxid(applied), Stream: func(ctx context.Context, request []byte, w io.Writer) error {
		return past.Send(ctx, w, request, dirs...)
	}}
}

// Subsets returns all ways to choose n of the elements.
func Subsets[T any](all []T, n int) (subsets [][]T) {
	if n == 0 {
		return [][]T{nil}
	}
	for i, first := range all {
		for _, rest := range Subsets(all[i+1:], n-1) {
			subsets = append(subsets, slices.Concat([]T{first}, rest))
		}
	}
	return subsets
}

// Created returns the names of the znodes below a parent whose creation the hosts have in their history since a point.
// The zero Point means as far back as they have it without a gap.
func Created(ctx context.Context, hosts past.HostList, parent string, since past.Point) (map[string]bool, error) {
	names := make(map[string]bool)
	_, err := past.Changes(ctx, hosts, parent, true, since, past.Point{}, func(c past.Change) error {
		if c.Op == past.Create {
			names[path.Base(c.Path)] = true
		}
		return nil
	})
	return names, err
}
