package setup

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// show prints the old settings, the checks and, if it is whole, the plan.
func (o *migrateOptions) show(s *hostrun.Session, report *MigrateReport, whole bool) error {
	if o.Output != ui.OutputTable {
		return nil
	}
	s.Console.Say("")
	printSettings(o.Env.Stdout, ui.ScreenOf(o.Env), report.Settings)
	if err := printFindings(o.Env.Stdout, ui.ScreenOf(o.Env), report.Checks); err != nil || !whole {
		return err
	}
	return o.ShowPlan(report.Plan)
}

// printSettings lists the settings under their fates. It names the servers of those that not all have.
func printSettings(out io.Writer, s ui.Screen, settings []install.OldSetting) {
	all := 0
	for _, st := range settings {
		all = max(all, len(st.Servers))
	}
	for _, f := range [][2]string{{"kept", "kept"}, {"meaningless", "without meaning here"}, {"changed", "changed"}, {"unsupported", "not supported"}} {
		fate := f[0]
		if !slices.ContainsFunc(settings, func(st install.OldSetting) bool { return st.Fate == fate }) {
			continue
		}
		fmt.Fprintln(out, s.Paint(ui.ToneLead, "old settings, "+f[1]+":"))
		for _, st := range settings {
			if st.Fate == fate {
				fmt.Fprintf(out, "  %s\n", settingLine(s, st, len(st.Servers) < all))
			}
		}
		fmt.Fprintln(out)
	}
}

func settingLine(s ui.Screen, st install.OldSetting, some bool) string {
	line := st.Key
	if st.Value != "" {
		line += "=" + st.Value
	}
	if some {
		line += " on " + humanize.List(st.Servers)
	}
	if st.Note != "" {
		line += " (" + st.Note + ")"
	}
	switch line = plaintext.Of(line); {
	case st.Accepted:
		return s.Paint(ui.ToneWarn, line+": clients would see this; accepted")
	case st.ClientsNotice:
		return s.Paint(ui.ToneBad, line+": clients would see this")
	}
	return line
}

// showNext says what can follow a complete run.
func (o *migrateOptions) showNext(s *hostrun.Session, report *MigrateReport) {
	if o.Output != ui.OutputTable || o.back {
		return
	}
	out, command := o.Env.Stdout, strings.TrimSpace("zkctl migrate "+target.InventoryArgs(o.paths))
	switch {
	case o.finish:
		printLeftovers(out, report.Leftovers)
	case slices.ContainsFunc(s.Servers(), inventory.Server.IsApache):
		fmt.Fprintf(out, "\n%s migrates the other servers, and --back ends the trial.\n", command)
	case !report.CanGoBack():
		fmt.Fprintf(out, "\nAll servers are zkctl's. %s --back is refused until the warnings about the way back are resolved.\n", command)
		fmt.Fprintf(out, "To make the migration final: %s --finish\n", command)
	default:
		fmt.Fprintf(out, "\nAll servers are zkctl's. Features that the old version lacks stay off, so that you can go back.\nTo go back: %s --back\n", command)
		fmt.Fprintf(out, "To make the migration final: %s --finish\n", command)
	}
}

// printLeftovers says what may be deleted after a migration.
func printLeftovers(out io.Writer, leftovers []install.Leftover) {
	if len(leftovers) > 0 {
		fmt.Fprintln(out, "\nThe migration is finished. You may now delete these parts of Apache ZooKeeper:")
	}
	for _, l := range leftovers {
		if l.Package != "" && len(l.Keep) == 0 {
			fmt.Fprintf(out, "  %s: the package %s\n", l.Server, plaintext.Of(l.Package))
		}
		for _, path := range l.Paths {
			fmt.Fprintf(out, "  %s: %s\n", l.Server, plaintext.Of(shellquote.Path(path)))
		}
	}
	for _, l := range leftovers {
		if len(l.Keep) > 0 {
			fmt.Fprintf(out, "Do not delete Apache's directories on %s, or purge its package: the current data is below them, in %s.\n", l.Server, plaintext.Of(humanize.List(l.Keep)))
		}
	}
}
