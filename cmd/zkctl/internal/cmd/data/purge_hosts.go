package data

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// HostPurge is one server's part of a purge with -i, an element of the list that
// -o json and -o yaml print.
type HostPurge struct {
	Name  string       `json:"name"`  // as the inventory calls the host
	Error *string      `json:"error"` // why the purge failed, wholly or in part; null when it did not
	Purge *PurgeReport `json:"purge"` // null when the host gave no answer

	err error
}

// onHosts runs zkctl purge on each host of the inventory. It continues when a host fails.
func (o *purgeOptions) onHosts(ctx context.Context) error {
	inv, servers, err := target.LoadServersFor(o.env, o.inventories.Value(), target.HostSections("purge")...)
	if err != nil {
		return err
	}
	h := hostrun.Options{Env: o.env, AcceptNew: o.acceptNew}
	console := ui.NewConsole(o.env, o.output)
	defer console.Close()
	dialer := h.Dialer(console, nil)
	defer dialer.Close()
	connect := install.Connector{Dialer: dialer, Prompter: console.Prompter(false)}.Connect
	o.run = install.NewRun(hostrun.Owner(), o.env.Build.Version, cmdutil.Invoked(ctx).String())
	var results []HostPurge
	var mu sync.Mutex
	opts := install.Options{Inventory: inv, Owner: hostrun.Owner(), Revert: o.revert, FollowMembers: h.Warner(console),
		Connect: func(ctx context.Context, v inventory.Server, _ string) (transport.Host, error) {
			defer console.During(install.PhaseConnect, v.Name, "connect")()
			return connect(ctx, v, v.Name)
		}}
	err = install.EachServer(ctx, opts, func(ctx context.Context, v inventory.Server, host transport.Host, err error) {
		r := HostPurge{Name: v.Name, err: err}
		if err == nil {
			defer console.During(install.PhaseApply, v.Name, "purge")()
			r.Purge, r.err = o.onHost(ctx, host, v)
		}
		if r.err != nil {
			r.Error = new(r.err.Error())
		}
		mu.Lock()
		defer mu.Unlock()
		results = append(results, r)
	})
	if err != nil {
		return err
	}
	place := func(r HostPurge) uint { // members that the inventory lacks come last
		return uint(slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Name == r.Name }))
	}
	slices.SortFunc(results, func(a, b HostPurge) int { return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.Name, b.Name)) })
	console.Say("")
	err = o.output.Print(o.env.Stdout, results, func(w io.Writer) error { return writeHostPurges(w, ui.ScreenOf(o.env), results) })
	return errors.Join(slices.Insert(lists.Map(results, func(r HostPurge) error { return r.err }), 0, err)...)
}

// onHost runs zkctl purge on the host.
func (o *purgeOptions) onHost(ctx context.Context, host transport.Host, s inventory.Server) (*PurgeReport, error) {
	result, err := o.runOnHost(ctx, host, s)
	if p, ok := errors.AsType[*problem.Problem](err); ok && s.IsApache() && p.Do != "" {
		return nil, err
	}
	if err != nil && len(result.Stdout) == 0 {
		if err := install.CheckAdopted(ctx, host, s); errors.Is(err, install.ErrNotAdopted) {
			return nil, err
		}
	}
	report := new(PurgeReport)
	if e := json.Unmarshal(result.Stdout, report); e != nil {
		report = nil
		if err == nil {
			err = fmt.Errorf("unexpected output of %s purge: %w", s.Paths.Binary, e)
		}
	}
	return report, remoteProblem(s, err)
}

func (o *purgeOptions) runOnHost(ctx context.Context, host transport.Host, s inventory.Server) (transport.Result, error) {
	args := append([]string{"--output", string(ui.OutputJSON)}, o.given...)
	if o.dryRun {
		args = append(args, "--dry-run")
	}
	if o.keepFor != nil {
		args = append(args, "--keep-for", o.keepFor.String())
	} else if keepFor := s.WithoutDefaults().Purge.KeepFor; keepFor > 0 || s.Choices.KeepFor == inventory.TurnedOff { // else the host knows
		args = append(args, "--keep-for", time.Duration(keepFor).String())
	}
	if s.IsApache() {
		exe, _ := os.Executable() // it is needed only for a host without zkctl, which reports the error
		return install.PurgeApache(ctx, host, s, exe, o.keep, args)
	}
	argv := []string{s.Paths.Binary, "purge", "--config", s.ConfigFile(), "--keep", strconv.Itoa(cmp.Or(o.keep, s.Purge.Keep))}
	return host.Run(ctx, transport.Command{Argv: append(argv, args...), Env: map[string]string{install.RunOf: o.run.Environment()}})
}

// remoteProblem converts the error output of zkctl on a host into an error.
func remoteProblem(s inventory.Server, err error) error {
	var exit *transport.ExitError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist), errors.As(err, &exit) && exit.Code == 127:
		return &problem.Problem{Op: "purge", On: s.Name, Err: fmt.Errorf("there is no %s", s.Paths.Binary), Do: "zkctl install puts it there; see zkctl plan"}
	case exit == nil:
		return &problem.Problem{Op: "purge", On: s.Name, Err: err}
	}
	said, do := parseError(string(exit.Stderr))
	if said == "" {
		return &problem.Problem{Op: "purge", On: s.Name, Err: err}
	}
	if exit.Code == 2 && strings.Contains(said, "keep-for") {
		do = "the zkctl on this host is too old for purge.keepFor: run zkctl upgrade"
	}
	return &problem.Problem{Op: "purge", On: s.Name, Err: errors.New(said), Do: do}
}

// parseError parses the output of PrintError.
func parseError(text string) (said, do string) {
	var lines []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch try, ok := strings.CutPrefix(line, "try: "); {
		case ok && do == "":
			do = try
		case !ok && line != "":
			lines = append(lines, strings.TrimPrefix(strings.TrimPrefix(line, "zkctl: "), "purge: "))
		}
	}
	return strings.Join(lines, "; "), do
}

// writeHostPurges prints one line per host. The caller prints the errors.
func writeHostPurges(w io.Writer, to ui.Screen, results []HostPurge) error {
	t := &ui.Table{Columns: []ui.Column{
		{Title: "HOST"}, {Title: "RESULT"}, {Title: "FILES", Right: true}, {Title: "FREED", Right: true}, {Title: "SKIPPED", Right: true}, {Title: "BROKEN", Right: true}, {Title: "DATA DIR", Drop: 1},
	}}
	for _, r := range results {
		if r.Purge == nil {
			t.Add(ui.ToneBad, r.Name, "FAILED", "", "", "", "", "")
			continue
		}
		p := r.Purge
		result, tone := "purged", ui.ToneNone
		histories, freed := p.freed()
		switch {
		case r.err != nil:
			result, tone = "FAILED IN PART", ui.ToneBad
		case p.Nothing != "" && histories == 0:
			result = "nothing to purge"
		case p.DryRun:
			result = "would purge"
		}
		if len(p.Broken) > 0 && tone == ui.ToneNone {
			tone = ui.ToneWarn
		}
		t.Add(tone, r.Name, result, strconv.Itoa(len(p.Removed)), humanize.Size(p.Bytes+freed), strconv.Itoa(len(p.Skipped)), strconv.Itoa(len(p.Broken)), p.DataDir)
	}
	_, err := t.Write(w, to)
	var stretches []reach.Stretch
	for _, r := range results {
		if r.Purge != nil && r.Purge.DryRun {
			stretches = append(stretches, r.Purge.Stretches...)
		}
	}
	health.WriteUndoReach(w, "after this purge, ", reach.Start(stretches))
	return err
}
