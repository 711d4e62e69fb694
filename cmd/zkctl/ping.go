package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// pingReport is one server, an element of the list that ping prints with -o json and -o yaml. All times are in ms.
type pingReport struct {
	Server  string        `json:"server"`
	Address string        `json:"address"`
	Error   *string       `json:"error"` // why there are no times
	Role    string        `json:"role,omitempty"`
	Connect *float64      `json:"connect_ms"` // TCP and TLS
	Session *float64      `json:"session_ms"` // to open a session, which is a write
	Network *latencyTimes `json:"network"`    // of empty requests
	Read    *latencyTimes `json:"read"`
	Write   *latencyTimes `json:"write"`
	// Fsync is the server's own average for a sync of its log since its start; null if it does not tell.
	Fsync *float64 `json:"fsync_avg_ms"`
}

type latencyTimes struct {
	P50 float64 `json:"p50_ms"`
	P90 float64 `json:"p90_ms"`
	P99 float64 `json:"p99_ms"`
	Max float64 `json:"max_ms"`
}

type pingOptions struct {
	env     environment
	targets targetFlags
	output  output
	count   int
	path    string
	auth    authFlags
}

func pingCommand(env environment) *cli.Command {
	o := &pingOptions{env: env}
	return &cli.Command{
		Name: "ping", Category: groupOnCall, Usage: "write and read through each server, and show where the time goes",
		Description: "Creates an ephemeral znode through each server, reads and writes it, and shows the median and slow requests. " +
			"NETWORK is the time of an empty request. A write takes longer than a read by the time of the leader, the quorum and their disks. " +
			"FSYNC is each server's own average for its disk.\n\n" +
			"The znode is created below --path, where the client needs the permission to create.\n\n" +
			"Exits 3 when a server failed, and 1 when all did.",
		Flags: append(o.targets.flags(), o.output.flag(outputTable, outputJSON, outputYAML),
			&cli.IntFlag{Name: "count", Usage: "`N` requests of each kind", Value: 50, Destination: &o.count, Action: inRange("count", 1, 100000)},
			&cli.StringFlag{Name: "path", Usage: "`ZNODE` create the znode below this one", Value: "/", Destination: &o.path},
			o.auth.authFlag()),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("ping takes no argument; name servers with --servers %s", shellWords([]string{strings.Join(c.Args().Slice(), ",")}))
			}
			if o.path == "" {
				return usagef("--path is empty; / is the default")
			}
			if err := checkPath("--path", o.path); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

func (o *pingOptions) run(ctx context.Context) error {
	credentials, err := o.auth.credentials()
	if err != nil {
		return err
	}
	_, targets, err := o.targets.targets(o.env)
	if err != nil {
		return err
	}
	reports, errs := make([]pingReport, len(targets)), make([]error, len(targets))
	each(targets, func(i int, t target) {
		p := install.Ping{TLS: t.tls, Credentials: credentials, Parent: o.targets.whole(o.path), Count: o.count, Timeout: o.targets.timeout}
		times, err := p.Run(ctx, t.address)
		reports[i] = pingReport{Server: t.name, Address: t.address}
		if err != nil {
			errs[i] = o.explainPing(ctx, t, err)
			reports[i].Error = new(errs[i].Error())
			return
		}
		reports[i].fill(times)
		reports[i].Role, reports[i].Fsync = askDisk(ctx, t, o.targets.timeout)
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	failed := errors.Join(errs...)
	if !slices.Contains(errs, nil) {
		return failed
	}
	if err := o.output.print(o.env.stdout, reports, func(w io.Writer) error { return writePings(w, o.env.screen(), reports) }); err != nil {
		return err
	}
	if failed == nil {
		return nil
	}
	printError(o.env.stderr, failed)
	return exitError(exitDegraded)
}

// explainPing adds what to do. If the server does not serve, its answer to srvr says why.
func (o *pingOptions) explainPing(ctx context.Context, t target, err error) error {
	do := "look at the log of the server"
	var code proto.Code
	switch {
	case errors.Is(err, proto.ErrNoAuth), errors.Is(err, proto.ErrNoNode):
		do = "name a znode below which the client may create others with --path, or credentials with --auth-file"
	case errors.Is(err, proto.ErrAuthFailed):
		do = "check the credentials in the file given with --auth-file"
	case !errors.As(err, &code):
		if _, reason := t.client(o.targets.timeout).Ask(ctx, t.address, fourletter.Srvr); reason != nil && !errors.Is(reason, fourletter.ErrNotWhitelisted) {
			return reason
		}
	}
	return &problem.Problem{Op: "ping", On: t.title(), Err: err, Do: do}
}

// askDisk returns the role of a server and its average time for a sync, if it tells them.
func askDisk(ctx context.Context, t target, timeout time.Duration) (role string, fsync *float64) {
	text, err := t.client(timeout).Ask(ctx, t.address, fourletter.Mntr)
	if err != nil {
		return "", nil
	}
	mntr, err := fourletter.ParseMntr(text)
	if err != nil {
		return "", nil
	}
	role, _ = mntr.Get("server_state")
	n, _ := mntr.Float("cnt_fsynctime")
	if ms, ok := mntr.Float("avg_fsynctime"); ok && n > 0 {
		fsync = &ms
	}
	return role, fsync
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func (r *pingReport) fill(t install.PingTimes) {
	times := func(t install.Times) *latencyTimes {
		at := func(p float64) float64 { return milliseconds(t.Percentile(p)) }
		return &latencyTimes{P50: at(50), P90: at(90), P99: at(99), Max: at(100)}
	}
	r.Connect, r.Session = new(milliseconds(t.Connect)), new(milliseconds(t.Session))
	r.Network, r.Read, r.Write = times(t.Network), times(t.Reads), times(t.Writes)
}

// writePings prints a line for each server that answered. The caller prints the errors.
func writePings(w io.Writer, to screen, reports []pingReport) error {
	t := &table{columns: []column{
		{title: "SERVER"}, {title: "ROLE", drop: 3}, {title: "CONNECT", right: true, drop: 2}, {title: "SESSION", right: true, drop: 1}, {title: "NETWORK", right: true},
		{title: "READ", right: true}, {title: "WRITE", right: true}, {title: "P90", right: true}, {title: "P99", right: true}, {title: "FSYNC", right: true},
	}}
	for _, r := range reports {
		if r.Error != nil {
			t.add(toneBad, r.Server, "", "", "", "", "", "FAILED", "", "", "")
			continue
		}
		fsync := ""
		if r.Fsync != nil {
			fsync = shortMS(*r.Fsync)
		}
		t.add(toneNone, r.Server, plainText(r.Role), shortMS(*r.Connect), shortMS(*r.Session), shortMS(r.Network.P50), shortMS(r.Read.P50),
			shortMS(r.Write.P50), shortMS(r.Write.P90), shortMS(r.Write.P99), fsync)
	}
	if _, err := t.write(w, to); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, "(ms; NETWORK, READ and WRITE are medians, P90 and P99 are of the writes)")
	return err
}

// shortMS formats milliseconds in at least two figures.
func shortMS(ms float64) string {
	switch {
	case ms >= 100:
		return strconv.FormatFloat(ms, 'f', 0, 64)
	case ms >= 1:
		return strconv.FormatFloat(ms, 'f', 1, 64)
	}
	return strconv.FormatFloat(ms, 'f', 2, 64)
}
