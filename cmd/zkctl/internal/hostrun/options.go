package hostrun

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Options holds the flags of the commands that connect to the hosts of an inventory.
type Options struct {
	Env         cmdutil.Environment
	Command     string // install, uninstall, ...; part of the log file's name
	Inventories cli.StringSlice
	Only        cli.StringSlice
	Parallel    int
	Timeout     time.Duration
	AcceptNew   bool
	OnePassword bool
	breakLock   bool
	revert      bool
	verbose     bool
	ownBinary   bool // Binary is this program by default
	quiet       bool // show only slow steps
	EditsLater  bool // recover: only its plan tells whether the inventory is outdated
	startEmpty  bool
	Binary      string          // install and plan: the zkctl to install
	TakeOver    bool            // install and plan
	IgnoreData  cli.StringSlice // install and plan
	Downgrade   bool            // install, plan and upgrade
	KeepFacts   bool            // install and plan
	Close       bool            // --close-connections
	Lockout     bool            // install and plan
	Yes         bool
	DryRun      bool
	diff        bool                // install, plan and uninstall
	SkipAway    bool                // start, stop, restart and reconfig: go on without hosts that cannot be reached
	SuperUser   install.Credentials // replace, migrate
	Output      ui.Output

	Edit   *inventory.Edit      // install and tls: a change of the inventory that is part of the plan; nil for none
	Edited *inventory.Inventory // remove, replace and rename: the inventory after the change

	Routine bool // a job for cron, which goes on after a change of the members
}

// Flags returns the flags that all commands on hosts have.
func (o *Options) Flags() []cli.Flag {
	return []cli.Flag{
		target.InventoryFlag(&o.Inventories),
		&cli.StringSliceFlag{Name: "only", Usage: "`NAME` work only on this host; repeatable", Destination: &o.Only},
		&cli.IntFlag{Name: "parallel", Usage: "`N` work on at most N hosts at once", Value: 10, Destination: &o.Parallel, Action: cmdutil.InRange("parallel", 1, 0)},
		&cli.DurationFlag{Name: "timeout", Usage: "`TIME` how long servers may take to serve", Value: 2 * time.Minute, Destination: &o.Timeout, Action: target.Positive("timeout")},
		&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.AcceptNew},
		&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.OnePassword},
		&cli.BoolFlag{Name: "break-lock", Usage: "take the locks on the hosts from another run", Destination: &o.breakLock},
		&cli.BoolFlag{Name: "revert", Usage: "go on although the inventory is outdated", Destination: &o.revert},
		&cli.BoolFlag{Name: "verbose", Usage: "show each step, as the log of the run does", Destination: &o.verbose},
		o.Output.Flag(),
	}
}

