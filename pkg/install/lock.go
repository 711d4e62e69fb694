package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	lockName    = ".zkctl.lock"
	lockRefresh = 10 * time.Second // interval at which the owner confirms its locks
	lockSure    = 30 * time.Second // a lock that was confirmed so recently is certainly still held; half of lockStale
	lockStale   = time.Minute      // a lock that was not confirmed for so long has no owner any more
	lockGrace   = 10 * time.Second // for a lock command that does not end with the run, such as the release
	lockIsTaken = 17               // exit status of the scripts if the lock belongs to another run
)

// ErrLocked means that another zkctl is working on the host.
var ErrLocked = errors.New("another zkctl is working on this host")

// ErrLockLost means that another zkctl may have taken over the lock of this run.
var ErrLockLost = errors.New("this run no longer has the lock")

// lockNote is the content of a lock file.
type lockNote struct {
	User    string    `json:"user"`
	Host    string    `json:"host"`
	PID     int       `json:"pid"`
	Since   time.Time `json:"since"`
	Run     string    `json:"run,omitempty"` // random; no other run has it. Locks written by commit 82bbaf7 lack this field and the following ones
	Command string    `json:"command,omitempty"`
	Version string    `json:"version,omitempty"`
}

// describe returns who has the lock. active is when the run last confirmed it, or "".
func (n lockNote) describe(active string) string {
	if n.Since.IsZero() {
		return "its lock does not name the owner" + active
	}
	text := fmt.Sprintf("%s@%s, process %d, since %s%s", n.User, n.Host, n.PID, n.Since.Local().Format(time.DateTime), active)
	if n.Command != "" {
		text += ", runs " + n.Command
	}
	return text
}

// takeLock creates the lock file (noclobber means O_EXCL), and prints the topmost directory that it created for it. If
// the file exists, it prints its age in seconds and its content. It reads the content first: if the connection breaks
// before it arrives, no lock remains.
const takeLock = `text=$(cat) && [ -n "$text" ] || { echo "the connection broke" >&2; exit 1; }
d=$1 top=; while [ ! -e "$d" ]; do top=$d; d=$(dirname -- "$d"); done
mkdir -p -- "$1" && cd -- "$1" || exit 1
( set -C; : >"$2" ) 2>/dev/null && { printf '%s\n' "$text" >>"$2" && echo "$top" && exit 0; rm -f "$2"; exit 1; }
[ -e "$2" ] || [ -w . ] || { echo "cannot write $1/$2" >&2; exit 1; }
` + printLock

// readLock prints the age and the content of a lock file like takeLock, and changes nothing.
const readLock = `cd -- "$1" 2>/dev/null && [ -e "$2" ] || exit 0
` + printLock

// printLock prints nothing but an age if the lock was just released, or is just being written.
const printLock = `now=$(date +%s); at=$(stat -c %Y "$2" 2>/dev/null) || at=$now
echo $((now - at)); cat "$2" 2>/dev/null; exit 17`

// dropLock removes the lock of another run if it still has the content $4, and with $5=stale only if it is older than a
// minute. The directory $3 ensures that only one run does so at a time: otherwise the second one could remove the new
// lock of the first. If the owner comes back at this moment, it gets its lock back.
const dropLock = `cd -- "$1" || exit 0
old() { at=$(stat -c %Y "$1" 2>/dev/null) && [ $(( $(date +%s) - $at )) -gt 60 ]; }
mkdir "$3" 2>/dev/null || { old "$3" && rmdir "$3"; exit 0; }
if [ "$(cat "$2")" = "$4" ] && { [ "$5" != stale ] || old "$2"; }; then
  mv -f -- "$2" "$3/lock"
  [ "$5" != stale ] || old "$3/lock" || ln -- "$3/lock" "$2"
  rm -f -- "$3/lock"
fi 2>/dev/null
rmdir "$3"`

