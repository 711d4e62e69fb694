package server

import (
	"os"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// serverNewKey and serverNewCertificate are the host's part of managed TLS: zkctl install runs them over
// SSH, as the server's account.
func serverNewKey(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "new-key", Usage: "create a key, and print a request for its certificate", ArgsUsage: "DIR",
		Action: func(c *cli.Context) error {
			dir, err := certificateDir(c)
			if err != nil {
				return err
			}
			request, err := authority.NewRequest(dir)
			if err != nil {
				return &problem.Problem{Op: "create a key in", On: dir, Err: err, Do: "run it as the user that the server runs as"}
			}
			_, err = env.Stdout.Write(request)
			return err
		},
	}
}

func serverNewCertificate(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "new-certificate", Usage: "read the certificate for a new key, and use both", ArgsUsage: "DIR",
		Action: func(c *cli.Context) error {
			dir, err := certificateDir(c)
			if err != nil {
				return err
			}
			text, err := limit.Read("standard input", env.Stdin, limit.Keys)
			if err == nil {
				err = authority.Accept(dir, text)
			}
			if err != nil {
				return &problem.Problem{Op: "use the certificate for the key in", On: dir, Err: err, Do: "create a new key with zkctl server new-key"}
			}
			return nil
		},
	}
}

// certificateDir returns the argument of these commands.
func certificateDir(c *cli.Context) (string, error) {
	if c.NArg() != 1 {
		return "", cmdutil.Usagef("%s takes one directory", c.Command.FullName())
	}
	dir := c.Args().First()
	if info, err := os.Stat(dir); err != nil {
		return "", err
	} else if !info.IsDir() {
		return "", cmdutil.Usagef("%s is not a directory", dir)
	}
	return dir, nil
}
