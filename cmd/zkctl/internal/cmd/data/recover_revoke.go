package data

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

const revokeOp = "revoke the recovery on"

// revokePatience is how long a running server may take to obey.
const revokePatience = 20 * time.Second

// A RevokedServer is an element of the list that recover --revoke prints with -o json and yaml.
type RevokedServer struct {
	Name          string       `json:"name"`
	GivenUp       bool         `json:"given_up"`                // before the command
	Zxid          inspect.Zxid `json:"zxid,omitzero"`           // its last one
	StoppedAt     time.Time    `json:"stopped_at,omitzero"`     // by the clock of its host, like RecoveredAt
	RecoveredAt   time.Time    `json:"recovered_at,omitzero"`   // when recover ran
	RecoveredHost string       `json:"recovered_host,omitzero"` // that has told it so
	RecoveredZxid inspect.Zxid `json:"recovered_zxid,omitzero"` // the last one there, at StoppedAt
}

// checkRevoke refuses the flags that only a recovery has.
func (o *recoverOptions) checkRevoke(c *cli.Context) error {
	if o.revokes && c.Args().Present() {
		return cmdutil.Usagef("--revoke takes no arguments: it is for all servers of the inventory")
	}
	for _, name := range []string{"from", "binary", "revert", "break-lock", "timeout", "verbose"} {
		if o.revokes && c.IsSet(name) {
			return cmdutil.Usagef("--revoke takes no --%s", name)
		}
	}
	return nil
}

// revoke shows what the given-up servers and the recovered ones have, and lets the former serve again.
func (o *recoverOptions) revoke(ctx context.Context) error {
	console := ui.NewConsole(o.Env, o.Output)
	defer console.Close()
	each, done, err := o.eachHost(console)
	if err != nil {
		return err
	}
	defer done()
	var mu sync.Mutex
	servers := []RevokedServer{}
	err = each(ctx, func(ctx context.Context, v inventory.Server, host transport.Host) error {
		s, err := readGivenUp(ctx, v, host)
		mu.Lock()
		defer mu.Unlock()
		servers = append(servers, s)
		return err
	})
	if errors.Is(err, install.ErrOutdated) {
		err = &problem.Problem{Op: "revoke", Err: errors.New("a host of the inventory has had a later change of the members, so it may have the recovered data"),
			Do: "if it has, see docs/disasters.md, Choose a history. Otherwise use the inventory that zkctl inventory pull prints from a given-up host"}
	}
	if err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	slices.SortFunc(servers, func(a, b RevokedServer) int { return cmp.Compare(a.Name, b.Name) })
	if err := o.Output.Print(o.Env.Stdout, servers, func(w io.Writer) error { return writeGivenUp(w, servers) }); err != nil {
		return err
	}
	if !slices.ContainsFunc(servers, func(s RevokedServer) bool { return s.GivenUp }) {
		return nil
	}
	if o.DryRun {
		console.Say("Nothing was changed. Without --dry-run, these servers would serve their own data again.\n")
		return nil
	}
	if err := o.Approve(ctx, &hostrun.Session{Console: console}, "Let these servers serve their own data again?"); err != nil {
		return err
	}
	entry := install.NewRun(hostrun.Owner(), o.Env.Build.Version, cmdutil.Invoked(ctx).String())
	entry.Result, entry.Change = install.HistoryDone, "revoke the earlier recoveries"
	err = each(ctx, func(ctx context.Context, v inventory.Server, host transport.Host) error {
		file := path.Join(v.Paths.DataDir, storage.VersionDir, givenup.RevokeName) // also for a server that is not given up yet
		if err := host.WriteFile(ctx, file, nil, transport.FileMeta{Mode: 0o644}); err != nil {
			return &problem.Problem{Op: revokeOp, On: v.Name, Err: err, Do: "run the command again"}
		}
		if err := install.RecordOn(ctx, host, v, entry); err != nil {
			o.Warner(console)(fmt.Sprintf("the change could not be recorded on %s: %v", v.Name, err))
		}
		return awaitRevocation(ctx, v, host)
	})
	if err != nil {
		return fmt.Errorf("%w\nFor all other servers, the recovery is revoked", err)
	}
	console.Say("The servers are no longer given up. Check them with: zkctl status %s\n", target.InventoryArgs(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())))
	return nil
}

