package cmdutil

import "github.com/urfave/cli/v2"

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
