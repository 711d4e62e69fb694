package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
)

// happened is an entry of zkctl events -o json.
type happened struct {
	Kind         string   `json:"kind"`
	Servers      []string `json:"servers"`
	Cause        string   `json:"cause"`
	Leader       string   `json:"leader"`
	FormerLeader string   `json:"former_leader"`
	Command      string   `json:"command"`
}

// whatHappened kills the leader, and then restarts all servers: zkctl events must tell both, and why there were
// elections.
func whatHappened(t *testing.T, w *world) {
	inv := w.inv
	began := time.Now().UTC().Format(time.RFC3339)
	old := w.Leader(t, inv)
	execIn(t, old, "kill -9 $1", serverPID(t, old))
	leader := w.newLeader(t, inv, old)
	find := func(what string, fits func(happened) bool) {
		t.Helper()
		r := w.await(t, what, func(r fixture.Result) bool {
			return slices.ContainsFunc(testutil.JSON[[]happened](t, []byte(r.Stdout)), fits)
		}, "events", "-i", inv, "--since", began, "-o", "json")
		if r.Code != 0 {
			t.Errorf("events exits with %d", r.Code)
		}
	}
	find("the election after the kill", func(e happened) bool {
		return e.Kind == "election" && e.FormerLeader == old.Name && e.Leader == leader.Name && strings.Contains(e.Cause, old.Name+", the leader, was killed")
	})
	w.Healthy(t, inv)
	w.OK(t, "restart", "-i", inv, "--yes")
	find("the command", func(e happened) bool {
		return e.Kind == "command" && strings.HasPrefix(e.Command, "zkctl restart") && len(e.Servers) == len(w.Servers)
	})
	find("the election during the restart", func(e happened) bool {
		return e.Kind == "election" && e.FormerLeader == leader.Name && strings.Contains(e.Cause, "was stopped") && strings.Contains(e.Cause, "zkctl restart")
	})
	says(t, w.OK(t, "status", "-i", inv).Stdout, "last election: ", leader.Name+", the leader, was stopped")

	// The journal has systemd's words about the killed process, which no server could log.
	says(t, w.OK(t, "logs", "-i", inv, "--since", began, "--grep", "serving clients|code=killed").Stdout, leader.Name+"  time=", "role=leading", "code=killed")

	// On the host itself, the server's own events need no argument.
	says(t, execIn(t, old, ". /etc/profile.d/zkctl.sh; zkctl events && zkctl logs"), "the previous run was killed", "msg=started")
	execIn(t, old, `for c in events logs "server status"; do env -i PATH="$PATH" "$1" $c || exit; done`, hostBinary) // as under sudo
}
