package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/doctor/gather"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// findingsPage has an entry for each code.
const findingsPage = "https://github.com/zkctl/zkctl/blob/main/docs/findings.md#"

// doctorReport is the output of doctor with -o json and -o yaml.
type doctorReport struct {
	Ensemble string          `json:"ensemble"` // the inventory's name; "" without one
	Time     time.Time       `json:"time"`     // when the servers were asked
	Findings []findingReport `json:"findings"` // the most serious first
	Notes    []string        `json:"notes"`    // what could not be checked
}

// findingReport is one thing that is wrong.
type findingReport struct {
	Code     string     `json:"code"`            // such as disk-full; the list is in docs/findings.md
	Severity string     `json:"severity"`        // critical: the ensemble does not serve; error or warning
	On       string     `json:"on"`              // the server or host; "" for the ensemble
	What     string     `json:"what"`            // what is wrong
	Since    *time.Time `json:"since,omitempty"` // absent if it is not known
	Why      string     `json:"why"`             // why it matters
	Advice   string     `json:"advice"`          // what to do; may be ""
	Commands []string   `json:"commands"`        // what to type next
	Page     string     `json:"page"`            // the documentation of the code
}

func reportFinding(f doctor.Finding) findingReport {
	r := findingReport{Code: string(f.Code), Severity: string(f.Severity), On: f.On, What: f.What, Why: f.Why, Advice: f.Advice,
		Commands: append([]string{}, f.Commands...), Page: findingsPage + string(f.Code)}
	if !f.Since.IsZero() {
		r.Since = new(f.Since.UTC())
	}
	return r
}

type doctorOptions struct {
	hostOptions
	targets   targetFlags
	connected *hostConnections // support-bundle: connections to the hosts; else nil
}

func doctorCommand(env environment) *cli.Command {
	o := &doctorOptions{hostOptions: hostOptions{env: env, command: "doctor"}}
	return &cli.Command{
		Name: "doctor", Category: groupOnCall, Usage: "find out what is wrong, and what to do about it",
		Description: "It asks the servers, and reads their hosts over SSH: logs, disks, units, files, ports, " +
			"clocks and certificates. It changes nothing. The hosts need no zkctl, so it also " +
			"examines Apache ZooKeeper. With --servers it only asks the servers. Without flags it uses " +
			"hosts.yaml in the current directory, or else the zoo.cfg of this host.\n\n" +
			"Exits 0 without findings, 3 with some, and 4 when the ensemble does not serve.",
		Flags: append(o.targets.flags(), o.output.flag(outputTable, outputJSON, outputYAML),
			&cli.BoolFlag{Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &o.acceptNew},
			&cli.BoolFlag{Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &o.onePassword}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("doctor takes no arguments; name the inventory with -i, or servers with --servers %s", quote.Word(strings.Join(c.Args().Slice(), ",")))
			}
			return o.run(c.Context)
		},
	}
}

func (o *doctorOptions) run(ctx context.Context) error {
	chosen, err := o.targets.selected(o.env)
	if err != nil {
		return err
	}
	facts := o.gather(ctx, chosen)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	findings := doctor.Diagnose(facts)
	report := reportDoctor(chosen, facts, findings)
	if err := o.output.print(o.env.stdout, report, func(w io.Writer) error { return writeDiagnosis(w, o.env.screen(), report, len(facts.Servers)) }); err != nil {
		return err
	}
	switch {
	case len(findings) == 0:
		return nil
	case findings[0].Severity == doctor.Critical:
		return exitError(exitNotServing)
	}
	return exitError(exitDegraded)
}

func reportDoctor(chosen selection, facts doctor.Facts, findings []doctor.Finding) doctorReport {
	report := doctorReport{Ensemble: chosen.ensemble, Time: facts.At.UTC(), Findings: []findingReport{}, Notes: facts.Notes()}
	for _, f := range findings {
		report.Findings = append(report.Findings, reportFinding(f))
	}
	return report
}

