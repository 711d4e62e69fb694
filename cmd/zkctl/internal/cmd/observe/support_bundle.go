package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/support"
)

// bundledTime is how far back the logs of a support bundle go by default.
const bundledTime = 24 * time.Hour

type supportOptions struct {
	doctorOptions
	file    string
	since   sinceFlag
	noLogs  bool
	logSize int64

	connected *readers // nil if no host can be reached
	bundle    *support.Bundle
	lacks     atomic.Bool // a server or a host did not answer
}

// SupportBundleCommand returns zkctl support-bundle.
func SupportBundleCommand(env cmdutil.Environment) *cli.Command {
	o := &supportOptions{logSize: 50 << 20, doctorOptions: doctorOptions{Options: hostrun.Options{Env: env, Command: "support-bundle"}}}
	since := o.since.flag("since", "logs from TIME on, such as 2d")
	since.DefaultText = "24h"
	return &cli.Command{
		Name: "support-bundle", Usage: "collect logs, configuration and findings in one file",
		Flags: append(o.targets.Flags(),
			&cli.StringFlag{Name: "file", Aliases: []string{"o"}, Usage: "`FILE` the archive, a new .tar.gz file", Destination: &o.file, TakesFile: true},
			since,
			&cli.BoolFlag{Name: "no-logs", Usage: "leave out the logs", Destination: &o.noLogs},
			cmdutil.SizeFlag("log-size", "of each log; a number means MiB", 1<<20, &o.logSize),
			&cli.StringSliceFlag{Name: "only", Usage: "`NAME` read only this host; repeatable", Destination: &o.Only},
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.AcceptNew},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.OnePassword}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("support-bundle takes no arguments; name the file with -o %s", shellquote.Word(c.Args().First()))
			}
			if o.logSize == 0 {
				return cmdutil.Usagef("--log-size must be greater than 0; --no-logs leaves out the logs")
			}
			if slices.Contains([]string{"json", "yaml", "table", "text"}, o.file) {
				fmt.Fprintf(env.Stderr, "zkctl: warning: -o of support-bundle names a file, not a format: the archive is ./%s\n", o.file)
			}
			return o.run(c.Context)
		},
	}
}

func (o *supportOptions) run(ctx context.Context) (err error) {
	o.targets.Hosts = o.hostOf
	chosen, err := o.targets.Reach(ctx, o.Env)
	if err != nil {
		return err
	}
	servers, err := o.chosenHosts(chosen)
	if err != nil {
		return err
	}
	ensemble := chosen.Ensemble
	if ensemble == "" && len(servers) > 0 {
		ensemble = servers[0].Ensemble
	}
	now := time.Now()
	if o.since.at.IsZero() {
		o.since.at = now.Add(-bundledTime)
	}
	if o.file == "" {
		o.file = fmt.Sprintf("zkctl-support-%s-%s.tar.gz", support.SafeName(cmp.Or(ensemble, "ensemble")), now.UTC().Format("2006-01-02T1504Z"))
	}
	if _, err := os.Lstat(o.file); err == nil {
		return o.exists()
	}
	if o.bundle, err = support.New(filepath.Dir(o.file)); err != nil {
		return &problem.Problem{Op: "write " + o.file, Err: err, Do: "name a file in a directory that you may write to with -o"}
	}
	defer func() { err = errors.Join(err, o.bundle.Remove()) }()
	o.bundle.Contents = support.Contents{Ensemble: ensemble, Time: now, Command: cmdutil.Invoked(ctx).String(), Version: o.Env.Build.Version}
	if o.noLogs = o.noLogs || len(servers) == 0; !o.noLogs {
		o.bundle.Since = o.since.at
	}
	err = o.collect(ctx, chosen, servers)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var size int64
	if err == nil {
		size, err = o.bundle.Save(o.file)
	}
	if errors.Is(err, fs.ErrExist) {
		return o.exists()
	}
	if err != nil {
		return &problem.Problem{Op: "write " + o.file, Err: err, Do: "name a file on a disk with more space with -o, or leave out the logs with --no-logs"}
	}
	return o.tell(size)
}

func (o *supportOptions) exists() error {
	return &problem.Problem{Op: "write " + o.file, Err: fs.ErrExist, Do: "remove it, or name another file with -o"}
}

// tell prints what the archive has, and what it lacks.
func (o *supportOptions) tell(size int64) error {
	c, out := o.bundle.Contents, o.Env.Stdout
	fmt.Fprintf(out, "%s (%s): %s\n", o.file, humanize.Size(size), c.Summary())
	what := "names and IP addresses of hosts and clients, and paths of znodes"
	if !o.noLogs {
		what += ", also in the logs"
	}
	WriteParagraph(out, "", "It has "+what+". Passwords and keys are masked; README.txt in it says where. Look at it before you send it to somebody.")
	for _, m := range c.Missing {
		if m.Host != "" {
			m.What = m.Host + ": " + m.What
		}
		WriteParagraph(out, "missing: ", ui.PlainText(m.What+": "+m.Why))
	}
	if o.lacks.Load() {
		return cmdutil.ExitError(cmdutil.ExitDegraded)
	}
	return nil
}

