package testbed

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// If crashEnv is set to a folder, the test binary creates a testbed there and
// waits to be killed. crashFlavourEnv sets the flavour.
const (
	crashEnv        = "TESTBED_CRASH_DIR"
	crashFlavourEnv = "TESTBED_CRASH_FLAVOUR"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(crashEnv); dir != "" {
		crash(dir)
		return
	}
	os.Exit(m.Run())
}

// crash creates a testbed, prints its record and waits to be killed.
func crash(dir string) {
	tb, err := New(context.Background(), Options{Dir: dir, Flavour: Flavour(os.Getenv(crashFlavourEnv))})
	if err != nil {
		_ = json.NewEncoder(os.Stdout).Encode(record{ID: err.Error()})
		return
	}
	_ = json.NewEncoder(os.Stdout).Encode(tb.record)
	select {}
}

// TestCrashLeavesNothing: when the process is killed, no process of its hosts
// remains, and the next testbed removes everything else.
func TestCrashLeavesNothing(t *testing.T) {
	Need(t)
	for _, flavour := range []Flavour{Plain, Systemd} {
		t.Run(string(flavour), func(t *testing.T) { crashes(t, flavour) })
	}
}

func crashes(t *testing.T, flavour Flavour) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), crashEnv+"="+t.TempDir(), crashFlavourEnv+"="+string(flavour))
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	var left record
	must(t, json.NewDecoder(stdout).Decode(&left))
	if left.Dir == "" {
		t.Fatal(left.ID)
	}
	before := held(t)
	must(t, cmd.Process.Kill())
	_ = cmd.Wait() // it was killed, so it returns an error
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := poll(ctx, func() (bool, error) { return len(cgroup(left.Cgroup).processes()) == 0, nil }); err != nil {
		t.Errorf("processes %v outlive the owner", cgroup(left.Cgroup).processes())
	}
	tb := boot(t, Options{})
	must(t, tb.Close())
	checkGone(t, &left, before)
}

// TestFailedBootLeavesNothing: a failed New removes everything that it created.
func TestFailedBootLeavesNothing(t *testing.T) {
	Need(t)
	dir, before := t.TempDir(), held(t)
	_, err := New(t.Context(), Options{Dir: dir, BootTimeout: time.Nanosecond})
	if err == nil || !strings.Contains(err.Error(), "boot h1: not ready after 1ns") {
		t.Errorf("got error %v", err)
	}
	testutil.WantEntries(t, dir, 0)
	if after := held(t); len(after) > len(before) {
		t.Errorf("the process held %v before and %v now", before, after)
	}
}

// TestSweepRefuses: a record never leads to the removal of anything that no
// testbed created.
func TestSweepRefuses(t *testing.T) {
	dir := t.TempDir()
	precious := testutil.WriteFile(t, filepath.Join(dir, "precious"), "", 0o644)
	group := filepath.Join(dir, cgroupName("t7"))
	for _, c := range []struct {
		name   string
		marker string
		r      record
		fails  bool
	}{
		{"cgroup of another", "t7", record{ID: "t7", Dir: dir, Cgroup: "/sys/fs/cgroup"}, true},
		{"folder of another", "t8", record{ID: "t7", Dir: dir, Cgroup: group}, true},
		{"folder of nobody", "", record{ID: "t7", Dir: dir, Cgroup: group}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			marker := filepath.Join(dir, markerFile)
			if c.marker != "" {
				must(t, os.WriteFile(marker, []byte(c.marker), 0o644))
			} else {
				must(t, os.Remove(marker))
			}
			if err := c.r.sweep(t.Context()); (err != nil) != c.fails {
				t.Errorf("got error %v", err)
			}
			_, err := os.Stat(precious)
			must(t, err)
		})
	}
}

func TestOptions(t *testing.T) {
	for _, c := range []struct {
		name string
		o    Options
		want string // part of the error; empty for no error
	}{
		{"zero", Options{}, ""},
		{"most", Options{Hosts: MaxHosts, Flavour: Systemd}, ""},
		{"too many", Options{Hosts: MaxHosts + 1}, "want 1 to 40"},
		{"negative", Options{Hosts: -1}, "want 1 to 40"},
		{"flavour", Options{Flavour: "openrc"}, `flavour "openrc": want systemd or plain`},
		{"run", Options{Dir: "/run/x"}, "must not be below /run"},
		{"comma", Options{Dir: "/tmp/a,b"}, "nor contain"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := c.o.complete()
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got error %v, want %q", err, c.want)
			}
		})
	}
}

func TestLinkNeedsTwoKnownEnds(t *testing.T) {
	tb := &Testbed{hosts: []*Host{{Name: "h1", index: 1}, {Name: "h2", index: 2}}}
	if l, err := tb.link("h2", ControllerName); err != nil || l != (link{2, 0}) {
		t.Errorf("got %v, %v", l, err)
	}
	for _, ends := range [][2]string{{"h1", "h1"}, {"h1", "h3"}, {"", "h1"}} {
		if l, err := tb.link(ends[0], ends[1]); err == nil {
			t.Errorf("%v: got %v", ends, l)
		}
	}
}

func TestRequirementsAreSortedAndOnce(t *testing.T) {
	got := Requirements()
	if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) || !slices.Contains(got, "systemd-container") {
		t.Errorf("got %v", got)
	}
}