// gather asks the servers and reads their hosts, all at the same time.
func (o *doctorOptions) gather(ctx context.Context, chosen selection) doctor.Facts {
	facts := doctor.Facts{At: time.Now(), Network: chosen.flag, Servers: make([]doctor.Server, len(chosen.targets))}
	hosts := make([]*doctor.Host, len(chosen.targets))
	var wg sync.WaitGroup
	var gate doctor.Gate
	asked := make(chan struct{}) // closed when all servers were asked
	wg.Go(func() {
		defer close(asked)
		each(chosen.targets, func(i int, t target) {
			facts.Servers[i] = gather.Network(ctx, gather.Target{Name: t.name, Address: t.address, TLS: t.tls}, o.targets.timeout)
		})
	})
	switch {
	case chosen.here != nil:
		wg.Go(func() { hosts[chosen.own] = o.readHere(ctx, chosen) })
	case chosen.targets[0].server != nil:
		facts.Inventory = chosen.flag
		wg.Go(func() {
			gate = o.readHosts(ctx, chosen.targets, hosts, func(i int, host transport.Host) {
				<-asked
				if s := &facts.Servers[i]; s.Status.State == fourletter.Unreachable {
					if inside, ok := gather.Inside(ctx, host, s.Name, hosts[i]); ok {
						*s, s.Inside = inside, true
					}
				}
			})
		})
	}
	wg.Wait()
	facts.Gate = gate
	for i, t := range chosen.targets {
		facts.Servers[i].Host = hosts[i]
		if h := hosts[i]; h != nil && facts.Servers[i].ID == 0 {
			facts.Servers[i].ID = h.MyID.Number()
		}
		if t.server != nil {
			facts.Servers[i].Voter = t.server.Role == inventory.Participant
			facts.Servers[i].There = there(t.server)
		} else if i == chosen.own {
			facts.Servers[i].There = sudoHere()
		} else {
			facts.Servers[i].There = doctor.ShellOn(t.address, sudoHere())
		}
	}
	facts.CountVoters()
	if facts.Busy() {
		o.askAgain(ctx, chosen.targets, &facts)
	}
	return facts
}

// askAgain asks all servers for their status a second time, after a second.
func (o *doctorOptions) askAgain(ctx context.Context, targets []target, facts *doctor.Facts) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(time.Second):
	}
	each(targets, func(i int, t target) {
		s := &facts.Servers[i]
		if s.Inside { // its address here was that of a forwarder
			return
		}
		before := s.Status
		s.Before, s.Status = &before, t.client(o.targets.timeout).Status(ctx, t.address)
	})
}

// readHere reads the files on this host, with the rights of the user.
func (o *doctorOptions) readHere(ctx context.Context, chosen selection) *doctor.Host {
	binary, err1 := os.Executable()
	file, err2 := filepath.Abs(chosen.here.File)
	if err := cmp.Or(err1, err2); err != nil {
		return gather.Unread(err)
	}
	return gather.Host(ctx, transport.Local(chosen.targets[chosen.own].name, nil), gather.Place{Config: file, Binary: binary, ID: int(chosen.here.MyID)})
}

