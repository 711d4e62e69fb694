package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/doctor/gather"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// DoctorReport is the output of doctor with -o json and -o yaml.
type DoctorReport struct {
	Ensemble          string                 `json:"ensemble"`                     // the inventory's name; "" without one
	Time              time.Time              `json:"time"`                         // when the servers were asked
	Verdict           string                 `json:"verdict,omitempty"`            // as in zkctl status, with what the hosts show; absent with --security
	ToleratedFailures *int                   `json:"tolerated_failures,omitempty"` // likewise; also absent if the voters are unknown
	Findings          []health.FindingReport `json:"findings"`                     // the most serious first, and causes before their consequences
	Notes             []string               `json:"notes"`                        // what could not be checked
	// Inventory has the lines that close the findings of --security, as YAML.
	Inventory string `json:"inventory,omitempty"`
}

type doctorOptions struct {
	hostrun.Options
	targets  target.Flags
	console  *ui.Console
	security bool
	auth     target.AuthFlags

	// For the commands that need more of the hosts than doctor.
	more      hostread.Set
	only      []inventory.Server // the servers whose hosts are read; nil for all
	unreached error              // replaces the error of each host; may be nil
	likely    hostread.Likely    // of the server of this machine
	hosts     []*hostread.Facts  // the result, by target; nil for a host that was not tried
}

// DoctorCommand returns zkctl doctor.
func DoctorCommand(env cmdutil.Environment) *cli.Command {
	o := &doctorOptions{Options: hostrun.Options{Env: env, Command: "doctor"}}
	return &cli.Command{
		Name: "doctor", Usage: "find out what is wrong, and what to do about it",
		Flags: append(o.targets.Flags(), o.Output.Flag(),
			&cli.BoolFlag{Name: "security", Usage: "list what is open, and how to close it", Destination: &o.security},
			o.auth.AuthFlag(),
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.AcceptNew},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.OnePassword}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("doctor takes no arguments; name the inventory with -i, or servers with --servers %s", shellquote.Word(strings.Join(c.Args().Slice(), ",")))
			}
			return o.run(c.Context)
		},
	}
}

func (o *doctorOptions) run(ctx context.Context) error {
	o.targets.OnHosts = !o.security
	defer o.logIn(ctx)()
	chosen, err := o.targets.Reach(ctx, o.Env)
	if err != nil {
		return err
	}
	if o.security {
		return o.runSecurity(ctx, chosen)
	}
	s := o.gather(ctx, chosen)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	findings, report := s.Findings, reportDoctor(s)
	err = o.Output.Print(o.Env.Stdout, report, func(w io.Writer) error {
		if v := chosen.Targets[0].Server; len(findings) == 0 && v != nil && !v.Auth.IsSet() {
			WriteParagraph(w, "note: ", "the inventory has no logins; zkctl doctor --security lists what is open")
		}
		return writeDiagnosis(w, ui.ScreenOf(o.Env), report, len(s.Targets))
	})
	if err != nil {
		return err
	}
	switch {
	case len(findings) == 0:
		return nil
	case s.Verdict == fourletter.Down:
		return cmdutil.ExitError(cmdutil.ExitNotServing)
	}
	return cmdutil.ExitError(cmdutil.ExitDegraded)
}

func reportDoctor(s *health.Survey) DoctorReport {
	report := DoctorReport{Ensemble: s.Name, Time: s.Facts.At.UTC(), Verdict: s.VerdictName(), ToleratedFailures: s.Tolerated(), Findings: []health.FindingReport{}, Notes: s.Facts.Notes()}
	report.Notes = append(report.Notes, s.WithheldNotes()...)
	for _, f := range s.Findings {
		report.Findings = append(report.Findings, health.ReportFinding(f))
	}
	return report
}

