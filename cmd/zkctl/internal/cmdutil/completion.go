package cmdutil

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/helptext"
)

// CompleteWords prints the subcommands of a command, or words, one per line with the
// usage after a tab. If the last word begins with "-", it prints the flags.
func CompleteWords(words []string) cli.BashCompleteFunc {
	return func(c *cli.Context) {
		path, command := CommandPath(c), c.Command
		below := Subcommands(path, command)
		if c.NArg() == 0 {
			for _, w := range words {
				fmt.Fprintln(c.App.Writer, w)
			}
			for _, sub := range below {
				fmt.Fprintf(c.App.Writer, "%s\t%s\n", sub.Name, sub.Usage)
			}
		}
		if verb := find(below, c.Args().First()); verb != nil {
			path, command = path+" "+verb.Name, verb
		}
		cli.DefaultCompleteWithFlags(&cli.Command{Flags: shownFlags(helptext.Of(path), command)})(c)
	}
}
