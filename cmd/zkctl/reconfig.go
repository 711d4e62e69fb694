package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// reconfigOptions are the flags of reconfig.
type reconfigOptions struct {
	hostOptions
	authFlags
}

// authFlags holds the flag --auth-file.
type authFlags struct{ authFile string }

// reconfigReport is the output of reconfig with -o json and yaml.
type reconfigReport struct {
	hostReport
	Plan    install.Reconfig `json:"plan"`
	Changed bool             `json:"changed"`
	Status  *ensembleReport  `json:"status,omitempty"` // absent after a dry run
}

func reconfigCommand(env environment) *cli.Command {
	o := &reconfigOptions{hostOptions: hostOptions{env: env, command: "reconfig", skipAway: true}}
	flags := slices.DeleteFunc(o.flags(), func(f cli.Flag) bool { return slices.Contains(f.Names(), "only") })
	return &cli.Command{
		Name: "reconfig", Category: groupSetup, Usage: "change the members of a running ensemble to those of the inventory",
		Description: "The servers need reconfigEnabled. Run zkctl install first: it starts new " +
			"servers, which follow without a vote until this command adds them. Removed " +
			"servers keep running without a vote until you stop them.\n\n" +
			"The command needs write permission on /zookeeper/config, which only the super " +
			"user has by default. The file of --auth-file holds one line such as " +
			"digest:super:PASSWORD.",
		Flags: append(flags, o.yesFlag(),
			o.authFlag(), o.dryRunFlag()),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("reconfig takes no argument; name the inventory with -i")
			}
			credentials, err := o.credentials()
			if err != nil {
				return err
			}
			report := &reconfigReport{}
			return o.run(c.Context, report, func(s *hostSession) error { return o.steps(c.Context, s, credentials, report) })
		},
	}
}

func (o *authFlags) authFlag() cli.Flag {
	return &cli.StringFlag{Name: "auth-file", Usage: "`FILE` credentials (default $ZKCTL_AUTH_FILE)", EnvVars: []string{"ZKCTL_AUTH_FILE"}, TakesFile: true, Destination: &o.authFile}
}

// credentials reads the file of --auth-file.
func (o *authFlags) credentials() (install.Credentials, error) {
	if o.authFile == "" {
		return install.Credentials{}, nil
	}
	text, err := limit.ReadFile(o.authFile, limit.Data)
	if err != nil {
		return install.Credentials{}, &problem.Problem{Op: "read credentials", Err: err}
	}
	scheme, secret, ok := strings.Cut(strings.TrimRight(string(textfile.Decode(text)), "\r\n"), ":")
	if !ok || scheme == "" || strings.ContainsAny(scheme, " \n\t") {
		return install.Credentials{}, &problem.Problem{Op: "read credentials", Err: fmt.Errorf("%s has no scheme and credentials", o.authFile),
			Do: "write one line such as digest:super:PASSWORD"}
	}
	return install.Credentials{Scheme: scheme, Secret: []byte(secret)}, nil
}

func (o *reconfigOptions) steps(ctx context.Context, s *hostSession, credentials install.Credentials, report *reconfigReport) (err error) {
	report.Plan, err = s.PlanReconfig(ctx, credentials)
	o.show(s, report.Plan)
	if err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	if o.dryRun {
		return nil
	}
	if !report.Plan.Empty() {
		if err := o.approve(ctx, s, "Change the members?"); err != nil {
			return err
		}
		if err := s.ApplyReconfig(ctx, report.Plan, credentials); err != nil {
			return err
		}
		report.Changed = true
	}
	report.Status, err = o.verify(ctx, s)
	return cmp.Or(err, s.reportUnreachable())
}

// show prints the differences and the planned changes.
func (o *reconfigOptions) show(s *hostSession, r install.Reconfig) {
	if o.output != outputTable || r.Version == "" {
		return
	}
	s.console.say("")
	if r.Empty() {
		fmt.Fprintf(o.env.stdout, "the members (version %s) are those of the inventory\n", r.Version)
		return
	}
	fmt.Fprintf(o.env.stdout, "members, version %s:\n", r.Version)
	for _, c := range r.Changes {
		fmt.Fprintf(o.env.stdout, "  %s\n", c)
	}
	for _, line := range r.Joining {
		fmt.Fprintln(o.env.stdout, o.env.screen().paint(toneGood, "+ "+line))
	}
	for _, id := range r.Leaving {
		fmt.Fprintln(o.env.stdout, o.env.screen().paint(toneBad, "- server."+id))
	}
	_ = printNotes(o.env.stdout, o.env.screen(), r.Notes) // like the lines above
}
