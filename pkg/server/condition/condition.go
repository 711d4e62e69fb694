// Package condition holds the problems that a server has detected in itself. They are shown
// by the words envi and mntr, the metrics, the AdminServer and zkctl status.
package condition

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/cgroup"
	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// A Code identifies a condition in scripts, alerts and documents. Its name and its meaning
// never change.
type Code string

// The codes. Each has a gauge (see [Code.Metric]), an alert in docs/monitoring, and a
// line in docs/troubleshoot.md.
const (
	// TreeDiffers: the tree of this server differs from the result of the ensemble's
	// transactions.
	TreeDiffers Code = "tree-differs"
	// DigestsUnfit: the digests in the leader's transactions do not match the leader's own
	// tree, so this server cannot compare its tree with the leader's.
	DigestsUnfit Code = "digests-unfit"
	// KeptOut: the other servers refuse this one.
	KeptOut Code = "kept-out"
	// ForeignServer: another server is refused because it has the history of another ensemble.
	ForeignServer Code = "foreign-server"
	// DuplicateServer: a replaced or copied server is refused because another one has its id.
	DuplicateServer Code = "duplicate-server"
	// WaitsForVoters: this server has no vote, and waits until enough of the other servers
	// have elected a leader.
	WaitsForVoters Code = "waits-for-voters"
	// FilesGone: files that a restart needs were deleted, moved or unmounted. The server does
	// not serve, and has its data only in memory.
	FilesGone Code = "files-gone"
	// CertificateExpires: a TLS certificate of this server expires soon, or has expired.
	CertificateExpires Code = "certificate-expires"
	// CertificateInvalid: a TLS certificate that this server uses, or that of its authority, has
	// expired or is not valid yet.
	CertificateInvalid Code = "certificate-invalid"
	// MemoryLow: this server is near a memory limit: that of its configuration, its cgroup, the machine or the tree.
	MemoryLow Code = "memory-low"
	// MemoryFull: this server leads, and refuses writes that add to the tree because it is at its memory limit.
	MemoryFull Code = "memory-full"
	// DiskStalled: the disk of this server has not finished a write for seconds.
	DiskStalled Code = "disk-stalled"
	// DiskTooSmall: this server leads, and refuses writes that add to the tree because its disk has no room for a larger one.
	DiskTooSmall Code = "disk-too-small"
	// LinkUnsteady: another server has repeatedly fallen silent without a restart, or the link to it loses packets.
	LinkUnsteady Code = "link-unsteady"
	// QuorumPortClosed: another voter runs, but this server cannot connect to its quorum port, and so could not follow it.
	QuorumPortClosed Code = "quorum-port-closed"
	// ClientsDropped: clients repeat a request or a handshake for which this server closes their connection.
	ClientsDropped Code = "clients-dropped"
	// GivenUp: zkctl recover has given this server up. It keeps its data, and does not serve.
	GivenUp Code = "given-up"
	// TwoHistories: a recovered ensemble and servers that it has given up both run.
	TwoHistories Code = "two-histories"
)

// StopDuplicate begins [Condition.Do] of a server that is KeptOut because another one has its id.
const StopDuplicate = "stop this server and keep it from starting at boot"

// gravities returns the gravity of every code.
func gravities() map[Code]Gravity {
	return map[Code]Gravity{
		TreeDiffers: Error, FilesGone: Error, KeptOut: Error, WaitsForVoters: Error, CertificateInvalid: Error, MemoryFull: Error,
		DigestsUnfit: Warning, ForeignServer: Warning, DuplicateServer: Warning, CertificateExpires: Warning, MemoryLow: Warning,
		DiskStalled: Error, DiskTooSmall: Error, LinkUnsteady: Warning, QuorumPortClosed: Warning, ClientsDropped: Warning,
		GivenUp: Error, TwoHistories: Error, openfiles.Code: Error, cgroup.Code: Warning,
	}
}

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(gravities())) }

// Gravity returns the gravity of the condition. An unknown code is from a later release,
// and counts as an error.
func (c Code) Gravity() Gravity {
	if g, ok := gravities()[c]; ok {
		return g
	}
	return Error
}

