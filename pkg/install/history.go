package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A HistoryEntry is one line of changes.log, the file in which each host records who changed it. The file has one JSON
// object per line and lies in the directory of the server's log. Its format is stable: later versions only add fields.
type HistoryEntry struct {
	Time     time.Time `json:"time"` // UTC
	Run      string    `json:"run"`  // the same for all entries of a run, on all hosts
	Ensemble string    `json:"ensemble"`
	Host     string    `json:"host"` // the server, or the machine if the change concerns all its servers
	User     string    `json:"user"` // on the machine where zkctl ran
	From     string    `json:"from"` // that machine
	Version  string    `json:"version,omitempty"`
	Command  string    `json:"command,omitempty"` // without secrets
	Result   string    `json:"result"`
	Change   string    `json:"change,omitempty"`
	Error    string    `json:"error,omitempty"`
}

// The values of [HistoryEntry].Result. A run has an entry HistoryBegin on each host that it changes, one entry for each
// change, and HistoryEnd. If the last one is missing, zkctl was killed or lost the connection.
const (
	HistoryBegin       = "begin"
	HistoryDone        = "done"
	HistoryFailed      = "failed"
	HistoryInterrupted = "interrupted"
	HistoryEnd         = "end"
)

const (
	historyName  = "changes.log"
	historySize  = 2 << 20         // the file is renamed to changes.log.1 when it is larger
	historyPause = 2 * time.Second // entries wait at most so long for the next change, to save round trips
	historyGrace = 10 * time.Second
)

// HistoryFile returns the path of a server's changes.log.
func HistoryFile(v inventory.Server) string { return path.Join(v.Paths.LogDir, historyName) }

// historyScript appends standard input to changes.log in the directory $1 with the script $3. With $2=create it creates
// the directory if necessary. The server's account can write there. Root must therefore not open a file in it, which
// could be a symbolic link: the remaining arguments run the same script as that account. They are not used if the
// directory belongs to the current user, as when the account does not exist yet.
const historyScript = `[ -d "$1" ] || { [ "$2" = create ] && mkdir -p -- "$1"; } || exit 3
[ -O "$1" ] && exec /bin/sh -c "$3" sh "$1" "$4"
shift 4; exec "$@"`

// appendHistory appends standard input to changes.log in the directory $1. If the file has more than $2 bytes, or is
// left from an installation as another user, it first becomes changes.log.1.
const appendHistory = `cd -- "$1" || exit 1
umask 027
if [ -e changes.log ]; then
  size=$(wc -c 2>/dev/null <changes.log) || size=$2
  [ "$size" -lt "$2" ] && [ -w changes.log ] || mv -f changes.log changes.log.1
fi
cat >>changes.log`

// history records the changes of a run on the hosts.
type history struct {
	s     *Session
	about HistoryEntry // the fields that all entries have in common
	pages map[*machine]*historyPage
}

// historyPage has the entries that are not on the host yet.
type historyPage struct {
	mu      sync.Mutex
	servers []inventory.Server // whose files have entries of this run
	waiting []historyLine
	written time.Time
	failed  error
}

type historyLine struct {
	v    inventory.Server
	text []byte
}

// beginHistory records the start of a run for the servers that it changes.
func (s *Session) beginHistory(ctx context.Context, changes func(*machine, inventory.Server) bool) *history {
	o := s.opts.Owner
	h := &history{s: s, pages: make(map[*machine]*historyPage), about: HistoryEntry{
		Run: s.held.ID()[:8], Ensemble: s.servers[0].Ensemble, User: o.User, From: o.Host, Version: s.opts.Version, Command: s.opts.Command}}
	var changed []*machine
	for _, m := range s.machines {
		for _, v := range m.servers {
			if !changes(m, v) {
				continue
			}
			if h.pages[m] == nil {
				changed, h.pages[m] = append(changed, m), &historyPage{}
			}
			h.add(m, v.Name, HistoryEntry{Result: HistoryBegin})
		}
	}
	_ = s.each(ctx, changed, func(ctx context.Context, m *machine) error { // an error is reported at the end
		h.write(ctx, m, false)
		return nil
	})
	return h
}

// concerns reports whether the plan changes a server or the whole machine.
func (p HostPlan) concerns(server string) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Server == server || c.Server == "" }) ||
		slices.ContainsFunc(p.Starts, func(st Start) bool { return st.Server == server })
}

// recorded makes a change that concerns the whole ensemble, and records it on every host on which a server is installed.
func (s *Session) recorded(ctx context.Context, what string, do func(context.Context) error) error {
	if s.held == nil {
		if err := s.lockAll(ctx); err != nil {
			return err
		}
		defer s.unlockAll(ctx)
	}
	if err := cmp.Or(s.held.Check(ctx, s.machines[0].name), s.admitLocked(ctx, job{})); err != nil {
		return err
	}
	installed := func(_ *machine, v inventory.Server) bool {
		found, known := s.found[v.Name]
		return !known || found.conf.file != ""
	}
	h := s.beginHistory(ctx, installed)
	err := s.recording(ctx, applies, nil, func() error { return do(ctx) })
	for _, m := range s.machines {
		for _, v := range m.servers {
			if installed(m, v) {
				h.change(ctx, m, v.Name, what, err)
			}
		}
	}
	h.end(ctx, func(*machine) string { return "" })
	return err
}

