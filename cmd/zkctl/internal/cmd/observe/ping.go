package observe

import (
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
	"github.com/zkctl/zkctl/internal/cgroup"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/apps"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// PingReport is one server, an element of the list that ping prints with -o json and -o yaml. All times are in ms.
type PingReport struct {
	Server  string           `json:"server"`
	Address string           `json:"address"`
	Error   *string          `json:"error"` // why there are no times
	Role    string           `json:"role,omitempty"`
	Connect *float64         `json:"connect_ms"` // TCP and TLS
	Session *float64         `json:"session_ms"` // to open a session, which is a write
	Network *ui.LatencyTimes `json:"network"`    // of empty requests
	Read    *ui.LatencyTimes `json:"read"`
	Write   *ui.LatencyTimes `json:"write"`
	// Fsync is the server's own average for a sync of its log since its start; null if it does not tell.
	Fsync *float64 `json:"fsync_avg_ms"`
	// Notes say what slows the server, apart from its disk and the network.
	Notes []string `json:"notes,omitempty"`
}

type pingOptions struct {
	env     cmdutil.Environment
	targets target.Flags
	output  ui.Output
	count   int
	path    string
	auth    target.AuthFlags
}

// PingCommand returns zkctl ping.
func PingCommand(env cmdutil.Environment) *cli.Command {
	o := &pingOptions{env: env}
	return &cli.Command{
		Name: "ping", Usage: "write and read through each server, and show where the time goes",
		Flags: append(o.targets.Flags(), o.output.Flag(),
			&cli.IntFlag{Name: "count", Usage: "`N` requests of each kind", Value: 50, Destination: &o.count, Action: cmdutil.InRange("count", 1, 100000)},
			&cli.StringFlag{Name: "path", Usage: "`ZNODE` create the znode below this one", Value: "/", Destination: &o.path},
			o.auth.AuthFlag()),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("ping takes no argument; name servers with --servers %s", cmdutil.ShellWords([]string{strings.Join(c.Args().Slice(), ",")}))
			}
			if o.path == "" {
				return cmdutil.Usagef("--path is empty; / is the default")
			}
			if err := checkPath("--path", o.path); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

func (o *pingOptions) run(ctx context.Context) error {
	chosen, err := o.targets.Reach(ctx, o.env)
	if err != nil {
		return err
	}
	who, err := o.auth.Login(ctx, o.env, chosen)
	if err != nil {
		return err
	}
	chosen.SettleToMeasure(ctx, o.env)
	targets := chosen.Targets
	reports, errs := make([]PingReport, len(targets)), make([]error, len(targets))
	target.Each(targets, func(i int, t target.Target) {
		p := install.Ping{TLS: t.TLS, Via: t.Client(0).Via, Credentials: target.ForInstall(who.Credentials), Parent: o.targets.Whole(o.path), Count: o.count, Timeout: o.targets.Timeout}
		times, err := p.Run(ctx, t.Address)
		reports[i] = PingReport{Server: t.Name, Address: t.Address}
		if err != nil {
			errs[i] = o.explainPing(ctx, t, who, err)
			reports[i].Error = new(errs[i].Error())
			return
		}
		reports[i].fill(times)
		reports[i].add(t.Status(ctx, o.targets.Timeout))
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	failed := errors.Join(errs...)
	if !slices.Contains(errs, nil) {
		if !slices.ContainsFunc(errs, func(err error) bool { return !target.Refused(err) }) {
			return target.ClientStatus(ctx, failed)
		}
		return failed
	}
	if err := o.output.Print(o.env.Stdout, reports, func(w io.Writer) error { return writePings(w, ui.ScreenOf(o.env), reports) }); err != nil {
		return err
	}
	return partly(ctx, o.env.Stderr, failed)
}

// explainPing adds what to do. If the server does not serve, its answer to srvr says why.
func (o *pingOptions) explainPing(ctx context.Context, t target.Target, who target.Login, err error) error {
	do := "look at the log of the server"
	var code proto.Code
	switch {
	case errors.Is(err, proto.ErrNoAuth), errors.Is(err, proto.ErrNoNode):
		do = "name a znode below which the client may create others with --path, or credentials with --auth-file"
	case errors.Is(err, proto.ErrAuthFailed):
		do = who.Remedy
	case errors.Is(err, proto.ErrRequireSASL):
		do = target.RequiredRemedy(ctx)
	case !errors.As(err, &code):
		if _, reason := t.Client(o.targets.Timeout).Ask(ctx, t.Address, fourletter.Srvr); reason != nil && !errors.Is(reason, fourletter.ErrNotWhitelisted) {
			return reason
		}
	}
	return &problem.Problem{Op: "ping", On: t.Title(), Err: err, Do: do}
}

// add adds what the server says about itself: its role, its average time for a sync, and what slows it.
func (r *PingReport) add(s fourletter.Status) {
	r.Role, _ = s.Mntr.Get("server_state")
	n, _ := s.Mntr.Float("cnt_fsynctime")
	if ms, ok := s.Mntr.Float("avg_fsynctime"); ok && n > 0 {
		r.Fsync = &ms
	}
	if c := lists.First(s.Conditions, func(c condition.Condition) bool { return c.Code == cgroup.Code }); c.Text != "" {
		r.Notes = append(r.Notes, c.Text+". Such pauses also count as FSYNC")
	}
	account, _ := apps.Parse([]byte(s.Applications)) // it is empty if the server does not tell
	if a := lists.First(account.Applications, apps.Application.Busy); a.Address != "" {
		r.Notes = append(r.Notes, fmt.Sprintf("the client %s sends %s requests a second", a.Name(), apps.Decimal(a.Rate(apps.Operation.IsRequest).PerSecond)))
	}
}

func (r *PingReport) fill(t install.PingTimes) {
	times := func(t install.Times) *ui.LatencyTimes {
		at := func(p float64) float64 { return ui.Milliseconds(t.Percentile(p)) }
		return &ui.LatencyTimes{P50: at(50), P90: at(90), P99: at(99), Max: at(100)}
	}
	r.Connect, r.Session = new(ui.Milliseconds(t.Connect)), new(ui.Milliseconds(t.Session))
	r.Network, r.Read, r.Write = times(t.Network), times(t.Reads), times(t.Writes)
}

// writePings prints a line for each server that answered. The caller prints the errors.
func writePings(w io.Writer, to ui.Screen, reports []PingReport) error {
	t := &ui.Table{Columns: []ui.Column{
		{Title: "SERVER"}, {Title: "ROLE", Drop: 3}, {Title: "CONNECT", Right: true, Drop: 2}, {Title: "SESSION", Right: true, Drop: 1}, {Title: "NETWORK", Right: true},
		{Title: "READ", Right: true}, {Title: "WRITE", Right: true}, {Title: "P90", Right: true}, {Title: "P99", Right: true}, {Title: "FSYNC", Right: true},
	}}
	for _, r := range reports {
		if r.Error != nil {
			t.Add(ui.ToneBad, r.Server, "", "", "", "", "", "FAILED", "", "", "")
			continue
		}
		fsync := ""
		if r.Fsync != nil {
			fsync = ui.ShortMS(*r.Fsync)
		}
		t.Add(ui.ToneNone, r.Server, ui.PlainText(r.Role), ui.ShortMS(*r.Connect), ui.ShortMS(*r.Session), ui.ShortMS(r.Network.P50), ui.ShortMS(r.Read.P50),
			ui.ShortMS(r.Write.P50), ui.ShortMS(r.Write.P90), ui.ShortMS(r.Write.P99), fsync)
	}
	if _, err := t.Write(w, to); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, "(ms; NETWORK, READ and WRITE are medians, P90 and P99 are of the writes)")
	for _, r := range reports {
		for _, note := range r.Notes {
			WriteParagraph(w, "note: ", r.Server+": "+ui.PlainText(note))
		}
	}
	return err
}
