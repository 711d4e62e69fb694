package procgroup

import (
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/recipes/process"
)

// Main is the guard's process. It returns the exit status. descriptor is the number of its connection to the caller.
func Main(descriptor string) int {
	fd, err := strconv.Atoi(descriptor)
	if err != nil || adoptOrphans() != nil {
		return 1
	}
	syscall.CloseOnExec(fd)
	conn := os.NewFile(uintptr(fd), name)
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // only ps and pkill use it
	forwardSignals()
	orders, reports := json.NewDecoder(conn), json.NewEncoder(conn)
	var first order
	if orders.Decode(&first) != nil {
		return 1
	}
	if first.Until != 0 && process.Uptime() >= first.Until {
		_ = reports.Encode(report{Errno: syscall.ETIMEDOUT})
		return 0
	}
	runtime.LockOSThread() // the kernel takes the end of this thread for the end of the parent
	pid, err := start(first)
	if err != nil {
		errno := syscall.EINVAL
		errors.As(err, &errno)
		_ = reports.Encode(report{Errno: errno})
		return 0
	}
	_ = reports.Encode(report{Pid: pid}) // enforce notices a caller that has ended
	go enforce(pid, first.Until, orders)
	for {
		var status syscall.WaitStatus
		switch child, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil); {
		case errors.Is(err, syscall.ECHILD):
			return 0
		case err == nil && child == pid:
			_ = reports.Encode(report{Status: status})
			if !status.Stopped() {
				pid = 0 // another process may get the id
			}
		}
	}
}

// forwardSignals passes the signals for the command's parent on to the caller, who decides about them.
func forwardSignals() {
	caller, signals := os.Getppid(), make(chan os.Signal, 16)
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(sig) { // the command inherits that, as from nohup
			signal.Notify(signals, sig)
		}
	}
	go func() {
		for sig := range signals {
			if os.Getppid() == caller {
				_ = syscall.Kill(caller, sig.(syscall.Signal))
			}
		}
	}()
}

// start starts the command. As with execvp(3), a file that the kernel cannot run is a script for sh.
func start(o order) (int, error) {
	attr := &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: process.EndsWithParent()}
	attr.Sys.Setpgid = true
	if o.Foreground {
		tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
		if err != nil {
			return 0, err
		}
		defer func() { _ = tty.Close() }()
		attr.Sys.Foreground, attr.Sys.Ctty = true, int(tty.Fd())
	}
	args := lists.Map(o.Args, func(a []byte) string { return string(a) })
	pid, err := syscall.ForkExec(string(o.Path), args, attr)
	if errors.Is(err, syscall.ENOEXEC) {
		return syscall.ForkExec("/bin/sh", append([]string{"sh", string(o.Path)}, args[1:]...), attr)
	}
	return pid, err
}

// enforce waits until the deadline has passed or the caller has ended. Then it kills all descendants, again and again,
// because they may start new ones meanwhile.
func enforce(group int, until time.Duration, orders *json.Decoder) {
	deadlines := make(chan time.Duration)
	go func() {
		for o := (order{}); orders.Decode(&o) == nil; {
			deadlines <- o.Until
		}
		deadlines <- 1
	}()
	for until == 0 || process.Uptime() < until {
		var check <-chan time.Time
		if until != 0 {
			check = time.After(min(until-process.Uptime(), time.Second)) // timers stand still while the machine sleeps
		}
		select {
		case until = <-deadlines:
		case <-check:
		}
	}
	go func() {
		for range deadlines { // the caller must not block
		}
	}()
	_ = syscall.Kill(-group, syscall.SIGKILL)
	for pause := time.Millisecond; ; pause = min(pause*5/4, time.Second) {
		send(readTable().below(os.Getpid()), syscall.SIGKILL)
		time.Sleep(pause)
	}
}
