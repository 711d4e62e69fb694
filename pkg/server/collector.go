package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// heap is the memory of the process, in bytes.
type heap struct {
	held      int64 // taken from the system, and not returned
	used      int64 // held without garbage and free pages; the objects are those of the last collection
	gaps      int64 // free space between objects
	allocated int64 // since the start
	cycles    int64 // collections since the start
}

func readHeap() heap {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	v := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	held := v(0) - v(1)
	return heap{held: held, used: held - v(2) - v(3) - v(4) + v(5), gaps: v(4), allocated: v(6), cycles: v(7)}
}

// A collector keeps the garbage collector within the memory limit, and lets it run when memory has become
// free. The runtime starts a collection only after new allocations, or after two minutes. Its methods are
// called once a second.
type collector struct {
	seen int64 // heap.cycles at the last check

	softLimit int64 // of the runtime
	peak      int64 // the most memory of the tree since the last collection that was started here
	allocated int64 // heap.allocated at that collection
	before    int64 // heap.allocated a second ago
	waited    int   // seconds since that collection
	again     bool
}

const (
	// leastFreed is the memory that is worth a collection.
	leastFreed = 16 << 20
	// quietBytes is what a server with little to do allocates in a second.
	quietBytes = 1 << 20
	// collectAfter is the least time between collections that are started here, in seconds.
	collectAfter = 5
)

// limit sets the soft limit of the runtime, unless the environment has one.
func (c *collector) limit(h heap, limit int64) {
	if limit == 0 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if soft := softLimit(h, limit); soft > c.softLimit || soft < c.softLimit-c.softLimit/64 {
		c.softLimit = soft
		debug.SetMemoryLimit(soft)
	}
}

// margin returns the part of a limit that is left for the program's code and the kernel's buffers.
func margin(limit int64) int64 { return max(limit/20, min(limit/5, 32<<20)) }

// softLimit always allows some garbage. Otherwise a server above its limit would do little else than collect.
func softLimit(h heap, limit int64) int64 {
	return max(limit-margin(limit), h.used+h.gaps+max(h.used/32, 8<<20))
}

// collect starts a collection if one is due.
func (c *collector) collect(h heap, treeHeld int64, low bool) {
	if c.due(h, treeHeld, low) {
		// debug.FreeOSMemory would return the pages at once, but it cannot be interrupted. The
		// runtime returns them in small steps.
		runtime.GC()
	}
}

// due reports whether the tree has shrunk, or a busy time has ended. A server that is low on memory also
// collects now and then, to notice that clients and watches have gone.
func (c *collector) due(h heap, treeHeld int64, low bool) bool {
	quiet := h.allocated-c.before < quietBytes
	c.before, c.peak = h.allocated, max(c.peak, treeHeld)
	c.waited++
	if c.again { // the runtime returns pages that were also free at the collection before
		c.again = false
		return true
	}
	shrunk := c.peak-treeHeld > max(leastFreed, treeHeld/8)
	rests := quiet && h.allocated-c.allocated > max(leastGarbage, h.used/8)
	if c.waited < collectAfter || !shrunk && !rests && (!low || c.waited < 6*collectAfter) {
		return false
	}
	c.peak, c.allocated, c.waited, c.again = treeHeld, h.allocated, 0, true
	return true
}
