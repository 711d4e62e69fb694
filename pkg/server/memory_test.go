package server

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const mib = 1 << 20

func TestMemoryConditions(t *testing.T) {
	usage := func(live, paged int64) tree.Usage {
		return tree.Usage{Live: live * mib, Paged: paged * mib, MaxPaged: 5000 * mib}
	}
	const limit = 1000 * mib
	for _, tt := range []struct {
		name      string
		state     memoryState
		low, full string // parts of the texts with their advice
	}{
		{"no limit", memoryState{tree: usage(4000, 0), refuses: true}, "", ""},
		{"enough", memoryState{configured: limit, tree: usage(700, 0), refuses: true}, "", ""},
		{"near the setting", memoryState{configured: limit, machine: 2 * limit, tree: usage(740, 0), refuses: true}, "memoryLimitInMb=1000", ""},
		{"a little less again", memoryState{configured: limit, tree: usage(720, 0), low: true}, "memoryLimitInMb=1000", ""},
		{"much less again", memoryState{configured: limit, tree: usage(700, 0), low: true}, "", ""},
		{"a full leader", memoryState{configured: limit, tree: usage(840, 0), refuses: true}, "", "are refused: delete znodes"},
		{"a full follower", memoryState{configured: limit, tree: usage(840, 0)}, "a leader refuses", ""},
		{"watches", memoryState{configured: limit, tree: usage(10, 0), rest: 900 * mib, refuses: true}, "", "zkctl clients"},
		{"a cgroup without the guard", memoryState{cgroup: limit, cgroupFile: "/memory.max", tree: usage(990, 0), refuses: true}, "1000 MiB that its cgroup allows (/memory.max)", ""},
		{"a cgroup below the setting", memoryState{configured: 2 * limit, cgroup: limit, tree: usage(800, 0), refuses: true}, "cgroup", ""},
		{"the machine", memoryState{cgroup: 2 * limit, machine: limit, tree: usage(800, 0), refuses: true}, "the machine", ""},
		{"a tree that fits twice", memoryState{guards: true, cgroup: limit, tree: usage(350, 0), refuses: true}, "", ""},
		{"near half of a cgroup", memoryState{guards: true, cgroup: limit, tree: usage(380, 0), refuses: true}, "fits twice into the 1000 MiB", ""},
		{"half of a cgroup", memoryState{guards: true, cgroup: limit, tree: usage(420, 0), refuses: true}, "", "raise the limit of the unit"},
		{"half of the machine", memoryState{guards: true, machine: limit, usual: limit, tree: usage(420, 0), refuses: true}, "", "the machine"},
		{"a backup takes memory", memoryState{guards: true, machine: limit / 2, usual: limit, tree: usage(300, 0), refuses: true}, "", ""},
		{"a neighbour takes all memory", memoryState{guards: true, machine: 70 * mib, usual: 70 * mib, total: limit, tree: usage(50, 0), refuses: true}, "the machine", ""},
		{"a large tree after an upgrade", memoryState{guards: true, cgroup: limit, allowance: limit, tree: usage(920, 0), refuses: true}, "cgroup", ""},
		{"that tree at the very end", memoryState{guards: true, cgroup: limit, allowance: limit, tree: usage(960, 0), refuses: true}, "", "cgroup"},
		{"a setting above half", memoryState{guards: true, configured: limit, cgroup: limit, tree: usage(700, 0), refuses: true}, "", ""},
		{"a setting above the cgroup", memoryState{guards: true, configured: 2 * limit, cgroup: limit, tree: usage(960, 0), refuses: true}, "", "cgroup"},
		{"a smaller follower", memoryState{learner: 3, learnerLimit: 100 * mib, tree: usage(100, 0), refuses: true}, "", "server 3 has reached"},
		{"near the tree's limit", memoryState{tree: usage(4500, 4000), refuses: true}, "fixed limit of 5000 MiB", ""},
		{"at the tree's limit", memoryState{tree: usage(5500, 5000), refuses: true}, "", "fixed limit of 5000 MiB"},
	} {
		tt.state.judge()
		for code, want := range map[condition.Code]string{condition.MemoryLow: tt.low, condition.MemoryFull: tt.full} {
			if text, do := tt.state.describe(code); (text == "") != (want == "") || !strings.Contains(text+": "+do, want) {
				t.Errorf("%s: %s is %q (%s), want %q", tt.name, code, text, do, want)
			}
		}
		if refused := tt.state.tree.Live >= tt.state.treeLimit(); refused != tt.state.full {
			t.Errorf("%s: full is %t, but writes are refused from %d bytes on", tt.name, tt.state.full, tt.state.treeLimit())
		}
	}
}

