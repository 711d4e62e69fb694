//go:build !linux

package bench

import "time"

// sleepExactly sleeps for d.
func sleepExactly(d time.Duration) { time.Sleep(d) }
