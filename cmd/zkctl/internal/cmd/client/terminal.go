package client

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal is the controlling terminal of this process, if it has one. Only the processes of its foreground group can read
// from it, and get the signals of Ctrl-C and Ctrl-Z.
type terminal struct {
	file   *os.File // nil: there is none
	group  int      // of this process
	handed bool     // the command gets the foreground
}

// openTerminal decides who gets the foreground. The command gets it at once if zkctl was typed in a shell. In a pipe or a
// script, other programs may need it, so the command gets it when it reads from the terminal.
func openTerminal() *terminal {
	t := &terminal{group: syscall.Getpgrp()}
	t.file, _ = os.OpenFile("/dev/tty", os.O_RDWR, 0)
	t.handed = t.ours() && os.Getpid() == t.group && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd()))
	return t
}

func (t *terminal) close() {
	if t.file != nil {
		_ = t.file.Close()
	}
}

// ours reports whether the group of this process is in the foreground.
func (t *terminal) ours() bool { return t.file != nil && t.foreground() == t.group }

func (t *terminal) foreground() int {
	group, err := unix.IoctlGetInt(int(t.file.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return group
}

// give puts the group of the command into the foreground.
func (t *terminal) give(group int) {
	t.handed = true
	t.set(group)
}

// take returns the foreground to the group of this process, if the command had it.
func (t *terminal) take() {
	if t.handed {
		t.set(t.group)
	}
}

func (t *terminal) set(group int) {
	// Without this, the kernel stops a process in the background that changes the foreground.
	signal.Ignore(syscall.SIGTTOU)
	_ = unix.IoctlSetPointerInt(int(t.file.Fd()), unix.TIOCSPGRP, group)
	signal.Reset(syscall.SIGTTOU)
}

// interrupted reports whether Ctrl-C has ended the command. If only the command got it, the other programs of the script that
// runs zkctl get it now.
func (t *terminal) interrupted(status syscall.WaitStatus) bool {
	if !t.handed || !status.Signaled() || status.Signal() != syscall.SIGINT {
		return false
	}
	if t.group != os.Getpid() {
		t.take()
		_ = syscall.Kill(0, syscall.SIGINT)
	}
	return true
}