// chosenHosts returns the servers whose hosts are read.
func (o *supportOptions) chosenHosts(chosen target.Selection) ([]inventory.Server, error) {
	if chosen.Targets[0].Server == nil {
		if len(o.OnlyHosts()) > 0 {
			return nil, cmdutil.Usagef("--only needs an inventory: -i hosts.yaml")
		}
		if chosen.Here == nil {
			return nil, nil
		}
		v, err := ownServer(chosen.Here.File)
		chosen.Targets[chosen.Own].Name = v.Name // instead of localhost
		return []inventory.Server{v}, err
	}
	return chosenServers(entriesOf(chosen.Targets), o.OnlyHosts())
}

// collect fills the bundle. Only an error of this machine, such as a full disk, ends it.
func (o *supportOptions) collect(ctx context.Context, chosen target.Selection, servers []inventory.Server) error {
	names := lists.Map(chosen.Targets, func(t target.Target) string { return t.Name })
	folders := make(map[string]string)
	for i, name := range support.SafeNames(names) {
		folders[names[i]] = "hosts/" + name
	}
	var r *readers
	if len(servers) > 0 {
		var err error
		if r, err = (&readerOptions{Options: o.Options}).connect(ctx, servers); err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			each, _ := err.(interface{ Unwrap() []error }) // no host was reached
			for i, v := range servers {
				if each != nil && len(each.Unwrap()) == len(servers) {
					err = each.Unwrap()[i]
				}
				o.lack(v.Name, "files of the host", err)
			}
		} else {
			defer r.Close()
		}
	}
	if o.connected, o.only, o.more = r, servers, hostread.Texts; r != nil {
		o.console = r.console
	} else {
		o.console, o.unreached = ui.NewConsole(o.Env, o.Output), errors.New("no host can be reached")
		defer func() { _ = o.console.Close() }() // nothing was changed
	}
	if chosen.Targets[0].Server == nil && len(servers) > 0 {
		src := ownLog(servers[0])
		o.likely = hostread.Likely{Unit: strings.TrimSuffix(src.Unit, ".service"), Log: src.File, DataDirs: []string{servers[0].Paths.DataDir}}
	}
	found := o.gather(ctx, chosen)
	if r != nil {
		o.readFiles(ctx, r, names, folders)
	}
	if err := o.inventory(); err != nil {
		return err
	}
	o.words(ctx, chosen.Targets, folders)
	return errors.Join(o.diagnosis(found), o.status(ctx, chosen), o.events(ctx, r))
}

// lack records what a server or host did not tell.
func (o *supportOptions) lack(host, what string, err error) {
	o.lacks.Store(true)
	o.bundle.Lacks(host, what, err)
}

// readFiles adds what was read of the hosts, whose targets have these names. The logs come last, when all secrets in the
// configurations are known.
func (o *supportOptions) readFiles(ctx context.Context, r *readers, names []string, folders map[string]string) {
	places := make([]support.Place, len(r.servers))
	errs := r.each(func(i int, host transport.Host, v inventory.Server) error {
		found := o.hosts[slices.Index(names, v.Name)]
		if found.Denied != "" {
			o.lack(v.Name, found.Denied, errors.New("it cannot be read: use sudo"))
		}
		likely := found.Place.Likely
		log := install.LogSource{File: cmp.Or(found.Log.File, likely.Log)}
		places[i] = support.Place{Name: v.Name, Folder: folders[v.Name], Unit: cmp.Or(found.Unit.Name, likely.Unit), Log: log.File, Patterns: log.Patterns()}
		return o.bundle.Host(ctx, hostread.Known{Host: host, Found: found}, places[i])
	})
	for i, err := range errs {
		if err != nil {
			o.lack(r.servers[i].Name, "files of the host", err)
		}
	}
	if o.noLogs {
		return
	}
	read := r.each(func(i int, host transport.Host, v inventory.Server) error {
		if errs[i] != nil {
			return nil // said above
		}
		defer r.console.During(install.PhasePreflight, v.Name, "read the logs")()
		return o.bundle.Logs(ctx, host, places[i], o.since.at.Add(r.clocks[i].ahead), o.logSize)
	})
	for i, err := range read {
		if err != nil && errs[i] == nil {
			o.lack(r.servers[i].Name, "logs", err)
		}
	}
	var clocks strings.Builder
	for i, v := range r.servers {
		if errs[i] == nil && v.Connection != inventory.ConnectLocal {
			fmt.Fprintf(&clocks, "%s: %v ahead of the machine that collected this, within %v\n", v.Name, r.clocks[i].ahead.Round(time.Millisecond), r.clocks[i].precision.Round(time.Millisecond))
		}
	}
	_ = o.bundle.Text("clocks.txt", "differences of the hosts' clocks", support.Prose, clocks.String()) // README.txt lacks it then
}

