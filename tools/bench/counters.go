package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/pkg/bench"
)

// callEvent has the number of the kernel's trace point for system calls.
const callEvent = "/sys/kernel/tracing/events/raw_syscalls/sys_enter/id"

// callCounters counts the system calls of threads, with a file descriptor for each.
type callCounters []int

// countCalls begins to count the system calls of processes. That needs root and tracefs; without them there are no counters.
func countCalls(processes []bench.Process) (c callCounters) {
	text, _ := os.ReadFile(callEvent)
	event, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return nil
	}
	attr := unix.PerfEventAttr{Type: unix.PERF_TYPE_TRACEPOINT, Config: event, Bits: unix.PerfBitInherit}
	attr.Size = uint32(unsafe.Sizeof(attr))
	for _, p := range processes {
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", p)) // the load notices a server that has ended
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			if fd, err := unix.PerfEventOpen(&attr, id, -1, -1, unix.PERF_FLAG_FD_CLOEXEC); err == nil {
				c = append(c, fd)
			} else if !errors.Is(err, unix.ESRCH) { // a thread may have ended
				c.close()
				return nil
			}
		}
	}
	return c
}

func (c callCounters) sum() (n int64, err error) {
	var b [8]byte
	for _, fd := range c {
		if _, err := unix.Read(fd, b[:]); err != nil {
			return 0, fmt.Errorf("read a counter of system calls: %w", err)
		}
		n += int64(binary.NativeEndian.Uint64(b[:]))
	}
	return n, nil
}

func (c callCounters) close() {
	for _, fd := range c {
		_ = unix.Close(fd)
	}
}

// work returns the system calls and the context switches of all servers so far.
func (g *group) work(c callCounters) (calls, switched int64, err error) {
	calls, err = c.sum()
	for _, p := range g.processes() {
		n, failed := switches(p)
		switched, err = switched+n, errors.Join(err, failed)
	}
	return calls, switched, err
}

// countWork returns the system calls and the context switches of all servers for a request. It has a run of its own, because the
// counting slows down system calls.
func (g *group) countWork(ctx context.Context, b *bench.Bench, l bench.Load) (calls, switched float64, err error) {
	c := countCalls(g.processes())
	defer c.close()
	callsBefore, switchedBefore, err1 := g.work(c)
	r, err2 := g.load(ctx, b, l)
	callsAfter, switchedAfter, err3 := g.work(c)
	if err := errors.Join(err1, err2, err3); err != nil {
		return 0, 0, err
	}
	n := requestsOf(r)
	return float64(callsAfter-callsBefore) / n, float64(max(switchedAfter-switchedBefore, 0)) / n, g.rest(ctx)
}

// requestsOf returns how many requests a load without a warm-up has sent. The first ones leave before it begins to count.
func requestsOf(r *bench.Result) float64 {
	return float64(r.Latency.Count()) + float64(r.Connections*r.Window)
}