// gather asks the servers and reads their hosts, all at the same time, and assesses the facts.
func (o *doctorOptions) gather(ctx context.Context, chosen target.Selection) *health.Survey {
	s := health.NewSurvey(chosen)
	facts := &s.Facts
	facts.Command = strings.TrimSpace("zkctl doctor " + chosen.Flag)
	o.hosts = make([]*hostread.Facts, len(chosen.Targets))
	var wg sync.WaitGroup
	asked := make(chan struct{}) // closed when all servers were asked
	wg.Go(func() {
		defer close(asked)
		target.Each(chosen.Targets, func(i int, t target.Target) {
			server := &facts.Servers[i]
			if t.Lacks != nil { // it cannot be asked from here, and does not list its clients
				s.AskServer(ctx, i, o.targets.Timeout)
				server.Metrics, server.ClientsErr = health.Numbers(server.Status.Mntr), t.Lacks
			} else {
				takeAnswers(server, gather.Network(ctx, gather.Target{Name: t.Name, Address: t.Address, TLS: t.TLS, Via: t.Client(0).Via}, o.targets.Timeout))
				s.AskDigests(ctx, i, o.targets.Timeout)
			}
			server.Inside = t.Way.Tunneled()
		})
	})
	switch {
	case chosen.Here != nil:
		wg.Go(func() { o.hosts[chosen.Own] = o.readHere(ctx, chosen) })
	case chosen.Targets[0].Server != nil:
		wg.Go(func() {
			facts.Gate, facts.Faults = o.examineHosts(ctx, chosen.Targets, func(i int) {
				<-asked
				server := &facts.Servers[i]
				if server.Status.State != fourletter.Unreachable {
					return
				}
				if host, err := o.targets.Hosts(ctx, *chosen.Targets[i].Server); err == nil {
					if inside, ok := gather.Inside(ctx, host, server.Name, &o.hosts[i].Host); ok {
						takeAnswers(server, inside)
						server.Inside = true
					}
				}
			})
		})
	}
	wg.Wait()
	s.AskRoutes(ctx)
	s.AskGivenUp(ctx)
	for i, h := range o.hosts {
		if h == nil {
			continue
		}
		server := &facts.Servers[i]
		if server.Host = &h.Host; server.MembersErr != nil {
			server.ID = cmp.Or(h.MyID.Number(), server.ID)
		}
	}
	if facts.CountVoters(); facts.Busy() {
		o.askAgain(ctx, chosen.Targets, facts)
	}
	o.askHidden(ctx, chosen, facts)
	return s.Assess()
}

// askHidden logs in to the servers that have hidden paths or logins of their clients, if there is a login.
func (o *doctorOptions) askHidden(ctx context.Context, chosen target.Selection, facts *doctor.Facts) {
	credentials := credentialsFor(ctx, o.Env, &o.auth, chosen)
	target.Each(chosen.Targets, func(i int, t target.Target) {
		status := &facts.Servers[i].Status
		if r, _ := apps.Parse([]byte(status.Applications)); r.Hidden == 0 || credentials == nil {
			return
		}
		s := t.Asked(o.targets.Timeout, 0)
		s.Credentials = credentials
		if text, err := s.Applications(ctx, apps.Query{Brief: true}.Encode()); err == nil {
			status.Applications = string(text)
		}
	})
}

// takeAnswers adds what a server has answered to what is known about it.
func takeAnswers(s *doctor.Server, told doctor.Server) {
	s.Status, s.ID, s.Members, s.MembersErr = told.Status, cmp.Or(told.ID, s.ID), told.Members, told.MembersErr
	s.Metrics, s.Clients, s.ClientsErr, s.MaxConns = told.Metrics, told.Clients, told.ClientsErr, told.MaxConns
}

// logIn lets the examination of the hosts and the tunnels to the servers share one login to each host. It returns the
// function that ends them.
func (o *doctorOptions) logIn(ctx context.Context) (end func()) {
	o.console = ui.NewConsole(o.Env, o.Output)
	dialer := o.Dialer(o.console, nil)
	connect := install.Connector{Dialer: dialer, Prompter: o.console.Prompter(o.OnePassword)}.Connect
	logins := &route.Logins{Certain: true, Connect: func(v inventory.Server, first bool) (transport.Host, error) {
		if !first {
			return nil, route.ErrNoHost
		}
		defer o.console.During(install.PhaseConnect, v.Name, "connect")()
		return connect(ctx, v, v.Name)
	}}
	o.targets.Hosts = logins.Host
	return func() {
		logins.Close()
		_ = errors.Join(dialer.Close(), o.console.Close()) // nothing was changed
	}
}

// askAgain asks all servers for their status a second time, after a second.
func (o *doctorOptions) askAgain(ctx context.Context, targets []target.Target, facts *doctor.Facts) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(time.Second):
	}
	target.Each(targets, func(i int, t target.Target) {
		s := &facts.Servers[i]
		if s.Inside && !t.Way.Tunneled() { // it has another port than in the inventory
			return
		}
		before := s.Status
		s.Before, s.Status = &before, t.Status(ctx, o.targets.Timeout)
	})
}

