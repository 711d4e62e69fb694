package turn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

const (
	followEvery = 250 * time.Millisecond // the output of a command is read
	redialEvery = time.Second            // a host that reboots is tried
	longestLine = 16 << 10               // of a command's output; a longer one is shown in parts
)

// runCommand starts the operator's command unless it runs, and shows its output until it ends.
func (v *visit) runCommand(ctx context.Context) error {
	fail := func(err error, do string) error {
		return &problem.Problem{Op: "run the command on", On: v.On[0].Name, Err: err, Do: do}
	}
	if v.state.PID == 0 {
		if err := v.startCommand(ctx); err != nil {
			return fail(driver.LastWords(err), "")
		}
	}
	v.busy = true
	v.Events.Note(spec.PhaseStart, v.On[0].Name, "$ "+plaintext.Of(v.Job.Run))
	if err := v.follow(ctx); err != nil {
		do := "run the same zkctl command again to continue"
		if v.state.PID != 0 {
			do += "; or end it with " + advice.On(advice.Shell(v.On[0].Servers[0]), fmt.Sprintf("kill -- -%d", v.state.PID)) + ", and run zkctl start"
		}
		return fail(fmt.Errorf("%w; the command goes on there, and ZooKeeper stays stopped", err), do)
	}
	switch v.busy = v.state.GoesDown; {
	case v.expired && v.state.Status != 0:
		return fail(fmt.Errorf("it had not ended after %s, so its process group was stopped", humanize.Duration(v.Job.RunTimeout)),
			"see "+v.host.OutputFile()+" there, and repair what it has left half done. A slow one needs a longer --run-timeout")
	case v.state.Status > 0:
		return fail(fmt.Errorf("it ended with exit status %d", v.state.Status), "read its output above, or in "+v.host.OutputFile()+" there. The next run repeats it on this host")
	case v.state.Status < 0 && v.state.Rebooted():
		return fail(errors.New("the host rebooted before the command had ended"), "leave the reboot to --reboot, and see "+v.host.OutputFile()+" there")
	case v.state.Status < 0:
		return fail(errors.New("it was killed"), "see "+v.host.OutputFile()+" there. The next run repeats it on this host")
	}
	return nil
}

// startCommand starts the operator's command. A quick reboot may end the connection or the session before the host confirms
// the start. The state of the host then tells whether the command has begun.
func (v *visit) startCommand(ctx context.Context) error {
	err := v.host.Start(context.WithoutCancel(ctx), v.Job.Run)
	if v.busy = errors.Is(err, transport.ErrConnectionLost) || signaled(err); !v.busy {
		return err
	}
	if err := v.reconnect(ctx, func() bool { return true }); err != nil {
		return err
	}
	if v.state.Busy() || v.state.Status >= 0 || v.state.Rebooted() {
		return nil
	}
	return err
}

// follow shows the output of the command, and returns when it has ended. The command may restart the network or sshd.
func (v *visit) follow(ctx context.Context) error {
	var rest []byte
	show := func(line []byte) {
		if text := strings.TrimRight(string(line), " \t"); text != "" {
			v.Events.Note(spec.PhaseStart, v.On[0].Name, "| "+plaintext.Of(strings.ReplaceAll(text, "\t", "    ")))
		}
	}
	defer func() { show(rest) }()
	for offset, began := 0, time.Now(); ; {
		state, err := v.host.State(ctx) // first, so that the output of a command that has ended is complete
		var out []byte
		if err == nil {
			v.state = state
			out, err = v.host.Output(ctx, offset)
		}
		offset, rest = offset+len(out), append(rest, out...)
		for end := bytes.IndexAny(rest, "\r\n"); end >= 0 || len(rest) > longestLine; end = bytes.IndexAny(rest, "\r\n") {
			if end < 0 || end > longestLine {
				show(rest[:longestLine])
				rest = rest[longestLine:]
			} else {
				show(rest[:end])
				rest = rest[end+1:]
			}
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			if err := v.reconnect(ctx, func() bool { return true }); err != nil {
				return err
			}
		case len(out) == 0 && state.PID == 0:
			return nil
		case state.PID != 0 && time.Since(began) > v.Job.RunTimeout:
			if err := v.endCommand(ctx); err != nil {
				return err
			}
		case len(out) == 0:
			select {
			case <-ctx.Done():
			case <-time.After(followEvery):
			}
		}
	}
}

// endCommand stops a command whose time is over.
func (v *visit) endCommand(ctx context.Context) error {
	if v.expired {
		return fmt.Errorf("it has not ended after %s, and cannot be killed", humanize.Duration(v.Job.RunTimeout))
	}
	v.expired = true
	return v.host.EndCommand(ctx, v.state.PID)
}

// awaitInhibitors waits while a program blocks the shutdown of a host that has yet to reboot.
func (v *visit) awaitInhibitors(ctx context.Context) (err error) {
	if !v.Job.Reboot || v.state.Rebooted() || v.busy {
		return nil
	}
	wait, release := v.UntilOutage(ctx)
	defer release()
	name, who := v.On[0].Name, ""
	ended := v.Ensemble.Wait(wait, v.Timeout, name, "wait until no program blocks the reboot", func() (string, bool) {
		who, err = v.host.Inhibitors(ctx)
		return who, who == "" || err != nil
	})
	if ended == nil || wait.Err() != nil {
		return cmp.Or(ended, err)
	}
	return &problem.Problem{Op: "reboot", On: name, Err: errors.New("a program inhibits the shutdown: " + plaintext.Of(who)),
		Do: "let it finish, or end it, and run the command again; --timeout sets how long zkctl waits for it"}
}

