// Package lock keeps two runs of zkctl from changing one ensemble at the same time. Each server has lock files on its
// host. A run takes all that it can reach, confirms them while it works, and checks them before each change.
package lock

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/runlock"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Names, limits and the exit status of locks.
const (
	fileName = runlock.Name
	refresh  = 10 * time.Second // interval at which the owner confirms its locks
	sureFor  = 30 * time.Second // a lock that was confirmed so recently is certainly still held; half of Stale
	Stale    = runlock.Stale    // a lock that was not confirmed for so long has no owner any more
	Grace    = 10 * time.Second // for a lock command that does not end with the run, such as the release
	IsTaken  = 17               // exit status of the scripts if the lock belongs to another run
)

// ErrLocked means that another zkctl is working on the host.
var ErrLocked = errors.New("another zkctl is working on this host")

// ErrLost means that another zkctl may have taken over the lock of this run.
var ErrLost = errors.New("this run no longer has the lock")

// note is the content of a lock file.
type note struct {
	User    string    `json:"user"`
	Host    string    `json:"host"`
	PID     int       `json:"pid"`
	Since   time.Time `json:"since"`
	Run     string    `json:"run,omitempty"` // random; no other run has it. Locks written by commit 82bbaf7 lack this field and the following ones
	Command string    `json:"command,omitempty"`
	Version string    `json:"version,omitempty"`
}

// describe returns who has the lock. active is when the run last confirmed it, or "".
func (n note) describe(active string) string {
	if n.Since.IsZero() {
		return "its lock does not name the owner" + active
	}
	text := fmt.Sprintf("%s@%s, process %d, since %s%s", n.User, n.Host, n.PID, humanize.Time(n.Since.Local()), active)
	if n.Command != "" {
		text += ", runs " + n.Command
	}
	return text
}

// A Run is the zkctl that takes the locks.
type Run struct {
	User, Host       string // where it runs
	PID              int
	Command, Version string
	Break            bool // take the locks even if another zkctl holds them
	Parallel         int  // number of hosts to work on in parallel
	Now              func() time.Time
	Logger           *slog.Logger
	// Taking and Releasing get the notes for the user.
	Taking, Releasing func(host, what string)
}

func (r Run) each(ctx context.Context, hosts []*Host, do func(context.Context, *Host) error) error {
	return parallel.Each(ctx, r.Parallel, hosts, func(m *Host) string { return m.Name }, do)
}

// A Host is a machine with servers to lock.
type Host struct {
	Name     string
	Conn     *gate.Host
	UID      int                // of the user on the connection
	Servers  []inventory.Server // all that the inventory has on it
	OnlyRead bool               // the run does not change it
	Sick     bool               // the lock beside zoo.cfg can be neither written nor taken over, so the other one must do
	Dirs     Dirs
	// RemoveEmptied removes the configuration directory of an uninstalled server, if only the lock was left in it.
	RemoveEmptied func(ctx context.Context, v inventory.Server, dir string) error

	held  []inventory.Server // servers that this run has locked
	taken []string           // the lock files of this run: see places

	confirming sync.Mutex // for suspended
	suspended  bool
}

// A Set has the lock files of a run. A run locks every server of the inventory that it can reach, also those that it
// does not change, so that two runs never stop servers of the same ensemble at the same time.
type Set struct {
	run   Run
	hosts []*Host
	note  note
	text  string // the note as JSON
	need  int    // number of locks that must stay confirmed
	stop  context.CancelFunc
	wg    sync.WaitGroup

	mu   sync.Mutex
	seen map[*Host]time.Time // when the machine's locks were last confirmed
	lost error               // set when another run had one of the locks
}

// busyLock is a lock of another run.
type busyLock struct {
	m      *Host
	v      inventory.Server
	at     place
	rest   []place // where the locks of the server are that follow
	age    time.Duration
	holder note
	text   string
	why    string // why it may be taken, if this is known from another lock of the same run
}

// CheckFree fails if another run holds a lock on the first host. It changes nothing.
func CheckFree(ctx context.Context, r Run, hosts []*Host) error {
	return r.each(ctx, hosts[:1], func(ctx context.Context, m *Host) error {
		for _, v := range m.Servers {
			at := m.places(v)[0] // enough for most runs; Take tries them all
			busy, _, err := m.lockCommand(ctx, v, at, transport.Command{Argv: transport.Script("read the lock", ReadScript, at.dir, at.name), Reads: true})
			if err == nil && busy != nil && r.takeoverReason(*busy) == "" {
				return busy.problem()
			}
		}
		return nil // errors are found by the checks, or when the lock is taken
	})
}

