// Package halfdead makes one server of an ensemble fail partly, and measures what clients notice. Its tests check the
// outcomes (make faults), and tools/bench reports the pauses. It needs root.
//
// Each server is a process in its own network namespace, so the kernel's TCP meets the lost packets.
package halfdead

import (
	"context"
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/test/testbed"
)

// A Fault is a way in which one server, the victim, fails.
type Fault struct {
	Name string
	Text string
	// Follower makes a follower the victim instead of the leader.
	Follower bool
	// Outage means that the steps leave no quorum for longer than a session lasts. The pause counts from their end.
	Outage bool
	// Brief means that the steps also end the fault.
	Brief bool

	steps  []step
	names  bool
	config string
}

// Options adds what an ensemble needs for the fault.
func (f Fault) Options(o Options) Options {
	o.names, o.config = f.names, o.config+f.config
	return o
}

type step func(ctx context.Context, e *Ensemble, victim int) error

// Faults returns all faults.
func Faults() []Fault {
	const stop, resume = syscall.SIGSTOP, syscall.SIGCONT
	cut, lossy, small := testbed.Shape{Loss: 1}, testbed.Shape{Loss: 0.15}, testbed.Shape{MTU: 1400}
	down, up := links(cut, cut), links(intact(), intact())
	return []Fault{
		{Name: "killed", Text: "the leader is killed", steps: []step{kill}},
		{Name: "power", Text: "the leader loses power", steps: []step{unplug, kill}},
		{Name: "frozen", Text: "the leader freezes", steps: []step{signal(stop)}},
		{Name: "thawed", Text: "the leader freezes for 8 s", Brief: true, steps: []step{signal(stop), wait(8), signal(resume), wait(4)}},
		{Name: "mute", Text: "packets from the leader are lost", steps: []step{links(cut, intact())}},
		{Name: "deaf", Text: "packets to the leader are lost", steps: []step{links(intact(), cut)}},
		{Name: "flapping", Text: "the leader's link is down for 4 s and up for 4 s, three times", Brief: true,
			steps: []step{down, wait(4), up, wait(4), down, wait(4), up, wait(4), down, wait(4), up}},
		{Name: "large-packets", Text: "the leader's link drops large packets", steps: []step{links(small, small)}},
		{Name: "lossy", Text: "the leader's link loses 15 % of what it sends", steps: []step{links(lossy, intact())}},
		{Name: "lossy-inbound", Text: "the leader's link loses 15 % of what it receives", steps: []step{links(intact(), lossy)}},
		{Name: "leader-disk", Text: "the leader's disk hangs", steps: []step{hangDisk}},
		{Name: "follower-disk", Text: "a follower's disk hangs", Follower: true, steps: []step{hangDisk}},
		{Name: "disk-and-election", Text: "the leader's disk hangs, and the others freeze for 14 s", Outage: true,
			steps: []step{hangDisk, wait(1), others(signal(stop)), wait(14), others(signal(resume))}},
		{Name: "name-server", Text: "the first name server is silent, and the leader restarts", names: true, Brief: true,
			steps: []step{silence(1), kill, wait(1), restart}},
		{Name: "no-dns", Text: "all name servers are silent, and the leader is killed", names: true, steps: []step{silence(2), kill}},
		{Name: "bit-flip", Text: "one bit flips in a write that a follower forwards (Apache does not notice)", Follower: true, Brief: true,
			steps: []step{links(testbed.Shape{Flip: string(make([]byte, WriteSize/4))}, intact())}},
		{Name: "descriptors", Text: "clients use up the leader's file descriptors for 12 s", Brief: true, config: "snapCount=200\npreAllocSize=512\n",
			steps: []step{useUpFiles}},
	}
}

func restart(_ context.Context, e *Ensemble, victim int) error { return e.run(victim) }

