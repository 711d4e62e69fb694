package names

import (
	"context"
	"errors"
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

func TestNamesMustResolveToTheAddress(t *testing.T) {
	addresses := func(_ context.Context, name string) ([]string, error) {
		switch name {
		case "own.":
			return []string{"2001:db8::1", "::ffff:192.0.2.1"}, nil
		case "other.":
			return []string{"192.0.2.2"}, nil
		}
		return nil, &net.DNSError{IsNotFound: name == "unknown.", IsTimeout: name == "silent."}
	}
	for _, c := range []struct {
		claimed, want string
		gone, silent  bool // the cache drops its former answer, or keeps it
	}{
		{claimed: "other. own. unknown.", want: "own."},
		{claimed: "other. unknown.", gone: true},
		{claimed: "silent. own.", want: "own.", silent: true},
	} {
		claim := func(context.Context, string) ([]string, error) { return strings.Fields(c.claimed), nil }
		got, err := confirm(t.Context(), "192.0.2.1", claim, addresses)
		dns := &net.DNSError{}
		errors.As(err, &dns)
		if strings.Join(got, " ") != c.want || dns.IsNotFound != c.gone || dns.IsTimeout != c.silent {
			t.Errorf("%s: got %q, %#v", c.claimed, got, err)
		}
	}
}
