//go:build !linux

package tcploss

import "syscall"

func read(syscall.Conn) counters { return counters{} }
