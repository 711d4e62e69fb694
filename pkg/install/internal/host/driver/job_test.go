package driver

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

func TestLinks(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	testutil.Must(t, err)
	testutil.Must(t, os.MkdirAll(top+"/real/in", 0o755))
	for link, to := range map[string]string{"a b": top + "/real/", "real/in/up": "../.././a b", "dangling": "not/yet", "loop": "loop"} {
		testutil.Must(t, os.Symlink(to, filepath.Join(top, link)))
	}
	links := Links(func(argv ...string) string { return string(testutil.Output(t, exec.Command(argv[0], argv[1:]...))) })
	for p, want := range map[string][]string{
		"/real/new/*":   {"/real/new/*"},
		"/a b/50%/new":  {"/a b", "/real/50%/new"},
		"/real/in/up/x": {"/real/in/up", "/a b", "/real/x"},
		"/dangling/x":   {"/dangling", "/not/yet/x"},
		"/loop":         slices.Repeat([]string{"/loop"}, 41),
	} {
		if got := links.Follow([]string{"/", top + p})[top+p]; strings.Join(got, "|") != top+strings.Join(want, "|"+top) {
			t.Errorf("%s leads through %q, want %q", p, got, want)
		}
	}
}

func TestCronCommand(t *testing.T) {
	for line, want := range map[string]string{`*/5 3 * * * A=1 run '50\% x'`: "A=1 run '50% x'", "@reboot run a b c d e f": "run a b c d e f", "0 0 * * * cat%input": "cat"} {
		if got := CronCommand(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// An earlier release ignores the variable, and would delete files. A script plays the program.
func TestTryNeedsProgramWithTrials(t *testing.T) {
	for help, tried := range map[string]bool{"--dry-run": false, "ZKCTL_TRIAL": true} {
		dir := t.TempDir()
		var v inventory.Server
		v.Paths.Binary = testutil.WriteFile(t, dir+"/zkctl", "#!/bin/sh\necho "+help+"\n", 0o755)
		t.Setenv("OF_LOGIN", "x")
		warning, err := Host{Conn: transport.Local("zk1", nil)}.Try(t.Context(), Job{What: "the purge", Server: v, Hook: HookInit, Command: `echo "$ZKCTL_TRIAL$OF_LOGIN" >` + dir + "/ran"})
		testutil.Must(t, err)
		if ran, _ := os.ReadFile(dir + "/ran"); tried && string(ran) != "yes\n" || !tried && ran != nil || strings.Contains(warning, "was not tried") == tried {
			t.Errorf("with the help %q: the job wrote %q, and the warning is %q", help, ran, warning)
		}
	}
}

// A lostHost has lost its connection.
type lostHost struct{ transport.Host }

func (lostHost) Run(context.Context, transport.Command) (transport.Result, error) {
	return transport.Result{}, transport.ErrConnectionLost
}

func TestLostConnectionIsNoFailedTrial(t *testing.T) {
	h := Host{Conn: lostHost{transport.Local("zk1", nil)}}
	for _, hook := range []Hook{HookInit, HookCron, HookCrontab} {
		warning, err := h.Try(t.Context(), Job{What: "the backup", Optional: true, Hook: hook})
		if warning != "" || !errors.Is(err, transport.ErrConnectionLost) || strings.Contains(err.Error(), "see why") {
			t.Errorf("%v: the warning is %q, and the error %v", hook, warning, err)
		}
	}
}
