// Package driver operates one server on one host. A [Driver] finds the server's process, starts and stops it, makes it start
// at boot, and reads its log. It knows nothing of the other servers or of the run that it is a part of.
//
// [Unit] runs zkctl's server under systemd, and [Daemon] runs it without. [Apache] runs a server of Apache ZooKeeper.
// Every driver must pass TestContract.
package driver

import (
	"context"
	"io/fs"
	"time"
)

// A Driver operates one server.
type Driver interface {
	// Process finds the process of the server, however it was started.
	Process(ctx context.Context) (Process, error)

	// Files returns the paths of the files that decide how the server starts. Some may not exist.
	Files() []string

	// Start starts the server, which must be down. It returns when the server's ports are open.
	Start(ctx context.Context) error

	// StartLimit returns how long Start may take.
	StartLimit() time.Duration

	// Stop stops the server. It does nothing if the server does not run.
	Stop(ctx context.Context) error

	// PlanService plans the files that Start needs besides zoo.cfg, and enables or disables the start at boot as the inventory
	// says.
	PlanService(p Plan) error

	// PlanRemoval plans to undo PlanService.
	PlanRemoval(p Plan)

	// LastComplaint returns the last warning or error in the log of the server, or "".
	LastComplaint(ctx context.Context) string
}

// A Process describes the process of a server.
type Process struct {
	PID     int  // 0 when it does not run
	Managed bool // by systemd
	Lost    bool // its pid file is gone

	Argv []string // nil if unknown
}

// A Plan collects the changes for one server. Its owner lets systemd read the units again if they change.
type Plan interface {
	// Output returns the output of a command that changes nothing.
	Output(argv ...string) string

	// Run plans a command.
	Run(argv ...string)

	// Write plans a file of the login user, and reports whether its content changes.
	Write(file string, data []byte, mode fs.FileMode) (changes bool)

	// Remove plans the removal of a file, if zkctl wrote it.
	Remove(r Removal)

	// Crontab plans the login user's crontab: see [WithLine].
	Crontab(words []string, line string)

	// Try names a job that is tried at the end of the run, if the run changes what starts it.
	Try(j Job)
}

// A Removal is a file to remove, with the commands that belong to that.
type Removal struct {
	File   string
	First  string                      // describes Before in the plan
	Before func(context.Context) error // a change of its own; may be nil
	After  func(context.Context) error // a part of the removal; may be nil
}