// OnlyHosts returns the names given with --only. One flag may have several, with commas.
func (o *Options) OnlyHosts() []string {
	var names []string
	for _, value := range o.Only.Value() {
		for name := range strings.SplitSeq(value, ",") {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

// FlagsWithout is [Options.Flags] without those that have these names.
func (o *Options) FlagsWithout(names ...string) []cli.Flag {
	return slices.DeleteFunc(o.Flags(), func(f cli.Flag) bool { return slices.Contains(names, f.Names()[0]) })
}

// BinaryFlag returns --binary, for a command that needs a zkctl for the hosts. what says for what.
func (o *Options) BinaryFlag(what string) cli.Flag {
	o.ownBinary = true
	return &cli.StringFlag{Name: "binary", Usage: "`FILE` zkctl " + what + " (default this one)", Destination: &o.Binary, TakesFile: true}
}

// NoArguments returns the action of a command that takes no argument. hint says what to do instead.
func NoArguments(command, hint string, run func(context.Context) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if c.Args().Present() {
			return cmdutil.Usagef("%s takes no argument; %s", command, hint)
		}
		return run(c.Context)
	}
}

// NameInventory is the usual hint for [NoArguments].
const NameInventory = "name the inventory with -i"

// StartEmptyFlag returns --start-empty.
func (o *Options) StartEmptyFlag() cli.Flag {
	return &cli.BoolFlag{Name: "start-empty", Usage: "start without data; refused if a server has any", Destination: &o.startEmpty}
}

// DowngradeFlag returns --allow-downgrade.
func (o *Options) DowngradeFlag() cli.Flag {
	return &cli.BoolFlag{Name: "allow-downgrade", Usage: "replace a newer zkctl on the hosts", Destination: &o.Downgrade}
}

// CloseFlag returns --close-connections.
func (o *Options) CloseFlag() cli.Flag {
	return &cli.BoolFlag{Name: "close-connections", Usage: "stop and start each server; its clients reconnect", Destination: &o.Close}
}

// LockoutFlag returns --allow-lockout.
func (o *Options) LockoutFlag() cli.Flag {
	return &cli.BoolFlag{Name: "allow-lockout", Usage: "go on even if connected clients are locked out", Destination: &o.Lockout}
}

// YesFlag returns --yes.
func (o *Options) YesFlag() cli.Flag {
	return cmdutil.YesFlag("do not ask for confirmation", &o.Yes)
}

// DryRunFlag returns --dry-run.
func (o *Options) DryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "show the plan and change nothing", Destination: &o.DryRun}
}

// UnaskedFlag returns --yes for a command that never asks, so that scripts can give it to every command.
func UnaskedFlag() cli.Flag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Hidden: true}
}

// DiffFlag returns --diff.
func (o *Options) DiffFlag() cli.Flag {
	return &cli.BoolFlag{Name: "diff", Usage: "show each host's changes, and new files in full", Destination: &o.diff}
}

// ShowPlan prints a plan, in full if --diff was given.
func (o *Options) ShowPlan(plan install.Plan) error {
	switch {
	case o.diff:
		return printStages(o.Env.Stdout, ui.ScreenOf(o.Env), plan, writeHosts, "")
	case hidesFiles(plan):
		return printStages(o.Env.Stdout, ui.ScreenOf(o.Env), plan, writeGroups, "; --diff shows the new files")
	}
	return PrintPlan(o.Env.Stdout, ui.ScreenOf(o.Env), plan)
}

// Announce ends the lines of progress, and prints a plan. It prints nothing with -o json and -o yaml.
func (o *Options) Announce(s *Session, plan install.Plan) error {
	if o.Output != ui.OutputTable {
		return nil
	}
	s.Console.Say("")
	return PrintPlan(o.Env.Stdout, ui.ScreenOf(o.Env), plan)
}

// Dialer returns the dialer for SSH, which asks its questions on the console. logger may be nil.
func (o *Options) Dialer(c *ui.Console, logger *slog.Logger) *transport.Dialer {
	return target.SSHDialer(o.Env, c.Prompter(o.OnePassword), o.AcceptNew, logger)
}

// Owner describes this process in the lock files of the hosts.
func Owner() install.Owner {
	o := install.Owner{User: "unknown", PID: os.Getpid()}
	if u, err := user.Current(); err == nil {
		o.User = u.Username
	}
	if sudo := os.Getenv("SUDO_USER"); sudo != "" && os.Geteuid() == 0 {
		o.User = sudo
	}
	if name, err := os.Hostname(); err == nil {
		o.Host = name
	}
	return o
}

// ApproveByName is like approve for a change that loses data: the user must type the ensemble's name.
func (o *Options) ApproveByName(ctx context.Context, s *Session, loss, ensemble string) error {
	if o.Yes || !s.Console.Interactive() {
		return o.Approve(ctx, s, loss)
	}
	answer, err := s.Console.Ask(ctx, fmt.Sprintf("%s To go ahead, type the ensemble's name (%s): ", loss, ensemble))
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if answer != ensemble {
		return fmt.Errorf("nothing was changed: %q is not the ensemble's name", answer)
	}
	return nil
}
