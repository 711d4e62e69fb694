package applications

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
)

// scenario begins a long case of an application. One in three has its turn, so that each run has every application, and
// operations, a migration and logins.
func scenario(t *testing.T, turn int) {
	t.Helper()
	sample.Long(t)
	sample.Rotate(t, turn, 3)
	t.Parallel()
}

// unnoticed checks that an application works after an operation, and that all its members have kept their roles.
func (w *world) unnoticed(t *testing.T, driver *process, what string, operation func()) {
	t.Helper()
	before := w.ephemerals(t)
	if len(before) == 0 {
		t.Fatalf("before %s, the application has no ephemeral znodes", what)
	}
	w.noComplaints(t)
	operation()
	t.Logf("%s: %s", what, driver.do(t, "work"))
	eventually(t, "the ephemeral znodes after "+what, func() error {
		w.requireNoCrash(t)
		after := w.ephemerals(t)
		for path, was := range before {
			if is, exists := after[path]; !exists {
				return fmt.Errorf("%s is gone", path)
			} else if is != was {
				t.Fatalf("%s has replaced %s: %#x became %#x", what, path, was, is)
			}
		}
		return nil
	})
}

// noComplaints checks that an application which works has no finding. The first call of a whole run watches for as long as
// a finding needs.
func (w *world) noComplaints(t *testing.T) {
	t.Helper()
	end := time.Now()
	if sample.All() && !w.watched {
		end, w.watched = end.Add(45*time.Second), true
	}
	for more := true; more; more = time.Now().Before(end) {
		type finding struct{ Code, What string }
		status := testutil.JSON[struct{ Findings []finding }](t, []byte(w.Zkctl(t, "status", "-i", inventory, "-o", "json").Stdout))
		for _, f := range status.Findings {
			if strings.Contains(f.What, "the client ") || slices.Contains([]doctor.Code{doctor.TreeGrows, doctor.VersionLimit}, doctor.Code(f.Code)) {
				t.Fatalf("an application that works has the finding %s: %s", f.Code, f.What)
			}
		}
		time.Sleep(min(time.Until(end), 5*time.Second))
	}
}

// run runs commands of zkctl, which the application must not notice.
func (w *world) run(t *testing.T, driver *process, commands ...string) {
	t.Helper()
	for _, command := range commands {
		w.unnoticed(t, driver, command, func() { w.zkctl(t, command+" --yes") })
	}
}

// closingRestart makes all clients reconnect, as a reboot does.
const closingRestart = "restart --close-connections"

// nextBuild gives the operator another build of zkctl, and returns the command that upgrades to it.
func (w *world) nextBuild(t *testing.T) string {
	t.Helper()
	w.Expect(t, 0, "cp /usr/local/bin/zkctl next && echo >>next") // any change makes it another program
	return "upgrade --binary ./next"
}

// requireBuild checks that the process of each server runs the same program as a file of the operator.
func (w *world) requireBuild(t *testing.T, file string) {
	t.Helper()
	want := strings.TrimSpace(w.Expect(t, 0, "cksum <"+file).Stdout)
	for _, h := range w.Servers {
		if got := harness.Exec(t, h, "cksum </proc/$(cat /var/lib/zkctl/zkdata/zookeeper_server.pid)/exe"); got != want {
			t.Fatalf("the server on %s runs a program with the checksum %s, but %s has %s", h.Name, got, file, want)
		}
	}
}

// operate takes an installed ensemble through its operations. The restarts are last, so that they read what the purge has left.
func (w *world) operate(t *testing.T, driver *process) {
	t.Helper()
	w.run(t, driver, "leader move")
	w.unnoticed(t, driver, "a silent leader", func() { w.silenceLeader(t, driver) })
	w.run(t, driver, w.nextBuild(t))
	snapshots := func() []string {
		return strings.Fields(harness.Exec(t, w.Servers[0], "ls -tr /var/lib/zkctl/zkdata/version-2/snapshot.*"))
	}
	oldest := snapshots()[0]
	if w.run(t, driver, "purge --keep-for 0"); slices.Contains(snapshots(), oldest) {
		t.Errorf("the purge has left %s", oldest)
	}
	w.run(t, driver, "restart", closingRestart)
}

// silenceLeader freezes the leader's host until an abandoned session has expired. By then, any session that failed to move has, too.
func (w *world) silenceLeader(t *testing.T, driver *process) {
	t.Helper()
	abandoned := w.session(t)
	parent, err := abandoned.Create(t.Context(), "/abandoned", nil)
	must(t, err)
	_, err = abandoned.Create(t.Context(), parent+"/session", nil, client.Ephemeral)
	must(t, err)
	abandoned.Leave()
	leader := w.Leader(t, inventory)
	must(t, leader.Pause(t.Context()))
	driver.do(t, "work")
	w.awaitChildren(t, parent, 0)
	must(t, leader.Resume(t.Context()))
	w.Healthy(t, inventory)
}

// migrate replaces Apache's servers, goes back, and replaces them for good.
func (w *world) migrate(t *testing.T, driver *process) {
	t.Helper()
	w.run(t, driver, "migrate", "migrate --back", "migrate", "migrate --finish")
}

// verify ends the load, and checks that nothing was lost.
func verify(t *testing.T, driver *process) {
	t.Helper()
	t.Log(driver.do(t, "verify"))
	driver.site.requireNoCrash(t)
}