type hostTask func(context.Context, inventory.Server, transport.Host) error

// eachHost returns a function that passes the gate and runs a task for each server. done closes the connections.
func (o *recoverOptions) eachHost(console *ui.Console) (each func(context.Context, hostTask) error, done func(), err error) {
	inv, _, err := target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections()...)
	if err != nil {
		return nil, nil, err
	}
	dialer := o.Dialer(console, nil)
	connect := install.Connector{Dialer: dialer, Prompter: console.Prompter(o.OnePassword)}.Connect
	opts := install.Options{Inventory: inv, Owner: hostrun.Owner(), Parallel: o.Parallel, Connect: connect}
	return func(ctx context.Context, task hostTask) error {
		var mu sync.Mutex
		var errs []error
		err := install.EachServer(ctx, opts, func(ctx context.Context, v inventory.Server, host transport.Host, err error) {
			if err == nil {
				err = task(ctx, v, host)
			}
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
		return errors.Join(append(errs, err)...)
	}, func() { _ = dialer.Close() }, nil
}

func readGivenUp(ctx context.Context, v inventory.Server, host transport.Host) (RevokedServer, error) {
	var state givenup.State
	file := path.Join(v.Paths.DataDir, storage.VersionDir, givenup.ServedName)
	text, err := host.ReadFile(ctx, file)
	if err == nil {
		_ = json.Unmarshal(text, &state) // a server ignores a damaged file too
	} else if !errors.Is(err, fs.ErrNotExist) {
		return RevokedServer{Name: v.Name}, &problem.Problem{Op: "read " + file, On: v.Name, Err: err}
	}
	stop := state.Stop
	return RevokedServer{Name: v.Name, GivenUp: state.GivenUp != 0, Zxid: inspect.Zxid(stop.Own), StoppedAt: stop.At,
		RecoveredAt: stop.Recovered, RecoveredHost: stop.By, RecoveredZxid: inspect.Zxid(stop.Theirs)}, nil
}

// awaitRevocation waits until a server is not given up.
func awaitRevocation(ctx context.Context, v inventory.Server, host transport.Host) error {
	for late := time.Now().Add(revokePatience); ; {
		switch s, err := readGivenUp(ctx, v, host); {
		case err != nil || !s.GivenUp:
			return err
		case time.Now().After(late):
			return &problem.Problem{Op: revokeOp, On: v.Name, Err: errors.New("the server has not obeyed yet"),
				Do: "start it if it is stopped, and upgrade it if it runs zkctl 0.5.0; it obeys at its next start"}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func writeGivenUp(w io.Writer, servers []RevokedServer) error {
	last := "No server is given up, so there is nothing to revoke."
	for _, s := range servers {
		if !s.GivenUp {
			fmt.Fprintf(w, "%s is not given up\n", s.Name)
			continue
		}
		last = "Writes to the recovered servers will not reach these. If the recovered servers still run, stop them first, or both sides serve and report two-histories."
		if s.StoppedAt.IsZero() {
			fmt.Fprintf(w, "%s is given up; its release did not record by which server\n", s.Name)
			continue
		}
		fmt.Fprintf(w, "%s is given up since %s, and has data up to %v\n", s.Name, humanize.Time(s.StoppedAt), s.Zxid)
		theirs := "it did not tell what it has"
		if s.RecoveredZxid != 0 {
			theirs = fmt.Sprintf("it then had data up to %v, with %s in that epoch", s.RecoveredZxid, humanize.Count(int64(s.RecoveredZxid&0xffffffff), "transaction"))
		}
		fmt.Fprintf(w, "  the server at %s was recovered at %s; %s\n", ui.Printable(s.RecoveredHost), humanize.Time(s.RecoveredAt), theirs)
	}
	_, err := fmt.Fprintln(w, last)
	return err
}