// useUpFiles opens as many sessions as the victim may have files, for long enough that it begins a new log.
func useUpFiles(ctx context.Context, e *Ensemble, victim int) error {
	const limit = 200
	if err := unix.Prlimit(e.servers[victim].cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit, Max: limit}, nil); err != nil {
		return err
	}
	flood, cancel := context.WithTimeout(ctx, 12*time.Second)
	defer cancel()
	handshake := [48]byte{3: 44, 17: 1, 31: 16} // its length, a timeout of 65 s, the password's length
	for range limit {
		if conn, err := e.net.Node(0).Dial(flood, "tcp", e.addr(victim)); err == nil { // the server may refuse it
			context.AfterFunc(flood, func() { _ = conn.Close() })
			_, _ = conn.Write(handshake[:])
		}
	}
	<-flood.Done()
	return ctx.Err()
}

func kill(_ context.Context, e *Ensemble, victim int) error { e.servers[victim].kill(); return nil }

func unplug(ctx context.Context, e *Ensemble, victim int) error { return e.net.Unplug(ctx, victim) }

func hangDisk(_ context.Context, e *Ensemble, victim int) error {
	return e.servers[victim].disk.freeze(true)
}

func signal(sig syscall.Signal) step {
	return func(_ context.Context, e *Ensemble, victim int) error {
		return e.servers[victim].cmd.Process.Signal(sig)
	}
}

func wait(seconds time.Duration) step {
	return func(ctx context.Context, _ *Ensemble, _ int) error { return sleep(ctx, seconds*time.Second) }
}

// others applies a step to all servers but the victim.
func others(do step) step {
	return func(ctx context.Context, e *Ensemble, victim int) (err error) {
		for _, sid := range e.without(victim) {
			err = errors.Join(err, do(ctx, e, sid))
		}
		return err
	}
}

// intact is a shape that loses nothing. Links that have it can all be changed at the same moment.
func intact() testbed.Shape { return testbed.Shape{MTU: 1 << 16} }

// links shapes the traffic from and to the victim. Its clients still reach it.
func links(from, to testbed.Shape) step {
	return func(ctx context.Context, e *Ensemble, victim int) error {
		return errors.Join(e.shape(ctx, victim, intact(), intact()), e.shape(ctx, victim, from, to))
	}
}

// A Result is what clients noticed of a fault.
type Result struct {
	Victim int
	// Pause is the longest time that a writer on another server went without a successful write.
	Pause time.Duration
	// Lost lists the servers whose lock holder's session expired, or was without a connection for longer than its timeout.
	Lost []int
	// Doubled lists the servers whose lock holder was still connected when its lock was free for others.
	Doubled []int
}

// Inflict causes a fault under clients, and keeps it until it has lasted for the given time and inspect, unless nil, has
// returned. It then repairs the victim, and waits until writes pass through all servers.
func (e *Ensemble) Inflict(ctx context.Context, f Fault, lasts time.Duration, inspect func(victim int)) (Result, error) {
	c, err := e.startClients(ctx)
	defer c.close()
	if err != nil {
		return Result{}, err
	}
	victim, began, err := e.Cause(ctx, f, lasts, inspect)
	if err != nil {
		return Result{}, err
	}
	if err := c.settle(ctx); err != nil {
		return Result{}, err
	}
	return c.result(victim, began), nil
}

// Cause is Inflict without clients. It returns the victim, and the time from which a pause counts.
func (e *Ensemble) Cause(ctx context.Context, f Fault, lasts time.Duration, inspect func(victim int)) (victim int, began time.Time, err error) {
	leader, err := e.awaitLeader(ctx, 0)
	if err != nil {
		return 0, began, err
	}
	victim, began = leader.sid, time.Now()
	if f.Follower {
		victim = victim%len(e.servers) + 1
	}
	for _, do := range f.steps {
		if err := do(ctx, e, victim); err != nil {
			return 0, began, err
		}
	}
	if f.Outage {
		began = time.Now()
	}
	if err := sleep(ctx, lasts-time.Since(began)); err != nil {
		return 0, began, err
	}
	if inspect != nil {
		inspect(victim)
	}
	return victim, began, e.repair(ctx, victim)
}

func (e *Ensemble) repair(ctx context.Context, victim int) error {
	s := e.servers[victim]
	if err := errors.Join(e.net.Heal(ctx), s.disk.freeze(false), silence(0)(ctx, e, victim)); err != nil {
		return err
	}
	select {
	case <-s.ended:
		return e.run(victim)
	default:
		return s.cmd.Process.Signal(syscall.SIGCONT)
	}
}
