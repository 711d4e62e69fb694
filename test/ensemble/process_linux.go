package ensemble

import "syscall"

// endsWithTest makes the kernel kill a server when the test's process ends.
//
// The server gets a session of its own, like a daemon. Linux shares the CPU between sessions first (autogroup),
// so servers that share one with busy tests can wait for longer than syncLimit.
func endsWithTest() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
}