func TestMemorySetting(t *testing.T) {
	for value, valid := range map[string]bool{"0": true, "64": true, "4096": true, "4": false, "-1": false, "4g": false} {
		_, _, err := config.Parse("zoo.cfg", strings.NewReader("dataDir=/d\nclientPort=2181\nmemoryLimitInMb="+value))
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "a number of MiB") {
			t.Errorf("%s: %v", value, err)
		}
	}
}

func TestSoftLimit(t *testing.T) {
	if got := softLimit(heap{used: 500 * mib}, 1000*mib); got != 950*mib {
		t.Errorf("%d MiB below the limit, want 950", got/mib)
	}
	if got := softLimit(heap{used: 3200 * mib, gaps: 10 * mib}, 1000*mib); got != 3310*mib {
		t.Errorf("%d MiB above the limit, want 3310", got/mib)
	}
}

// TestCollections counts the collections that are started in two minutes.
func TestCollections(t *testing.T) {
	for _, tt := range []struct {
		name            string
		allocated, held func(second int64) int64 // MiB
		low             bool
		want            int
	}{
		{"idle", func(int64) int64 { return 1 }, func(int64) int64 { return 500 }, false, 0},
		{"busy", func(s int64) int64 { return 50 * s }, func(s int64) int64 { return 500 + s%2*20 }, false, 0},
		{"a busy time ends", func(s int64) int64 { return 50 * min(s, 20) }, func(int64) int64 { return 500 }, false, 2},
		{"the tree shrinks", func(s int64) int64 { return 50 * s }, func(s int64) int64 { return 500 - min(s/30, 1)*400 }, false, 2},
		{"low on memory", func(int64) int64 { return 1 }, func(int64) int64 { return 500 }, true, 7},
	} {
		var c collector
		got := 0
		for second := range int64(120) {
			if c.due(heap{allocated: tt.allocated(second) * mib}, tt.held(second)*mib, tt.low) {
				got++
			}
		}
		if got != tt.want {
			t.Errorf("%s: %d collections, want %d", tt.name, got, tt.want)
		}
	}
}

// gauge returns a number from mntr.
func (r *running) gauge(t *testing.T, name string) int64 {
	t.Helper()
	text, err := fourletter.Ask(t.Context(), r.address, fourletter.Mntr)
	_, rest, _ := strings.Cut(string(text), "zk_"+name+"\t")
	value, _, _ := strings.Cut(rest, "\n")
	n, bad := strconv.ParseInt(value, 10, 64)
	if err != nil || bad != nil {
		t.Fatalf("%s in mntr: %v, %v", name, err, bad)
	}
	return n
}

// TestIdleServerCompacts deletes nine of ten znodes, and then only reads the metrics.
func TestIdleServerCompacts(t *testing.T) {
	r := run(t, t.TempDir(), freePort(t), "forceSync=no\n")
	c, data := r.dial(t), make([]byte, 1000)
	for _, deletes := range []bool{false, true} {
		for batch := range 30 {
			var ops []any
			for i := range 500 {
				if path := fmt.Sprint("/", batch, "-", i); !deletes {
					ops = append(ops, &zk.CreateRequest{Path: path, Data: data, Acl: zk.WorldACL(zk.PermAll)})
				} else if i%10 != 0 {
					ops = append(ops, &zk.DeleteRequest{Path: path, Version: -1})
				}
			}
			_, err := c.Multi(ops...)
			testutil.Must(t, err)
		}
	}
	live := r.gauge(t, "tree_live_bytes")
	testutil.Waiter{Limit: patience, Pause: 50 * time.Millisecond}.Until(t, "the tree holds little more than its live bytes", func() bool {
		return r.gauge(t, "tree_held_bytes") <= live+5*mib
	})
	if moves := r.gauge(t, "tree_compaction_moves"); moves == 0 || live < 1500*1000 || r.gauge(t, "memory_held_bytes") < live {
		t.Errorf("%d moves, %d live bytes", moves, live)
	}
}
