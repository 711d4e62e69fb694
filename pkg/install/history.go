package install

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/changelog"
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

// HistoryFile returns the path of a server's changes.log.
func HistoryFile(v inventory.Server) string { return changelog.File(v) }

// history records the changes of a run on the hosts.
type history struct {
	hosts  *fleet
	events *eventSender
	about  HistoryEntry // the fields that all entries have in common
	pages  map[*machine]*changelog.Page
}

// beginHistory records the start of a run for the servers that it changes.
func (ex *execution) beginHistory(ctx context.Context, changes func(*machine, inventory.Server) bool) *history {
	o := ex.opts.Owner
	h := &history{hosts: ex.hosts, events: ex.events, pages: make(map[*machine]*changelog.Page), about: HistoryEntry{
		Run: ex.locks.held.ID()[:8], Ensemble: ex.hosts.servers[0].Ensemble, User: o.User, From: o.Host, Version: ex.opts.Version, Command: ex.opts.Command}}
	var changed []*machine
	for _, m := range ex.hosts.machines {
		for _, v := range m.servers {
			if !changes(m, v) {
				continue
			}
			if h.pages[m] == nil {
				changed, h.pages[m] = append(changed, m), &changelog.Page{Host: m.on(), Now: ex.events.now}
			}
			h.add(m, v.Name, HistoryEntry{Result: HistoryBegin})
		}
	}
	_ = ex.hosts.each(ctx, changed, func(ctx context.Context, m *machine) error { // an error is reported at the end
		h.pages[m].Write(ctx, false)
		return nil
	})
	return h
}

// concerns reports whether the plan changes a server or the whole machine.
func (p HostPlan) concerns(server string) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Server == server || c.Server == "" }) ||
		slices.ContainsFunc(p.Starts, func(st Start) bool { return st.Server == server }) ||
		slices.ContainsFunc(p.then, func(later HostPlan) bool { return later.concerns(server) })
}

// add adds an entry for a server, or for the machine.
func (h *history) add(m *machine, host string, e HistoryEntry) {
	v := m.servers[max(0, slices.IndexFunc(m.servers, func(v inventory.Server) bool { return v.Name == host }))]
	all := h.about
	all.Time, all.Host, all.Result, all.Change, all.Error = h.events.now().UTC().Truncate(time.Millisecond), host, e.Result, e.Change, e.Error
	h.pages[m].Add(v, all.line())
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
	h.pages[m].Write(ctx, false)
}

// end records the end of the run, and why it failed on a machine. It warns if there are hosts on which not everything
// could be recorded.
func (h *history) end(ctx context.Context, failed func(*machine) string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changelog.Grace)
	defer cancel()
	_ = h.hosts.each(ctx, h.hosts.machines, func(ctx context.Context, m *machine) error { // a failure only warns
		page := h.pages[m]
		if page == nil {
			return nil
		}
		for _, v := range page.Servers() {
			h.add(m, v.Name, HistoryEntry{Result: HistoryEnd, Error: failed(m)})
		}
		page.Write(ctx, true)
		if err := page.Err(); err != nil {
			h.events.note(PhaseApply, m.name, "warning: the changes could not be recorded in "+HistoryFile(m.servers[0])+": "+err.Error())
		}
		return nil
	})
}

// ReadHistory returns the last entries of a server's changes.log, oldest first. Lines that are not complete, as after a
// full disk, are skipped.
func ReadHistory(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]HistoryEntry, error) {
	text, err := changelog.Tail(ctx, host, v, last)
	if err != nil {
		return nil, err
	}
	var out []HistoryEntry
	for line := range bytes.Lines(text) {
		var e HistoryEntry
		if json.Unmarshal(line, &e) == nil && e.Run != "" {
			out = append(out, e)
		}
	}
	return out, nil
}

// recentChanges returns the last entries of a server's changes.log. zkctl history reports one that cannot be read.
func (m *machine) recentChanges(v inventory.Server) []HistoryEntry {
	return ask(m, "changes "+v.Name, func(ctx context.Context) ([]HistoryEntry, error) {
		entries, _ := ReadHistory(ctx, m.host, v, 200)
		return entries, nil
	})
}
