package driver

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// Unit is the [Driver] of a server of zkctl under systemd.
type Unit struct {
	Zkctl
	Stray bool // the server runs, but systemd did not start it

	// Only PlanService needs these.
	Readable []string // files outside its directories that the server reads
	Writable []string // directories that it writes to
	Version  int      // of systemd; 0 if unknown
}

// unitJournal defines a shell function that prints the messages of the unit $1. Further arguments are for journalctl.
// It does not use journalctl -u, which can miss "Failed at step": the process that writes this line exits at once, and after
// that journald cannot look up its unit. The line still names the unit in its field UNIT.
const unitJournal = `unit_journal() (
  unit=$1; shift
  journalctl --sync 2>/dev/null
  journalctl --no-pager -o cat "$@" "_SYSTEMD_UNIT=$unit" + "UNIT=$unit"
)
`

// JournalScript prints the last messages of the unit $1.
const JournalScript = unitJournal + `unit_journal "$1" -n 15`

// Start implements [Driver].
func (u Unit) Start(ctx context.Context) error {
	name := u.Server.Service.Name + ".service"
	err := u.Host.Run(ctx, "systemctl", "start", name)
	if err == nil || ctx.Err() != nil {
		return err
	}
	said, _ := u.Host.Output(ctx, transport.Script("read the journal", JournalScript, name)...) // it only adds to the error
	if line := failureIn(said); line != "" {
		err = fmt.Errorf("%s: %w", line, err)
	}
	return &problem.Problem{Op: "start", On: u.Server.Name, Err: err, Do: hostAdvice(said) + sandboxAdvice(said, name) + "see " + LogFile(u.Server) + " on that host, or journalctl -u " + shellquote.Word(name)}
}

// StartLimit implements [Driver]. It is TimeoutStartSec of the unit.
func (Unit) StartLimit() time.Duration { return 10 * time.Minute }

// ResetFailed lets systemd start a unit again that has failed too often.
func (u Unit) ResetFailed(ctx context.Context) {
	_ = u.Host.Run(ctx, "systemctl", "reset-failed", u.Server.Service.Name+".service") // it fails if the unit has not failed
}

// Stop implements [Driver].
func (u Unit) Stop(ctx context.Context) error {
	if u.Host.Facts.Systemd {
		name := u.Server.Service.Name
		if err := u.Host.Run(ctx, "systemctl", "stop", name+".service"); err != nil && !u.Stray {
			return &problem.Problem{Op: "stop", On: u.Server.Name, Err: err, Do: "journalctl -u " + shellquote.Word(name) + " on the host"}
		}
		if !u.Stray {
			return nil
		}
	}
	return u.stopProcess(ctx)
}

// PlanService implements [Driver].
func (u Unit) PlanService(p Plan) error {
	v := u.Server
	text, err := templates.Unit{
		Name: v.Service.Name, Description: u.description(),
		Binary: v.Paths.Binary, ConfigFile: v.ConfigFile(), Args: []string{"--log-file", LogFile(v)},
		User: v.Service.User, Group: v.Service.Group,
		Writable:     u.Writable,
		Readable:     u.Readable,
		Systemd:      u.Version,
		Links:        Links(p.Output),
		MaxOpenFiles: v.Service.MaxOpenFiles,
	}.Render()
	name := v.Service.Name + ".service"
	p.Write(UnitFile(name), text, 0o644)
	if enabled := strings.TrimSpace(p.Output("systemctl", "is-enabled", name)) == "enabled"; enabled != *v.Service.AtBoot {
		p.Run("systemctl", map[bool]string{true: "enable", false: "disable"}[*v.Service.AtBoot], name)
	}
	return err
}
