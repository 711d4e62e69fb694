package install

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/test/need"
)

// versions of the program for fakeHost, which prints the text as its version.
const (
	older = `{"version": "v1.2.0", "commit": "aaaaaaaaaaaa", "date": "2026-01-31 11:34 UTC", "dataFormat": 1}`
	newer = `{"version": "v1.3.0", "commit": "bbbbbbbbbbbb", "date": "2026-02-28 09:00 UTC", "dataFormat": 1}`
)

const fakeBinary = "/usr/local/bin/zkctl"

// fakeWith returns a host on which a zkctl of that version was installed.
func fakeWith(t *testing.T, version string) *fakeHost {
	h := newFakeHost(t, "zk1", false)
	applyAll(t, withBinary(t, h, version))
	return h
}

func withBinary(t *testing.T, h *fakeHost, version string) *Session {
	return fakeSession(t, h, remoteInventory(t, ""), func(o *Options) { o.Binary = smallBinary(t, version) })
}

// An installation names both versions. It does not replace a newer program, unless the user allows it.
func TestPlanNamesVersions(t *testing.T) {
	const v2, v3 = "v1.2.0 (commit aaaaaaaaaaaa, 2026-01-31 11:34 UTC)", "v1.3.0 (commit bbbbbbbbbbbb, 2026-02-28 09:00 UTC)"
	up := lines(mustPlan(t, withBinary(t, fakeWith(t, older), newer)))
	if want := "replace " + fakeBinary + " " + v2 + " with " + v3 + ", keeping the old one as zkctl.previous"; !slices.Contains(up, want) {
		t.Errorf("the plan is\n%s\nwithout\n%s", strings.Join(up, "\n"), want)
	}
	h := fakeWith(t, newer)
	for name, plan := range map[string]planFunc{"install": (*Session).Plan, "upgrade": (*Session).PlanUpgrade} {
		s := withBinary(t, h, older)
		_, err := plan(s, t.Context())
		if e := new(DowngradeError); !errors.As(err, &e) || !strings.Contains(err.Error(), "replace zkctl on zk1: "+v2+" is older than the installed "+v3) ||
			!strings.Contains(problem.Remedy(err), "--allow-downgrade") || !strings.Contains(problem.Remedy(err), "zkctl rollback") {
			t.Errorf("%s with an older version: %v (%s)", name, err, problem.Remedy(err))
		}
		s.opts.AllowDowngrade = true
		down, err := plan(s, t.Context())
		if want := "downgrade " + fakeBinary + " " + v3 + " to " + v2 + ", keeping the old one as zkctl.previous"; err != nil || !slices.Contains(lines(down), want) {
			t.Errorf("%s, allowed: %v\n%s\nwithout\n%s", name, err, strings.Join(lines(down), "\n"), want)
		}
	}
}

// A program that cannot read the data is never installed, and a program that does not run never replaces another one.
func TestUnfitProgram(t *testing.T) {
	h := fakeWith(t, older)
	for name, plan := range map[string]planFunc{"install": (*Session).Plan, "upgrade": (*Session).PlanUpgrade} {
		s := withBinary(t, h, "{}")
		plan, err := plan(s, t.Context())
		must(t, err)
		if _, err := s.Apply(t.Context(), plan); err == nil || !strings.Contains(err.Error(), "run the new zkctl on zk1: it is not zkctl") {
			t.Errorf("%s: %v", name, err)
		}
		if has := h.files[fakeBinary].data; has != older {
			t.Errorf("%s replaced the program with %s", name, has)
		}
		for file := range h.files {
			if strings.Contains(file, ".zkctl-new") || strings.HasSuffix(file, ".previous") {
				t.Errorf("%s left %s", name, file)
			}
		}
	}
	h.files["/var/lib/zkctl/zkdata/version-2/zkctl.format"] = &fakeFile{data: "2\nzkctl 0\n"}
	s := withBinary(t, h, newer)
	s.opts.AllowDowngrade = true
	mustFail(t, errOf(s.Plan(t.Context())), "cannot read the data, which a newer zkctl wrote (format 2)")
}

// wrapped returns a program that has another version than the real one. If broken is true, it starts no server.
func wrapped(t *testing.T, version string, broken bool) *Binary {
	t.Helper()
	exe := ensemble.Binary(t)
	start := ""
	if broken {
		start = "*' start '* | *' restart '*) echo 'zkctl: this build is broken' >&2; exit 1 ;;\n"
	}
	b := smallBinary(t, "#!/bin/sh\ncase \" $* \" in\n' version '*) echo '"+version+"'; exit ;;\n"+start+"esac\nexec "+exe+" \"$@\"\n")
	b.Arch, b.Program = runtime.GOARCH, program.Info{Version: "v9.9.9"}
	return b
}

