package interop

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

// options returns the server options for client programs. Sessions last longer
// than the faults that the tests cause.
func options(servers int) ensemble.Options {
	return ensemble.Options{Servers: servers, Config: ensemble.Steady(map[string]string{"maxSessionTimeout": "40000"})}
}

// settings are keys of zoo.cfg with their values.
type settings = map[string]string

// A setup is what servers of any kind get in addition to [options].
type setup struct {
	config settings
	system []string // system properties, each as name=value
	byFlag bool     // zkctl gets them with -D, and not in the variable that zkServer.sh reads
}

// launch returns the launchers of servers 1, 2 and so on. Further servers are of the last kind.
func (s setup) launch(t *testing.T, of ...kind) func(sid int) ensemble.Launcher {
	t.Helper()
	k := newKinds(t, of)
	var flags []string
	for _, property := range s.system {
		flags = append(flags, "-D"+property)
	}
	return func(sid int) ensemble.Launcher {
		sid = min(sid, len(of))
		return func(config string) *exec.Cmd {
			cmd := k.launcher(sid)(config)
			switch {
			case k.of(sid) != ours:
				cmd.Args = slices.Insert(cmd.Args, 1, flags...)
			case s.byFlag:
				cmd.Args = append(cmd.Args, flags...)
			case len(flags) > 0:
				cmd.Env = append(cmd.Environ(), "SERVER_JVMFLAGS="+strings.Join(flags, " "))
			}
			return cmd
		}
	}
}

// launch is that of a setup without system properties.
var launch = setup{}.launch

// start starts a server of each of these kinds.
func (s setup) start(t *testing.T, of ...kind) *ensemble.Ensemble {
	t.Helper()
	o := options(len(of))
	o.Launch = s.launch(t, of...)
	maps.Copy(o.Config, s.config)
	return ensemble.Start(t, o)
}

// both runs a test with one zkctl server and with three.
func (s setup) both(t *testing.T, test func(*testing.T, *ensemble.Ensemble)) {
	t.Run("standalone", func(t *testing.T) { test(t, s.start(t, ours)) })
	t.Run("ensemble", func(t *testing.T) { test(t, s.start(t, ours, ours, ours)) })
}

// both is that of the setup that most tests need.
var both = setup{config: settings{"extendedTypesEnabled": "true"}}.both

// everywhere is like both, but also runs the test with Apache's server.
func (s setup) everywhere(t *testing.T, test func(*testing.T, *ensemble.Ensemble)) {
	s.both(t, test)
	t.Run("apache", func(t *testing.T) { test(t, s.start(t, apache)) })
}

// A transcript records what servers answer.
type transcript struct{ strings.Builder }

func (t *transcript) say(format string, args ...any) { fmt.Fprintf(t, format+"\n", args...) }

// A comparison plays the same with several ensembles. All must give the transcript of the first one.
type comparison struct {
	play        func(*testing.T, *ensemble.Ensemble) string
	first, want string // the name of that test, and its transcript
}

func (c *comparison) with(t *testing.T, e *ensemble.Ensemble) {
	t.Helper()
	got := c.play(t, e)
	if c.first == "" {
		c.first, c.want = t.Name(), got
		t.Logf("transcript:\n%s", got)
	} else if got != c.want {
		t.Errorf("the transcript (+) differs from that of %s (-):\n%s", c.first, difference(c.want, got))
	}
}

// mixed compares an ensemble of several kinds. If this case runs alone, zkctl's servers give the first transcript.
func (c *comparison) mixed(t *testing.T, s setup, of ...kind) {
	t.Helper()
	if c.first == "" {
		c.with(t, s.start(t, ours, ours, ours))
	}
	c.with(t, s.start(t, of...))
}

// likeApache compares the transcripts of a standalone Apache server and of some zkctl servers.
func (s setup) likeApache(t *testing.T, servers int, play func(*testing.T, *ensemble.Ensemble) string) {
	c := comparison{play: play}
	t.Run("apache", func(t *testing.T) { c.with(t, s.start(t, apache)) })
	t.Run("ours", func(t *testing.T) { c.with(t, s.start(t, slices.Repeat([]kind{ours}, servers)...)) })
}

// difference returns the lines from the first difference on.
func difference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	var b strings.Builder
	for i := range max(len(w), len(g)) {
		var wl, gl string
		if i < len(w) {
			wl = w[i]
		}
		if i < len(g) {
			gl = g[i]
		}
		if wl != gl {
			b.WriteString("- " + wl + "\n+ " + gl + "\n")
		}
	}
	return b.String()
}
