package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/daemon"
)

// canResumeFlag makes start-foreground check whether it could take over the state with a format, instead of starting. It then
// prints its process id. Releases before 0.5.0 do not know it, and end with a usage error.
const canResumeFlag = "can-resume"

const correctThat = tryMark + "correct that; the server serves on"

// A server stays on the first thread, because exec keeps only the settings of the calling one, such as the signal for the
// death of the parent.
func init() { //nolint:gochecknoinits // only here is the thread certain
	if slices.Contains(os.Args, foregroundCommand) {
		runtime.LockOSThread()
	}
}

// A restarter is the part of a server's process that restarts it in place.
type restarter struct {
	run     string // differs after each start
	systemd bool
	unit    func() string                  // waits for [inplace.State].Unit
	resumed *inplace.State                 // nil after an ordinary start
	started chan struct{}                  // closed when the ports are open
	config  *config.Config                 // with which the server was started
	reread  func() (*config.Config, error) // returns the next one

	program   atomic.Pointer[string] // the next one; nil until a restart is asked for
	older     atomic.Bool            // it reads only the oldest format
	suspended *inplace.State         // set when the server has ended for it
}

func newRestarter(getenv func(string) string) (r *restarter, err error) {
	r = &restarter{run: strconv.FormatInt(int64(inplace.Now()), 10), systemd: getenv("NOTIFY_SOCKET") != "", started: make(chan struct{})}
	if r.resumed, err = inplace.Inherit(); r.resumed != nil {
		unit := r.resumed.Unit
		r.unit = func() string { return unit }
		tuning.Step("exec")
		return r, err
	}
	r.unit = sync.OnceValue(func() (version string) {
		if r.systemd {
			version, _ = inplace.ThisSystem().UnitVersion() // a forecast then says that it is not known
		}
		return version
	})
	return r, err
}

// holdPIDFile is [daemon.Hold] for a process that may have the file already.
func (r *restarter) holdPIDFile(path string) (*daemon.PIDFile, error) {
	if r.resumed == nil {
		return daemon.Hold(path)
	}
	return daemon.HoldAgain(path, r.resumed.PIDFile)
}

// forecast adds what only the process knows to the forecast of its server.
func (r *restarter) forecast(srv *server.Server, next *inplace.Terms) inplace.Forecast {
	f := srv.Forecast(next)
	if !r.systemd {
		f.OpenFiles, f.Groups = openFilesLimit(), ownGroups()
	} else if why := inplace.ThisSystem().Obstacle(r.unit()); why != "" {
		f.Obstacle = why
	}
	return f
}

func ownGroups() string {
	groups, _ := os.Getgroups() // it fails only on Windows
	groups = append(groups, os.Getgid())
	slices.Sort(groups)
	return fmt.Sprint(slices.Compact(groups))
}

func openFilesLimit() uint64 {
	var l syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) // it fails only for an unknown resource
	return l.Max
}

// begin makes the server end for a restart with a program. After an error, it serves on.
func (r *restarter) begin(ctx context.Context, srv *server.Server, program string) error {
	if why := r.forecast(srv, nil).Obstacle; why != "" {
		return errors.New(why)
	}
	if next, err := r.reread(); err == nil { // otherwise the next program decides
		if err := checkNext(ctx, r.config, next); err != nil {
			return err
		}
	}
	if r.systemd {
		if !sameFile(program, os.Args[0]) {
			return fmt.Errorf("its unit starts %s, and not %s", os.Args[0], program)
		}
		program = os.Args[0]
	}
	if !r.program.CompareAndSwap(nil, &program) {
		return errors.New("it is restarting already" + tryMark + "zkctl server status")
	}
	err := probe(ctx, program, inplace.Format)
	if r.older.Store(errors.Is(err, errOtherFormat)); r.older.Load() {
		err = probe(ctx, program, inplace.OldestFormat)
	}
	if err == nil {
		err = srv.Suspend(ctx)
	}
	if err != nil {
		r.program.Store(nil)
	}
	return err
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

var errOtherFormat = errors.New("the next zkctl cannot take over connections")

// probe asks a program whether it could take over, with the arguments, the environment and the sandbox of this process.
func probe(ctx context.Context, program string, format int) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	at := slices.Index(os.Args, foregroundCommand)
	if at < 0 {
		return errors.New("it is not a process of its own")
	}
	cmd := exec.CommandContext(ctx, program, slices.Insert(slices.Clone(os.Args), at+1, fmt.Sprintf("--%s=%d", canResumeFlag, format))[1:]...) //nolint:gosec // only root and the server's account can name the program
	cmd.Env, cmd.WaitDelay = nextEnvironment(), time.Second
	out, err := cmd.Output()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitCode() == cmdutil.ExitUsage:
		return errOtherFormat
	case errors.As(err, &exit):
		said := strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), "zkctl: ")
		return fmt.Errorf("the next zkctl would not start: %s%s", strings.ReplaceAll(said, "\n", "; "), correctThat)
	case err != nil:
		return err
	case strings.TrimSpace(string(out)) != strconv.Itoa(cmd.Process.Pid):
		return fmt.Errorf("%s starts the server as another process", program)
	}
	return nil
}

// answerProbe is the other side of probe.
func (o *serverOptions) answerProbe(cfg *config.Config, format int) error {
	if format < inplace.OldestFormat || format > inplace.Format {
		return cmdutil.Usagef("this zkctl takes over connections in formats %d to %d, and not %d", inplace.OldestFormat, inplace.Format, format)
	}
	if err := server.Check(cfg); err != nil {
		return err
	}
	_, err := fmt.Fprintln(o.env.Stdout, os.Getpid())
	return err
}

// nextEnvironment returns the environment of this process, without the mark of a parent that waits for its start.
func nextEnvironment() []string {
	return slices.DeleteFunc(secret.Environ(), func(v string) bool { return strings.HasPrefix(v, daemon.ReadyEnv+"=") })
}

func (r *restarter) awaitStart(ctx context.Context) error {
	select {
	case <-r.started:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// exec runs the next program. It returns nil if the process was asked to stop meanwhile.
func (r *restarter) exec(ctx context.Context, pid *daemon.PIDFile, log *slog.Logger, flushLog func()) error {
	program := *r.program.Load()
	var unread, unsent int
	for _, c := range r.suspended.Conns {
		unread, unsent = unread+len(c.Unread), unsent+len(c.Unsent)
	}
	log.Info("passing the connections on", "program", program, "connections", len(r.suspended.Conns), "unread", unread, "unsent", unsent)
	flushLog()
	signal.Reset(os.Interrupt, syscall.SIGTERM) // exec would lose one that was caught
	if ctx.Err() != nil {
		return nil
	}
	tuning.Step("close")
	if r.older.Load() {
		inplace.ListWatches(r.suspended)
	}
	r.suspended.PIDFile, r.suspended.Unit = pid.Descriptor(), r.unit()
	return r.suspended.Exec(program, slices.Concat([]string{program}, os.Args[1:]), nextEnvironment())
}
