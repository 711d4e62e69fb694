package bench

import (
	"syscall"
	"time"
)

// sleepExactly sleeps for at most d. time.Sleep would wake up to a millisecond late.
func sleepExactly(d time.Duration) {
	t := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&t, nil) // a signal may end it early
}
