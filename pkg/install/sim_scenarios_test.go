package install

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/need"
)

// simScenarios has cases of the form "setup | faults | command", by the name of their file.
var simScenarios = map[string][]string{
	"preflight": {"3 new | | preflight", "3 new plain | | preflight", "3 | zk2:empty | preflight +moved", "3 | zk2:dead | preflight"},
	"service": {
		"3 | | stop", "3 plain | | stop --only zk2", "3 | zk3:dead | stop --only zk2", "3 weights | | stop --only zk1", "3 | zk1:memory zk2:memory | stop",
		"3 | zk1:stopped zk2:stopped zk3:dead | start", "3 plain | zk2:empty | start", "3 | zk2:empty zk3:empty | start", "3 | zk3:foreign | start", "3 | zk3:wiped | start",
		"3 | zk3:dead | restart", "3 | | restart --at-once", "3 weights | | restart", "3 | zk1:memory | restart --rescue",
		"3 | | leader", "3 plain | | leader zk3", "3 observer | | leader zk4", "3 | zk2:stopped | leader zk2", "1 | | leader",
	},
	"upgrade": {
		"3 | | upgrade +upgraded", "3 plain | zk3:stopped | upgrade +upgraded", "3 upgraded | | upgrade ^upgraded", "3 upgraded | | install ^upgraded --allow-downgrade",
		"3 upgraded | | rollback", "3 upgraded plain | | rollback --only zk2", "3 | | rollback",
	},
	"members": {
		"3 | | install +grown", "1 plain | | install +grown", "3 | | install +shrunk", "5 | | install +shrunk",
		"3 | | remove zk1", "3 plain | | remove zk3", "5 | zk4:dead zk5:dead | remove zk5", "3 | zk2:empty | remove zk3",
		"4 | | remove zk4", "4 | | remove zk1", "4 | zk4:dead | remove zk4",
		"3 | | replace zk2 --address", "3 plain | zk2:dead | replace zk2 --address", "3 | zk2:empty | replace zk2", "3 | zk2:stopped | replace zk2", "3 | zk2:no-ssh | replace zk2 --address",
		"3 | | rename zk1", "3 plain | zk3:stopped | rename zk2",
	},
	"data": {
		"3 | | install +moved", "1 plain | | install +moved", "3 | zk3:empty | uninstall --delete-data --only zk1",
		"3 | | restore", "3 plain | zk3:dead | restore", "3 | zk2:dead zk3:dead | restore",
		"3 | | install +backups", "3 plain | | install +backups", "3 backups | | install ^backups", "3 backups plain | | install ^backups",
	},
	"recover": {
		"3 | zk2:dead zk3:dead | recover", "3 plain | zk2:empty zk3:dead | recover", "5 | zk1:behind zk3:dead zk4:dead zk5:dead | recover", "3 observer | zk1:dead zk2:dead zk3:behind | recover",
		"3 | | recover", "3 | zk1:stopped zk2:stopped | recover", "3 | zk2:foreign zk3:dead | recover", "3 | zk2:foreign zk3:dead | recover --from zk1",
		"3 reconfig recovered | | install --revert", "3 recovered | | remove zk1 --revert", "3 | zk2:behind zk3:foreign | uninstall --delete-data --only zk1",
		"3 recovered | | install", "3 recovered | | install --revert", "3 recovered | zk1:stopped | install --revert",
		"3 recovered | zk3:dead | remove zk2 --revert",
	},
	"weights": {
		"3 weights | | remove zk1", "3 weights | | remove zk3", "3 weights | zk1:dead | replace zk1 --address", "3 weights | zk1:dead | recover", "3 weights | zk1:dead | restore",
		"3 heavy | | uninstall --delete-data --only zk1", "3 heavy | zk2:dead zk3:dead | recover", "3 heavy | zk3:dead | restart --only zk2",
	},
	"tls": {
		"3 tls | zk1:secure zk2:anonymous | install ^tls", "3 tls | zk1:secure zk2:anonymous | install +port", "3 tls | zk2:no-key | restart", "3 tls added | | tls rotate --authority --finish",
		"3 tls | zk3:dead | replace zk3 --address +colleague",
	},
	"logins": {
		"3 | | install +logins", "3 plain | zk2:anonymous | install +logins +required", "3 logins | zk2:app | install +rotated", "3 logins | zk2:app | install +rotated +previous",
		"3 logins | zk2:app | install +no-app --allow-lockout", "3 logins rotated | | install ^rotated", "3 logins rotated | | install ^rotated --revert",
		"3 logins rotated | zk2:empty | replace zk2 ^rotated", "3 logins required | | install ^logins", "3 tls-port | zk1:anonymous zk2:secure | install +tls-only",
	},
}

// parseCase returns the world and the command of a case.
func (s *simulation) parseCase(text string) (simWorld, string) {
	parts := strings.Split(text, "|")
	return s.world(strings.TrimSpace(parts[0]), parts[1]), strings.TrimSpace(parts[2])
}

// TestScenarios compares plans, notes and refusals with testdata/scenarios-*.txt. The hosts are in memory.
func TestScenarios(t *testing.T) {
	simulate(t, func(s *simulation) {
		s.oneByOne = need.Current() == need.TierBasic // it is faster, and must give the same plans
		for name, cases := range simScenarios {
			var b strings.Builder
			for _, text := range cases {
				w, command := s.parseCase(text)
				fmt.Fprintf(&b, "== %s\n%s", text, w.describe(w.ask(command)))
			}
			golden(s.t, "scenarios-"+name+".txt", b.String())
		}
	})
}

// A Recovery embeds its HostChange, so a caller can apply either.
func TestRecoveryAppliesAsHostChange(t *testing.T) {
	simulate(t, func(s *simulation) {
		w := s.world("3", "zk2:dead zk3:dead")
		a := w.inSession("recover", func(ctx context.Context, _ *Session, a simAnswer) {
			_, err := a.recovery.HostChange.Apply(ctx)
			must(s.t, err)
		})
		if zk1 := w.machines[0]; a.err != nil || zk1.history != simHistory+1 || !zk1.runs() {
			s.t.Errorf("zk1 has history %x, and runs: %v: %v", zk1.history, zk1.runs(), a.err)
		}
	})
}

func TestStagesTellWhetherTheySwitchTLS(t *testing.T) {
	simulate(t, func(s *simulation) {
		for text, want := range map[string]bool{"3 | | install +tls": true, "3 tls | | install ^tls": true, "3 | | install +logins +required": false} {
			w, command := s.parseCase(text)
			a := w.ask(command)
			if len(a.Then) == 0 || slices.ContainsFunc(a.Then, func(st PlanStage) bool { return st.SwitchesTLS() != want }) {
				s.t.Errorf("%s: not all of %d stages say %v: %v", text, len(a.Then), want, a.err)
			}
		}
	})
}
