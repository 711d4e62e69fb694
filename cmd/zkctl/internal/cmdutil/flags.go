package cmdutil

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// AuthFlags holds the flag --auth-file.
type AuthFlags struct{ AuthFile string }

// AuthFlag returns --auth-file.
func (o *AuthFlags) AuthFlag() cli.Flag {
	return &cli.StringFlag{Name: "auth-file", Usage: "`FILE` credentials (default $ZKCTL_AUTH_FILE)", EnvVars: []string{"ZKCTL_AUTH_FILE"}, TakesFile: true, Destination: &o.AuthFile}
}

// Credentials reads the file of --auth-file.
func (o *AuthFlags) Credentials() (install.Credentials, error) {
	if o.AuthFile == "" {
		return install.Credentials{}, nil
	}
	text, err := limit.ReadFile(o.AuthFile, limit.Data)
	if err != nil {
		return install.Credentials{}, &problem.Problem{Op: "read credentials", Err: err}
	}
	scheme, secret, ok := strings.Cut(strings.TrimRight(string(textfile.Decode(text)), "\r\n"), ":")
	if !ok || scheme == "" || strings.ContainsAny(scheme, " \n\t") {
		return install.Credentials{}, &problem.Problem{Op: "read credentials", Err: fmt.Errorf("%s has no scheme and credentials", o.AuthFile),
			Do: "write one line such as digest:super:PASSWORD"}
	}
	return install.Credentials{Scheme: scheme, Secret: []byte(secret)}, nil
}

// RescueOptions are the flags of the commands that stop a server whose files are gone.
type RescueOptions struct {
	Rescue, NewDisk bool
}

// RescueFlags returns --rescue, with its usage, and --new-disk.
func (o *RescueOptions) RescueFlags(usage string) []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "rescue", Usage: usage, Destination: &o.Rescue},
		&cli.BoolFlag{Name: "new-disk", Usage: "let --rescue write to another file system", Destination: &o.NewDisk},
	}
}

// CheckRescue refuses --new-disk without --rescue.
func (o *RescueOptions) CheckRescue() error {
	if o.NewDisk && !o.Rescue {
		return Usagef("--new-disk needs --rescue")
	}
	return nil
}

// InRange checks a number; a greatest of 0 is no limit.
func InRange(name string, least, greatest int) func(*cli.Context, int) error {
	return func(_ *cli.Context, n int) error {
		switch {
		case greatest > 0 && (n < least || n > greatest):
			return Usagef("--%s %d: %d to %d", name, n, least, greatest)
		case n < least:
			return Usagef("--%s %d: at least %d", name, n, least)
		}
		return nil
	}
}
