package install

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
)

// fapolicyd plays the scripts for a fapolicyd that runs. make vm has the real one.
func (h *fakeHost) fapolicyd(script string, programs []string) string {
	if h.facts.UID != 0 {
		return "runs\n"
	}
	if script == action.TrustScript {
		for _, p := range programs {
			if f := h.files[p]; f != nil {
				h.trusted[p] = f.data
			}
		}
		maps.DeleteFunc(h.trusted, func(p, _ string) bool { return h.files[p] == nil })
	} else if f := h.files[programs[0]]; f != nil && h.trusted[programs[0]] == f.data {
		return "runs\nlistens\ntrusts\n"
	}
	return "runs\nlistens\n"
}

func TestFapolicydTrustsThePrograms(t *testing.T) {
	const dst, first, second = "/usr/local/bin/zkctl", `{"version": "v1.0.0"}`, `{"version": "v1.1.0"}`
	f := newFakes(t, 1)
	h, inv := f["zk1"], f.inventory(t, 1)
	h.facts.Tools[gather.FapolicydTool], h.trusted = "/usr/sbin/fapolicyd-cli", make(map[string]string)
	run := func(program string, do planFunc, says string, want map[string]string) {
		t.Helper()
		s := f.session(t, inv, func(o *Options) { o.Binary = smallBinary(t, program) })
		plan, err := do(s, t.Context())
		must(t, err)
		testutil.Contains(t, strings.Join(lines(plan), "\n"), says)
		if mustApply(t, s, plan); !maps.Equal(h.trusted, want) {
			t.Errorf("after %q, fapolicyd trusts %v, want %v", lines(plan), h.trusted, want)
		}
	}
	run(first, (*Session).Plan, "and let fapolicyd trust it (/etc/fapolicyd/trust.d/zkctl)", map[string]string{dst: first})
	mustBeInstalled(t, f.session(t, inv, func(o *Options) { o.Binary = smallBinary(t, first) }))
	both := map[string]string{dst: second, dst + ".previous": first}
	run(second, (*Session).PlanUpgrade, "and let fapolicyd trust it", both)
	for _, repair := range []planFunc{(*Session).Plan, (*Session).PlanUpgrade} {
		clear(h.trusted)
		run(second, repair, "let fapolicyd trust "+dst, both)
	}
	run(second, (*Session).PlanRollback, "and let fapolicyd trust it", map[string]string{dst: first})
	run(first, func(s *Session, ctx context.Context) (Plan, error) { return s.PlanUninstall(ctx, false) }, "also from the trust of fapolicyd", nil)
}

func TestFapolicydWithoutRoot(t *testing.T) {
	h := newFakeHost(t, "zk1", false)
	h.facts.User, h.facts.UID, h.facts.Home, h.facts.Tools[gather.FapolicydTool] = "app", 1000, "/home/app", "/usr/sbin/fapolicyd-cli"
	found, err := fakeSession(t, h, remoteInventory(t, "paths: {binary: /srv/zk/bin/zkctl}\n"), nil).preflightOnly(t, 0, "rights")
	must(t, err)
	at := slices.IndexFunc(found, func(f Finding) bool { return f.Outcome == Warn })
	if at < 0 {
		t.Fatalf("no warning: %+v", found)
	}
	testutil.Contains(t, found[at].Remedy, "as root: realpath -m /srv/zk/bin/zkctl ", ">/etc/fapolicyd/trust.d/zkctl-app && fapolicyd-cli --update")
}
