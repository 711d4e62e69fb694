package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/zkctl/zkctl/test/testbed"
)

// TestLostHosts covers the loss of most hosts, and of all of them.
func TestLostHosts(t *testing.T) {
	t.Parallel()
	play(t, testbed.Plain, scene{"restore on rebuilt hosts", restoreOnRebuiltHosts, installed},
		scene{"one of three", recoverOneOfThree, 5}, scene{"two of five", recoverTwoOfFive, 5}, scene{"observer", recoverFromObserver, 4})
}

// lose cuts the power of hosts. The function that it returns boots them again with their servers.
func (w *world) lose(t *testing.T, hosts ...*testbed.Host) (back func()) {
	t.Helper()
	for _, h := range hosts {
		must(t, h.Kill(t.Context()))
	}
	routes := func(verb string) { // they spare each command its time limit for a connection
		for _, h := range hosts {
			must(t, w.Controller().Command(t.Context(), "ip", "route", verb, "unreachable", h.Addr.String()).Run())
		}
	}
	routes("add")
	return func() {
		routes("del")
		for _, h := range hosts {
			must(t, h.Boot(t.Context()))
			if serverPID(t, h) == "" {
				execIn(t, h, "for f in /etc/init.d/zkctl-*; do $f start; done; :")
			}
		}
	}
}

// recoverOneOfThree: the survivor serves alone. The other two return, and stop serving. New hosts make it an ensemble again.
func recoverOneOfThree(t *testing.T, w *world) {
	h := w.Servers
	inv := w.install(t, inventorySpec{hosts: h[:3]})
	k := w.keep(t, h[:1])
	says(t, w.Exits(t, 1, "recover", "-i", inv, "--yes").All(), "there is nothing to recover")
	w.SetUp().OK(t, "stop", "-i", inv, "--yes")
	says(t, w.Exits(t, 1, "recover", "-i", inv, "--yes").All(), "a quorum has its data", "zkctl start")
	w.SetUp().OK(t, "start", "-i", inv)
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h1", "--yes")
	w.create(t, h[1:3], "/later")
	before := w.lockToken(t, h[1:3])
	back := w.lose(t, h[1], h[2])

	says(t, w.Zkctl(t, "doctor", "-i", inv).All(), "zkctl recover -i")
	says(t, w.Exits(t, 1, "remove", "h2", "-i", inv, "--yes").All(), "zkctl recover")
	term := w.terminal(t, "recover", "-i", inv)
	term.answer(t, "type the ensemble's name (e2e)", "e2e")
	says(t, term.end(t, 0), "h2  GIVEN UP", "h3  GIVEN UP", "last write", "tells them to stop serving", "To grow it again")
	saysNot(t, readText(t, inv), "h2", "h3")
	w.verify(t, k, inv, h[:1]...)
	if after := w.lockToken(t, h[:1]); after <= before {
		t.Errorf("lock token %#x after %#x", after, before)
	}

	back()
	w.areGivenUp(t, h[1:3])
	must(t, os.WriteFile(inv, []byte(inventorySpec{}.text([]*testbed.Host{h[0], h[3], h[4]})), 0o600))
	w.OK(t, "install", "-i", inv, "--yes")
	w.verify(t, k, inv, h[0], h[3], h[4])
}

func (w *world) areGivenUp(t *testing.T, hosts []*testbed.Host) {
	t.Helper()
	for _, h := range hosts {
		w.awaitText(t, "given-up", "status", "--servers", h.Addr.String())
	}
}

// recoverTwoOfFive: with reconfigEnabled, the second survivor has more in its log than the first one. The recovery is killed
// after each step. The lost hosts return, and serve until they are told.
func recoverTwoOfFive(t *testing.T, w *world) {
	h := w.Servers
	inv := w.install(t, inventorySpec{config: []string{"reconfigEnabled: true", `skipACL: "yes"`}})
	w.create(t, h[:1], "/first")
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h1", "--yes")
	k := w.keep(t, h[1:2])
	back := w.lose(t, h[2:]...)

	var plan struct {
		Source  string
		Servers []struct{ Name, Fate string }
	}
	must(t, json.Unmarshal([]byte(w.OK(t, "recover", "-i", inv, "--dry-run", "-o", "json").Stdout), &plan))
	if got := fmt.Sprint(plan); got != "{h2 [{h1 copies} {h2 source} {h3 lost} {h4 lost} {h5 lost}]}" {
		t.Errorf("the plan is %s", got)
	}
	for _, step := range []string{"start a new history", "reserve the ids", "start server h2"} {
		term := w.terminal(t, "recover", "-i", inv, "--break-lock")
		term.answer(t, "type the ensemble's name", "e2e")
		term.expect(t, step)
		must(t, term.cmd.Process.Kill())
		term.end(t, -1)
	}
	w.OK(t, "recover", "-i", inv, "--yes", "--break-lock")
	w.verify(t, k, inv, h[:2]...)

	for _, survivor := range h[:2] { // so the lost hosts get no notice yet
		must(t, survivor.Unplug(t.Context()))
	}
	back()
	w.create(t, h[2:], "/among-themselves")
	for _, survivor := range h[:2] {
		must(t, survivor.Plug(t.Context()))
	}
	w.areGivenUp(t, h[2:])
	w.OK(t, "restart", "-i", inv, "--yes") // an election
	w.verify(t, k, inv, h[:2]...)
	w.hasNot(t, h[:2], "/among-themselves")
	says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
}

// recoverFromObserver: one voter is lost, another one has lost its data, and the third one everything. The observer has the
// only copy.
func recoverFromObserver(t *testing.T, w *world) {
	h := w.Servers
	inv := w.install(t, inventorySpec{edits: []string{"name: h4,", "name: h4, role: observer,"}})
	text := readText(t, inv)
	k := w.keep(t, h[3:4])
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h2", "--only", "h3", "--yes")
	w.lose(t, h[0])
	execIn(t, h[1], "rm -rf /var/lib/zkctl/*/version-2; /etc/init.d/zkctl-h2 start")
	execIn(t, h[2], "rm -rf /etc/zkctl /var/lib/zkctl* /etc/init.d/zkctl-* "+hostBinary)

	says(t, w.OK(t, "recover", "-i", inv, "--yes").Stdout, "h4  SOURCE", "becomes a voter", "h2  copies    has no data")
	w.verify(t, k, inv, h[1:4]...)
	saysNot(t, readText(t, inv), "h1", "observer")

	// As if the run had ended before it changed the inventory.
	pid, want := serverRun(t, h[3]), readText(t, inv)
	must(t, os.WriteFile(inv, []byte(text), 0o600))
	says(t, w.OK(t, "recover", "-i", inv, "--yes").Stdout, "already serves")
	if got := readText(t, inv); got != want || serverRun(t, h[3]) != pid {
		t.Errorf("h4 was restarted, or the inventory is\n%s", got)
	}
}
