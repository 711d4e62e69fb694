package testutil

import (
	"errors"
	"testing"
	"time"
)

// A Waiter checks a condition again and again, and ends the test if it does not hold within Limit.
type Waiter struct {
	Limit time.Duration
	Pause time.Duration // between two checks
	// Next, if it is set, returns the length of each pause after the first.
	Next func(last, waited time.Duration) time.Duration
}

var errNotYet = errors.New("the condition does not hold")

// Until waits until holds returns true.
func (w Waiter) Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	w.NoError(t, what, func() error {
		if holds() {
			return nil
		}
		return errNotYet
	})
}

// NoError waits until look returns nil. A failure shows the last error.
func (w Waiter) NoError(t testing.TB, what string, look func() error) {
	t.Helper()
	for began := time.Now(); ; {
		err := look()
		if err == nil {
			return
		}
		if time.Since(began) > w.Limit {
			t.Fatalf("%s: not within %v: %v", what, w.Limit, err)
		}
		if time.Sleep(w.Pause); w.Next != nil {
			w.Pause = w.Next(w.Pause, time.Since(began))
		}
	}
}