// readHere reads the files on this host, with the rights of the user.
func (o *doctorOptions) readHere(ctx context.Context, chosen target.Selection) *hostread.Facts {
	host := transport.Local(chosen.Targets[chosen.Own].Name, nil)
	binary, err1 := os.Executable()
	file, err2 := filepath.Abs(chosen.Here.File)
	clock, err3 := host.Facts(ctx)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return hostread.Unread(err)
	}
	return hostread.Read(ctx, host, clock, hostread.Place{Config: file, Binary: binary, ID: int(chosen.Here.MyID), Likely: o.likely}, hostread.Health|o.more)
}

// writeDiagnosis prints the findings in at most 80 columns. Commands have lines of their own, and are never broken.
func writeDiagnosis(w io.Writer, to ui.Screen, r DoctorReport, servers int) error {
	return writeFindings(w, to, r, to.Paint(ui.ToneGood, "no findings")+", "+humanize.Count(servers, "server")+" examined")
}

// writeSteps prints the advice and the commands of a finding, with the repair at the end.
func writeSteps(w io.Writer, f doctor.Finding) {
	if !f.OnlyShows() {
		WriteParagraph(w, "try: ", f.Advice)
	} else if len(f.Commands) > 0 {
		WriteParagraph(w, "", "to see more:")
	}
	for _, c := range f.Commands {
		fmt.Fprintf(w, "    %s\n", c)
	}
	if f.OnlyShows() {
		WriteParagraph(w, "try: ", f.Advice)
	}
}

// writeFindings prints a report. none is its last line if it has no findings.
func writeFindings(w io.Writer, to ui.Screen, r DoctorReport, none string) error {
	name := "ensemble"
	if r.Ensemble != "" {
		name = "ensemble " + r.Ensemble
	}
	for _, f := range r.Findings {
		tone := ui.ToneBad
		if f.Severity == string(doctor.Warning) {
			tone = ui.ToneWarn
		}
		fmt.Fprintln(w, to.Paint(tone, fmt.Sprintf("%s: %s (%s)", cmp.Or(f.On, name), f.Code, f.Severity)))
		WriteParagraph(w, "", f.What)
		if f.Since != nil {
			WriteParagraph(w, "since: ", fmt.Sprintf("%s UTC (%s ago)", f.Since.Format(time.DateTime), humanize.Age(max(r.Time.Sub(*f.Since), 0))))
		}
		WriteParagraph(w, "why it matters: ", f.Why)
		writeSteps(w, doctor.Finding{Advice: f.Advice, Commands: f.Commands})
		fmt.Fprintln(w)
	}
	for _, note := range r.Notes {
		WriteParagraph(w, "note: ", note)
	}
	if len(r.Findings) == 0 {
		_, err := fmt.Fprintf(w, "%s: %s\n", name, none)
		return err
	}
	_, err := fmt.Fprintf(w, "%s: %s\n", name, humanize.Count(len(r.Findings), "finding"))
	return err
}

// quotedCommand matches a command of zkctl with its flags, and the word before it.
var quotedCommand = regexp.MustCompile(`(?:\S+ )?zkctl(?:(?: [\w.]+){1,3}(?: -\S+(?: [^-\s(]\S*)?)+| \S+)`)

// unbreakable splits a text where a line may end: between words, but neither in quotes nor in a command.
func unbreakable(text string) (parts []string) {
	join := func(s string) string { return strings.ReplaceAll(s, " ", "_") }
	words := shellquote.Fields(text)
	text = strings.Join(words, " ")
	for part := range strings.SplitSeq(quotedCommand.ReplaceAllStringFunc(strings.Join(lists.Map(words, join), " "), join), " ") {
		parts, text = append(parts, text[:len(part)]), text[min(len(part)+1, len(text)):]
	}
	return parts
}

// WriteParagraph prints a text with an indent of two, in lines of at most 80 columns. A command stays in one line, so that it can be copied.
func WriteParagraph(w io.Writer, label, text string) { writeHanging(w, label, "  ", text) }

// writeHanging is [WriteParagraph] with a further indent for the lines after the first.
func writeHanging(w io.Writer, label, indent, text string) {
	if text == "" {
		return
	}
	const width = 78
	line := label
	for i, word := range unbreakable(text) {
		if i > 0 && len(line)+1+len(word) > width {
			fmt.Fprintf(w, "  %s\n", line)
			line = indent + word
			continue
		}
		if i > 0 {
			line += " "
		}
		line += word
	}
	fmt.Fprintf(w, "  %s\n", line)
}

// entriesOf returns the servers of targets that come from an inventory.
func entriesOf(targets []target.Target) []inventory.Server {
	return lists.Map(targets, func(t target.Target) inventory.Server { return *t.Server })
}
