package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// TLSCommand returns zkctl tls.
func TLSCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "tls", Usage: "switch TLS on, and renew its certificates",
		Subcommands: []*cli.Command{tlsSwitch(env, true), tlsSwitch(env, false), tlsRotate(env), tlsStatus(env)},
	}
}

// tlsSwitch returns the commands tls enable and tls disable. They change tls.managed in the inventory and install it.
func tlsSwitch(env cmdutil.Environment, on bool) *cli.Command {
	o := &installOptions{Options: hostrun.Options{Env: env, Command: "tls-disable"}}
	c := &cli.Command{
		Name: "disable", Usage: "go back to connections without TLS, without an outage",
	}
	if on {
		o.Command = "tls-enable"
		c.Name, c.Usage = "enable", "create certificates and switch TLS on, without an outage"
	}
	other := []string{"only", "take-over", "ignore-data", "start-empty"} // they are for other uses of install
	c.Flags = append(slices.DeleteFunc(o.flags(), func(f cli.Flag) bool { return slices.Contains(other, f.Names()[0]) }), o.YesFlag(), o.DryRunFlag())
	c.Action = hostrun.NoArguments("tls "+c.Name, hostrun.NameInventory, func(ctx context.Context) error {
		if err := o.switchTLS(on); err != nil {
			return err
		}
		return o.run(ctx)
	})
	return c
}

// switchTLS plans the change of the inventory, unless it was made already.
func (o *installOptions) switchTLS(on bool) error {
	paths := cmdutil.InventoryPaths(o.Env, o.Inventories.Value())
	_, servers, err := target.LoadServers(o.Env, paths)
	if err != nil || servers[0].TLS.ByZkctl() == on {
		return err
	}
	if servers[0].TLS.IsOwn() {
		return &problem.Problem{Op: "switch TLS off", Err: errors.New("the inventory names your own certificates"),
			Do: "move the clients to the port without TLS, remove tls.servers, ports.secureClient and ports.secureOnly, and run zkctl install"}
	}
	if at := slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Ports.OnlySecure() }); at >= 0 && !on {
		return &problem.Problem{Op: "switch TLS off for", On: servers[at].Name, Err: errors.New("its clients can only use TLS"),
			Do: "remove ports.secureOnly, run zkctl install, and move the clients to the port without TLS first"}
	}
	if o.Edit, err = inventory.EditManagedTLS(paths, on); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	after, err := o.Edit.Load(target.InventoryOptions(o.Env))
	if err != nil {
		return fmt.Errorf("nothing was changed: with tls.managed: %t, the inventory would not be valid:\n%w", on, err)
	}
	if servers, err = after.Resolve(nil); err != nil {
		return err
	}
	if servers[0].TLS.IsManaged() != on {
		return fmt.Errorf("nothing was changed: another file of the inventory overrides tls.managed; change it there by hand, and run zkctl install")
	}
	for _, v := range servers {
		if _, set := v.Config.Get("ssl.keyStore.location"); v.Ports.SecureClient != 0 && !set {
			return &problem.Problem{Op: "switch TLS off for", On: v.Name, Err: errors.New("the inventory sets a port for clients with TLS"), Do: "remove ports.secureClient as well"}
		}
	}
	return nil
}

// tlsNotes returns what a plan that switches managed TLS means for clients.
func tlsNotes(servers []inventory.Server, plan install.Plan) []string {
	v := servers[0]
	switch {
	case !slices.ContainsFunc(plan.Then, install.PlanStage.SwitchesTLS) && len(plan.Here) == 0:
		return nil
	case !v.TLS.ByZkctl():
		return []string{"the port for clients with TLS closes: move them to the port without TLS first"}
	case v.Ports.OnlySecure():
		return []string{fmt.Sprintf("clients need TLS, port %d and the file %s", v.Ports.SecureClient, v.TLS.CA)}
	}
	return []string{fmt.Sprintf("clients can use TLS on port %d with the file %s; port %d without TLS stays open until you set ports.secureOnly",
		v.Ports.SecureClient, v.TLS.CA, v.Ports.Client)}
}

// RotateReport is the output of tls rotate with -o json and yaml.
type RotateReport struct {
	hostrun.Report
	Plan    install.Plan    `json:"plan"`
	Changed bool            `json:"changed"`
	Result  *install.Result `json:"result,omitempty"` // absent if the plan was not carried out
	Next    string          `json:"next,omitempty"`   // with --authority: what to do after this step
}

// rotateOptions are the flags of tls rotate.
type rotateOptions struct {
	due, authority, switches, finishes bool
}

// step returns the step of the replacement of the authority, or 0.
func (r rotateOptions) step() (authority.Step, error) {
	switch {
	case r.switches && r.finishes:
		return 0, cmdutil.Usagef("--switch and --finish are two steps; run them one after another")
	case !r.authority && (r.switches || r.finishes):
		return 0, cmdutil.Usagef("--switch and --finish need --authority")
	case !r.authority:
		return 0, nil
	case r.due:
		return 0, cmdutil.Usagef("--due cannot be used with --authority")
	case r.switches:
		return authority.Switch, nil
	case r.finishes:
		return authority.Finish, nil
	}
	return authority.Add, nil
}

