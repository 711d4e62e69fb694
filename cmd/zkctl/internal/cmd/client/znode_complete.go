package client

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// completionPatience limits how long the completion of a path may take.
const completionPatience = 700 * time.Millisecond

// special are the characters that a shell would not take as part of a word.
const special = " \"'\\`$&|;<>()[]{}*?#~!:"

// complete prints the paths that continue the last word, or the flags of the command. It prints nothing if no server answers.
func (o *znodeOptions) complete(ctx *cli.Context) {
	word := ctx.Args().Get(max(0, ctx.NArg()-1))
	if !strings.HasPrefix(word, "/") {
		cmdutil.CompleteWords(nil)(ctx)
		return
	}
	limited, cancel := context.WithTimeout(ctx.Context, completionPatience)
	defer cancel()
	o.clients.Targets.WithoutCommands()
	c, err := o.clients.Open(limited, o.env, 0, nil)
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	parent := word[:strings.LastIndexByte(word, '/')+1]
	names, _, err := c.Children(limited, "/"+strings.Trim(parent, "/"))
	if err != nil {
		return
	}
	slices.Sort(names)
	for _, name := range names {
		if path := parent + name; strings.HasPrefix(path, word) && plaintext.Of(path) == path && !strings.ContainsAny(path, special) {
			fmt.Fprintln(o.env.Stdout, path)
		}
	}
}
