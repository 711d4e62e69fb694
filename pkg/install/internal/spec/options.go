// Package spec has what follows from the user's input alone: the options of a run, the program to install, and the files, ports and
// settings of each server. It knows no host.
package spec

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/event"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Connect function connects to the machine of a server. name identifies the machine in messages.
type Connect func(ctx context.Context, s inventory.Server, name string) (transport.Host, error)

// Options configure a [install.Session].
type Options struct {
	Inventory *inventory.Inventory
	Connect   Connect
	Binary    *Binary       // the program to install; nil if the operation installs nothing
	Only      []string      // names of the servers to change; empty for all
	Parallel  int           // number of machines to work on in parallel; 0 means 10
	Timeout   time.Duration // how long to wait for servers to serve; 0 means 2 minutes
	// Renamed has the former names of hosts by their current names. A new name is also recognized without it, unless the
	// path of the data directory contains the name.
	Renamed  map[string]string
	TakeOver bool // use data of another installation
	// IgnoreData lists data directories of earlier installations that are not to be used.
	IgnoreData []string
	// SkipUnreachable leaves out servers whose hosts cannot be reached, as if Only had the names of the others.
	SkipUnreachable bool
	// StartEmpty creates an empty ensemble even if its servers were started before and have lost their data.
	StartEmpty bool
	BreakLock  bool           // take the hosts' locks even if another zkctl holds them
	Owner      Owner          // noted in the locks and in changes.log
	Lock       bool           // hold the locks from the first plan until Close, and not only during Apply
	KeepFacts  bool           // read each fact only once until the hosts are locked; for a session that plans right after Open
	Command    string         // the command line without secrets; noted like Owner
	Version    string         // of zkctl; noted like Owner
	Reporter   event.Reporter // may be nil
	// Credentials may change the member list. PlanReplace needs them for servers with reconfigEnabled. A migration
	// logs in with them to compare the trees.
	Credentials Credentials
	Logger      *slog.Logger // debug messages; nil for none
	// Edit is a change of the inventory that is part of the plan of an installation. Inventory has it already.
	Edit *inventory.Edit
	// AllowDowngrade installs Binary even if it is older than the program on a host.
	AllowDowngrade bool
	// AllowLockout changes the logins even if connected clients cannot log in afterwards: see [plan.Plan].LockedOut.
	AllowLockout bool
	// Revert goes on although the inventory is outdated: see [gate.ErrOutdated].
	Revert bool
	// InventoryFiles has absolute paths. Files from which their owner has removed a host may have it again without Revert.
	InventoryFiles []string
	// FollowMembers lets a routine job go on with the current members if the inventory lacks a change of them. It is called
	// with a warning then. If it is nil, such an inventory is refused.
	FollowMembers func(warning string)
	// Unedited is the inventory as the user's files have it, if Inventory includes Edit. Edited is the inventory that a
	// change of one host leads to. Both may be nil. They tell an outdated file from a change that the command itself makes.
	Unedited, Edited *inventory.Inventory
}

// Owner identifies the running zkctl in the lock on each host.
type Owner struct {
	User, Host string
	PID        int
}

// Credentials authenticate a client in addition to its TLS certificate. They consist of a scheme, such as digest, and
// its data, such as user:password. The zero value means none.
type Credentials struct {
	Scheme string
	Secret []byte
	// SASL is a login that replaces the one of the inventory.
	SASL *client.SASL
}

// Mode has what an operation permits or wants beyond the options of its session. It stays with the plan, and does not affect
// other plans of the session.
type Mode struct {
	WithApache   bool                 // it also works with servers of Apache ZooKeeper; other jobs refuse them
	MayInterrupt bool                 // restarts may interrupt the service
	AtOnce       bool                 // the caller stops all servers that restart before it starts one
	NewDisks     []string             // servers that are to start empty, wherever their data was
	Repairs      bool                 // the servers keep their passwords, so those of the inventory are not needed
	SetsAside    bool                 // servers that return after a recovery give up their data
	Rotates      bool                 // the operation is a renewal of certificates
	RenewAll     bool                 // create new certificates for all servers
	Authority    authority.Step       // the step of the replacement of the certificate authority, or 0
	Edited       *inventory.Inventory // replaces Options.Edited; may be nil
	Migrates     bool                 // the operation changes the engines, so that the inventory may have outdated ones
	Ahead        bool                 // it is planned before earlier stages stop a server, and again without this when it is due
}

// An Intent is what the gate, the rules and the execution know of an operation.
type Intent struct {
	Mode
	Steps []Step
	Asks  []safety.Kind // what package safety must check in addition to starts and restarts
}

// Leaves reports whether an operation only stops or removes servers.
func (j Intent) Leaves() bool {
	return len(j.Asks) == 1 && slices.Contains([]safety.Kind{safety.Stop, safety.Uninstall, safety.Delete}, j.Asks[0])
}

// Has reports whether the operation has a step.
func (j Intent) Has(step Step) bool { return slices.Contains(j.Steps, step) }

// A Step identifies a part of an operation. Users see it as text. Every step that a decision depends on has a constant.
type Step string

// The steps of a restore. Each one begins when the previous one is done on all machines.
const (
	StepCopy    Step = "copy"
	StepStop    Step = "stop"
	StepRestore Step = "restore"
	StepStart   Step = "start"
)

// The steps of a recovery besides StepCopy and StepStop. Each one begins when the previous one is done on all machines.
const (
	StepNewHistory Step = "new history"
	StepSetAside   Step = "set aside"
	StepMembers    Step = "members"
)

// The steps of an installation that other steps and the rules look for.
const (
	BinaryStep        Step = "binary"
	LabelStep         Step = "SELinux label"
	AccountStep       Step = "account"
	DirectoriesStep   Step = "directories"
	IDStep            Step = "id"
	FoundingStep      Step = "new ensemble"
	ServiceStep       Step = "service"
	PurgeStep         Step = "purge schedule"
	SystemdStep       Step = "systemd"
	ConfigurationStep Step = "configuration"   // writes zoo.cfg
	CertificateStep   Step = "certificates"    // creates keys and certificates
	AuthStep          Step = "logins"          // writes the files for logins; only operations with this step read all secrets
	BackupStep        Step = "backup schedule" // schedules the backups
	LaterStep         Step = "later stages"    // plans the stages after the first one
	MigrationStep     Step = "migration"       // writes the record of a migration
	ProgramStep       Step = "program"         // the only step of an upgrade or a rollback
	RescueStep        Step = "rescue"          // writes the data in a server's memory to disk
)

// Count returns 1 if b is true, and 0 otherwise.
func Count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// SplitLines returns the lines of a text without their ends.
func SplitLines(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(s, "\n"), "\n")
}

// Digest returns the SHA-256 of a text in hex.
func Digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// MigrationOptions configure [install.Session.PlanMigration].
type MigrationOptions struct {
	Back   bool     // go from zkctl's server to Apache ZooKeeper
	Accept []string // keys of settings in which clients may see a difference, and of risks that the checks name

	// Backup is called before the first change if a running server is replaced. It may be nil. BackupTo tells the user where it
	// writes.
	Backup   func(context.Context) error
	BackupTo string

	// Record notes the new engine of a server in the inventory's file, when the server has passed its checks.
	Record func(server string, engine inventory.Engine) error
}
