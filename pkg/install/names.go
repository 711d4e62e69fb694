package install

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/action"
	"github.com/zkctl/zkctl/pkg/install/internal/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/event"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/hostlog"
	"github.com/zkctl/zkctl/pkg/install/internal/live"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/snapshot"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

type (
	// A Phase is a part of a run.
	Phase = event.Phase
	// A Kind is the type of an [Event].
	Kind = event.Kind
	// An Event is something that happened during a run.
	Event = event.Event
	// A Reporter receives the events of a run.
	Reporter = event.Reporter
	// Reporters passes each event to several reporters.
	Reporters = event.Reporters
	// LogReporter logs all events except Progress and Waiting.
	LogReporter = event.LogReporter
	// A Risk tells why a user must not overlook a change.
	Risk = event.Risk
	// A Connect function connects to the machine of a server.
	Connect = spec.Connect
	// Options configure a [Session].
	Options = spec.Options
	// Owner identifies the running zkctl in the lock on each host.
	Owner = spec.Owner
	// Credentials authenticate a client in addition to its TLS certificate.
	Credentials = spec.Credentials
	// A Binary is the zkctl executable that is installed on the hosts.
	Binary = spec.Binary
	// An Unreachable is a host to which no connection could be opened.
	Unreachable = gather.Unreachable
	// A Listener is a listening TCP socket and its process.
	Listener = gather.Listener
	// A HostProgram is the zkctl program of a machine.
	HostProgram = gather.HostProgram
	// A HistoryEntry is one line of changes.log, the file in which each host records who changed it.
	HistoryEntry = gather.HistoryEntry
	// A LockedOut is a connected client that could not connect again after a plan.
	LockedOut = live.LockedOut
	// Ping describes the requests of [Ping.Run].
	Ping = live.Ping
	// Times are the durations of equal requests, sorted.
	Times = live.Times
	// PingTimes are the durations of requests to one server.
	PingTimes = live.PingTimes
	// An Undo is a revision of the inventory whose changes the session's inventory lacks.
	Undo = admit.Undo
	// A Verdict says what an operation with an inventory would find.
	Verdict = admit.Verdict
	// A DowngradeError means that a program was not installed because it is older than the one on the host.
	DowngradeError = action.DowngradeError
	// A TLSStatus describes the TLS settings and the certificates of an ensemble.
	TLSStatus = certs.TLSStatus
	// A ServerTLS is the part of a server in a [TLSStatus].
	ServerTLS = certs.ServerTLS
	// An Outcome is the result of a check.
	Outcome = preflight.Outcome
	// A Finding is one result of a check on one host.
	Finding = preflight.Finding
	// An Action is an operation on installed servers.
	Action = setup.Action
	// A Backup is a file that zkctl server restore reads.
	Backup = repair.Backup
	// MigrationOptions configure [Session.PlanMigration].
	MigrationOptions = spec.MigrationOptions
	// An UnsafeError means that a step was refused because it could lose acknowledged data.
	UnsafeError = check.UnsafeError
	// A HostResult is the outcome of one machine's plan.
	HostResult = execute.HostResult
	// A LogSource is where a server writes its messages.
	LogSource = hostlog.LogSource
	// A LogPart is a piece of a server's log.
	LogPart = hostlog.LogPart
	// A LogTail reads what is appended to a log file, or to the journal of a server without one.
	LogTail = hostlog.LogTail
	// A Snapshot is a snapshot of a running ensemble in a file on this machine.
	Snapshot = snapshot.Snapshot
)

// The values of [Phase], [Kind], [Risk], [HistoryEntry].Result, [Outcome] and [Action].
const (
	PhaseConnect       = event.PhaseConnect
	PhasePreflight     = event.PhasePreflight
	PhasePlan          = event.PhasePlan
	PhaseApply         = event.PhaseApply
	PhaseStart         = event.PhaseStart
	PhaseVerify        = event.PhaseVerify
	Begin              = event.Begin
	Done               = event.Done
	Failed             = event.Failed
	Note               = event.Note
	Progress           = event.Progress
	Waiting            = event.Waiting
	RiskLoss           = event.RiskLoss
	RiskDisruption     = event.RiskDisruption
	PhaseCopy          = event.PhaseCopy
	HistoryBegin       = gather.HistoryBegin
	HistoryDone        = gather.HistoryDone
	HistoryFailed      = gather.HistoryFailed
	HistoryInterrupted = gather.HistoryInterrupted
	HistoryEnd         = gather.HistoryEnd
	Pass               = preflight.Pass
	Warn               = preflight.Warn
	Fail               = preflight.Fail
	StartServers       = setup.StartServers
	StopServers        = setup.StopServers
	RestartServers     = setup.RestartServers
	RestartAtOnce      = setup.RestartAtOnce
)

