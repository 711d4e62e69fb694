package install

import (
	"context"
	"flag"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
)

var update = flag.Bool("update", false, "write the golden files anew")

func golden(t *testing.T, name, got string) {
	t.Helper()
	testutil.Golden(t, *update, filepath.Join("testdata", name), got)
}

// eachKind runs a test for a host with systemd, and for one with init scripts and cron.
func eachKind(t *testing.T, do func(t *testing.T, kind string, fresh func() *fakeHost)) {
	for kind, systemd := range map[string]bool{"systemd": true, "plain": false} {
		t.Run(kind, func(t *testing.T) {
			do(t, kind, func() *fakeHost { return newFakeHost(t, "zk1", systemd) })
		})
	}
}

// Planning must not change the host. One run completes the installation, a second run has nothing to do, and a removal
// restores the original state.
func TestInstallAndUninstallSteps(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string, fresh func() *fakeHost) {
		h, inv := fresh(), remoteInventory(t, "")
		bare := h.state()
		s := fakeSession(t, h, inv, nil)
		plan := mustPlan(t, s)
		if got := h.state(); got != bare {
			t.Fatalf("planning changed the host: %s\nwas %s", got, bare)
		}
		var text strings.Builder
		for _, l := range lines(plan) {
			text.WriteString(l + "\n")
		}
		// The number of lines depends only on the templates.
		golden(t, "install-"+kind+".txt", regexp.MustCompile(` \(\+[0-9]+ -[0-9]+ lines\)`).ReplaceAllString(text.String(), ""))
		mustApply(t, s, plan)
		done := h.state()
		s = fakeSession(t, h, inv, nil)
		second := mustPlan(t, s)
		mustApply(t, s, second)
		if !second.Empty() || h.state() != done {
			t.Errorf("a second run would %s", lines(second))
		}
		removal, err := s.PlanUninstall(t.Context(), true)
		must(t, err)
		mustApply(t, s, removal)
		h.users, h.groups = map[string]bool{}, map[string]bool{} // accounts are kept, because files elsewhere may belong to them
		clear(h.enabled)
		clear(h.running)
		clear(h.linked)
		if left, err := h.ReadDir(t.Context(), "/var/log/zkctl"); err != nil || len(left) != 1 || left[0].Name != changelog.Name {
			t.Errorf("beside the record of the removal: %v %v", left, err)
		}
		must(t, h.RemoveAll(t.Context(), "/var/log/zkctl"))
		if got := h.state(); got != bare {
			t.Errorf("after the removal:\n%s\nwas\n%s", got, bare)
		}
		if again, err := s.PlanUninstall(t.Context(), true); err != nil || !again.Empty() {
			t.Errorf("a second removal would %s (%v)", lines(again), err)
		}
	})
}

// This checks the steps for several changes of the inventory.
func TestStepsFollowTheInventory(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string, fresh func() *fakeHost) {
		h := fresh()
		mustApply(t, fakeSession(t, h, remoteInventory(t, ""), nil), mustPlan(t, fakeSession(t, h, remoteInventory(t, ""), nil)))
		for _, tc := range []struct{ name, config, want string }{
			{"config", "  maxClientCnxns: 7\n", "restart server zk1 (changed: zoo.cfg)"},
			{"no purge", "purge: {enabled: false}\n", "zkctl-zk1-purge"},
			{"not at boot", "service: {atBoot: false}\n", "zkctl-zk1"},
		} {
			inv := remoteInventory(t, tc.config)
			s := fakeSession(t, h, inv, nil)
			plan := mustPlan(t, s)
			if got := strings.Join(lines(plan), "\n"); !strings.Contains(got, tc.want) {
				t.Errorf("%s: plan is\n%s\nwithout %q", tc.name, got, tc.want)
			}
			mustApply(t, s, plan)
			mustBeInstalled(t, fakeSession(t, h, inv, nil), tc.name)
		}
	})
}

type planFunc func(*Session, context.Context) (Plan, error)

func uninstallPlan(s *Session, ctx context.Context) (Plan, error) { return s.PlanUninstall(ctx, true) }
