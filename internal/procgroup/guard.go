// Package procgroup runs a command so that none of its processes outlives the caller or a deadline.
//
// The command is the child of a second zkctl process, the guard. The kernel makes the guard the parent of all orphans
// among its descendants, so they cannot leave it with setsid or a double fork. The guard kills them when the deadline
// passes or the caller dies, and exits when none is left. If the guard itself is killed, the caller inherits and kills them.
package procgroup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/recipes/process"
)

// Argument is the first argument of the guard's process. The program must then call [Main] with the second one.
const Argument = "guard-of-a-lock"

// name is that of the guard in ps. It is neither zkctl nor the command, so that pkill does not kill the guard with them.
const name = "lock-guard"

// A Command describes a program to run in a process group of its own.
type Command struct {
	Path       string
	Args, Env  []string
	Files      []*os.File // standard input, output and error
	Foreground bool       // its group gets the controlling terminal
	Deadline   time.Time  // zero: none
}

// order is a message to the guard. The first one has the command, as bytes, because JSON changes strings that are not UTF-8.
type order struct {
	Path       []byte        `json:",omitempty"`
	Args       [][]byte      `json:",omitempty"`
	Foreground bool          `json:",omitempty"`
	Until      time.Duration // see [process.Uptime]; 0: no deadline
}

// report is a message from the guard. The first one has Pid or Errno, and the others have Status.
type report struct {
	Pid    int
	Errno  syscall.Errno
	Status syscall.WaitStatus
}

// A Process is a running command.
type Process struct {
	Pid     int
	Stopped chan syscall.Signal     // gets the signal when the command was stopped
	Ended   chan syscall.WaitStatus // gets one value when the command has ended
	Gone    chan struct{}           // is closed when all its descendants have ended too

	guard int

	mu     sync.Mutex
	conn   *os.File
	killed bool
}

// guards holds the process ids of the running guards.
var guards struct {
	sync.Mutex
	pids map[int]bool
}

// Start runs a command. If the program cannot be run, the error is a [syscall.Errno].
func Start(c Command) (*Process, error) {
	guard, conn, err := startGuard(c)
	if err != nil {
		return nil, fmt.Errorf("start the process that guards the command: %w", err)
	}
	p := &Process{Stopped: make(chan syscall.Signal, 1), Ended: make(chan syscall.WaitStatus, 1), Gone: make(chan struct{}), guard: guard.Pid, conn: conn}
	born := startOf(guard.Pid)
	first := order{Path: []byte(c.Path), Foreground: c.Foreground, Until: uptimeAt(c.Deadline)}
	for _, a := range c.Args {
		first.Args = append(first.Args, []byte(a))
	}
	var r report
	reports := json.NewDecoder(conn)
	if err = json.NewEncoder(conn).Encode(first); err == nil {
		err = reports.Decode(&r)
	}
	p.Pid = r.Pid
	go p.follow(guard, born, reports)
	switch {
	case err != nil:
		<-p.Gone
		return nil, fmt.Errorf("the process that guards the command has ended: %w", err)
	case r.Errno != 0:
		<-p.Gone
		return nil, r.Errno
	}
	return p, nil
}

// startGuard starts the guard's process, and returns it with a connection to it.
func startGuard(c Command) (*os.Process, *os.File, error) {
	program, err := ownProgram()
	if err = errors.Join(err, adoptOrphans()); err != nil {
		return nil, nil, err
	}
	guards.Lock()
	defer guards.Unlock()
	// The guard inherits its end under the same number. ProcAttr.Files would replace descriptors that are for the command.
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = syscall.Close(ends[1]) }()
	syscall.CloseOnExec(ends[0])
	conn := os.NewFile(uintptr(ends[0]), name)
	attr := &os.ProcAttr{Env: c.Env, Files: c.Files, Sys: &syscall.SysProcAttr{Setpgid: true}}
	guard, err := os.StartProcess(program, []string{name, Argument, strconv.Itoa(ends[1])}, attr)
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	if guards.pids == nil {
		guards.pids = make(map[int]bool)
	}
	guards.pids[guard.Pid] = true
	return guard, conn, nil
}

func uptimeAt(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(process.Uptime()+time.Until(t), 1)
}

// follow passes on the reports of the guard until that has ended.
func (p *Process) follow(guard *os.Process, born uint64, reports *json.Decoder) {
	ended := false
	for r := (report{}); reports.Decode(&r) == nil; {
		if !r.Status.Stopped() {
			ended = true
			p.Ended <- r.Status
			continue
		}
		select {
		case p.Stopped <- r.Status.StopSignal():
		default: // the caller has yet to handle the last one
		}
	}
	if state, err := guard.Wait(); err != nil || !state.Success() {
		killInherited(born)
	}
	guards.Lock()
	delete(guards.pids, p.guard)
	guards.Unlock()
	if !ended {
		p.Ended <- syscall.WaitStatus(syscall.SIGKILL)
	}
	p.mu.Lock()
	_ = p.conn.Close()
	p.mu.Unlock()
	close(p.Gone)
}

// killInherited kills the processes that a guard has left to this one, and waits for them. They are the children that
// were started after the guard and are no guards, with their descendants.
func killInherited(born uint64) {
	for pause := time.Millisecond; ; pause = min(2*pause, time.Second) {
		guards.Lock()
		all, found := readTable(), false
		for _, child := range all[os.Getpid()] {
			if child.start >= born && !guards.pids[child.pid] {
				found = true
				send(append(all.below(child.pid), child.pid), syscall.SIGKILL)
				_, _ = syscall.Wait4(child.pid, nil, syscall.WNOHANG, nil)
			}
		}
		guards.Unlock()
		if !found {
			return
		}
		time.Sleep(pause)
	}
}

// SetDeadline changes when the guard kills all processes.
func (p *Process) SetDeadline(t time.Time) { p.tell(uptimeAt(t), false) }

// Kill kills all processes of the command.
func (p *Process) Kill() {
	p.tell(1, true)
	p.SignalAll(syscall.SIGKILL) // without waiting for the guard
}

func (p *Process) tell(until time.Duration, last bool) {
	if !p.gone() {
		_ = syscall.Kill(p.guard, syscall.SIGCONT) // a suspended guard would miss the deadline, and block the write
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.killed {
		_ = json.NewEncoder(p.conn).Encode(order{Until: until}) // follow notices a guard that has ended
	}
	p.killed = p.killed || last
}

func (p *Process) gone() bool {
	select {
	case <-p.Gone:
		return true
	default:
		return false
	}
}

// Signal sends a signal to the process group of the command.
func (p *Process) Signal(sig syscall.Signal) {
	if !p.gone() {
		_ = syscall.Kill(-p.Pid, sig)
	}
}

// SignalAll sends a signal to all processes of the command.
func (p *Process) SignalAll(sig syscall.Signal) {
	if pids := p.Left(); len(pids) > 0 {
		send(pids, sig)
	} else {
		p.Signal(sig) // the system may have no /proc
	}
}

// Left returns the ids of the command's processes that have not ended.
func (p *Process) Left() []int {
	if p.gone() {
		return nil
	}
	return readTable().below(p.guard)
}

func send(pids []int, sig syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, sig) // it may have ended, or belong to another user
	}
}