// keepLock updates the time of lock files, and checks that they still belong to the run $1. In this order, a lock that
// is found cannot be taken over as a stale one afterwards.
const keepLock = `run=$1; shift
touch -c -- "$@" || exit 1
for f; do grep -qF -- "$run" "$f" 2>/dev/null || { cat "$f" 2>/dev/null; exit 17; }; done`

// freeLock removes lock files that belong to the run $1.
const freeLock = `run=$1; shift
for f; do if grep -qF -- "$run" "$f" 2>/dev/null; then rm -f -- "$f" || exit 1; fi; done`

// locks are the lock files of a run. A run locks every server of the inventory that it can reach, also those that it
// does not change, so that two runs never stop servers of the same ensemble at the same time.
type locks struct {
	s    *Session
	note lockNote
	text string // the note as JSON
	need int    // number of locks that must stay confirmed
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu   sync.Mutex
	seen map[*machine]time.Time // when the machine's locks were last confirmed
	lost error                  // set when another run had one of the locks
}

// busyLock is a lock of another run.
type busyLock struct {
	m      *machine
	v      inventory.Server
	at     lockPlace
	rest   []lockPlace // where the locks of the server are that follow
	age    time.Duration
	holder lockNote
	text   string
	why    string // why it may be taken, if this is known from another lock of the same run
}

// lockForRun takes the locks if the session has to hold them from its first plan on.
func (s *Session) lockForRun(ctx context.Context) error {
	if !s.opts.Lock || s.locks != nil {
		return nil
	}
	return s.lockAll(ctx)
}

// checkLocked fails if another run holds a lock, so that the user learns it before the checks. It changes nothing.
func (s *Session) checkLocked(ctx context.Context) error {
	if !s.opts.Lock || s.locks != nil {
		return nil
	}
	return s.each(ctx, s.connected()[:1], func(ctx context.Context, m *machine) error {
		for _, v := range s.serversOn(m) {
			at := m.lockPlaces(v)[0] // enough for most runs; the plan tries them all
			busy, _, err := m.lockCommand(ctx, v, at, transport.Command{Argv: []string{"/bin/sh", "-c", readLock, "sh", at.dir, at.name}, Reads: true})
			if err == nil && busy != nil && s.takeoverReason(*busy) == "" {
				return busy.problem()
			}
		}
		return nil // errors are found by the checks, or when the lock is taken
	})
}

// connected returns all machines with a connection, in an order that is the same for every run. Of two runs that start
// at the same time, one therefore gets all locks.
func (s *Session) connected() []*machine {
	all := append(slices.Clone(s.machines), s.others...)
	slices.SortStableFunc(all, func(a, b *machine) int { return cmp.Compare(a.servers[0].Machine(), b.servers[0].Machine()) })
	return all
}

// serversOn returns the servers of the inventory on a machine, chosen or not.
func (s *Session) serversOn(m *machine) []inventory.Server {
	return slices.DeleteFunc(slices.Clone(s.servers), func(v inventory.Server) bool { return v.Machine() != m.servers[0].Machine() })
}

