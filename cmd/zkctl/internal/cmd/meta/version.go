package meta

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
)

// VersionCommand returns zkctl version.
func VersionCommand(env cmdutil.Environment) *cli.Command {
	var form ui.Output
	return &cli.Command{
		Name: "version", Usage: "print the version",
		Flags: []cli.Flag{form.Flag()},
		Action: func(*cli.Context) error {
			return form.Print(env.Stdout, env.Build.Info(), func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%v; serves as Apache ZooKeeper %s\n", env.Build, cmdutil.Compatible)
				return err
			})
		},
	}
}
