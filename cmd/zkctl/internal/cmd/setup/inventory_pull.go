package setup

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// pullOptions are the flags of inventory pull.
type pullOptions struct {
	hostrun.Options
	ensemble string
	revision int
	identity string
}

func inventoryPull(env cmdutil.Environment) *cli.Command {
	o := &pullOptions{Options: hostrun.Options{Env: env}}
	return &cli.Command{
		Name: "pull", Usage: "print the inventory that was applied to a host", ArgsUsage: "[USER@]HOST[:PORT]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "ensemble", Usage: "`NAME` name or id, if the host has several ensembles", Destination: &o.ensemble},
			&cli.IntFlag{Name: "revision", Usage: "`N` print this revision instead of the last", Destination: &o.revision, Action: cmdutil.InRange("revision", 1, 0)},
			&cli.StringFlag{Name: "identity-file", Usage: "`FILE` private key for SSH", Destination: &o.identity, TakesFile: true},
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.AcceptNew},
			o.Output.Flag(),
		},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdutil.Usagef("inventory pull takes one host: zkctl inventory pull root@10.0.0.1 > hosts.yaml")
			}
			target, err := transport.ParseTarget(c.Args().First())
			if err != nil {
				return cmdutil.Usagef("inventory pull: %w", err)
			}
			applied, err := o.pull(c.Context, target)
			if err != nil {
				return err
			}
			return o.Output.Print(env.Stdout, applied, func(w io.Writer) error { return o.write(w, applied) })
		},
	}
}

func (o *pullOptions) pull(ctx context.Context, target transport.Target) (install.Applied, error) {
	if err := input.NeedFile(o.identity, "ssh may have to read the key"); err != nil {
		return install.Applied{}, err
	}
	console := ui.NewConsole(o.Env, o.Output)
	defer console.Close()
	dialer := o.Dialer(console, nil)
	defer dialer.Close()
	if target.Name = target.Address; o.identity != "" {
		target.IdentityFiles = []string{o.identity}
	}
	host := dialer.Local(transport.Target{Name: "this machine"}, console.Prompter(false))
	if !isHere(target) {
		var err error
		if host, err = dialer.Dial(ctx, target); err != nil {
			return install.Applied{}, err
		}
	}
	defer host.Close()
	return install.Pull(ctx, host, o.ensemble, o.revision)
}

// isHere reports whether a host on the command line stands for this machine, without SSH.
func isHere(t transport.Target) bool {
	return (strings.EqualFold(t.Address, "localhost") || net.ParseIP(t.Address).IsLoopback()) && t.User == "" && t.Port == 0
}

// write prints the inventory below a comment that says where it comes from.
func (o *pullOptions) write(w io.Writer, a install.Applied) error {
	for _, warning := range a.Warnings {
		fmt.Fprintf(o.Env.Stderr, "warning: %s\n", plaintext.Of(warning))
	}
	comments := []string{
		fmt.Sprintf("Revision %d of ensemble %s (id %s).", a.Revision, a.Ensemble, a.EnsembleID),
		fmt.Sprintf("%s applied it on %s UTC.", a.Author, a.Time.UTC().Format(time.DateTime)),
	}
	if len(a.Variables) > 0 {
		comments = append(comments, "Set these variables to the secrets, which zoo.cfg on the hosts has: "+strings.Join(a.Variables, ", "))
		if slices.ContainsFunc(a.Variables, func(name string) bool { return strings.Contains(name, "BACKUP_COPY") }) {
			comments = append(comments, "The command of backup.copy is in "+backupjob.CopyName+" beside zoo.cfg.")
		}
	}
	for _, line := range comments {
		fmt.Fprintf(w, "# %s\n", plaintext.Of(line))
	}
	_, err := fmt.Fprintf(w, "\n%s", a.Inventory)
	return err
}