// Take takes the locks of all servers on the hosts, or none, and confirms them until [Set.Release] is called. Every run
// must pass the hosts in the same order: of two runs that start at the same time, one then gets all locks. servers is the
// number of servers in the inventory.
func Take(ctx context.Context, r Run, hosts []*Host, servers int) (*Set, error) {
	l := &Set{run: r, hosts: hosts, seen: make(map[*Host]time.Time), stop: func() {},
		note: note{User: r.User, Host: r.Host, PID: r.PID, Since: r.Now().UTC().Truncate(time.Second), Run: rand.Text(), Command: r.Command, Version: r.Version}}
	text, err := json.Marshal(l.note)
	if err != nil {
		return nil, err
	}
	l.text = string(text)
	if err := l.takeAll(ctx, hosts); err != nil {
		l.Release(ctx)
		return nil, err
	}
	l.need = min(majority.Of(servers), len(l.Held()))
	l.keepFresh(ctx, hosts)
	return l, nil
}

// ID returns a random text that identifies the run.
func (l *Set) ID() string { return l.note.Run }

// Held returns the names of the locked servers.
func (l *Set) Held() []string {
	held := lists.Flat(l.hosts, func(m *Host) []inventory.Server { return m.held })
	return lists.Map(held, func(v inventory.Server) string { return v.Name })
}

