package support

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
)

// Contents describe a bundle.
type Contents struct {
	Ensemble string // may be ""
	Time     time.Time
	Since    time.Time // the beginning of the logs; zero without logs
	Command  string
	Version  string // of zkctl
	Files    []File
	Missing  []Missing
}

// Missing is something that is not in a bundle.
type Missing struct{ Host, What, Why string }

// Summary says in one line what is in the bundle.
func (c Contents) Summary() string {
	hosts := make(map[string]bool)
	kinds := []string{"findings", "status"}
	has := func(suffix string) bool {
		return slices.ContainsFunc(c.Files, func(f File) bool { return strings.HasSuffix(f.Name, suffix) })
	}
	for _, f := range c.Files {
		if rest, ok := strings.CutPrefix(f.Name, "hosts/"); ok {
			host, _, _ := strings.Cut(rest, "/")
			hosts[host] = true
		}
	}
	for _, k := range [][2]string{{"events.txt", "events"}, {"/zoo.cfg", "configuration"}, {logName, "logs"}, {"/srvr.txt", "four-letter words"}} {
		if has(k[0]) {
			kinds = append(kinds, k[1])
		}
	}
	return fmt.Sprintf("%s of %s, in %s", strings.Join(kinds, ", "), humanize.Count(len(hosts), "server"), humanize.Count(len(c.Files)+1, "file"))
}

// String returns the table of contents.
func (c Contents) String() string {
	var b strings.Builder
	name := "a ZooKeeper ensemble"
	if c.Ensemble != "" {
		name = "the ZooKeeper ensemble " + c.Ensemble
	}
	fmt.Fprintf(&b, "Support bundle of %s\n\nCollected: %s\nCommand:   %s\nVersion:   zkctl %s\n", name, humanize.Time(c.Time.UTC()), c.Command, c.Version)
	if !c.Since.IsZero() {
		fmt.Fprintf(&b, "Logs from: %s\n", humanize.Time(c.Since.UTC()))
	}
	b.WriteString("\nBegin with doctor.txt, which says what is wrong, and events.txt, which says what happened.\n" +
		"The files have names and IP addresses of hosts and clients, and paths of znodes. They have no data of znodes.\n")
	if len(c.Missing) > 0 {
		b.WriteString("\nMissing\n\n")
		for _, m := range c.Missing {
			if m.Host != "" {
				m.What = m.Host + ": " + m.What
			}
			fmt.Fprintf(&b, "  %s: %s\n", m.What, m.Why)
		}
	}
	b.WriteString("\nFiles\n\n")
	width := 0
	files := c.grouped()
	for _, f := range files {
		width = max(width, len(f.Name))
	}
	for _, f := range files {
		fmt.Fprintf(&b, "  %-*s  %8s  %s\n", width, f.Name, humanize.Size(f.Size), f.About)
		if f.Note != "" {
			fmt.Fprintf(&b, "  %-*s            %s\n", width, "", f.Note)
		}
	}
	c.writeMasked(&b)
	return b.String()
}

// grouped returns the files, with one entry for all four-letter words of a server.
func (c Contents) grouped() []File {
	var out []File
	for _, f := range c.Files {
		if dir, _, ok := strings.Cut(f.Name, "/words/"); ok {
			dir += "/words/"
			if n := len(out); n > 0 && out[n-1].Name == dir {
				out[n-1].Size += f.Size
				continue
			}
			f = File{Name: dir, About: "answers to four-letter words", Size: f.Size}
		}
		out = append(out, f)
	}
	return out
}

func (c Contents) writeMasked(b *strings.Builder) {
	fmt.Fprintf(b, "\nMasked secrets\n\nPasswords, keys, tokens and digests are replaced by %s. Files with keys, passwords and JAAS logins are not included.\n"+
		"Configuration, units, variables and command lines have no comments, and only the values that zkctl knows to be harmless.\n\n", Masked)
	none := true
	for _, f := range c.Files {
		if f.Masked == 0 {
			continue
		}
		none = false
		fmt.Fprintf(b, "  %s: %d", f.Name, f.Masked)
		if len(f.Names) > 0 {
			names := f.Names
			const most = 10
			if len(names) > most {
				names = append(slices.Clone(names[:most]), "...")
			}
			fmt.Fprintf(b, " (%s)", strings.Join(names, ", "))
		}
		b.WriteString("\n")
	}
	if none {
		b.WriteString("  none were found\n")
	}
}
