package install

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/snapshot"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// The packages below internal define these types. go doc does not follow an alias, so each comment lists the fields and
// methods. test/layout checks the lists.

type (
	// A Phase is a part of a run.
	Phase = spec.Phase
	// A Kind is the type of an [Event].
	Kind = spec.Kind
	// An Event is something that happened during a run.
	//
	//	Time, Deadline    time.Time // Deadline: when a step that begins gives up; zero for never
	//	Phase             Phase
	//	Kind              Kind
	//	Host, What, Error string // Host is empty for the whole run, and Error unless Kind is Failed
	//	Sent, Size        int64  // bytes, if Kind is Progress
	//	Risk              Risk
	Event = spec.Event
	// A Reporter receives the events of a run.
	//
	//	Report(Event) // never called concurrently
	Reporter = spec.Reporter
	// Reporters is a []Reporter. Its method Report passes each event to all of them.
	Reporters = spec.Reporters
	// LogReporter logs all events except Progress and Waiting.
	//
	//	Logger *slog.Logger
	//	Report(Event)
	LogReporter = spec.LogReporter
	// A Risk tells why a user must not overlook a change.
	Risk = spec.Risk
	// A Connect function connects to the machine of a server.
	//
	//	func(ctx context.Context, s inventory.Server, name string) (transport.Host, error)
	Connect = spec.Connect
	// Owner identifies the running zkctl in the lock on each host.
	//
	//	User, Host string
	//	PID        int
	Owner = spec.Owner
	// Credentials authenticate a client in addition to its TLS certificate.
	//
	//	Scheme string       // such as digest
	//	Secret []byte       // such as user:password
	//	SASL   *client.SASL // replaces the login of the inventory
	Credentials = spec.Credentials
	// A Binary is the zkctl executable that is installed on the hosts.
	//
	//	Path, OS, Arch, SHA256 string
	//	Size                   int64
	//	Dynamic                bool // it needs shared libraries
	//	Program                program.Info
	//	Close() error
	Binary = spec.Binary
	// An Unreachable is a host to which no connection could be opened.
	//
	//	Host, Error string
	//	Servers     []string // they may still run
	Unreachable = gather.Unreachable
	// A Listener is a listening TCP socket and its process.
	//
	//	Address   net.IP
	//	Port, PID int // PID is 0 if it is unknown
	//	Command   string
	Listener = gather.Listener
	// A HostProgram is the zkctl program of a machine.
	//
	//	Host, Path string
	//	Installed  program.Info
	//	Previous   *program.Info // the one that it replaced, or nil
	HostProgram = gather.HostProgram
	// A HistoryEntry is one line of changes.log, the file in which each host records who changed it.
	//
	//	Time                         time.Time
	//	Run, Ensemble, Host          string // Run is the same for all entries of a run
	//	User, From, Version, Command string // who ran zkctl, on which machine, and how
	//	Result, Change, Error        string
	//	Environment() string
	HistoryEntry = gather.HistoryEntry
	// A LockedOut is a connected client that could not connect again after a plan.
	//
	//	Server, Address, Session, Login, Why string
	LockedOut = live.LockedOut
	// Ping describes the requests of [Ping.Run].
	//
	//	TLS         *tls.Config // nil: without TLS
	//	Credentials Credentials
	//	Parent      string            // znode below which an ephemeral znode is created
	//	Count       int               // requests of each kind, at least 1
	//	Timeout     time.Duration     // for each request; 0 means 10 s
	//	Via         fourletter.Dialer // nil: over the network
	//	Run(ctx context.Context, address string) (PingTimes, error)
	Ping = live.Ping
	// Times are the durations of equal requests, sorted.
	//
	//	[]time.Duration
	//	Percentile(p float64) time.Duration
	Times = live.Times
	// PingTimes are the durations of requests to one server.
	//
	//	Connect, Session       time.Duration
	//	Network, Reads, Writes Times // Network: of empty requests
	PingTimes = live.PingTimes
	// An Undo is a revision of the inventory whose changes the session's inventory lacks.
	//
	//	Revision        int
	//	Author, Command string
	//	Time            time.Time
	//	Changes         []string // what an installation would do to them
	Undo = admit.Undo
	// A Verdict says what an operation with an inventory would find.
	//
	//	Refusal               error // matches ErrMismatch or ErrOutdated; nil if operations are admitted
	//	Undone                []Undo
	//	Source                string            // the arguments for zkctl inventory pull
	//	Missing, OtherHistory map[string]string // by server: its data are gone, or have another history
	//	Unfinished            string            // the last run, if it has not finished
	//	InstallFinishes       bool              // that run was applying this inventory
	//	RecoversFrom          string            // the server whose data an unfinished recovery continues with
	//	Recovered             string            // a server with recovered data, if others still have the former ones
	//	LoginsDiffer          []string          // one text for each user whose password differs between servers
	Verdict = admit.Verdict
	// A DowngradeError means that a program was not installed because it is older than the one on the host.
	//
	//	Installed, New program.Info
	DowngradeError = action.DowngradeError
	// A TLSStatus describes the TLS settings and the certificates of an ensemble.
	//
	//	Managed     bool       // zkctl creates the certificates
	//	Authority   string     // its directory on this machine
	//	Expires     *time.Time // of the authority
	//	Servers     []ServerTLS
	//	Warnings    []string
	//	Authorities string // the file of tls.servers.authorities
	//	Replacement string // "added" or "switched" while the authority is being replaced
	TLSStatus = certs.TLSStatus
	// A ServerTLS is the part of a server in a [TLSStatus].
	//
	//	Server, Between string     // Between: plain, both or TLS, for connections to the other servers
	//	Port            int        // for clients with TLS
	//	Expires         *time.Time // nil without a usable certificate
	//	Fault           string     // why there is none
	ServerTLS = certs.ServerTLS
	// An Outcome is the result of a check.
	Outcome = preflight.Outcome
	// A Finding is one result of a check on one host.
	//
	//	Host, Check    string
	//	Outcome        Outcome
	//	Detail, Remedy string // Remedy is empty if the check passed
	Finding = preflight.Finding
	// An Action is an operation on installed servers.
	Action = setup.Action
	// A Backup is a file that zkctl server restore reads.
	//
	//	File, SHA256 string
	//	Bytes        int64 // size of its data without compression
	//	Epoch        int64 // of its last transaction
	Backup = repair.Backup
	// An UnsafeError means that a step was refused because it could lose acknowledged data.
	//
	//	Kind safety.Kind
	//	Why  string
	UnsafeError = check.UnsafeError
	// A HostResult is the outcome of one machine's plan.
	//
	//	Host, Error   string
	//	Done, NotDone []string
	HostResult = execute.HostResult
	// A LogSource is where a server writes its messages.
	//
	//	File, Unit string // the log file and the unit of systemd; each may be empty
	//	Patterns() []string
	LogSource = gather.LogSource
	// A LogPart is a piece of a server's log.
	//
	//	Text []byte
	//	Zone *time.Location // of times that have no zone
	LogPart = gather.LogPart
	// A LogTail reads what is appended to a log file, or to the journal of a server without one.
	//
	//	Next(ctx context.Context, host transport.Host, name string) ([]byte, error)
	//	Journal() bool
	LogTail = gather.LogTail
	// A Snapshot is a snapshot of a running ensemble in a file on this machine.
	//
	//	File, Server string
	//	Time         time.Time // it has all writes that were acknowledged before
	Snapshot = snapshot.Snapshot
)

