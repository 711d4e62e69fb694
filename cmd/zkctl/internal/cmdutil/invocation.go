package cmdutil

import (
	"context"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/internal/secret"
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

// String returns the command line as it can be typed, but without secrets.
func (i *Invocation) String() string {
	return strings.TrimSpace("zkctl " + ShellWords(secret.Args(i.Args)))
}

// ShellWords joins words so that a shell reads them as they are.
func ShellWords(argv []string) string { return quote.Words(argv...) }
