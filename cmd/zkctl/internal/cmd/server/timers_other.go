//go:build !linux

package server

// relaxTimers does nothing where there is no timer slack.
func relaxTimers() {}