// inventory adds the files of the inventory.
func (o *supportOptions) inventory() error {
	paths := cmdutil.InventoryPaths(o.Env, o.targets.Inventories.Value())
	if o.targets.Servers.Value() != nil {
		return nil
	}
	names := lists.Map(paths, filepath.Base)
	for i, name := range support.SafeNames(names) {
		text, err := input.Inventory.Read(paths[i], limit.Settings)
		if err != nil {
			o.bundle.Lacks("", "the inventory "+paths[i], err)
			continue
		}
		if err := o.bundle.Inventory("inventory/"+name, string(text)); err != nil {
			return err
		}
	}
	return nil
}

// manyToList is the number of watches from which they are not listed: the server would be busy with that.
const manyToList = 100_000

// words adds the answers to all four-letter words that change nothing.
func (o *supportOptions) words(ctx context.Context, targets []target.Target, folders map[string]string) {
	target.Each(targets, func(_ int, t target.Target) {
		client := t.Client(o.targets.Timeout)
		status := client.Status(ctx, t.Address)
		if status.State == fourletter.Unreachable {
			o.lack(t.Name, "four-letter words", status.Err)
			return
		}
		var hidden []string
		failed := 0
		for _, word := range sendable() {
			if failed == 2 { // the server hangs, and every word takes as long as --timeout
				o.lack(t.Name, "the four-letter words from "+word+" on", errors.New("the server did not answer the ones before"))
				break
			}
			switch {
			case word == fourletter.Srst, word == fourletter.Crst:
				continue
			case word == fourletter.Busy && !strings.Contains(status.Version, "-zkctl-"), (word == fourletter.Hash || word == fourletter.Dirs) && strings.HasPrefix(status.Version, "3.4"):
				continue // it does not know the word, and would log an error
			case (word == fourletter.Wchc || word == fourletter.Wchp) && status.Watches >= manyToList:
				o.bundle.Lacks(t.Name, word, fmt.Errorf("the server has %d watches", status.Watches))
				continue
			}
			answer, err := client.Ask(ctx, t.Address, word)
			switch {
			case errors.Is(err, fourletter.ErrNotWhitelisted):
				hidden = append(hidden, word)
			case err != nil:
				failed++
				o.bundle.Lacks(t.Name, word, err)
			default:
				if err := o.bundle.Text(folders[t.Name]+"/words/"+word+".txt", "answer to "+word, support.Prose, string(answer)); err != nil {
					o.lack(t.Name, word, err)
				}
			}
		}
		if len(hidden) > 0 {
			o.bundle.Lacks(t.Name, "the four-letter words "+strings.Join(hidden, ", "), errors.New("not in "+target.WhitelistKey))
		}
	})
}

// show adds a report as text and as JSON.
func (o *supportOptions) show(name, about string, report any, table func(io.Writer) error) error {
	for _, f := range []struct {
		end string
		as  ui.Output
	}{{".txt", ui.OutputTable}, {".json", ui.OutputJSON}} {
		err := o.bundle.Add(name+f.end, about, support.Prose, func(w io.Writer) (string, error) { return "", f.as.Print(w, report, table) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *supportOptions) diagnosis(s *health.Survey) error {
	report := reportDoctor(s)
	return o.show("doctor", "what is wrong: zkctl doctor", report, func(w io.Writer) error { return writeDiagnosis(w, ui.Screen{}, report, len(s.Targets)) })
}

func (o *supportOptions) status(ctx context.Context, chosen target.Selection) error {
	s := health.Ask(ctx, chosen, o.targets.Timeout)
	return o.show("status", "the servers: zkctl status", s.Report(), func(w io.Writer) error { return s.Write(w, ui.Screen{}) })
}

// events adds the records of the hosts.
func (o *supportOptions) events(ctx context.Context, r *readers) error {
	if r == nil {
		return nil
	}
	list, errs := (&eventsOptions{}).read(ctx, r)
	for i, err := range errs {
		if err != nil && r.errs[i] == nil {
			o.lack(r.servers[i].Name, "events", err)
		}
	}
	return o.show("events", "what happened: zkctl events", list, func(w io.Writer) error { return writeTimeline(w, ui.Screen{}, list, false) })
}

// hostOf returns the connection to the host of a server.
func (o *supportOptions) hostOf(_ context.Context, v inventory.Server) (transport.Host, error) {
	r := o.connected
	for i := 0; r != nil && i < len(r.servers); i++ {
		if r.servers[i].Machine() == v.Machine() && (r.hosts[i] != nil || r.errs[i] != nil) {
			return r.hosts[i], r.errs[i]
		}
	}
	return nil, route.ErrNoHost
}
