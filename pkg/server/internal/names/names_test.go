package names

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLastAnswerIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache
		for _, step := range []struct {
			name   string
			takes  time.Duration
			answer []string
			err    error
			want   string
			waits  time.Duration
		}{
			{"slower than the caller", 6 * time.Second, []string{"a"}, nil, "", 5 * time.Second},
			{"slow again", 6 * time.Second, []string{"b"}, nil, "a", grace},
			{"silent", 20 * time.Second, nil, &net.DNSError{IsTimeout: true}, "b", grace},
			{"refused", 0, nil, &net.DNSError{IsTemporary: true}, "b", 0},
			{"moved", time.Millisecond, []string{"c"}, nil, "c", time.Millisecond},
			{"removed", 0, nil, &net.DNSError{IsNotFound: true}, "", 0},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			began := time.Now()
			got, err := c.get(ctx, "zk1", func(ctx context.Context, _ string) ([]string, error) {
				select {
				case <-time.After(step.takes):
					return step.answer, step.err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			})
			cancel()
			if strings.Join(got, " ") != step.want || (err == nil) != (step.want != "") || time.Since(began) != step.waits {
				t.Errorf("%s: %q, %v after %v", step.name, got, err, time.Since(began))
			}
			<-c.lookups["zk1"].done
		}
	})
}
