package server

import (
	"fmt"
	"math"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Shares of a limit, in percent. A state ends a little below its start, so that it does not change
// with every write.
const (
	lowFrom, lowUntil   = 80, 77
	fullFrom, fullUntil = 90, 88
)

// leastRest is the memory that is reserved for all but the tree, unless that is more than a quarter of the limit.
const leastRest = 64 << 20

// A memoryState compares the memory of a server with its limits. All sizes are bytes.
type memoryState struct {
	configured, cgroup, machine int64 // the limits; 0 if there is none
	cgroupFile                  string

	tree    tree.Usage
	rest    int64 // connections, watches, requests and the runtime
	refuses bool  // this server prepares the writes

	low      bool // near the lowest limit
	full     bool // at the configured limit
	pagesLow bool // near tree.MaxPaged
}

// limit returns the lowest limit, or 0.
func (m *memoryState) limit() (lowest int64) {
	for _, n := range [...]int64{m.configured, m.cgroup, m.machine} {
		if n > 0 && (lowest == 0 || n < lowest) {
			lowest = n
		}
	}
	return lowest
}

// room returns how large the tree can be within a share of a limit.
func (m *memoryState) room(limit, percent int64) int64 {
	if limit == 0 {
		return math.MaxInt64
	}
	return limit/100*percent - max(m.rest, min(leastRest, limit/4))
}

func share(reached bool, from, until int64) int64 {
	if reached {
		return until
	}
	return from
}

// treeLimit returns the size of the tree from which writes are refused.
func (m *memoryState) treeLimit() int64 {
	return m.room(m.configured, share(m.full, fullFrom, fullUntil))
}

// judge updates the states after a measurement.
func (m *memoryState) judge() {
	m.full = m.tree.Live >= m.treeLimit()
	m.low = m.tree.Live >= m.room(m.limit(), share(m.low, lowFrom, lowUntil))
	m.pagesLow = m.tree.Paged >= m.tree.MaxPaged/100*share(m.pagesLow, lowFrom, lowUntil)
}

// describe returns the text and the advice of a condition, or "" if it does not apply. The text has no current
// figures, because each new text is logged.
func (m *memoryState) describe(code condition.Code) (text, do string) {
	const (
		deleteZnodes = "delete znodes; zkctl znode du shows the largest subtrees"
		refused      = ", so writes that add to the tree are refused"
	)
	pages := fmt.Sprintf("the fixed limit of %d MiB for names and for data of up to 2 KB", m.tree.MaxPaged>>20)
	setting := fmt.Sprintf("memoryLimitInMb=%d", m.configured>>20)
	reduce := deleteZnodes
	if m.rest > m.tree.Live {
		reduce = "most of the memory is not for znodes: zkctl clients shows who has the connections and watches"
	}
	full, pagesFull := m.refuses && m.full, m.refuses && m.tree.Paged >= m.tree.MaxPaged
	switch {
	case (code == condition.MemoryFull) != (full || pagesFull):
		return "", ""
	case pagesFull:
		return "the znodes have reached " + pages + refused, deleteZnodes
	case full:
		return fmt.Sprintf("the server needs %d %% of its memory limit (%s)%s", fullFrom, setting, refused), reduce + ". Or raise memoryLimitInMb"
	case m.pagesLow:
		return "the znodes are near " + pages + ", at which writes that add to the tree are refused", deleteZnodes
	case !m.low:
		return "", ""
	case m.limit() == m.configured:
		return fmt.Sprintf("the server needs over %d %% of its memory limit (%s); from %d %% on, a leader refuses writes that add to the tree", lowFrom, setting, fullFrom),
			reduce + ". Or raise memoryLimitInMb"
	case m.limit() == m.cgroup:
		return fmt.Sprintf("the server needs over %d %% of the %d MiB that its cgroup allows (%s); the kernel kills or slows it at that limit", lowFrom, m.cgroup>>20, m.cgroupFile),
			reduce + ". Or raise the limit of the unit or container. A lower memoryLimitInMb refuses writes in time"
	}
	return fmt.Sprintf("the server needs over %d %% of the memory that the machine has left for it; the kernel kills a process when none is left", lowFrom),
		reduce + ". Or see what else uses the memory of the machine. memoryLimitInMb refuses writes in time"
}
