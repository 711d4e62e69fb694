package setup

import (
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
)

// maintenanceFlags returns the flags of a restart that works on whole hosts.
func (o *serviceOptions) maintenanceFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "run", Usage: "`COMMAND` run this on each host while its server is down"},
		&cli.DurationFlag{Name: "run-timeout", Usage: "`TIME` time limit for the command of --run", Value: time.Hour, Destination: &o.job.RunTimeout,
			Action: target.Positive("run-timeout")},
		&cli.BoolFlag{Name: "reboot", Usage: "reboot each host while its server is down", Destination: &o.job.Reboot},
		&cli.DurationFlag{Name: "reboot-timeout", Usage: "`TIME` how long a reboot may take", Value: 15 * time.Minute, Destination: &o.job.RebootTimeout,
			Action: target.Positive("reboot-timeout")},
		&cli.BoolFlag{Name: "start-over", Usage: "repeat the hosts that an interrupted run finished", Destination: &o.job.StartOver},
	}
}

func (o *serviceOptions) maintains() bool { return o.job.Run != "" || o.job.Reboot }

// checkMaintenance reads --run, and checks the flags around it.
func (o *serviceOptions) checkMaintenance(c *cli.Context) error {
	commands := c.StringSlice("run") // a list, so that a second one does not replace the first unnoticed
	switch o.job.Run = strings.Join(commands, ""); {
	case len(commands) > 1:
		return cmdutil.Usagef("--run takes one command; join several with &&")
	case c.IsSet("run") && (o.job.Run == "" || o.job.Run[0] == '-' || c.Args().Present()):
		return cmdutil.Usagef("--run needs a command in quotes, such as --run 'apt-get -y upgrade'")
	}
	if c.IsSet("run-timeout") && o.job.Run == "" {
		return cmdutil.Usagef("--run-timeout needs --run")
	}
	for _, flag := range []string{"reboot-timeout", "start-over"} {
		if c.IsSet(flag) && !o.maintains() {
			return cmdutil.Usagef("--%s needs --run or --reboot", flag)
		}
	}
	if o.maintains() && (o.atOnce || o.Rescue) {
		return cmdutil.Usagef("--run and --reboot work on one host at a time, so they take neither --at-once nor --rescue")
	}
	return nil
}
