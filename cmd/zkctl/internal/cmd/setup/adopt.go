package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// adoptOptions are the flags of adopt.
type adoptOptions struct {
	hostrun.Options
	config   string
	identity string
}

// AdoptCommand returns zkctl adopt.
func AdoptCommand(env cmdutil.Environment) *cli.Command {
	o := &adoptOptions{Options: hostrun.Options{Env: env}}
	return &cli.Command{
		Name: "adopt", Usage: "print the inventory of a running Apache ZooKeeper", ArgsUsage: "[USER@]HOST[:PORT] ...",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "`FILE` zoo.cfg on the host, if it has several ensembles", Destination: &o.config},
			&cli.StringFlag{Name: "identity-file", Usage: "`FILE` private key for SSH", Destination: &o.identity, TakesFile: true},
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.AcceptNew},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.OnePassword},
			o.Output.Flag(),
		},
		Action: func(c *cli.Context) error {
			targets, err := o.targets(c.Args().Slice())
			if err != nil {
				return err
			}
			adopted, err := o.adopt(c.Context, targets)
			if adopted.Inventory == "" {
				return err
			}
			return errors.Join(err, o.writeFiles(adopted.Files), o.Output.Print(env.Stdout, adopted, func(w io.Writer) error {
				for _, warning := range adopted.Warnings {
					fmt.Fprintf(env.Stderr, "warning: %s\n", plaintext.Of(warning))
				}
				_, err := io.WriteString(w, adopted.Inventory)
				return err
			}))
		},
	}
}

// writeFiles writes the files that the inventory names below the home directory. Only their owner can read them.
func (o *adoptOptions) writeFiles(files map[string][]byte) error {
	for name, data := range files {
		file := filepath.Join(o.Env.Getenv("HOME"), name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, data, 0o600)); err != nil {
			return fmt.Errorf("write the files for TLS: %w; set HOME to a directory that you may write to", err)
		}
	}
	return nil
}

// targets parses the hosts. The others have the user and the port of the first by default.
func (o *adoptOptions) targets(args []string) ([]transport.Target, error) {
	if len(args) == 0 {
		return nil, cmdutil.Usagef("adopt takes a host of the ensemble: zkctl adopt root@10.0.0.1 > hosts.yaml")
	}
	var all []transport.Target
	for _, arg := range args {
		t, err := transport.ParseTarget(arg)
		if err != nil {
			return nil, cmdutil.Usagef("adopt: %w", err)
		}
		if o.identity != "" {
			if err := input.NeedFile(o.identity, "the inventory names it for later commands"); err != nil {
				return nil, err
			}
			file, err := filepath.Abs(o.identity) // the inventory may be saved anywhere
			if err != nil {
				return nil, err
			}
			t.IdentityFiles = []string{file}
		}
		if len(all) > 0 {
			t.User, t.Port = cmp.Or(t.User, all[0].User), cmp.Or(t.Port, all[0].Port)
		}
		all = append(all, t)
	}
	return all, nil
}

func (o *adoptOptions) adopt(ctx context.Context, targets []transport.Target) (install.Adopted, error) {
	console := ui.NewConsole(o.Env, o.Output)
	defer console.Close()
	dialer := o.Dialer(console, nil)
	defer dialer.Close()
	return install.Adopt(ctx, install.AdoptOptions{Hosts: targets, Local: isHere(targets[0]), Config: o.config, Reporter: console,
		Connector: install.Connector{Dialer: dialer, Prompter: console.Prompter(false)}})
}
