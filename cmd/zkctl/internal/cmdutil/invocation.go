package cmdutil

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/quote"
)

// Invocation describes the command line of this run. The context of every command has it.
type Invocation struct {
	Args   []string // without the program
	dryRun bool
}

type invocationKey struct{}

func withInvocation(ctx context.Context, args []string) context.Context {
	return context.WithValue(ctx, invocationKey{}, &Invocation{Args: args[min(1, len(args)):]})
}

// Invoked returns the invocation in a context, or an empty one.
func Invoked(ctx context.Context) *Invocation {
	if i, ok := ctx.Value(invocationKey{}).(*Invocation); ok {
		return i
	}
	return &Invocation{}
}

// parsed adds what the flags of the command say.
func (i *Invocation) parsed(c *cli.Context) { i.dryRun = c.Bool("dry-run") }

// ChangesHosts reports whether a command that connects to hosts may change them.
func (i *Invocation) ChangesHosts(command string) bool {
	return !i.dryRun && command != "plan" && command != "tls-status"
}

var (
	secretSetting = regexp.MustCompile(`(?is)^(.*?(?:passw|secret|superdigest|token|credential)[^=]*=).*`)
	secretInURL   = regexp.MustCompile(`(://)[^/@\s]*:[^/@\s]*@`)
)

// String returns the command line as it can be typed, but without secrets: the values of settings whose names suggest
// one, and passwords in URLs.
func (i *Invocation) String() string {
	args := slices.Clone(i.Args)
	for at, a := range args {
		args[at] = secretInURL.ReplaceAllString(secretSetting.ReplaceAllString(a, "$1(hidden)"), "$1(hidden)@")
	}
	return strings.TrimSpace("zkctl " + ShellWords(args))
}

// ShellWords joins words so that a shell reads them as they are.
func ShellWords(argv []string) string { return quote.Words(argv...) }