func (l *Set) takeAll(ctx context.Context, hosts []*Host) error {
	var stale []busyLock
	for _, some := range [][]*Host{hosts[:1], hosts[1:]} {
		busy, err := l.take(ctx, some)
		if err != nil {
			return err
		}
		for _, b := range busy {
			if l.run.takeoverReason(b) == "" {
				return b.problem()
			}
		}
		stale = append(stale, busy...)
	}
	for _, b := range stale { // only now: a run that is refused must not take a lock from another one
		if err := l.takeOverServer(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// take takes the free locks of machines, and returns the others. On each machine it stops at the first lock that another
// run keeps: if it went on, two runs could each get one and refuse the other. It skips a machine that the run only reads if the lock
// cannot be written there.
func (l *Set) take(ctx context.Context, machines []*Host) ([]busyLock, error) {
	var mu sync.Mutex
	var busy []busyLock
	err := l.run.each(ctx, machines, func(ctx context.Context, m *Host) error {
		for _, v := range m.Servers {
			other, err := l.takeServer(ctx, m, v, m.places(v))
			if err != nil && ctx.Err() == nil && m.OnlyRead {
				l.run.Taking(v.Name, "could not be locked: "+err.Error())
				continue
			}
			if err != nil {
				return err
			}
			if other == nil {
				continue
			}
			mu.Lock()
			busy = append(busy, *other)
			mu.Unlock()
			if l.run.takeoverReason(*other) == "" {
				return nil
			}
		}
		return nil
	})
	return busy, err
}

// takeServer takes the locks of a server in some places. It returns the first one that another run has.
func (l *Set) takeServer(ctx context.Context, m *Host, v inventory.Server, places []place) (*busyLock, error) {
	for i, at := range places {
		busy, err := l.try(ctx, m, v, at)
		switch {
		case err != nil && ctx.Err() == nil && at.shared: // the host has no such directory
			l.run.Logger.Debug("lock", "host", v.Name, "file", at.file(), "err", err)
		case err != nil:
			return nil, err
		case busy != nil:
			busy.rest = places[i+1:]
			return busy, nil
		}
	}
	return nil, nil
}

// try takes one lock. If another run has it, try returns that lock.
func (l *Set) try(ctx context.Context, m *Host, v inventory.Server, at place) (*busyLock, error) {
	began := l.run.Now()
	var busy *busyLock
	var out string
	var err error
	for range 3 { // the lock of another run may be just released or written
		busy, out, err = m.lockCommand(ctx, v, at, l.takeCommand(at))
		if err != nil || busy == nil || busy.text != "" {
			break
		}
	}
	if errors.As(err, new(*transport.ExitError)) {
		err = &problem.Problem{Op: "write the lock " + at.file() + " on", On: m.Name, Err: driver.LastWords(err),
			Do: "see with df -h and df -i whether that disk is full, and whether it is mounted read-only"}
	}
	if err != nil || busy != nil {
		return busy, err
	}
	m.taken = append(m.taken, at.file())
	if l.fence(m); at != m.places(v)[0] {
		return nil, nil
	}
	m.held = append(m.held, v)
	if top := strings.TrimSpace(out); top != "" {
		m.Dirs.Add(v, top)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen[m] = began
	return nil, nil
}

// fence makes a host drop the changes of this run that arrive after another run has taken the lock.
func (l *Set) fence(m *Host) { m.Conn.Fence(m.taken[len(m.taken)-1], l.note.Run) }

func (l *Set) takeCommand(at place) transport.Command {
	script := TakeScript
	if at.shared {
		script = TakeSharedScript
	}
	return transport.Command{Argv: transport.Script("take the lock", script, at.dir, at.name), Stdin: strings.NewReader(l.text + "\n")}
}

// lockCommand runs a script that prints the lock of another run, if there is one, or something else.
func (m *Host) lockCommand(ctx context.Context, v inventory.Server, at place, cmd transport.Command) (*busyLock, string, error) {
	res, err := m.Conn.RunLock(ctx, cmd)
	var exit *transport.ExitError
	if !errors.As(err, &exit) || exit.Code != IsTaken {
		return nil, string(res.Stdout), err
	}
	age, text, _ := strings.Cut(string(res.Stdout), "\n")
	seconds, _ := strconv.Atoi(strings.TrimSpace(age)) // an unknown age counts as 0
	return &busyLock{m: m, v: v, at: at, age: time.Duration(seconds) * time.Second, holder: parseLock(text), text: strings.TrimRight(text, "\n")}, "", nil
}

func parseLock(text string) note {
	var n note
	if json.Unmarshal([]byte(text), &n) != nil {
		return note{User: "unknown", Host: "unknown"}
	}
	return n
}

func (b busyLock) problem() error {
	do := "wait until it ends, or ask " + b.holder.User
	if b.holder.Since.IsZero() {
		do = "wait until it ends"
	}
	return &problem.Problem{Op: "lock", On: b.v.Name, Err: fmt.Errorf("%w: %s", ErrLocked, b.holder.describe(", last active "+b.age.String()+" ago")),
		Do: do + "; the lock of a run that has crashed expires after a minute, and --break-lock takes it at once"}
}

// takeoverReason returns why the lock of another zkctl may be taken, or "" if it may not.
func (r Run) takeoverReason(b busyLock) string {
	switch holder := b.holder; {
	case b.why != "":
		return b.why
	case r.Break:
		return "requested with --break-lock"
	case b.age > Stale:
		return fmt.Sprintf("%s@%s was not active for %s", holder.User, holder.Host, b.age)
	case holder.Host == r.Host && holder.PID > 0 && holder.PID != r.PID && !processLives(holder.PID):
		return fmt.Sprintf("process %d of %s has ended", holder.PID, holder.User)
	}
	return ""
}

// processLives reports whether a process exists on this machine.
func processLives(pid int) bool {
	err := syscall.Kill(pid, 0)
	return err == nil || errors.Is(err, syscall.EPERM)
}

// takeOverServer takes a lock from another run, and then the other locks of that server.
func (l *Set) takeOverServer(ctx context.Context, b busyLock) error {
	for {
		why := l.run.takeoverReason(b)
		if err := l.takeOver(ctx, b); err != nil {
			return err
		}
		next, err := l.takeServer(ctx, b.m, b.v, b.rest)
		if err != nil || next == nil {
			return err
		}
		if next.text == b.text {
			next.why = why
		}
		b = *next
	}
}

// takeOver takes a lock from another run.
func (l *Set) takeOver(ctx context.Context, b busyLock) error {
	for range 3 {
		why := l.run.takeoverReason(b)
		if why == "" {
			break
		}
		only := "any"
		if !l.run.Break && b.age > Stale {
			only = "stale"
		}
		if err := b.m.lockRun(ctx, "take over the lock", DropScript, []string{b.at.dir, b.at.name, b.at.name + transport.TemporaryTag + "drop", b.text, only}); err != nil {
			return err
		}
		next, err := l.try(ctx, b.m, b.v, b.at)
		if err != nil {
			return err
		}
		if next == nil {
			l.run.Taking(b.v.Name, "took over the lock "+b.at.file()+": "+why)
			return nil
		}
		b = *next
	}
	return b.problem()
}

func (m *Host) lockRun(ctx context.Context, step, script string, args []string) error {
	_, err := m.Conn.RunLock(ctx, transport.Command{Argv: transport.Script(step, script, args...)})
	return err
}

// Release releases the locks, even if the run was cancelled.
func (l *Set) Release(ctx context.Context) {
	l.stop()
	l.wg.Wait()
	cancelled := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), Grace)
	defer cancel()
	_ = l.run.each(ctx, l.hosts, func(ctx context.Context, m *Host) error { // failures are reported here
		if len(m.taken) == 0 && !cancelled {
			return nil
		}
		m.Conn.Fence("", "")
		args := append([]string{l.note.Run}, m.Files()...) // with a lock that was taken when the run was cancelled
		if err := m.lockRun(ctx, "release the lock", FreeScript, args); errors.Is(err, transport.ErrConnectionLost) {
			l.run.Releasing(m.Name, "the lock could not be removed without a connection, and expires after a minute")
		} else if err != nil {
			l.run.Releasing(m.Name, "the lock could not be removed and expires after a minute: "+problem.Without(m.Name, err))
		} else if err := m.removeLockDirs(ctx); err != nil {
			l.run.Logger.Debug("remove the directory of the lock", "host", m.Name, "err", err)
		}
		m.held, m.taken = nil, nil
		return nil
	})
}
