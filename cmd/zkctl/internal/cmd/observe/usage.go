package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// usageOptions are the flags of the commands that show who uses an ensemble: clients, sessions and watches.
type usageOptions struct {
	env     cmdutil.Environment
	targets target.Flags
	output  ui.Output
	wide    bool
	admin   int
	from    string
	sort    string
	top     int

	auth target.AuthFlags

	chosen  target.Selection
	asked   []target.Target
	reached []clients.Server // in the order of asked
}

// sortsHelp lists the values of --sort for the help.
func sortsHelp(sorts []string) string { return "--sort takes " + strings.Join(sorts, ", ") + "." }

// missingReport is a server that did not tell what was asked.
type missingReport struct {
	Server string `json:"server"`
	Error  string `json:"error"`
	Try    string `json:"try,omitempty"`
}

// flags returns the flags; sorts are the values of --sort, and the first is the default.
func (o *usageOptions) flags(sorts []string) []cli.Flag {
	list := strings.Join(sorts, ", ")
	return append(o.targets.Flags(), o.output.Flag(), o.auth.AuthFlag(),
		&cli.BoolFlag{Name: "wide", Usage: "show all columns, on a narrow terminal too", Destination: &o.wide},
		&cli.IntFlag{Name: "admin-port", Usage: "`PORT` port of the AdminServers", Destination: &o.admin, Action: cmdutil.InRange("admin-port", 1, 65535)},
		&cli.StringFlag{Name: "from", Usage: "`ADDRESS` only clients from this IP, IP:PORT or IP/MASK", Destination: &o.from},
		&cli.StringFlag{Name: "sort", Usage: "`COLUMN` sort by this column", Value: sorts[0], Destination: &o.sort, Action: func(_ *cli.Context, v string) error {
			if !slices.Contains(sorts, v) {
				return cmdutil.Usagef("--sort %s: one of %s", v, list)
			}
			return nil
		}},
		&cli.IntFlag{Name: "top", Usage: "`N` show only the first N", Destination: &o.top, Action: cmdutil.InRange("top", 1, 0)})
}

// servers returns the servers to ask.
func (o *usageOptions) servers(ctx context.Context) ([]clients.Server, error) {
	chosen, err := o.targets.ReachHosts(ctx, o.env)
	if err != nil {
		return nil, err
	}
	if o.admin != 0 {
		chosen.Settle(ctx)
	}
	o.chosen, o.asked = chosen, chosen.Targets
	o.reached = chosen.Asked(o.targets.Timeout, o.admin, credentialsFor(ctx, o.env, &o.auth, chosen))
	return o.reached, nil
}

// wholeEnsemble reports whether the servers are all that can have clients. Only then is a session without one disconnected.
func wholeEnsemble(ctx context.Context, servers []clients.Server) bool {
	all := parallel.Map(servers, func(_ int, s clients.Server) fourletter.Status { return s.Client.Figures(ctx, s.Address) })
	return slices.ContainsFunc(all, func(s fourletter.Status) bool {
		others := s.Followers
		if others == fourletter.Unknown { // mntr is not in the whitelist
			others = 2
		}
		return s.Role == fourletter.ModeStandalone || s.Role == fourletter.ModeLeader && int64(len(servers)) > others
	})
}

// explain adds to the errors what the inventory knows.
func (o *usageOptions) explain(missing []clients.Missing) error {
	errs := make([]error, len(missing))
	hidden := false
	for i, m := range missing {
		errs[i] = m.Err
		var ask *fourletter.AskError
		if j := slices.IndexFunc(o.asked, func(t target.Target) bool { return t.Name == m.Server }); j >= 0 && errors.As(m.Err, &ask) {
			errs[i] = o.asked[j].Explain(ask.Word, m.Err)
		}
		hidden = hidden || errors.Is(m.Err, fourletter.ErrNotWhitelisted)
	}
	if hidden && o.admin == 0 {
		return adminHint{errors.Join(errs...)}
	}
	return errors.Join(errs...)
}

// adminHint is an error because of a whitelist, for which the AdminServer is another way.
type adminHint struct{ error }

func (e adminHint) Unwrap() error { return e.error }
func (e adminHint) Remedy() string {
	return "add --admin-port 8080: Apache's AdminServers answer there by default, those of zkctl only on their own host (with --servers localhost)"
}

// finish calls print, unless no server answered, and reports the servers that did not.
func (o *usageOptions) finish(ctx context.Context, missing []clients.Missing, print func(ui.Screen) error) error {
	failed := o.explain(missing)
	if len(missing) == len(o.asked) {
		return failed
	}
	to := ui.ScreenOf(o.env)
	if o.wide {
		to.Width = 0
	}
	if err := print(to); err != nil {
		return err
	}
	return partly(ctx, o.env.Stderr, failed)
}

func missingReports(missing []clients.Missing) []missingReport {
	out := []missingReport{} // not null as JSON
	for _, m := range missing {
		out = append(out, missingReport{Server: m.Server, Error: m.Err.Error(), Try: problem.Remedy(m.Err)})
	}
	return out
}

// shown returns the first rows of a list for --top.
func shown[T any](o *usageOptions, list []T) []T {
	if o.top > 0 && len(list) > o.top {
		return list[:o.top]
	}
	return list
}

// writeTable prints a table, and below it the columns that do not fit and the rows that --top leaves out.
func (o *usageOptions) writeTable(w io.Writer, to ui.Screen, t *ui.Table, total int) error {
	dropped, err := t.Write(w, to)
	if err != nil {
		return err
	}
	if len(dropped) > 0 {
		fmt.Fprintf(w, "(no room for %s; --wide shows them)\n", strings.Join(dropped, ", "))
	}
	if hidden := total - len(t.Rows); hidden > 0 {
		fmt.Fprintf(w, "(%d more)\n", hidden)
	}
	return nil
}

// fromFilter returns the function that tests addresses for --from.
func (o *usageOptions) fromFilter() (func(address string) bool, error) {
	match, err := watchquery.From(o.from)
	if err != nil {
		return nil, cmdutil.Usagef("--from %w", err)
	}
	return match, nil
}

// none prints that there is nothing of a kind, as far as the servers have told.
func none(w io.Writer, what string, missing []clients.Missing) error {
	if len(missing) == 0 {
		_, err := fmt.Fprintln(w, "no "+what)
		return err
	}
	names := lists.Map(missing, func(m clients.Missing) string { return m.Server })
	_, err := fmt.Fprintf(w, "unknown: %s did not answer, and the other servers have none\n", strings.Join(names, ", "))
	return err
}

// shortPath is a znode's path in a table whose other columns need rest characters. It leaves out the middle if there is
// no room for it.
func shortPath(to ui.Screen, rest int, path string) string {
	r := []rune(ui.PlainText(path))
	room := max(to.Width-rest, 20)
	if to.Width == 0 || len(r) <= room {
		return string(r)
	}
	head := (room - 3) / 3
	return string(r[:head]) + "..." + string(r[len(r)-(room-3-head):])
}

// most compares numbers, the greatest first.
func most[N cmp.Ordered](a, b N) int { return cmp.Compare(b, a) }

// partly ends a command that has printed what it could read. failed are the errors of the other servers, or nil.
func partly(ctx context.Context, stderr io.Writer, failed error) error {
	if failed == nil {
		return nil
	}
	cmdutil.PrintError(ctx, stderr, failed)
	return cmdutil.ExitError(cmdutil.ExitDegraded)
}