func tlsRotate(env cmdutil.Environment) *cli.Command {
	o := &hostrun.Options{Env: env, Command: "tls-rotate"}
	var r rotateOptions
	return &cli.Command{
		Name: "rotate", Usage: "create new keys and certificates; no server restarts",
		Flags: append(o.Flags(), o.YesFlag(), o.DryRunFlag(),
			&cli.BoolFlag{Name: "due", Usage: "renew only certificates that expire soon", Destination: &r.due},
			&cli.BoolFlag{Name: "authority", Usage: "create a new certificate authority", Destination: &r.authority},
			&cli.BoolFlag{Name: "switch", Usage: "with --authority: use the new authority", Destination: &r.switches},
			&cli.BoolFlag{Name: "finish", Usage: "with --authority: stop trusting the former one", Destination: &r.finishes}),
		Action: hostrun.NoArguments("tls rotate", hostrun.NameInventory, func(ctx context.Context) error {
			step, err := r.step()
			if err != nil {
				return err
			}
			o.Routine = r.due
			report := &RotateReport{}
			return o.Run(ctx, report, func(s *hostrun.Session) (err error) {
				if step == 0 {
					report.Plan, err = s.PlanCertificates(ctx, r.due)
				} else {
					report.Plan, report.Next, err = s.PlanAuthority(ctx, step)
				}
				if err != nil {
					return fmt.Errorf("nothing was changed:\n%w", err)
				}
				if err = rotate(ctx, o, s, report); err == nil && report.Next != "" && !o.DryRun && o.Output == ui.OutputTable {
					_, err = fmt.Fprintln(env.Stdout, advice.Complete("next: "+report.Next, o.Env.Inventory))
				}
				return err
			})
		}),
	}
}

// rotate shows the plan of the report, and carries it out.
func rotate(ctx context.Context, o *hostrun.Options, s *hostrun.Session, report *RotateReport) error {
	if o.Output == ui.OutputTable {
		if err := o.ShowPlan(report.Plan); err != nil {
			return err
		}
	}
	if o.DryRun || report.Plan.Empty() {
		return nil
	}
	if err := o.Approve(ctx, s, fmt.Sprintf("Make %s?", hostrun.Changes(report.Plan.Len()))); err != nil {
		return err
	}
	began := time.Now()
	result, err := s.Apply(ctx, report.Plan)
	report.Result, report.Changed = &result, true
	if err != nil {
		return o.Incomplete(s, result, err)
	}
	s.Console.Say("done in %s\n", ui.Stopwatch(began))
	return nil
}

// TLSReport is the output of tls status with -o json and yaml.
type TLSReport struct {
	hostrun.Report
	TLS install.TLSStatus `json:"tls"`
}

func tlsStatus(env cmdutil.Environment) *cli.Command {
	o := &hostrun.Options{Env: env, Command: "tls-status", SkipAway: true}
	return &cli.Command{
		Name: "status", Usage: "show which connections use TLS, and when certificates expire",
		Flags: o.FlagsWithout("only", "timeout", "break-lock", "revert", "verbose"),
		Action: hostrun.NoArguments("tls status", hostrun.NameInventory, func(ctx context.Context) error {
			if err := cmdutil.UseDefaultInventory(o.Env, &o.Inventories); err != nil {
				return err
			}
			report := &TLSReport{}
			return o.Run(ctx, report, func(s *hostrun.Session) (err error) {
				if report.TLS, err = s.TLS(ctx); err != nil {
					return err
				}
				if o.Output == ui.OutputTable {
					err = writeTLS(env.Stdout, ui.ScreenOf(o.Env), report.TLS)
				}
				if err == nil && len(report.TLS.Warnings) > 0 {
					err = cmdutil.ExitError(cmdutil.ExitDegraded)
				}
				return err
			})
		}),
	}
}

func writeTLS(w io.Writer, s ui.Screen, status install.TLSStatus) error {
	t := &ui.Table{Columns: []ui.Column{{Title: "HOST"}, {Title: "BETWEEN SERVERS"}, {Title: "CLIENTS WITH TLS", Right: true}, {Title: "CERTIFICATE EXPIRES"}}}
	date := func(at *time.Time) string {
		if at == nil {
			return "-"
		}
		return at.UTC().Format(time.DateOnly)
	}
	for _, v := range status.Servers {
		port := "-"
		if v.Port != 0 {
			port = strconv.Itoa(v.Port)
		}
		if v.Fault != "" {
			t.Add(ui.ToneBad, v.Server, v.Between, port, "CANNOT BE USED")
			continue
		}
		t.Add(ui.ToneNone, v.Server, v.Between, port, date(v.Expires))
	}
	if _, err := t.Write(w, s); err != nil {
		return err
	}
	if status.Authority != "" {
		fmt.Fprintf(w, "\ncertificate authority: %s, expires %s\n", status.Authority, date(status.Expires))
	} else if status.Authorities != "" {
		fmt.Fprintf(w, "\nyour own certificates, with the authorities in %s\n", status.Authorities)
	} else if !status.Managed {
		fmt.Fprintln(w, "\nzkctl does not manage the certificates; zkctl tls enable switches that on")
	}
	for _, warning := range status.Warnings {
		fmt.Fprintln(w, s.Paint(ui.ToneWarn, "warning: "+advice.Complete(warning, s.Inventory)))
	}
	return nil
}
