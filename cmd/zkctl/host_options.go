package main

import (
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// hostOptions holds the flags of the commands that connect to the hosts of an inventory.
type hostOptions struct {
	env         environment
	command     string // install, uninstall, ...; part of the log file's name
	inventories cli.StringSlice
	only        cli.StringSlice
	parallel    int
	timeout     time.Duration
	acceptNew   bool
	onePassword bool
	breakLock   bool
	revert      bool
	editsLater  bool // recover: only its plan tells whether the inventory is outdated
	startEmpty  bool
	binary      string          // install and plan: the zkctl to install
	takeOver    bool            // install and plan
	ignoreData  cli.StringSlice // install and plan
	downgrade   bool            // install, plan and upgrade
	yes         bool
	dryRun      bool
	diff        bool                // install, plan and uninstall
	skipAway    bool                // start, stop, restart and reconfig: go on without hosts that cannot be reached
	superUser   install.Credentials // replace
	output      output

	edit   *inventory.Edit      // install and tls: a change of the inventory that is part of the plan; nil for none
	edited *inventory.Inventory // remove, replace and rename: the inventory after the change
}

func (o *hostOptions) flags() []cli.Flag {
	return []cli.Flag{
		inventoryFlag(&o.inventories),
		&cli.StringSliceFlag{Name: "only", Usage: "`NAME` work only on this host; repeatable", Destination: &o.only},
		&cli.IntFlag{Name: "parallel", Usage: "`N` work on at most N hosts at once", Value: 10, Destination: &o.parallel, Action: func(_ *cli.Context, n int) error {
			if n < 1 {
				return usagef("--parallel %d: at least 1", n)
			}
			return nil
		}},
		&cli.DurationFlag{Name: "timeout", Usage: "`TIME` how long servers may take to serve", Value: 2 * time.Minute, Destination: &o.timeout, Action: positive("timeout")},
		&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.acceptNew},
		&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.onePassword},
		&cli.BoolFlag{Name: "break-lock", Usage: "take the locks on the hosts from another run", Destination: &o.breakLock},
		revertFlag(&o.revert),
		o.output.flag(outputTable, outputJSON, outputYAML),
	}
}

func revertFlag(to *bool) cli.Flag {
	return &cli.BoolFlag{Name: "revert", Usage: "go on although the inventory is outdated", Destination: to}
}

// onlyHosts returns the names given with --only. One flag may have several, with commas.
func (o *hostOptions) onlyHosts() []string {
	var names []string
	for _, value := range o.only.Value() {
		for name := range strings.SplitSeq(value, ",") {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

func (o *hostOptions) startEmptyFlag() cli.Flag {
	return &cli.BoolFlag{Name: "start-empty", Usage: "start without data; refused if a server has any", Destination: &o.startEmpty}
}

func (o *hostOptions) downgradeFlag() cli.Flag {
	return &cli.BoolFlag{Name: "allow-downgrade", Usage: "replace a newer zkctl on the hosts", Destination: &o.downgrade}
}

func (o *hostOptions) yesFlag() cli.Flag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "do not ask for confirmation", Destination: &o.yes}
}

func (o *hostOptions) dryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Aliases: []string{"n"}, Usage: "show the plan and change nothing", Destination: &o.dryRun}
}

// unaskedFlag returns --yes for a command that never asks, so that scripts can give it to every command.
func unaskedFlag() cli.Flag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "accepted, but not needed: nothing is asked"}
}

func (o *hostOptions) diffFlag() cli.Flag {
	return &cli.BoolFlag{Name: "diff", Usage: "show each host's changes, and new files in full", Destination: &o.diff}
}

// showPlan prints a plan, in full if --diff was given.
func (o *hostOptions) showPlan(plan install.Plan) error {
	switch {
	case o.diff:
		return printFullPlan(o.env.stdout, o.env.screen(), plan)
	case hidesFiles(plan):
		return printGroups(o.env.stdout, o.env.screen(), plan, "; --diff shows the new files")
	}
	return printPlan(o.env.stdout, o.env.screen(), plan)
}

func (o *hostOptions) dialer(c *console, logger *slog.Logger) *transport.Dialer {
	home := o.env.getenv("HOME")
	opts := transport.Options{
		Home: home, AgentSocket: o.env.getenv("SSH_AUTH_SOCK"),
		ConfigFiles: []string{filepath.Join(home, ".ssh", "config"), "/etc/ssh/ssh_config"},
		Prompter:    c.prompter(o.onePassword), AcceptNewHostKeys: o.acceptNew, Logger: logger,
	}
	if u, err := user.Current(); err == nil {
		opts.LocalUser = u.Username
	}
	return transport.NewDialer(opts)
}

// owner describes this process in the lock files of the hosts.
func owner() install.Owner {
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
