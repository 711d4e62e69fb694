package migrate

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/pkg/client"
)

// The server is a function here, so that the test can use a simulated clock.
func TestSlowMemory(t *testing.T) {
	for delay, want := range map[time.Duration]error{time.Second: nil, time.Hour: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			slow := memory(func(ctx context.Context, _ string) (client.Stat, error) {
				select {
				case <-time.After(delay):
					return client.Stat{}, nil
				case <-ctx.Done():
					return client.Stat{}, ctx.Err()
				}
			})
			if wrong, err := slow.compare(t.Context(), 1, make([]datacopy.Znode, 5000)); wrong != "" || !errors.Is(err, want) {
				t.Errorf("with %v for each answer: %q, %v; want %v", delay, wrong, err, want)
			}
		})
	}
}
