package gather

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// slowHost answers each question with its key after a second, and notes the keys.
type slowHost struct {
	store
	mu    sync.Mutex
	asked []string
}

var errUnreadable = errors.New("unreadable")

func (h *slowHost) get(key string, file bool) string {
	return lookUp(&h.store, question{"zk1", key, file}, func(context.Context) (string, error) {
		time.Sleep(time.Second)
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.asked = append(h.asked, key); key == "bad" {
			return "partial", errUnreadable
		}
		return key, nil
	})
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name   string
		think  func(h *slowHost) string
		want   string
		err    error
		asked  []string
		rounds time.Duration
	}{
		{"independent facts share a round", func(h *slowHost) string { return h.get("a", false) + h.get("b", false) + h.get("a", false) }, "aba", nil, []string{"a", "b"}, 1},
		{"no command runs because a file is unknown", func(h *slowHost) string { return h.get(h.get("f", true)+"x", false) }, "fx", nil, []string{"f", "fx"}, 2},
		{"a refusal because of an unknown fact does not count", func(h *slowHost) string {
			if h.get("f", true) == "" {
				h.Fail(errors.New("missing"))
			}
			return ""
		}, "", nil, []string{"f"}, 1},
		{"an unreadable fact is not an empty one", func(h *slowHost) string {
			defer h.Fail(errors.New("missing"))
			return h.get("bad", true)
		}, "", errUnreadable, []string{"bad"}, 1},
		{"unless it is only tried", func(h *slowHost) string {
			if err := h.Try(func() { h.get("bad", true) }); err != nil {
				return err.Error()
			}
			return ""
		}, "unreadable", nil, []string{"bad"}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, got, began := &slowHost{}, "", time.Now()
			err := h.Decide(t.Context(), func() { got = c.think(h) })
			if slices.Sort(h.asked); got != c.want || !errors.Is(err, c.err) || !slices.Equal(h.asked, c.asked) || time.Since(began) != c.rounds*time.Second {
				t.Errorf("%s: got %q, %v after %s, and read %q", c.name, got, err, time.Since(began), h.asked)
			}
		})
	}
}
