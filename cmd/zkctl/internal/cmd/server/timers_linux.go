package server

import (
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a sleep of the server. Go's timers are no more exact anyway.
const timerSlack = time.Millisecond

// relaxTimers sets the timer slack of all threads. While a goroutine syncs the log, Go's monitor
// thread otherwise wakes every 20 µs, which is a quarter of the processor time for a lone client's write.
// With one processor those wake-ups are needed: they let other goroutines run during the sync.
func relaxTimers() {
	if runtime.GOMAXPROCS(0) > 1 {
		_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0) // fails with cgo, which only costs time
	}
}
