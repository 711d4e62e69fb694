package bench

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Process is a process on this machine whose use of processors and memory is measured. Only Linux tells that of other
// processes.
type Process int

// CPU returns the processor time that the process has used.
func (p Process) CPU() (time.Duration, error) {
	if runtime.GOOS != "linux" && int(p) == os.Getpid() {
		var used unix.Rusage
		err := unix.Getrusage(unix.RUSAGE_SELF, &used)
		return time.Duration(used.Utime.Nano() + used.Stime.Nano()), err
	}
	const scheduled = 2 // the kind of clock: user and system time, as the scheduler counts it (posix-timers.h)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^int(p)<<3|scheduled), &t); err != nil {
		return 0, fmt.Errorf("processor time of process %d: %w", p, err)
	}
	return time.Duration(t.Nano()), nil
}

// Memory returns the resident memory of the process, in bytes.
func (p Process) Memory() (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p))
	if err != nil {
		return 0, fmt.Errorf("memory of process %d: %w", p, err)
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0, fmt.Errorf("memory of process %d: /proc/%d/statm has %q", p, p, text)
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize()), err
}

// usage is what processes have used.
type usage struct {
	cpu    time.Duration
	memory int64
	gone   int // processes that have ended
}

// measure adds up the usage of the processes that run. For those that have ended, it adds the last usage that was seen.
func (b *Bench) measure() usage {
	b.seenLock.Lock()
	defer b.seenLock.Unlock()
	var sum usage
	for i, p := range b.cfg.Processes {
		cpu, err1 := p.CPU()
		memory, err2 := p.Memory()
		if err1 == nil && err2 == nil {
			b.seen[i] = usage{cpu: cpu, memory: memory}
		} else {
			b.seen[i].memory, b.seen[i].gone = 0, 1
		}
		sum.cpu += b.seen[i].cpu
		sum.memory += b.seen[i].memory
		sum.gone += b.seen[i].gone
	}
	return sum
}