// lockAll takes the locks of all servers on connected machines, or none, and confirms them until unlockAll is called.
func (s *Session) lockAll(ctx context.Context) (err error) {
	o := s.opts.Owner
	l := &locks{s: s, seen: make(map[*machine]time.Time), stop: func() {},
		note: lockNote{User: o.User, Host: o.Host, PID: o.PID, Since: s.events.now().UTC().Truncate(time.Second), Run: rand.Text(), Command: s.opts.Command, Version: s.opts.Version}}
	text, err := json.Marshal(l.note)
	if err != nil {
		return err
	}
	s.locks, l.text = l, string(text)
	defer func() {
		if err != nil {
			s.unlockAll(ctx)
		}
	}()
	machines := s.connected()
	var stale []busyLock
	for _, some := range [][]*machine{machines[:1], machines[1:]} { // see connected
		busy, err := l.take(ctx, some)
		if err != nil {
			return err
		}
		for _, b := range busy {
			if s.takeoverReason(b) == "" {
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
	held := 0
	for _, m := range machines {
		held += len(m.held)
	}
	l.need = min(len(s.servers)/2+1, held)
	l.keepFresh(ctx, machines)
	return nil
}

// take takes the free locks of machines, and returns the others. On each machine it stops at the first lock that another
// run keeps: if it went on, two runs could each get one and refuse the other. It skips a machine that the run only reads if the lock
// cannot be written there.
func (l *locks) take(ctx context.Context, machines []*machine) ([]busyLock, error) {
	var mu sync.Mutex
	var busy []busyLock
	err := l.s.each(ctx, machines, func(ctx context.Context, m *machine) error {
		for _, v := range l.s.serversOn(m) {
			other, err := l.takeServer(ctx, m, v, m.lockPlaces(v))
			if err != nil && ctx.Err() == nil && slices.Contains(l.s.others, m) {
				l.s.events.report(Event{Phase: PhasePlan, Host: v.Name, Kind: Note, What: "could not be locked: " + err.Error()})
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
			if l.s.takeoverReason(*other) == "" {
				return nil
			}
		}
		return nil
	})
	return busy, err
}

// takeServer takes the locks of a server in some places. It returns the first one that another run has.
func (l *locks) takeServer(ctx context.Context, m *machine, v inventory.Server, places []lockPlace) (*busyLock, error) {
	for i, at := range places {
		busy, err := l.try(ctx, m, v, at)
		switch {
		case err != nil && ctx.Err() == nil && at.shared: // the host has no such directory
			l.s.opts.Logger.Debug("lock", "host", v.Name, "file", at.file(), "err", err)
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
func (l *locks) try(ctx context.Context, m *machine, v inventory.Server, at lockPlace) (*busyLock, error) {
	began := l.s.events.now()
	script := takeLock
	if at.shared {
		script = takeSharedLock
	}
	var busy *busyLock
	var out string
	var err error
	for range 3 { // the lock of another run may be just released or written
		busy, out, err = m.lockCommand(ctx, v, at, transport.Command{
			Argv:  []string{"/bin/sh", "-c", script, "sh", at.dir, at.name},
			Stdin: strings.NewReader(l.text + "\n"),
		})
		if err != nil || busy == nil || busy.text != "" {
			break
		}
	}
	if err != nil || busy != nil {
		return busy, err
	}
	if at.shared {
		m.shared = append(m.shared, at.file())
		return nil, nil
	}
	m.held = append(m.held, v)
	if top := strings.TrimSpace(out); top != "" {
		m.keepOnlyForLock(v, top)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen[m] = began
	return nil, nil
}

// lockCommand runs a script that prints the lock of another run, if there is one, or something else.
func (m *machine) lockCommand(ctx context.Context, v inventory.Server, at lockPlace, cmd transport.Command) (*busyLock, string, error) {
	res, err := m.host.RunLock(ctx, cmd)
	var exit *transport.ExitError
	if !errors.As(err, &exit) || exit.Code != lockIsTaken {
		return nil, string(res.Stdout), err
	}
	age, text, _ := strings.Cut(string(res.Stdout), "\n")
	seconds, err := strconv.Atoi(strings.TrimSpace(age))
	if err != nil {
		seconds = 0
	}
	return &busyLock{m: m, v: v, at: at, age: time.Duration(seconds) * time.Second, holder: parseLock(text), text: strings.TrimRight(text, "\n")}, "", nil
}

func parseLock(text string) lockNote {
	var n lockNote
	if json.Unmarshal([]byte(text), &n) != nil {
		return lockNote{User: "unknown", Host: "unknown"}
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
func (s *Session) takeoverReason(b busyLock) string {
	switch holder := b.holder; {
	case b.why != "":
		return b.why
	case s.opts.BreakLock:
		return "requested with --break-lock"
	case b.age > lockStale:
		return fmt.Sprintf("%s@%s was not active for %s", holder.User, holder.Host, b.age)
	case holder.Host == s.opts.Owner.Host && holder.PID > 0 && holder.PID != s.opts.Owner.PID && !processLives(holder.PID):
		return fmt.Sprintf("process %d of %s has ended", holder.PID, holder.User)
	}
	return ""
}

// takeOverServer takes a lock from another run, and then the other locks of that server.
func (l *locks) takeOverServer(ctx context.Context, b busyLock) error {
	for {
		why := l.s.takeoverReason(b)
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
func (l *locks) takeOver(ctx context.Context, b busyLock) error {
	for range 3 {
		why := l.s.takeoverReason(b)
		if why == "" {
			break
		}
		only := "any"
		if !l.s.opts.BreakLock && b.age > lockStale {
			only = "stale"
		}
		if err := b.m.lockRun(ctx, dropLock, b.at.dir, b.at.name, b.at.name+transport.TemporaryTag+"drop", b.text, only); err != nil {
			return err
		}
		next, err := l.try(ctx, b.m, b.v, b.at)
		if err != nil {
			return err
		}
		if next == nil {
			l.s.events.report(Event{Phase: PhasePlan, Host: b.v.Name, Kind: Note, What: "took over the lock " + b.at.file() + ": " + why})
			return nil
		}
		b = *next
	}
	return b.problem()
}

func (m *machine) lockRun(ctx context.Context, script string, args ...string) error {
	_, err := m.host.RunLock(ctx, transport.Command{Argv: append([]string{"/bin/sh", "-c", script, "sh"}, args...)})
	return err
}

// unlockAll releases the locks, even if the run was cancelled.
func (s *Session) unlockAll(ctx context.Context) {
	l := s.locks
	if l == nil {
		return
	}
	s.locks = nil
	l.stop()
	l.wg.Wait()
	cancelled := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
	defer cancel()
	_ = s.each(ctx, s.connected(), func(ctx context.Context, m *machine) error { // failures are reported here
		if len(m.held)+len(m.shared) == 0 && !cancelled {
			return nil
		}
		args := []string{l.note.Run}
		for _, v := range s.serversOn(m) { // with a lock that was taken when the run was cancelled
			for _, at := range m.lockPlaces(v) {
				args = append(args, at.file())
			}
		}
		if err := m.lockRun(ctx, freeLock, args...); err != nil {
			s.events.report(Event{Phase: PhaseApply, Host: m.name, Kind: Note, What: "the lock could not be removed and expires after a minute: " + err.Error()})
		} else if err := m.removeLockDirs(ctx); err != nil {
			s.opts.Logger.Debug("remove the directory of the lock", "host", m.name, "err", err)
		}
		m.held, m.shared = nil, nil
		return nil
	})
}

// keepOnlyForLock notes that a server's configuration directory exists only because the lock is in it. top is the
// topmost directory that was created for the lock, or "" if a removal emptied the directory.
func (m *machine) keepOnlyForLock(v inventory.Server, top string) {
	if m.lockDirs == nil {
		m.lockDirs = make(map[string]string)
	}
	m.lockDirs[v.Paths.ConfDir] = top
}

// onlyForLock reports whether a directory exists only because of the lock, so that a plan has to create it.
func (m *machine) onlyForLock(dir string) bool {
	_, ok := m.lockDirs[dir]
	return ok
}

// removeLockDirs removes the directories that only the lock needed.
func (m *machine) removeLockDirs(ctx context.Context) error {
	for _, v := range m.held {
		dir := v.Paths.ConfDir
		top, ok := m.lockDirs[dir]
		delete(m.lockDirs, dir)
		switch {
		case ok && top == "":
			if err := m.removeFolders(ctx, v, dir); err != nil {
				return err
			}
		case ok:
			for d := dir; m.host.RemoveLockDir(ctx, d) == nil && d != top; { // it stops at a directory with other files
				d = path.Dir(d)
			}
		}
	}
	return nil
}
