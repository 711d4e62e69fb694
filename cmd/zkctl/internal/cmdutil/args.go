package cmdutil

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
)

// CompletionFlag is the last argument when a shell asks for completions.
const CompletionFlag = "--generate-bash-completion"

// FlagsFirst moves the flags of a command before its arguments, because urfave/cli
// needs them there: "zkctl 4lw ruok -i hosts.yaml" works too. Everything after "--"
// is an argument.
func FlagsFirst(commands []*cli.Command, args []string) []string {
	if len(args) < 2 || args[len(args)-1] == CompletionFlag {
		return args
	}
	at := 1
	var command *cli.Command
	for ; at < len(args); at++ {
		next := find(commands, args[at])
		if next == nil {
			break
		}
		command, commands = next, next.Subcommands
	}
	if command == nil || len(command.Subcommands) > 0 {
		return args
	}
	flags, rest := splitFlags(command, args[at:])
	return slices.Concat(args[:at], flags, rest)
}

// namesFirst moves flags that precede the name of a command behind it: "zkctl znode --servers zk1 ls /" works too.
func namesFirst(commands []*cli.Command, args []string) []string {
	if len(args) < 2 || args[len(args)-1] == CompletionFlag {
		return args
	}
	names, rest := args[:1:1], args[1:]
	var flags []string
	for len(commands) > 0 && len(rest) > 0 {
		if c := find(commands, rest[0]); c != nil {
			names, rest, commands = append(names, rest[0]), rest[1:], c.Subcommands
			continue
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(rest[0], "-"), "=")
		known := flagsBelow(commands)
		if name = flagName(known, name); !strings.HasPrefix(rest[0], "-") || !hasFlag(known, name) {
			return args
		}
		n := 1
		if takes, optional := valueOf(known, name); takes && !optional && !hasValue && len(rest) > 1 {
			n = 2
		}
		flags, rest = append(flags, rest[:n]...), rest[n:]
	}
	if len(commands) > 0 {
		return args
	}
	return slices.Concat(names, flags, rest)
}

func flagsBelow(commands []*cli.Command) (flags []cli.Flag) {
	for _, c := range commands {
		flags = slices.Concat(flags, c.Flags, flagsBelow(c.Subcommands))
	}
	return flags
}

// flagName returns "servers" for the -server of zkCli.sh, and any other name as it is.
func flagName(known []cli.Flag, name string) string {
	if name == "server" && !hasFlag(known, name) && hasFlag(known, "servers") {
		return "servers"
	}
	return name
}

// CommandUsage is at the end of the ArgsUsage of commands that run another command.
const CommandUsage = "-- COMMAND [ARG...]"

// SplitCommand splits the command line of a command that runs another one. That one is everything after the first "--", and
// is not parsed.
func SplitCommand(commands []*cli.Command, args []string) (own, command []string) {
	end := slices.Index(args, "--")
	if end < 2 {
		return args, nil
	}
	var c *cli.Command
	for _, name := range args[1:end] {
		next := find(commands, name)
		if next == nil {
			break
		}
		c, commands = next, next.Subcommands
	}
	if c == nil || !strings.HasSuffix(c.ArgsUsage, CommandUsage) {
		return args, nil
	}
	return args[:end:end], args[end+1:]
}

type commandKey struct{}

func withCommand(ctx context.Context, command []string) context.Context {
	return context.WithValue(ctx, commandKey{}, command)
}

// CommandOf returns the command after "--", or nil.
func CommandOf(ctx context.Context) []string {
	command, _ := ctx.Value(commandKey{}).([]string)
	return command
}

func find(commands []*cli.Command, name string) *cli.Command {
	return lists.First(commands, func(c *cli.Command) bool { return c.HasName(name) })
}

// splitFlags separates flags and their values from arguments.
func splitFlags(c *cli.Command, args []string) (flags, rest []string) {
	known := c.Flags
	for i := 0; i < len(args); i++ {
		a := args[i]
		if a == "--" {
			return append(flags, "--"), append(rest, args[i+1:]...)
		}
		if !strings.HasPrefix(a, "-") || a == "-" || isNegativeNumber(a) {
			rest = append(rest, a)
			continue
		}
		if definition, ok := strings.CutPrefix(a, "-"+DefineFlag); ok && definition != "" && definition[0] != '=' && hasFlag(known, DefineFlag) {
			flags = append(flags, "-"+DefineFlag, definition) // -Dname=value, as to a JVM
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimLeft(a, "-"), "=")
		if own := flagName(known, name); own != name {
			a, name = strings.Replace(a, name, own, 1), own
		}
		takes, optional := valueOf(known, name)
		switch {
		case needlessYes(c, name):
		case hasValue:
			flags = append(flags, strings.TrimSuffix(a, value)+withoutDays(known, name, value))
		case !takes || i+1 == len(args):
			flags = append(flags, a)
		case !optional:
			flags = append(flags, a, withoutDays(known, name, args[i+1]))
			i++
		case isDuration(args[i+1]):
			flags = append(flags, a+"="+args[i+1])
			i++
		default:
			flags = append(flags, a)
		}
	}
	if len(rest) > 0 && isNegativeNumber(rest[0]) {
		flags = append(flags, "--")
	}
	return flags, rest
}

// isNegativeNumber reports whether an argument such as -1 is a number. No flag starts with a digit.
func isNegativeNumber(a string) bool {
	_, err := strconv.ParseFloat(a, 64)
	return err == nil && len(a) > 1 && a[0] == '-' && a[1] >= '0' && a[1] <= '9'
}

func hasFlag(known []cli.Flag, name string) bool {
	return slices.ContainsFunc(known, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) })
}

// valueOf reports whether a flag takes a value, and whether the value is optional.
// Unknown flags take none; urfave/cli reports them later.
func valueOf(known []cli.Flag, name string) (takes, optional bool) {
	for _, f := range known {
		if !slices.Contains(f.Names(), name) {
			continue
		}
		switch f := f.(type) {
		case *cli.BoolFlag:
			return false, false
		case *cli.GenericFlag:
			b, ok := f.Value.(interface{ IsBoolFlag() bool })
			return true, ok && b.IsBoolFlag()
		}
		return true, false
	}
	return false, false
}

func isDuration(text string) bool {
	_, err := humanize.ParseDuration(text)
	return err == nil
}

// DefineFlag sets a Java system property, as it does for a JVM.
const DefineFlag = "D"