// The values of [Phase], [Kind], [Risk], [HistoryEntry].Result, [Outcome] and [Action].
const (
	PhaseConnect       = spec.PhaseConnect
	PhasePreflight     = spec.PhasePreflight
	PhasePlan          = spec.PhasePlan
	PhaseApply         = spec.PhaseApply
	PhaseStart         = spec.PhaseStart
	PhaseVerify        = spec.PhaseVerify
	Begin              = spec.Begin
	Done               = spec.Done
	Failed             = spec.Failed
	Note               = spec.Note
	Progress           = spec.Progress
	Waiting            = spec.Waiting
	RiskLoss           = spec.RiskLoss
	RiskDisruption     = spec.RiskDisruption
	PhaseCopy          = spec.PhaseCopy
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
func TLSFiles(v inventory.Server) tlsconf.Files { return spec.TLSFiles(v) }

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
func LogOf(v inventory.Server) LogSource { return gather.LogOf(v) }

// CheckLog returns an error if the log of a server is empty because Apache ZooKeeper runs there and writes its messages
// elsewhere.
func CheckLog(ctx context.Context, host transport.Host, v inventory.Server) error {
	return gather.CheckLog(ctx, host, v)
}

// ReadLog returns what a server logged since a time of the host's clock, or its last lines if from is zero; at most lines
// lines. The result may begin up to an hour earlier, because times in a log can repeat when the clocks change.
func ReadLog(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) (LogPart, error) {
	return gather.ReadLog(ctx, host, name, src, from, lines)
}

// ReadJournal returns what systemd and a server that crashed wrote to the journal, in journalctl's format short-unix. If the
// server has a log file, a journal that cannot be read is empty.
func ReadJournal(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) ([]byte, error) {
	return gather.ReadJournal(ctx, host, name, src, from, lines)
}

// NewLogTail returns a LogTail that begins at the end of the file at the first call of Next.
func NewLogTail(src LogSource) *LogTail { return gather.NewLogTail(src) }

// ReadEvents returns the last events in a server's record, oldest first. Apache's servers have no record.
func ReadEvents(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]serverevents.Event, error) {
	return gather.ReadEvents(ctx, host, v, last)
}
