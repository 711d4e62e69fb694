package server

import (
	"fmt"
	"math"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Shares of a limit, in percent. A state ends a little below its start, so that it does not change
// with every write.
const (
	lowFrom, lowUntil   = 80, 77
	fullFrom, fullUntil = 90, 88
)

const (
	// leastRest is the memory that is reserved for all but the tree, unless that is more than a quarter of the limit.
	leastRest = 64 << 20
	// smallTree is the part of the system's memory up to which a tree may always grow. If memory is short even so,
	// something else takes it, and refusing writes would only spread one host's trouble to all clients.
	smallTree = 16
)

// A memoryState compares the memory of a server with its limits. All sizes are bytes.
type memoryState struct {
	configured, cgroup, machine int64 // the limits; 0 if there is none
	cgroupFile                  string
	usual                       int64 // the machine's limit without short dips, as during a backup
	total                       int64 // all memory of the machine
	guards                      bool  // the limits of the system refuse writes, too
	inFlight                    int64 // about the most that writes on their way need
	allowance                   int64 // see allowanceFile

	tree    tree.Usage
	rest    int64 // connections, watches, requests and the runtime
	refuses bool  // this server prepares the writes

	learner      zab.Sid // of this leader's learners, the one with the lowest limit
	learnerLimit int64   // for its tree; 0 if none has one

	low      bool // near the lowest limit
	full     bool // at the limit for the tree
	pagesLow bool // near tree.MaxPaged
}

// lowest returns the lowest of the limits that are not 0, or 0.
func lowest(limits ...int64) (low int64) {
	for _, n := range limits {
		if n > 0 && (low == 0 || n < low) {
			low = n
		}
	}
	return low
}

// limit returns the lowest limit, or 0.
func (m *memoryState) limit() int64 { return lowest(m.configured, m.cgroup, m.machine) }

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

// half returns the size of a tree that fits twice into a share of the system's limits. A server has two trees while it
// gets one from its leader, and up to two while it writes a snapshot.
func (m *memoryState) half(percent int64) int64 {
	if !m.guards || m.configured > 0 || lowest(m.cgroup, m.usual) == 0 {
		return math.MaxInt64
	}
	limit := lowest(m.cgroup, m.usual)
	return max((limit/100*percent-max(m.rest, min(leastRest+m.inFlight, limit/2)))/2, m.small())
}

func (m *memoryState) small() int64 { return lowest(m.cgroup, m.total) / smallTree }

// ceiling returns the size of the tree that leaves just enough of the system's limits to go on.
func (m *memoryState) ceiling() int64 {
	limit := lowest(m.cgroup, m.machine)
	if !m.guards || limit == 0 {
		return math.MaxInt64
	}
	return max(limit-margin(limit)-m.rest, m.small())
}

// ownLimit returns the size of the tree from which this server's memory is full.
func (m *memoryState) ownLimit() int64 {
	return min(m.room(m.configured, fullFrom), max(m.half(fullFrom), m.allowance), m.ceiling())
}

// treeLimit returns the size of the tree from which writes are refused.
func (m *memoryState) treeLimit() int64 {
	limit := m.ownLimit()
	if m.learnerIsSmaller() {
		limit = m.learnerLimit
	}
	return limit / fullFrom * share(m.full, fullFrom, fullUntil)
}

func (m *memoryState) learnerIsSmaller() bool {
	return m.learnerLimit > 0 && m.learnerLimit < m.ownLimit()
}

// judge updates the states after a measurement.
func (m *memoryState) judge() {
	m.full = m.tree.Live >= m.treeLimit()
	percent := share(m.low, lowFrom, lowUntil)
	m.low = m.tree.Live >= min(m.room(m.limit(), percent), m.half(percent))
	m.pagesLow = m.tree.Paged >= m.tree.MaxPaged/100*share(m.pagesLow, lowFrom, lowUntil)
}

const deleteZnodes = "delete znodes; zkctl znode du shows the largest subtrees"

// describe returns the text and the advice of a condition, or "" if it does not apply. The text has no current
// figures, because each new text is logged.
func (m *memoryState) describe(code condition.Code) (text, do string) {
	const refused = ", so writes that add to the tree are refused"
	pages := fmt.Sprintf("the fixed limit of %d MiB for names and for data of up to 2 KB", m.tree.MaxPaged>>20)
	name, do := m.limitName()
	full, pagesFull := m.refuses && m.full, m.refuses && m.tree.Paged >= m.tree.MaxPaged
	switch {
	case (code == condition.MemoryFull) != (full || pagesFull):
		return "", ""
	case pagesFull:
		return "the znodes have reached " + pages + refused, deleteZnodes
	case full && m.learnerIsSmaller():
		return fmt.Sprintf("server %d has reached its memory limit%s", m.learner, refused), deleteZnodes + ". Or give that server more memory"
	case full:
		return "the server has reached " + name + refused, do
	case m.pagesLow:
		return "the znodes are near " + pages + ", at which writes that add to the tree are refused", deleteZnodes
	case !m.low:
		return "", ""
	case !m.guards && m.limit() != m.configured:
		return "the server is near " + name + "; the kernel kills or slows it at that limit", do
	}
	return "the server is near " + name + "; from there on, a leader refuses writes that add to the tree", do
}

// limitName describes the lowest limit, and says what to do near it.
func (m *memoryState) limitName() (name, do string) {
	if do = deleteZnodes; m.rest > m.tree.Live {
		do = "most of the memory is not for znodes: zkctl clients shows who has the connections and watches"
	}
	system := "the limit of "
	if m.guards && m.configured == 0 {
		system = "the size at which its tree fits twice into "
	}
	switch m.limit() {
	case m.configured:
		return fmt.Sprintf("its memory limit (memoryLimitInMb=%d)", m.configured>>20), do + ". Or raise memoryLimitInMb"
	case m.cgroup:
		return fmt.Sprintf("%sthe %d MiB that its cgroup allows (%s)", system, m.cgroup>>20, m.cgroupFile), do + ". Or raise the limit of the unit or container"
	}
	return system + "the memory that the machine has left for it", do + ". Or see what else uses the memory of the machine"
}
