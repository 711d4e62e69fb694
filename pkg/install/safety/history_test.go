package safety

import "testing"

// Data of another history are no copy of those that the ensemble serves.
func TestOtherHistoryIsNoCopy(t *testing.T) {
	for history, safe := range map[uint64]bool{7: true, 8: false} {
		all := []Server{{Name: "zk1", Serves: true, History: 7}, {Name: "zk2", Serves: true, Mode: "leader", History: 7}, {Name: "zk3", History: history}}
		for i := range all {
			all[i].ID, all[i].Reached, all[i].Data, all[i].Members = i+1, true, Held, []int{1, 2, 3}
		}
		for _, a := range []Answer{Check(all, Step{Kind: Delete, Servers: []string{"zk1"}}), Check(all[1:], Step{Kind: Members})} {
			if a.Safe() != safe {
				t.Errorf("zk3 has history %d: %+v", history, a)
			}
		}
	}
}
