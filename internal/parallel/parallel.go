// Package parallel works on several hosts at the same time.
package parallel

import (
	"context"
	"errors"
	"sync"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Each runs do for every host, at most limit at the same time, and joins the errors in the order of the hosts. name
// identifies a host in messages.
func Each[H comparable](ctx context.Context, limit int, hosts []H, name func(H) string, do func(context.Context, H) error) error {
	errs := make([]error, len(hosts))
	slots := make(chan struct{}, limit)
	var wg sync.WaitGroup
	for i, h := range hosts {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := ctx.Err(); err != nil {
				errs[i] = &problem.Problem{Op: "work on", On: name(h), Err: context.Cause(ctx)}
				return
			}
			errs[i] = do(ctx, h)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Map calls do for all items at the same time, and returns the results in their order.
func Map[T, R any](items []T, do func(int, T) R) []R {
	out := make([]R, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { out[i] = do(i, item) })
	}
	wg.Wait()
	return out
}
