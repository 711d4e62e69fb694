package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/template"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/render"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

// MemberReport is an entry, an element of the list that members prints with -o json.
type MemberReport struct {
	Name    string    `json:"name"`
	Data    string    `json:"data"`
	Since   time.Time `json:"since"`             // by the clock of the leader
	Session string    `json:"session,omitempty"` // that keeps the entry
}

// MemberChange is what members --watch prints with -o json for each change, in one line.
type MemberChange struct {
	Change string `json:"change"` // joined, changed or left
	MemberReport
	Members []MemberReport `json:"members"` // all of them after the change
}

type membersOptions struct {
	env     cmdutil.Environment
	client  target.ClientFlags
	output  ui.Output
	format  string
	watch   bool
	atLeast int
}

// MembersCommand returns zkctl members.
func MembersCommand(env cmdutil.Environment) *cli.Command {
	o := &membersOptions{env: env}
	return &cli.Command{
		Name: "members", Usage: "list what is registered below a znode", ArgsUsage: "PATH",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "template", Usage: "`TEXT` print each entry with this template", Destination: &o.format},
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "go on, and print each change", Destination: &o.watch},
			&cli.IntFlag{Name: "wait-for", Usage: "`N` wait until there are N entries", Destination: &o.atLeast},
			o.output.Flag(),
		}, o.client.Flags()...),
		Action: func(c *cli.Context) error {
			switch {
			case c.NArg() != 1:
				return cmdutil.Usagef("members takes one path, like /services/web")
			case o.watch && o.atLeast > 0:
				return cmdutil.Usagef("--watch and --wait-for exclude each other")
			case c.IsSet("wait-for") && o.atLeast < 1:
				return cmdutil.Usagef("--wait-for %d: at least 1", o.atLeast)
			case o.format != "" && o.output.Structured():
				return cmdutil.Usagef("--template and --output %s exclude each other", o.output)
			}
			if err := client.CheckPath(c.Args().First()); err != nil {
				return cmdutil.Usagef("members %s: %w", c.Args().First(), err)
			}
			return o.run(c.Context, c.Args().First())
		},
	}
}

// errEnough ends a watch.
var errEnough = errors.New("there are enough members")

func (o *membersOptions) run(ctx context.Context, path string) error {
	line, err := o.line()
	if err != nil {
		return err
	}
	var last []MemberReport
	for again := false; ; again = true {
		c, err := reopen(ctx, o.env, &o.client, 0, again)
		if err != nil {
			return target.ClientStatus(ctx, err)
		}
		if !o.watch && o.atLeast == 0 {
			defer c.Close()
			ctx, cancel := context.WithTimeout(ctx, o.client.Targets.Timeout)
			defer cancel()
			list, err := recipes.Members(ctx, c, path)
			if err != nil {
				return target.ClientStatus(ctx, err)
			}
			return o.print(newMemberReports(list), line)
		}
		err = recipes.WatchMembers(ctx, c, path, func(list []recipes.Member) error {
			now := newMemberReports(list)
			if o.watch {
				before := last
				last = now
				return o.printChanges(before, now, line)
			}
			if len(now) < o.atLeast {
				return nil
			}
			if err := o.print(now, line); err != nil {
				return err
			}
			return errEnough
		})
		_ = c.Close() // it has nothing that others wait for
		switch {
		case errors.Is(err, errEnough):
			return nil
		case ctx.Err() != nil:
			return cmdutil.ExitError(cmdutil.ExitFailed) // ended by a signal
		case !forgotten(err):
			return target.ClientStatus(ctx, err)
		}
	}
}

func newMemberReports(list []recipes.Member) []MemberReport {
	out := make([]MemberReport, len(list))
	for i, m := range list {
		out[i] = MemberReport{Name: m.Name, Data: string(m.Data), Since: m.Since.UTC()}
		if m.Session != 0 {
			out[i].Session = fmt.Sprintf("0x%x", m.Session)
		}
	}
	return out
}

// line returns the function that formats an entry.
func (o *membersOptions) line() (func(MemberReport) (string, error), error) {
	if o.format == "" {
		return func(m MemberReport) (string, error) {
			return strings.TrimSuffix(ui.PlainText(m.Name)+"\t"+ui.PlainText(m.Data), "\t"), nil
		}, nil
	}
	t, err := render.Parse(template.New("--template").Funcs(render.Printers(nil)).Funcs(template.FuncMap{"printf": render.Sprintf}), o.format)
	if err != nil {
		return nil, cmdutil.UsageError{Err: err}
	}
	format := func(m MemberReport) (string, error) {
		text, err := render.Start(context.Background()).Execute(t, m)
		return string(text), err
	}
	if _, err := format(MemberReport{}); err != nil {
		return nil, cmdutil.UsageError{Err: err}
	}
	return format, nil
}

func (o *membersOptions) print(list []MemberReport, line func(MemberReport) (string, error)) error {
	return o.output.Print(o.env.Stdout, list, func(w io.Writer) error {
		for _, m := range list {
			text, err := line(m)
			if err != nil {
				return err
			}
			if _, err := fmt.Fprintln(w, text); err != nil {
				return err
			}
		}
		return nil
	})
}

// printChanges prints a line for each difference between two lists.
func (o *membersOptions) printChanges(before, now []MemberReport, line func(MemberReport) (string, error)) error {
	was, is := make(map[string]MemberReport), make(map[string]MemberReport)
	for _, m := range before {
		was[m.Name] = m
	}
	var out bytes.Buffer
	add := func(what string, m MemberReport) error {
		if o.output.Structured() {
			text, err := json.Marshal(MemberChange{Change: what, MemberReport: m, Members: now})
			out.WriteString(jsontext.Controls.Replace(string(text)) + "\n")
			return err
		}
		text, err := line(m)
		out.WriteString(what + "\t" + text + "\n")
		return err
	}
	var errs []error
	for _, m := range now {
		is[m.Name] = m
		old, there := was[m.Name]
		switch {
		case !there:
			errs = append(errs, add("joined", m))
		case old.Data != m.Data:
			errs = append(errs, add("changed", m))
		}
	}
	for _, m := range before {
		if _, there := is[m.Name]; !there {
			errs = append(errs, add("left", m))
		}
	}
	_, err := o.output.Stream(o.env.Stdout).Write(out.Bytes())
	return errors.Join(append(errs, err)...)
}