// Errors for [errors.Is].
var (
	ErrApache      = gather.ErrApache
	ErrNotAdopted  = gather.ErrNotAdopted
	ErrOtherEngine = gather.ErrOtherEngine
	ErrMismatch    = gate.ErrMismatch
	ErrOutdated    = gate.ErrOutdated
	ErrLocked      = lock.ErrLocked
	ErrLockLost    = lock.ErrLost
)

// OpenBinary opens the executable at path and reads for which platform it was built. The caller must close it.
func OpenBinary(path string) (*Binary, error) { return spec.OpenBinary(path) }

// ConfigOf returns the configuration file of the engine that a server has.
func ConfigOf(v inventory.Server) string { return spec.ConfigOf(v) }

// ClientEndpoint returns the host:port at which this machine reaches a server.
func ClientEndpoint(v inventory.Server) string { return spec.ClientEndpoint(v) }

// TLSFiles returns the TLS settings for requests to a server. The server's certificate must be valid for the address
// that clients use, even if the request comes from the server's own machine.
func TLSFiles(v inventory.Server) tlsconf.Files { return probe.TLSFiles(v) }

// Member returns a server of an inventory as an entry of a member list, without the client port.
func Member(v inventory.Server) config.Server { return serverid.Member(v) }

// MembershipDiff describes how an ensemble's member list differs from the servers of an inventory. It compares client
// ports only where the list has one.
func MembershipDiff(list config.Membership, servers []inventory.Server) []string {
	return spec.MembershipDiff(list, servers)
}

// Listeners returns the sockets that listen on these ports of a host.
func Listeners(ctx context.Context, host transport.Host, ports []int) ([]Listener, error) {
	return gather.Listeners(ctx, host, ports)
}

// RefuseApache returns an error that matches [ErrApache] if one of the servers is Apache's. op names the operation.
func RefuseApache(op string, servers []inventory.Server) error {
	return gather.RefuseApache(op, servers)
}

// CheckAdopted returns an error that matches [ErrNotAdopted] if Apache ZooKeeper has the client port of a server of zkctl.
func CheckAdopted(ctx context.Context, host transport.Host, v inventory.Server) error {
	return gather.CheckAdopted(ctx, host, v)
}

// HistoryFile returns the path of a server's changes.log.
func HistoryFile(v inventory.Server) string { return changelog.File(v) }

// ReadHistory returns the last entries of a server's changes.log, oldest first. Lines that are not complete, as after a
// full disk, are skipped.
func ReadHistory(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]HistoryEntry, error) {
	return gather.ReadHistory(ctx, host, v, last)
}

// FailedChecks joins the findings with [Fail] to one error. It returns nil if there are none.
func FailedChecks(findings []Finding) error { return preflight.FailedChecks(findings) }

// LogOf returns where a server of the inventory writes its messages.
func LogOf(v inventory.Server) LogSource { return hostlog.LogOf(v) }

// CheckLog returns an error if the log of a server is empty because Apache ZooKeeper runs there and writes its messages
// elsewhere.
func CheckLog(ctx context.Context, host transport.Host, v inventory.Server) error {
	return hostlog.CheckLog(ctx, host, v)
}

// ReadLog returns what a server logged since a time of the host's clock, or its last lines if from is zero; at most lines
// lines. The result may begin up to an hour earlier, because times in a log can repeat when the clocks change.
func ReadLog(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) (LogPart, error) {
	return hostlog.ReadLog(ctx, host, name, src, from, lines)
}

// ReadJournal returns what systemd and a server that crashed wrote to the journal, in journalctl's format short-unix. If the
// server has a log file, a journal that cannot be read is empty.
func ReadJournal(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) ([]byte, error) {
	return hostlog.ReadJournal(ctx, host, name, src, from, lines)
}

// NewLogTail returns a LogTail that begins at the end of the file at the first call of Next.
func NewLogTail(src LogSource) *LogTail { return hostlog.NewLogTail(src) }

// ReadEvents returns the last events in a server's record, oldest first. Apache's servers have no record.
func ReadEvents(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]serverevents.Event, error) {
	return hostlog.ReadEvents(ctx, host, v, last)
}