// add adds an entry for a server, or for the machine.
func (h *history) add(m *machine, host string, e HistoryEntry) {
	page := h.pages[m]
	v := m.servers[max(0, slices.IndexFunc(m.servers, func(v inventory.Server) bool { return v.Name == host }))]
	all := h.about
	all.Time, all.Host, all.Result, all.Change, all.Error = h.s.events.now().UTC().Truncate(time.Millisecond), host, e.Result, e.Change, e.Error
	page.mu.Lock()
	defer page.mu.Unlock()
	page.waiting = append(page.waiting, historyLine{v, all.line()})
	if !slices.ContainsFunc(page.servers, func(o inventory.Server) bool { return o.Name == v.Name }) {
		page.servers = append(page.servers, v)
	}
}

// change records a change and its result.
func (h *history) change(ctx context.Context, m *machine, host, what string, err error) {
	if h == nil || h.pages[m] == nil {
		return
	}
	e := HistoryEntry{Result: HistoryDone, Change: what}
	if err != nil {
		e.Result, e.Error = HistoryFailed, err.Error()
	}
	if err != nil && ctx.Err() != nil {
		e.Result = HistoryInterrupted
	}
	h.add(m, host, e)
	h.write(ctx, m, false)
}

// end records the end of the run, and why it failed on a machine. It warns if there are hosts on which not everything
// could be recorded.
func (h *history) end(ctx context.Context, failed func(*machine) string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyGrace)
	defer cancel()
	_ = h.s.each(ctx, h.s.machines, func(ctx context.Context, m *machine) error { // a failure only warns
		page := h.pages[m]
		if page == nil {
			return nil
		}
		for _, v := range slices.Clone(page.servers) {
			h.add(m, v.Name, HistoryEntry{Result: HistoryEnd, Error: failed(m)})
		}
		h.write(ctx, m, true)
		if page.failed != nil {
			h.s.events.report(Event{Phase: PhaseApply, Host: m.name, Kind: Note, What: "warning: the changes could not be recorded in " + HistoryFile(m.servers[0]) + ": " + page.failed.Error()})
		}
		return nil
	})
}

// write writes the waiting entries to the host, unless it did so a moment ago. Entries that cannot be written wait for
// the next call: the directory may not exist yet.
func (h *history) write(ctx context.Context, m *machine, last bool) {
	page := h.pages[m]
	page.mu.Lock()
	defer page.mu.Unlock()
	if !last && lock.Passed(page.written, h.s.events.now()) < historyPause {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyGrace)
	defer cancel()
	for len(page.waiting) > 0 {
		v, text, n := page.waiting[0].v, []byte(nil), 0
		for n < len(page.waiting) && page.waiting[n].v.Name == v.Name {
			text = append(text, page.waiting[n].text...)
			n++
		}
		page.failed = m.appendHistory(ctx, v, text, last)
		if page.failed != nil {
			break
		}
		page.waiting = page.waiting[n:]
	}
	page.written = h.s.events.now()
}

func (m *machine) appendHistory(ctx context.Context, v inventory.Server, text []byte, create bool) error {
	dir, size, missing := v.Paths.LogDir, strconv.Itoa(historySize), "keep"
	if create {
		missing = "create"
	}
	argv := []string{"/bin/sh", "-c", historyScript, "sh", dir, missing, appendHistory, size}
	argv = append(argv, m.as(v, []string{"/bin/sh", "-c", appendHistory, "sh", dir, size})...)
	_, err := m.host.Run(ctx, transport.Command{Argv: argv, Stdin: bytes.NewReader(text), Dir: "/"})
	return err
}

// guarded makes a change if this run was not cancelled and still has its locks. It records the result on the host.
func (s *Session) guarded(ctx context.Context, m *machine, host, what string, do func(context.Context) error) error {
	if err := s.held.Check(ctx, m.name); err != nil && ctx.Err() == nil {
		return err
	}
	var err error
	if ctx.Err() != nil {
		err = &problem.Problem{Op: what + " on", On: host, Err: context.Cause(ctx)}
	} else {
		err = do(ctx)
	}
	s.history.change(ctx, m, host, what, err)
	return err
}

// readHistory prints the last $2 lines of changes.log and its predecessor in the directory $1.
const readHistory = `[ -d "$1" ] || exit 0
cd -- "$1" || exit 1
for f in changes.log.1 changes.log; do if [ -e "$f" ]; then cat "$f" || exit 1; fi; done | tail -n "$2"`

// ReadHistory returns the last entries of a server's changes.log, oldest first. Lines that are not complete, as after a
// full disk, are skipped.
func ReadHistory(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]HistoryEntry, error) {
	res, err := host.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", readHistory, "sh", v.Paths.LogDir, strconv.Itoa(last)}, Reads: true})
	if err != nil {
		var exit *transport.ExitError
		if errors.As(err, &exit) {
			err = errors.New(strings.TrimSpace(string(exit.Stderr)))
		}
		return nil, &problem.Problem{Op: "read " + HistoryFile(v) + " on", On: v.Name, Err: err}
	}
	var out []HistoryEntry
	for line := range bytes.Lines(res.Stdout) {
		var e HistoryEntry
		if json.Unmarshal(line, &e) == nil && e.Run != "" {
			out = append(out, e)
		}
	}
	return out, nil
}
