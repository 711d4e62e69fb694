package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tty"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// WordReport is one server's answer, an element of the list that 4lw prints with
// -o json and -o yaml.
type WordReport struct {
	Name    string  `json:"name"`             // as the inventory calls it, else the address
	Address string  `json:"address"`          // host:port that was asked
	Answer  *string `json:"answer,omitempty"` // as the server wrote it
	Error   *string `json:"error,omitempty"`  // why there is no answer
}

type wordOptions struct {
	env     cmdutil.Environment
	targets target.Flags
	output  ui.Output
	config  string // zoo.cfg of the server to ask on this host
}

// WordCommand returns zkctl 4lw.
func WordCommand(env cmdutil.Environment) *cli.Command {
	o := &wordOptions{env: env}
	return &cli.Command{
		Name: "4lw", Usage: "send a four-letter word to servers and print the answers", ArgsUsage: "WORD",
		Description: "The four-letter words are: " + strings.Join(sendable(), " "),
		Flags: append(o.targets.Flags(), o.output.Flag(),
			&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "`FILE` ask the server with this zoo.cfg on this host", Destination: &o.config, TakesFile: true}),
		BashComplete: cmdutil.CompleteWords(sendable()),
		Action: func(c *cli.Context) error {
			word, err := parseWord(c.Args().Slice())
			if err != nil {
				return err
			}
			return o.run(c.Context, word)
		},
	}
}

// sendable returns the words that need no argument: all but stmk, which needs a mask.
func sendable() []string {
	return append(lists.Filter(fourletter.Words(), func(w string) bool { return w != fourletter.Stmk }), fourletter.Busy)
}

func parseWord(args []string) (string, error) {
	words := sendable()
	switch {
	case len(args) == 0:
		return "", cmdutil.Usagef("which word? one of %s", strings.Join(words, ", "))
	case len(args) > 1:
		return "", cmdutil.Usagef("one word at a time; %q is too many", strings.Join(args[1:], " "))
	case slices.Contains(words, args[0]):
		return args[0], nil
	case args[0] == fourletter.Stmk:
		return "", cmdutil.Usagef("stmk sets a trace mask, which zkctl does not offer")
	}
	if s := cmdutil.Nearest(args[0], words); s != "" {
		return "", cmdutil.Usagef("no word %q; did you mean %q?", args[0], s)
	}
	return "", cmdutil.Usagef("no word %q; one of %s", args[0], strings.Join(words, ", "))
}

func (o *wordOptions) run(ctx context.Context, word string) error {
	targets, err := o.findTargets(ctx)
	if err != nil {
		return err
	}
	answers, errs := o.ask(ctx, word, targets)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	reports := make([]WordReport, len(targets))
	for i, t := range targets {
		reports[i] = WordReport{Name: t.Name, Address: t.Address}
		if errs[i] != nil {
			reports[i].Error = new(errs[i].Error())
		} else {
			reports[i].Answer = &answers[i]
		}
	}
	if ui.ScreenOf(o.env).Terminal && !o.output.Structured() {
		for i := range answers { // the reports point to them
			answers[i] = forTerminal(word, answers[i])
		}
	}
	err = o.output.Print(o.env.Stdout, reports, func(w io.Writer) error { return writeAnswers(w, targets, reports) })
	return errors.Join(err, errors.Join(errs...))
}

// sessionLine matches the id of a session in the answer to wchc, or after a tab in that to wchp.
var sessionLine = regexp.MustCompile(`^\t?0x[0-9a-f]+\r?$`)

// forTerminal escapes an answer. Servers do not check the paths of watches, so these may have newlines. A line that is no entry
// of their list is shown as part of the path before it.
func forTerminal(word, answer string) string {
	if word != fourletter.Wchc && word != fourletter.Wchp {
		return tty.Escape(answer)
	}
	list := strings.TrimRight(answer, "\r\n")
	lines := strings.Split(list, "\n")
	var b strings.Builder
	for i, line := range lines {
		switch {
		case i == 0:
		case sessionLine.MatchString(line),
			word == fourletter.Wchc && strings.HasPrefix(line, "\t"),
			word == fourletter.Wchp && sessionLine.MatchString(lines[i-1]):
			b.WriteByte('\n')
		default:
			b.WriteString(`\n`)
		}
		b.WriteString(line)
	}
	return tty.Escape(b.String() + answer[len(list):])
}

// findTargets returns the servers to ask.
func (o *wordOptions) findTargets(ctx context.Context) ([]target.Target, error) {
	if o.config == "" {
		chosen, err := o.targets.Reach(ctx, o.env)
		return chosen.Targets, err
	}
	if o.targets.Servers.Value() != nil || o.targets.Inventories.Value() != nil {
		return nil, cmdutil.Usagef("--config asks one server on this host: leave out --servers and -i")
	}
	cfg, _, err := config.Load(o.config)
	if err != nil {
		return nil, target.UnreadConfig(err, "fix "+o.config)
	}
	if err := cmdutil.FindClientPort(cfg); err != nil {
		return nil, cmdutil.Faulty("find the port for clients", err)
	}
	t, err := o.targets.TLS.Local(cfg)
	return []target.Target{t}, err
}

// ask asks all targets in parallel; answers and errs are in their order.
func (o *wordOptions) ask(ctx context.Context, word string, targets []target.Target) (answers []string, errs []error) {
	answers, errs = make([]string, len(targets)), make([]error, len(targets))
	target.Each(targets, func(i int, t target.Target) {
		answer, err := t.Ask(ctx, o.targets.Timeout, word)
		answers[i], errs[i] = string(answer), t.Explain(word, err)
	})
	return answers, errs
}

// writeAnswers prints the answers. With several servers each has a heading. The caller
// prints the errors.
func writeAnswers(w io.Writer, targets []target.Target, reports []WordReport) error {
	for i, r := range reports {
		if len(reports) > 1 {
			if i > 0 {
				fmt.Fprintln(w)
			}
			fmt.Fprintf(w, "== %s\n", targets[i].Title())
		}
		switch {
		case r.Answer == nil && len(reports) > 1:
			fmt.Fprintln(w, "(no answer)")
		case r.Answer != nil:
			io.WriteString(w, *r.Answer)
			if !strings.HasSuffix(*r.Answer, "\n") { // ruok and isro
				fmt.Fprintln(w)
			}
		}
	}
	return nil
}
