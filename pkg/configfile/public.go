package configfile

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/client"
)

// Public reports whether the ACLs let everybody read all znodes that a template has used in the last call of Render.
func (s *Source) Public(ctx context.Context, t *Template) (bool, error) {
	s.mu.Lock()
	paths := slices.Collect(maps.Keys(s.shown[t]))
	s.mu.Unlock()
	for batch := range slices.Chunk(paths, maxRequests) {
		acls, errs := make([][]client.ACL, len(batch)), make([]error, len(batch))
		parallel.Do(batch, len(batch), func(i int, path string) { acls[i], _, errs[i] = s.c.ACL(ctx, path) })
		for i, err := range errs {
			if err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNoAuth) {
				return false, err
			}
			if !acl.Everybody(acls[i], client.PermRead) { // also if it was deleted or closed since
				return false, nil
			}
		}
	}
	return true, nil
}
