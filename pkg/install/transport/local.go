package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Local returns this machine as a Host with the given name. Commands run with the environment of this process, without
// the variables that alter shells and common tools. ask answers sudo's questions for [Host.Root], and may be nil. Close does nothing.
func Local(name string, ask Prompter) Host {
	e := &engine{host: name, starter: localStarter{}}
	return &machine{name: name, engine: e, store: nativeStore{}, ask: ask, close: func() error { return nil }, dial: func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}}
}

// localStarter runs scripts on this machine. Each has its own session, so that Ctrl-C on the terminal reaches only
// zkctl, and sudo cannot ask on the terminal.
type localStarter struct{}

func (localStarter) start(_ context.Context, script string, _ rank) (*process, error) {
	if runtime.GOOS != "linux" { // the scripts use /proc and the tools of Linux
		return nil, &problem.Problem{Err: fmt.Errorf("a server's host needs Linux, and this machine has %s", runtime.GOOS),
			Do: "use an inventory with Linux hosts that zkctl reaches over SSH, without connection: local"}
	}
	cmd := exec.Command("/bin/sh", "-c", script)
	cmd.Env = localEnvironment()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdin, err1 := cmd.StdinPipe()
	stdout, err2 := cmd.StdoutPipe()
	stderr, err3 := cmd.StderrPipe()
	if err := errors.Join(err1, err2, err3, cmd.Start()); err != nil {
		return nil, err
	}
	exit, gone := make(chan exitStatus, 1), make(chan struct{})
	go func() {
		// Not cmd.Wait: it would close the outputs before they are read to the end.
		state, err := cmd.Process.Wait()
		close(gone)
		status := exitStatus{err: err}
		if err == nil {
			status.code = state.ExitCode()
			if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
				status.signal = cmp.Or(strings.TrimPrefix(unix.SignalName(ws.Signal()), "SIG"), ws.Signal().String()) // as SSH names it
			}
		}
		exit <- status
	}()
	hangup := sync.OnceFunc(func() {
		if !isClosed(gone) {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails for commands under sudo, which the engine has stopped
		}
		_, _, _ = stdin.Close(), stdout.Close(), stderr.Close()
	})
	return &process{stdin: stdin, stdout: stdout, stderr: stderr, exit: exit, hangup: hangup}, nil
}