const metricPrefix = "condition_"

// Metric returns the name of the gauge for the condition: 1 while it is set, otherwise 0.
func (c Code) Metric() string { return metricPrefix + strings.ReplaceAll(string(c), "-", "_") }

// OfMetric returns the code for the name of a gauge; ok is false if the gauge does not
// belong to a condition.
func OfMetric(name string) (code Code, ok bool) {
	name, ok = strings.CutPrefix(name, metricPrefix)
	return Code(strings.ReplaceAll(name, "_", "-")), ok
}

// Gravity is the severity of a condition.
type Gravity string

// With an Error, the server or the ensemble does not work as it should. With a Warning, all
// requests are served, but the operator should know about the problem.
const (
	Error   Gravity = "error"
	Warning Gravity = "warning"
)

// A Cause tells apart conditions with the same code that need different remedies. Like a code, it never changes.
type Cause string

// The causes.
const (
	// Expired: the certificate of CertificateExpires or CertificateInvalid has expired.
	Expired Cause = "expired"
	// OtherDisk: the paths of FilesGone lead to another file system than before.
	OtherDisk Cause = "other-disk"
	// SameID: the server is KeptOut because another one has its id.
	SameID Cause = "same-id"
	// OlderCopy: like SameID, but the other one had the same address. So this server may have been reverted.
	OlderCopy Cause = "older-copy"
)

// A Condition is one problem.
type Condition struct {
	Code    Code
	Gravity Gravity
	Text    string // one sentence, without a full stop
	Do      string // the next command to run, or what else to do; may be ""
	Cause   Cause  // "" unless its code has causes
}

// A Registry holds the conditions of one server. It is safe for concurrent use. Create it
// with [New].
type Registry struct {
	log *slog.Logger
	mu  sync.Mutex
	set map[Code]Condition
}

// New returns a Registry without conditions. It logs each condition that is set or cleared.
func New(logger *slog.Logger) *Registry {
	return &Registry{log: cmp.Or(logger, slog.New(slog.DiscardHandler)), set: make(map[Code]Condition)}
}

// Set sets a condition. text describes it in one sentence, do is the next step for the
// operator. Set may be called repeatedly: it logs only a changed text, which replaces the
// previous one.
func (r *Registry) Set(code Code, text, do string) { r.SetCaused(code, "", text, do) }

// SetCaused is like [Registry.Set] for a condition with a cause.
func (r *Registry) SetCaused(code Code, cause Cause, text, do string) {
	c := Condition{Code: code, Gravity: code.Gravity(), Text: line(text), Do: line(do), Cause: cause}
	r.mu.Lock()
	same := r.set[code] == c
	r.set[code] = c
	r.mu.Unlock()
	if same {
		return
	}
	level := slog.LevelError
	if c.Gravity == Warning {
		level = slog.LevelWarn
	}
	r.log.Log(context.Background(), level, c.Text, "condition", string(code), "do", c.Do)
}

// Clear removes a condition, if it is set.
func (r *Registry) Clear(code Code) {
	r.mu.Lock()
	_, wasSet := r.set[code]
	delete(r.set, code)
	r.mu.Unlock()
	if wasSet {
		r.log.Info("condition cleared", "condition", string(code))
	}
}

// Get returns a condition, if it is set.
func (r *Registry) Get(code Code) (c Condition, set bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, set = r.set[code]
	return c, set
}

// List returns the conditions that are set: errors first, then sorted by code.
func (r *Registry) List() []Condition {
	r.mu.Lock()
	out := slices.Collect(maps.Values(r.set))
	r.mu.Unlock()
	slices.SortFunc(out, func(a, b Condition) int {
		return cmp.Or(cmp.Compare(a.Gravity, b.Gravity), cmp.Compare(a.Code, b.Code))
	})
	return out
}

// line joins the lines of a text, since the word envi has one line for each condition.
func line(text string) string { return strings.Join(shellquote.Fields(text), " ") }