// eachOwnBinary returns an inventory of three local servers with a program each, as on three hosts.
func eachOwnBinary(t *testing.T, dir string) *inventory.Inventory {
	inv := localInventory(t, dir, 3, freePorts(t, 9), "")
	for i := range inv.Hosts {
		inv.Hosts[i].Paths.Binary = filepath.Join(dir, inv.Hosts[i].Name, "bin", "zkctl")
	}
	return inv
}

// upgrades runs upgrades and rollbacks of an ensemble on this machine. It checks that never two servers are down.
type upgrades struct {
	t         *testing.T
	inv       *inventory.Inventory
	s         *Session // of the last run
	restarted []string // in the last run, in this order
}

func (u *upgrades) Report(ev Event) {
	if ev.Kind != Begin || !strings.HasPrefix(ev.What, "restart") {
		return
	}
	u.restarted = append(u.restarted, ev.Host)
	statuses := u.s.prober.Statuses(u.t.Context())
	for i, v := range u.s.Servers() {
		if v.Name != ev.Host && statuses[i].State != fourletter.Serving {
			u.t.Errorf("%s restarts while %s is %s", ev.Host, v.Name, statuses[i].State)
		}
	}
}

// run carries out a plan for a program and returns the plan, the server that led before, and the error.
func (u *upgrades) run(b *Binary, planOf planFunc) (plan Plan, leader string, err error) {
	u.t.Helper()
	u.restarted = nil
	u.s = session(u.t, u.inv, func(o *Options) { o.Binary, o.Reporter = b, u })
	for _, m := range u.s.Status(u.t.Context()).Members {
		if m.Leader {
			leader, _, _ = strings.Cut(m.Address, " ")
		}
	}
	if plan, err = planOf(u.s, u.t.Context()); err != nil {
		u.t.Fatal(err)
	}
	if _, err = u.s.Apply(u.t.Context(), plan); err == nil {
		_, err = u.s.Verify(u.t.Context())
	}
	return plan, leader, err
}

// have returns the names of the servers whose program is b.
func (u *upgrades) have(b *Binary) (out []string) {
	for _, v := range u.s.Servers() {
		sum, err := u.s.hosts.Machines[0].Host.SHA256(u.t.Context(), v.Paths.Binary)
		must(u.t, err)
		if sum == b.SHA256 {
			out = append(out, v.Name)
		}
	}
	return out
}

// An upgrade restarts one server after the other, the leader last. It stops at a server that does not come back, puts
// that one back, and leaves the others as they are. A rollback then goes back no further.
func TestUpgradeAndRollback(t *testing.T) {
	need.Integration(t)
	dir := t.TempDir()
	u := &upgrades{t: t, inv: eachOwnBinary(t, dir)}
	uninstallAtEnd(t, u.inv)
	install(t, u.inv, nil)

	next := wrapped(t, `{"version": "v9.9.9"}`, false)
	_, leader, err := u.run(next, (*Session).PlanUpgrade)
	if err != nil || len(u.restarted) != 3 || u.restarted[2] != leader || len(u.have(next)) != 3 {
		t.Fatalf("upgrade of %s in the order %s, while %s led: %v", u.have(next), u.restarted, leader, err)
	}
	if again, _, err := u.run(next, (*Session).Plan); err != nil || !again.Empty() {
		t.Errorf("after the upgrade, install would %s (%v)", lines(again), err)
	}

	broken := wrapped(t, `{"version": "v9.9.10"}`, true)
	_, leader, err = u.run(broken, (*Session).PlanUpgrade)
	mustFail(t, err, "this build is broken")
	if len(u.restarted) != 1 || u.restarted[0] == leader || len(u.have(next)) != 3 {
		t.Errorf("%s restarted, while %s led; %s have the broken version", u.restarted, leader, u.have(broken))
	}
	if _, err := u.s.Verify(t.Context()); err != nil {
		t.Errorf("after the failed upgrade: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*", "bin", ".*")); len(left) > 0 {
		t.Errorf("left: %s", left)
	}

	if _, _, err := u.run(nil, (*Session).PlanRollback); err != nil || len(u.restarted) > 0 || len(u.have(next)) != 3 {
		t.Errorf("rollback to the version of %s restarted %s: %v", u.have(next), u.restarted, err)
	}
	if again, _, err := u.run(nil, (*Session).PlanRollback); err != nil || !again.Empty() {
		t.Errorf("a second rollback would %s (%v)", lines(again), err)
	}
}

// The version in the file of a program is the one that the program prints.
func TestBinaryVersion(t *testing.T) {
	b := realBinary(t)
	s := session(t, localInventory(t, t.TempDir(), 1, freePorts(t, 3), ""), nil)
	says, err := s.hosts.Machines[0].Version(context.Background(), b.Path)
	says.Compatible = ""
	if err != nil || b.Program != says || says.Version == "" || says.DataFormat == 0 {
		t.Errorf("the file has %+v, and the program prints %+v (%v)", b.Program, says, err)
	}
}
