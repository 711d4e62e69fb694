package server

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A server that was removed from zoo.cfg does not lead after the restart of the leader.
func TestSuccessorsAreInTheNewList(t *testing.T) {
	list := func(ids ...int64) (out []config.Server) {
		for _, id := range ids {
			out = append(out, config.Server{ID: id})
		}
		return out
	}
	for name, x := range map[string]struct {
		now, next []config.Server
		want      []zab.Sid
	}{
		"the same": {list(1, 2, 3), list(1, 2, 3), []zab.Sid{zab.None}},
		"grows":    {list(1, 2, 3), list(1, 2, 3, 4, 5), []zab.Sid{zab.None}},
		"shrinks":  {list(1, 2, 3, 4, 5), list(1, 2, 5), []zab.Sid{2, 1}},
		"moves":    {list(1, 2, 5), append(list(1, 5), config.Server{ID: 2, Addresses: []config.Address{{Host: "new"}}}), []zab.Sid{1}},
		"alone":    {list(1, 2, 5), list(5), nil},
	} {
		if got := remaining(x.now, x.next, 5); !slices.Equal(got, x.want) {
			t.Errorf("%s: %v, want %v", name, got, x.want)
		}
	}
}
