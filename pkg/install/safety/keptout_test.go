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
