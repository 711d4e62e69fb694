package safety

import "testing"

// A server with another history cannot take the place of one that leaves.
func TestOtherHistoryDoesNotCount(t *testing.T) {
	for history, safe := range map[uint64]bool{0: true, 1: true, 2: false} {
		servers := []Server{
			{Name: "a", ID: 1, Reached: true, Data: Held, History: history, Runs: true},
			{Name: "b", ID: 2, Reached: true, Data: Held, History: 1, Serves: true},
			{Name: "c", ID: 3, Reached: true, Data: Held, History: 1, Serves: true},
		}
		for _, kind := range []Kind{Remove, Replace} {
			if got := Check(servers, Step{Kind: kind, Servers: []string{"c"}}); got.Safe() != safe {
				t.Errorf("%s with history %d: %+v", kind, history, got)
			}
		}
	}
}

// A removal was interrupted after a had become the only member, and before it started.
func TestRemoveAfterTheOtherWentOn(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(a, b *Server)
		safe   bool
	}{
		"both are stopped":    {func(_, _ *Server) {}, true},
		"b waits for a":       {func(_, b *Server) { b.Runs = true }, true},
		"b serves":            {func(_, b *Server) { b.Serves = true }, false},
		"b went on too":       {func(_, b *Server) { b.Members = []int{2} }, false},
		"b has a later epoch": {func(_, b *Server) { b.Zxid = 2 << 32 }, false},
		"a still lists b":     {func(a, _ *Server) { a.Members = []int{1, 2} }, false},
		"a is empty":          {func(a, _ *Server) { a.Data = None }, false},
	} {
		a := Server{Name: "a", ID: 1, Reached: true, Data: Held, History: 2, Zxid: 1 << 32, Members: []int{1}, Alone: true}
		b := Server{Name: "b", ID: 2, Reached: true, Data: Held, History: 1, Zxid: 1 << 32, Members: []int{1, 2}}
		tc.change(&a, &b)
		if got := Check([]Server{a, b}, Step{Kind: Remove, Servers: []string{"b"}}); got.Safe() != tc.safe {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
