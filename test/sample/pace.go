package sample

import (
	"sync/atomic"
	"time"
)

// A Pace slows down clients that write in the background, which would otherwise take most of the CPU from
// the commands under test. With all cases, they always write at full speed.
type Pace struct{ until atomic.Pointer[time.Time] }

// Hurry lets the clients write at full speed for at least d. A test calls it while it waits for their writes, so
// a fault that it causes next also meets the full load.
func (p *Pace) Hurry(d time.Duration) {
	until := time.Now().Add(d)
	if old := p.until.Load(); old == nil || old.Before(until) {
		p.until.Store(&until)
	}
}

// Next returns when to write next. At full speed, that is after the given pause.
func (p *Pace) Next(pause time.Duration) <-chan time.Time {
	if until := p.until.Load(); !All() && (until == nil || time.Now().After(*until)) {
		pause = max(pause, 100*time.Millisecond)
	}
	return time.After(pause)
}