// readHosts reads the hosts of an inventory, each over one connection. It calls then for each server whose host was read.
// It returns what the gate says about the inventory.
func (o *doctorOptions) readHosts(ctx context.Context, targets []target, hosts []*doctor.Host, then func(int, transport.Host)) doctor.Gate {
	connections := make(map[string]transport.Host)
	if c := o.connected; c != nil {
		c.read(ctx, targets, hosts, then)
		for i := 0; c.readers != nil && i < len(c.servers); i++ {
			connections[c.servers[i].Machine()] = c.hosts[i]
		}
		return judgeInventory(ctx, targets[0].inventory, connections)
	}
	var servers []inventory.Server
	for _, t := range targets {
		servers = append(servers, *t.server)
	}
	console := newConsole(o.env, o.output)
	defer console.Close()
	dialer := o.dialer(console, slog.New(slog.DiscardHandler))
	defer dialer.Close()
	connect := install.Connector{Dialer: dialer, Prompter: console.prompter(o.onePassword)}.Connect
	var wg sync.WaitGroup
	var mu sync.Mutex
	defer func() {
		for _, host := range connections {
			_ = host.Close() // nothing was changed
		}
	}()
	for _, group := range byMachine(servers) {
		wg.Go(func() {
			name := servers[group[0]].Name
			connected := console.during(install.PhaseConnect, name, "connect")
			host, err := connect(ctx, servers[group[0]], name)
			connected()
			if err == nil {
				mu.Lock()
				connections[servers[group[0]].Machine()] = host
				mu.Unlock()
			}
			for _, i := range group {
				if err != nil {
					hosts[i] = gather.Unread(err)
					continue
				}
				examined := console.during(install.PhasePreflight, servers[i].Name, "examine the host")
				if hosts[i] = gather.Host(ctx, host, gather.PlaceOf(servers[i], servers)); hosts[i].Err == nil {
					then(i, host)
				}
				examined()
			}
		})
	}
	wg.Wait()
	return judgeInventory(ctx, targets[0].inventory, connections)
}

// there returns how a shell command is run as root on the host of a server.
func there(s *inventory.Server) string {
	sudo := s.SSH.User != "root" && (s.SSH.Sudo == nil || *s.SSH.Sudo)
	if s.Connection == inventory.ConnectLocal {
		if s.SSH.Sudo != nil && *s.SSH.Sudo {
			return sudoHere()
		}
		return ""
	}
	words := "ssh "
	if s.SSH.Port != 0 && s.SSH.Port != 22 {
		words += "-p " + strconv.Itoa(s.SSH.Port) + " "
	}
	login := s.SSH.Address
	if s.SSH.User != "" {
		login = s.SSH.User + "@" + login
	}
	words += quote.Operand(login)
	if sudo {
		words += " sudo"
	}
	return words
}

func sudoHere() string {
	if os.Geteuid() == 0 {
		return ""
	}
	return "sudo"
}

// writeDiagnosis prints the findings in at most 80 columns. Commands have lines of their own, and are never broken.
func writeDiagnosis(w io.Writer, to screen, r doctorReport, servers int) error {
	name := "ensemble"
	if r.Ensemble != "" {
		name = "ensemble " + r.Ensemble
	}
	for _, f := range r.Findings {
		tone := toneBad
		if f.Severity == string(doctor.Warning) {
			tone = toneWarn
		}
		fmt.Fprintln(w, to.paint(tone, fmt.Sprintf("%s: %s (%s)", cmp.Or(f.On, name), f.Code, f.Severity)))
		writeParagraph(w, "", f.What)
		if f.Since != nil {
			writeParagraph(w, "since: ", fmt.Sprintf("%s UTC (%s ago)", f.Since.Format(time.DateTime), humanAge(max(r.Time.Sub(*f.Since), 0))))
		}
		writeParagraph(w, "why it matters: ", f.Why)
		writeParagraph(w, "try: ", f.Advice)
		for _, c := range f.Commands {
			fmt.Fprintf(w, "    %s\n", c)
		}
		fmt.Fprintln(w)
	}
	for _, note := range r.Notes {
		writeParagraph(w, "note: ", note)
	}
	if len(r.Findings) == 0 {
		_, err := fmt.Fprintf(w, "%s: %s, %s examined\n", name, to.paint(toneGood, "no findings"), plural(servers, "server"))
		return err
	}
	_, err := fmt.Fprintf(w, "%s: %s\n", name, plural(len(r.Findings), "finding"))
	return err
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// writeParagraph prints a text with an indent of two, in lines of at most 80 columns.
func writeParagraph(w io.Writer, label, text string) {
	if text == "" {
		return
	}
	const width = 78
	line := label
	for i, word := range quote.Fields(text) {
		if i > 0 && len(line)+1+len(word) > width {
			fmt.Fprintf(w, "  %s\n", line)
			line = "  " + word
			continue
		}
		if i > 0 {
			line += " "
		}
		line += word
	}
	fmt.Fprintf(w, "  %s\n", line)
}
