// Package parallel does several things at the same time, such as the work on all hosts.
package parallel

import (
	"context"
	"errors"
	"sync"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Do calls do for all items, at most limit (at least one) at the same time.
func Do[T any](items []T, limit int, do func(int, T)) {
	slots := make(chan struct{}, max(limit, 1))
	var wg sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			do(i, item)
		})
	}
	wg.Wait()
}

// Each runs do for every host, at most limit at the same time, and joins the errors in the order of the hosts. name
// identifies a host in messages.
func Each[H comparable](ctx context.Context, limit int, hosts []H, name func(H) string, do func(context.Context, H) error) error {
	errs := make([]error, len(hosts))
	Do(hosts, limit, func(i int, h H) {
		if err := ctx.Err(); err != nil {
			errs[i] = &problem.Problem{Op: "work on", On: name(h), Err: context.Cause(ctx)}
			return
		}
		errs[i] = do(ctx, h)
	})
	return errors.Join(errs...)
}

// Map calls do for all items at the same time, and returns the results in their order.
func Map[T, R any](items []T, do func(int, T) R) []R {
	out := make([]R, len(items))
	Do(items, len(items), func(i int, item T) { out[i] = do(i, item) })
	return out
}

// Await returns the result of a call that cannot be interrupted, or the cause if ctx ends first. The call then goes on.
func Await[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
