// Package spec has what follows from the user's input alone: the options of a run, the program to install, and the files, ports and
// settings of each server, and how it is asked. It also has the events that a run reports. It knows no host.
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
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Options has the fields of [install.Options] that last for a whole session. That type describes them.
type Options struct {
	Inventory, Unedited, Edited      *inventory.Inventory
	Edit                             *inventory.Edit
	Connect                          func(ctx context.Context, s inventory.Server, name string) (transport.Host, error)
	Binary                           *Binary
	Only, IgnoreData, InventoryFiles []string
	Renamed                          map[string]string
	Parallel                         int
	Timeout                          time.Duration
	Owner                            Owner
	Command, Version                 string
	Credentials                      Credentials
	Logger                           *slog.Logger

	TakeOver, StartEmpty, BreakLock, Lock, KeepFacts, AllowDowngrade, AllowLockout, Revert bool
	SkipUnreachable, OnlyStops, CloseConnections                                           bool
}

// Owner has the fields of [install.Owner], which describes them.
type Owner struct {
	User, Host string
	PID        int
}

// Credentials has the fields of [install.Credentials], which describes them.
type Credentials struct {
	Scheme string
	Secret []byte
	SASL   *client.SASL
}

// Mode has what an operation permits or wants beyond the options of its session. It stays with the plan, and does not affect
// other plans of the session.
type Mode struct {
	MayInterrupt bool     // restarts may interrupt the service
	NewDisks     []string // servers that are to start empty, wherever their data was
	NewDefaults  bool     // an installed ensemble gets a generated password, if it lacks one
	TakesOver    bool     // servers of another installation may still serve
	NewPassword  bool     // a generated password is replaced, because a host leaves with its copy
	Repairs      bool     // the servers keep their passwords, so those of the inventory are not needed
	SetsAside    bool     // servers that return after a recovery give up their data
	Ahead        bool     // it is planned before earlier plans stop a server, and again without this when it is due
}

// An Intent is what the gate, the rules and the execution know of an operation.
type Intent struct {
	Mode
	Steps   []Step
	Asks    []safety.Kind        // what package safety must check in addition to starts and restarts
	Engines Engines              // that it accepts on the hosts
	Edited  *inventory.Inventory // replaces Options.Edited; may be nil
}

// Engines tells with which servers an operation works.
type Engines int

// The choices.
const (
	OwnEngine   Engines = iota // only zkctl's
	BothEngines                // also Apache's, as the inventory names them
	AnyEngine                  // it changes them, so the inventory may be outdated
)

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
	TrialStep         Step = "trial"           // tries the purge, the backup and the boot hook
	LaterStep         Step = "later stages"    // plans the stages after the first one
	MigrationStep     Step = "migration"       // writes the record of a migration
	OldServerStep     Step = "old server"      // keeps the server of Apache ZooKeeper from starting
	CopiesStep        Step = "copied files"    // renews the copies of its secrets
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
