package client

import (
	"context"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/configfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/pkg/textfile"
)

type configRenderOptions struct {
	env    cmdutil.Environment
	client target.ClientFlags
	once   bool
	check  string
	settle time.Duration
	mode   fs.FileMode // of new files; 0 without --mode

	files  []renderedFile
	reload []string // the command after --
	// pending is set while the reload command has not succeeded since the last change.
	pending bool
}

// renderedFile is a file and its template.
type renderedFile struct {
	template *configfile.Template
	from     string      // the file of the template
	name     string      // "-" is standard output
	chosen   fs.FileMode // the mode that this run has given it; 0 for a file from before
}

func configRenderCommand(env cmdutil.Environment) *cli.Command {
	o := &configRenderOptions{env: env}
	return &cli.Command{
		Name: "render", Usage: "write files from templates, and reload a service when they change",
		ArgsUsage: "TEMPLATE[:FILE]... " + cmdutil.CommandUsage,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "once", Usage: "write the files once, and end", Destination: &o.once},
			&cli.StringFlag{Name: "check", Usage: "`COMMAND` shell command that tests a new file, $NEW", Destination: &o.check},
			&cli.DurationFlag{Name: "settle", Usage: "`TIME` wait this long for more changes", Value: 200 * time.Millisecond, Destination: &o.settle},
			&cli.StringFlag{Name: "mode", Usage: "`MODE` permissions of new files, such as 640", Action: func(_ *cli.Context, text string) error {
				mode, err := strconv.ParseUint(text, 8, 9)
				if o.mode = fs.FileMode(mode); err != nil || mode == 0 {
					return cmdutil.Usagef("--mode %s: write three octal digits that let somebody read the file, such as 640", shellquote.Word(text))
				}
				return nil
			}},
		}, o.client.Flags()...),
		Action: func(c *cli.Context) error {
			o.reload = cmdutil.CommandOf(c.Context)
			switch {
			case c.NArg() == 0:
				return cmdutil.Usagef("config render: name a template: zkctl config render nginx.conf.tmpl -- nginx -s reload")
			case o.reload != nil && len(o.reload) == 0:
				return cmdutil.Usagef("config render: no command after --")
			case o.settle < 0:
				return cmdutil.Usagef("--settle %v: must not be negative", o.settle)
			}
			for _, arg := range c.Args().Slice() {
				f, err := parseRendered(arg)
				if err != nil {
					return err
				}
				o.files = append(o.files, f)
			}
			if err := checkTargets(o.files); err != nil {
				return err
			}
			return o.run(c.Context)
		},
	}
}

// parseRendered reads the template of an argument.
func parseRendered(arg string) (f renderedFile, err error) {
	from, to, named := strings.Cut(arg, ":")
	if !named {
		to = strings.TrimSuffix(strings.TrimSuffix(from, ".tmpl"), ".tpl")
	}
	if from == "" || to == "" || to == from {
		return f, cmdutil.Usagef("%s: which file is it for? Write %s:FILE", arg, shellquote.Word(from))
	}
	text, err := input.Template.Read(from, limit.Template)
	if err != nil {
		return f, &problem.Problem{Op: "read the template", Err: err}
	}
	t, err := configfile.ParseTemplate(from, string(textfile.Decode(text)))
	if err != nil {
		return f, &problem.Problem{Err: err, Do: "fix the template; zkctl config render --help lists the functions"}
	}
	return renderedFile{template: t, from: from, name: to}, nil
}

// run keeps the files up to date. It opens another session when one has expired.
func (o *configRenderOptions) run(ctx context.Context) error {
	for again := false; ; again = true {
		c, err := reopen(ctx, o.env, &o.client, 0, again)
		if err != nil {
			return target.ClientStatus(ctx, err)
		}
		source := configfile.NewSource(c)
		if o.once {
			err = o.round(ctx, c, source)
		} else {
			err = o.follow(ctx, c, source)
		}
		_ = c.Close() // nobody waits for its end
		if o.once || ctx.Err() != nil || err != nil {
			return err
		}
	}
}

// The reload command is repeated after a failure, first and at most after these times.
const firstReload, maxReload = time.Second, time.Minute

// follow updates the files after each change until the session has ended.
func (o *configRenderOptions) follow(ctx context.Context, c *client.Client, source *configfile.Source) error {
	pause, ready := firstReload, false
	for {
		err := o.round(ctx, c, source)
		if ctx.Err() != nil {
			return nil // it was asked to end
		}
		if !ready && target.Refused(err) {
			return err // waiting does not help
		}
		var again <-chan time.Time
		if err == nil {
			pause = firstReload
			if !ready {
				ready = true
				notifySystemd(o.env, "READY=1")
			}
		} else {
			cmdutil.PrintError(ctx, o.env.Stderr, err)
			again = time.After(pause)
			pause = min(2*pause, maxReload)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.Done():
			return nil
		case <-again:
		case <-source.Changed():
			select {
			case <-time.After(o.settle):
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// round renders the templates, writes the files that have changed, and runs the reload command if that is due.
func (o *configRenderOptions) round(ctx context.Context, c *client.Client, source *configfile.Source) error {
	reading := ctx
	if o.once {
		var stop context.CancelFunc
		reading, stop = shell.WhileConnected(ctx, c, o.client.Targets.Timeout)
		defer stop()
	}
	templates := lists.Map(o.files, func(f renderedFile) *configfile.Template { return f.template })
	texts, err := source.Render(reading, templates)
	if err != nil {
		return target.ClientStatus(ctx, err)
	}
	if err := o.update(ctx, source, texts); err != nil {
		return err
	}
	return o.reloadIfDue(ctx)
}
