//go:build !linux

package host

// relaxTimers does nothing where there is no timer slack.
func relaxTimers() {}
