package cmdutil

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

// CompleteWords prints the subcommands of a command, or words, one per line with the
// usage after a tab. If the last word begins with "-", it prints the flags.
func CompleteWords(words []string) cli.BashCompleteFunc {
	return func(c *cli.Context) {
		list := c.App.Commands
		if c.Command != nil {
			list = c.Command.Subcommands
		}
		if c.NArg() == 0 {
			for _, w := range words {
				fmt.Fprintln(c.App.Writer, w)
			}
		}
		group := false
		for _, sub := range list { // urfave/cli adds help to every command
			if !sub.Hidden && sub.Name != "help" {
				fmt.Fprintf(c.App.Writer, "%s\t%s\n", sub.Name, sub.Usage)
				group = true
			}
		}
		if !group {
			cli.DefaultCompleteWithFlags(c.Command)(c)
		}
	}
}
