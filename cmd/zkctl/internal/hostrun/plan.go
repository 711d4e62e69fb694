package hostrun

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/humanize"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
)

// IsDown reports whether an ensemble does not serve. It returns false if a server answers but its whitelist hides its
// state, and if there are several leaders.
func IsDown(e fourletter.Ensemble) bool {
	mute := slices.ContainsFunc(e.Members, func(m fourletter.Member) bool { return m.State == fourletter.Mute })
	return e.Verdict == fourletter.Down && !mute && e.Leaders() < 2
}

// PrintPlan shows the dangerous steps and the notes, and then all changes, those of servers with equal changes together.
func PrintPlan(out io.Writer, s ui.Screen, plan install.Plan) error {
	return printStages(out, s, plan, writeGroups, "")
}

// printStages is PrintPlan with a function that writes one stage, and a hint at the end.
func printStages(out io.Writer, s ui.Screen, plan install.Plan, write func(io.Writer, ui.Screen, []install.HostPlan), hint string) error {
	if plan.Empty() {
		fmt.Fprintln(out, "nothing to do")
		return PrintNotes(out, s, plan.Notes)
	}
	if err := writeDangers(out, s, plan); err != nil {
		return err
	}
	writeHere(out, s, plan)
	write(out, s, plan.Hosts)
	for _, st := range plan.Then {
		fmt.Fprintln(out, "\nwhen all servers serve:")
		write(out, s, st.Hosts)
	}
	_, err := fmt.Fprintf(out, "\n%s%s\n", Changes(plan.Len()), hint)
	return err
}

// PrintNotes prints the risks of a plan.
func PrintNotes(out io.Writer, s ui.Screen, notes []string) error {
	for _, n := range notes {
		if _, err := fmt.Fprintln(out, s.Paint(ui.ToneWarn, "note: "+advice.Complete(n, s.Inventory))); err != nil {
			return err
		}
	}
	return nil
}

// writeGroups shows servers with equal changes together.
func writeGroups(out io.Writer, s ui.Screen, hosts []install.HostPlan) {
	for _, g := range groupPlan(install.Plan{Hosts: hosts}) {
		g.write(out, s)
	}
}

// writeHosts shows the changes host by host, all files as diffs.
func writeHosts(out io.Writer, s ui.Screen, hosts []install.HostPlan) {
	for _, h := range hosts {
		fmt.Fprintf(out, "\n%s\n", s.Paint(ui.ToneLead, h.Host))
		if len(h.Changes)+len(h.Starts) == 0 {
			fmt.Fprintln(out, "  nothing to do")
		}
		for _, c := range h.Changes {
			fmt.Fprintf(out, "  %s\n", withServer(c.Server, h, c.What))
			printDiff(out, s, c.Diff)
		}
		for _, st := range h.Starts {
			fmt.Fprintf(out, "  %s\n", withServer("", h, st.What()))
		}
	}
}

// writeHere shows the changes on this machine.
func writeHere(out io.Writer, s ui.Screen, plan install.Plan) {
	if len(plan.Here) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s\n", s.Paint(ui.ToneLead, "this machine"))
	for _, c := range plan.Here {
		fmt.Fprintf(out, "  %s\n", c.What)
		printDiff(out, s, c.Diff)
	}
}

// withServer adds the name of the server if the machine has several.
func withServer(server string, h install.HostPlan, what string) string {
	if server == "" || len(h.Servers) == 1 {
		return what
	}
	return server + ": " + what
}

func printDiff(out io.Writer, s ui.Screen, diff string) {
	for line := range strings.Lines(diff) {
		t := ui.ToneNone
		switch line[0] {
		case '+':
			t = ui.ToneGood
		case '-':
			t = ui.ToneBad
		}
		fmt.Fprintf(out, "      %s\n", s.Paint(t, strings.TrimSuffix(line, "\n")))
	}
}

// Changes formats a number of changes.
func Changes(n int) string { return humanize.Count(n, "change") }
