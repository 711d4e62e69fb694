package cmdutil

import (
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/humanize"
)

// Conventions describes what all commands have in common. This file implements it, with [Output.Flag] for -o and
// [UseDefaultInventory] for hosts.yaml.
const Conventions = "Flags may be anywhere before --. Without -i, commands use $" + InventoryEnv + ". If that is not set, commands that only read use ./" +
	DefaultInventory + ". Every --dry-run uses that file too. " +
	"The commands that open a session (znode, shell, config, lock, elect, register, bench) also use it for writes. " +
	"Where a command has -o, it takes table (or text), json and yaml; only in support-bundle is -o a file name. " +
	"-y skips questions; commands that ask nothing accept it too. " +
	"ls and list are the same. Times are written as 500ms, 5m or 7d, and sizes as 500, 10k or 50MiB."

// helpFirst returns the command line that shows the help, if args ask for it in any position before "--". Otherwise it
// returns args. urfave/cli would take the other arguments for a help topic. It does not know [verbs], so helpFirst returns
// their help as text.
func helpFirst(app *cli.App, args []string) (line []string, verbHelp string) {
	if len(args) < 2 || args[len(args)-1] == CompletionFlag {
		return args, ""
	}
	var named *cli.Command
	var arguments []string
	commands, path := app.Commands, app.Name
	names, known, asked, unknown := args[:1:1], flagsBelow(commands), false, false
	for i := 1; i < len(args) && args[i] != "--"; i++ {
		word := args[i]
		switch c := find(commands, word); {
		case slices.Contains([]string{"-h", "--h", "-help", "--help"}, word), word == "help" && len(commands) > 0:
			asked = true
		case strings.HasPrefix(word, "-"):
			if takes, optional := valueOf(known, flagName(known, strings.TrimLeft(word, "-"))); takes && !optional {
				i++ // the value may be -h
			}
		case c != nil:
			named, path = c, path+" "+c.Name
			names, commands, known = append(names, word), c.Subcommands, flagsBelow([]*cli.Command{c})
		case len(commands) > 0:
			names, commands, unknown = append(names, word), nil, true
		default:
			arguments = append(arguments, word)
		}
	}
	switch {
	case !asked:
		return args, ""
	case unknown:
		return names, "" // the error suggests a command
	case len(arguments) > 0:
		if verb := find(verbs(path, named), arguments[0]); verb != nil {
			return nil, commandHelp(path+" "+verb.Name, verb)
		}
	}
	return append(names, "--help"), ""
}

// helpWithoutTopic shows the help if urfave/cli takes an argument for a help topic, as in "znode ls -sh /".
func helpWithoutTopic(c *cli.Context, _ string) {
	lacks := func(f cli.Flag) bool {
		r, ok := f.(cli.RequiredFlag)
		return ok && r.IsRequired() && !c.IsSet(f.Names()[0])
	}
	if !c.Bool("help") && slices.ContainsFunc(c.Command.Flags, lacks) {
		return // an error follows
	}
	_ = cli.ShowSubcommandHelp(c) // it does not fail
}

// hideHelpCommand makes "help" and "h" ordinary arguments of the commands that take arguments.
func hideHelpCommand(commands []*cli.Command) {
	for _, c := range commands {
		if c.ArgsUsage != "" && len(c.Subcommands) == 0 {
			c.HideHelpCommand = true
		}
		hideHelpCommand(c.Subcommands)
	}
}

// dryRunInventory returns the value of -i if a command has that flag and --dry-run, or else nil. Such a command changes
// hosts, unless it is a client, so the help of its -i names hosts.yaml only for the dry run.
func dryRunInventory(c *cli.Command) *cli.StringSlice {
	f := inventoryFlag(c.Flags)
	if f == nil || !hasFlag(c.Flags, "dry-run") {
		return nil
	}
	if !hasFlag(c.Flags, "servers") {
		f.Usage = InventoryUsage + "; with --dry-run also ./" + DefaultInventory + ")"
	}
	return f.Destination
}

// WithoutDefaultInventory returns the flags of a command that never uses hosts.yaml by itself, with the right help for -i.
func WithoutDefaultInventory(flags []cli.Flag) []cli.Flag {
	inventoryFlag(flags).Usage = InventoryUsage + ")"
	return flags
}

// inventoryFlag returns the flag -i, or nil.
func inventoryFlag(flags []cli.Flag) *cli.StringSliceFlag {
	for _, f := range flags {
		if f, ok := f.(*cli.StringSliceFlag); ok && f.Name == "inventory" {
			return f
		}
	}
	return nil
}

// YesFlag returns the flag --yes of a command that asks before it changes something.
func YesFlag(usage string, to *bool) cli.Flag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: usage, Destination: to}
}

// needlessYes reports whether a flag is --yes for a command that asks nothing. Scripts can give it to every command but
// shell, whose own commands have the flag.
func needlessYes(c *cli.Command, name string) bool {
	return (name == "yes" || name == "y") && !hasFlag(c.Flags, name) && c.Name != "shell"
}

// IsList reports whether a word is ls or list, which mean the same in every command.
func IsList(word string) bool { return word == "ls" || word == "list" }

// withoutDays returns the value of a flag as urfave/cli can parse it: 168h for a duration of 7d.
func withoutDays(known []cli.Flag, name, value string) string {
	if d, err := humanize.ParseDuration(value); err == nil && strings.Contains(value, "d") && takesDuration(known, name) {
		return d.String()
	}
	return value
}

func takesDuration(known []cli.Flag, name string) bool {
	return slices.ContainsFunc(known, func(f cli.Flag) bool {
		_, ok := f.(*cli.DurationFlag)
		return ok && slices.Contains(f.Names(), name)
	})
}

// SizeFlag returns a flag for a number of bytes, whose default is *to. A number without a unit counts in unit bytes.
func SizeFlag(name, usage string, unit int64, to *int64) cli.Flag {
	return &cli.StringFlag{Name: name, Usage: "`SIZE` " + usage, Value: humanize.Size(*to), Action: func(_ *cli.Context, text string) error {
		n, err := humanize.ParseSize(text)
		if v, notPlain := strconv.ParseFloat(text, 64); notPlain == nil {
			n, err = humanize.ParseSize(strconv.FormatFloat(v*float64(unit), 'f', -1, 64))
		}
		if err != nil {
			return Usagef("--%s %q: %w", name, text, err)
		}
		*to = n
		return nil
	}}
}
