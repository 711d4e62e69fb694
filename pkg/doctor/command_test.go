package doctor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

var oddNames = []string{"a$(touch x)", "a`touch x`", "a  b", `it's "so"`, "a;touch x", "a>x", `a\b`, "a ssh b", "a\nb"}

// paste runs a command in bash, in an empty directory, and returns the words that its program gets. ssh and sudo are
// functions: the first gives its words to another shell, as the real one does.
func paste(t *testing.T, command string) []string {
	t.Helper()
	const stubs = `ssh() { [ "$1" != -t ] || shift; shift; eval "$*"; }
sudo() { if [ "$1" = sh ]; then "$@"; else printf '%s\0' "$@"; fi; }
zkctl() { printf '%s\0' zkctl "$@"; }
`
	cmd := exec.Command("bash", "-c", stubs+command)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if made, _ := os.ReadDir(cmd.Dir); err != nil || len(made) > 0 {
		t.Fatalf("%s: %v, made %v: %s", command, err, made, out)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

func TestCommandsKeepOddNames(t *testing.T) {
	for _, there := range []string{"sudo", "ssh zk3 sudo"} {
		for _, name := range oddNames {
			f := healthy()
			f.Inventory, f.Network = "", ""
			s := stopped(&f)
			file := filepath.Join(t.TempDir(), name)
			s.There, s.Status.Address, s.Host.Unit = there, name, Unit{}
			s.Host.Binary, s.Host.Config.File, s.Host.Log.File, s.Host.MyID.File, s.Host.DataDirs = file, file, file, file, []string{file}
			for command, want := range map[string][]string{
				Diagnose(f)[0].Commands[0]: {file, "server", "start", "--config", file},
				s.edit(file):               {"vi", file},
				s.log():                    {"tail", "-n", "50", file},
				s.largest(false):           {file, "snapshot", "stats", file},
				f.word("cons", *s):         {"zkctl", "4lw", "--servers", name, "cons"},
				"zkctl" + client{fourletter.HeavySession{Address: name}}.from(): {"zkctl", "--from", name},
			} {
				if got := paste(t, command); !slices.Equal(got, want) {
					t.Errorf("%s has the words %q, want %q", command, got, want)
				}
			}
			paste(t, s.numbered()[0])
			if text, err := os.ReadFile(file); string(text) != "3\n" {
				t.Errorf("%s wrote %q: %v", s.numbered()[0], text, err)
			}
		}
	}
}

// Hosts also come from member lists, which clients can change.
func TestFindingQuotesTheHost(t *testing.T) {
	for address, want := range map[string]string{
		"a$(touch x):2181":      "ssh 'a$(touch x)' sudo /usr/local/bin/zkctl doctor",
		"-oProxyCommand=x:2181": "ssh -- -oProxyCommand=x sudo /usr/local/bin/zkctl doctor",
	} {
		f := healthy()
		f.Inventory = ""
		s := stopped(&f)
		s.Host, s.There, s.Status = nil, ShellOn(address, ""), fourletter.Unasked(address, errors.New("no answer"))
		if got := Diagnose(f)[0].Commands; !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}