// beforeReboot waits until the host may reboot. The command may have restarted the network or sshd at its end.
func (v *visit) beforeReboot(ctx context.Context) error {
	if err := v.awaitInhibitors(ctx); !errors.Is(err, transport.ErrConnectionLost) {
		return err
	}
	if err := v.awaitReturn(ctx, func() bool { return true }); err != nil {
		return err
	}
	v.busy = v.state.GoesDown
	return v.awaitInhibitors(ctx)
}

// reboot reboots the machine, unless the command has begun that, and waits until it has another boot id. A request that was lost
// with the connection is repeated once, after the same checks as the first one.
func (v *visit) reboot(ctx context.Context) error {
	before := v.state.Boot
	for first := true; ; first = false {
		lost, err := v.requestReboot(ctx)
		if err == nil {
			err = v.awaitReturn(ctx, func() bool { return v.state.Boot != before || first && lost && !v.state.GoesDown })
		}
		if err != nil || v.state.Boot != before {
			return err
		}
		// The first request may still take effect. Each request names the boot id, so the host cannot reboot twice.
		if err := cmp.Or(v.awaitInhibitors(ctx), v.Outage()); err != nil && !errors.Is(err, transport.ErrConnectionLost) {
			return err
		}
	}
}

// requestReboot asks the host to reboot, unless it goes down already. It reports whether the connection was lost meanwhile, and
// returns an error if the host has refused.
func (v *visit) requestReboot(ctx context.Context) (lost bool, refusal error) {
	if v.busy = true; v.state.GoesDown {
		return false, nil
	}
	err := v.host.Reboot(context.WithoutCancel(ctx), v.state.Boot)
	if exit, ok := errors.AsType[*transport.ExitError](err); ok && !signaled(exit) && v.staysUp(ctx) {
		v.busy = false
		return false, &problem.Problem{Op: "reboot", On: v.On[0].Name, Err: driver.LastWords(err), Do: "try it on that host; with systemd, systemd-inhibit --list shows what may prevent it"}
	}
	return errors.Is(err, transport.ErrConnectionLost), nil
}

// signaled reports whether a signal has ended a command, as happens during a shutdown.
func signaled(err error) bool {
	exit, ok := errors.AsType[*transport.ExitError](err)
	return ok && (exit.Code < 0 || exit.Code >= 128)
}

// awaitReturn is [visit.reconnect] with the advice for a host that does not come back.
func (v *visit) awaitReturn(ctx context.Context, wanted func() bool) error {
	err := v.reconnect(ctx, wanted)
	if v.busy = err != nil; err == nil {
		return nil
	}
	do := "run the same command again when the host is back"
	if ctx.Err() == nil {
		do = "look at its console, and " + do + "; a slow one needs a longer --reboot-timeout. The remaining hosts were not touched"
	}
	return &problem.Problem{Op: "reboot", On: v.On[0].Name, Err: err, Do: do}
}

// reconnect connects to the machine until its state is as wanted, and takes its locks again. A host that shuts down may still
// accept a connection, and then fail any later step. So a failure is final only if the host stays up.
func (v *visit) reconnect(ctx context.Context, wanted func() bool) error {
	var why error
	expired := spec.Until(ctx, v.Job.RebootTimeout, redialEvery, func() bool {
		for _, m := range v.On {
			v.Locks.Held.Suspend(m.Name)
		}
		if why = v.redial(ctx, v.On[0]); why == nil {
			why = v.readState(ctx, wanted)
		}
		if why != nil {
			return errors.Is(why, transport.ErrHostKeyChanged) || errors.Is(why, transport.ErrHostKeyRevoked)
		}
		why = v.resume(ctx)
		return why == nil || v.staysUp(ctx)
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case expired != nil:
		return fmt.Errorf("it has not returned within %s: %s", humanize.Duration(v.Job.RebootTimeout), problem.Without(v.On[0].Name, why))
	}
	return why
}

// staysUp reports whether the host answers, has not rebooted since its state was read, and is not shutting down.
func (v *visit) staysUp(ctx context.Context) bool {
	now, err := v.host.State(ctx)
	return err == nil && !now.GoesDown && now.Boot == v.state.Boot
}

// resume replaces the lost connections to other machines, which may have led through this one, and takes its locks again.
func (v *visit) resume(ctx context.Context) error {
	for _, m := range v.Hosts.Reached() {
		if _, err := v.Hosts.MaintenanceOf(m).State(ctx); err != nil {
			if m == v.On[0] { // it may have rebooted, so the caller must read its state again
				return err
			}
			if err := v.redial(ctx, m); err != nil && slices.Contains(v.Hosts.Machines, m) {
				return err
			}
		}
	}
	for _, m := range v.On {
		if err := v.Locks.Held.Resume(ctx, m.Name); err != nil {
			return err
		}
	}
	return nil
}

func (v *visit) readState(ctx context.Context, wanted func() bool) error {
	state, err := v.host.State(ctx)
	if err != nil {
		return err
	}
	switch v.state = state; {
	case wanted():
		return nil
	case state.GoesDown:
		return errors.New("its shutdown is still pending; shutdown -c cancels one that is scheduled")
	}
	return errors.New("it still has the same boot id")
}

// redial replaces the connection to a machine.
func (v *visit) redial(ctx context.Context, m *gather.Machine) error {
	conn, err := v.Opts.Connect(ctx, m.Servers[0], m.Name)
	if err == nil {
		m.Host.Replace(conn)
	}
	return err
}
