package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestHealth has the cases in which an ensemble serves, and must not be taken for sound. test/hosts/findings has many more.
func TestHealth(t *testing.T) {
	t.Parallel()
	play(t, testbed.Systemd, scene{"own operations", ownOperations, installed}, scene{"overdue purge", overduePurge, installed})
	play(t, testbed.Plain, scene{"closed quorum ports", closedQuorumPorts, 3}, scene{"removed host", removedHostBoots, 3},
		scene{"no sudo", unexaminedHost, installed}, scene{"largest file", largestFile, 1})
}

// finds waits until the first finding of doctor has a code, and returns its output as text.
func (w *world) finds(t *testing.T, inv, code string) string {
	t.Helper()
	r := w.await(t, code, func(r fixture.Result) bool {
		first, _, _ := strings.Cut(r.Stdout, "\n")
		return r.Code == 3 && strings.Contains(first, code+" (")
	}, "doctor", "-i", inv)
	return strings.Join(strings.Fields(r.Stdout), " ")
}

// survives waits until status has tried the links, and tolerates so many failures.
func (w *world) survives(t *testing.T, inv string, failures int) {
	t.Helper()
	type links struct {
		Failures int  `json:"tolerated_failures"`
		Tried    bool `json:"links_tried"`
	}
	w.await(t, fmt.Sprint(failures, " tolerated failures"), func(r fixture.Result) bool {
		return testutil.JSON[links](t, []byte(r.Stdout)) == links{failures, true} && (r.Code == 0) == (failures > 0)
	}, "status", "-i", inv, "-o", "json")
	// status asks each server, but the leader's metric changes only after the followers have told it.
	w.awaitText(t, fmt.Sprintf("zk_tolerated_failures\t%d\n", failures), "4lw", "-i", inv, "mntr")
}

func closedQuorumPorts(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{fastFailover: true})
	w.survives(t, inv, 1)
	leader, pids := w.Leader(t, inv), w.pids(t)
	followers := w.Others(leader)
	const rule = "ipproto tcp sport 2888 blackhole"
	harness.ExecAll(t, followers, "ip rule add "+rule)
	says(t, w.finds(t, inv, "quorum-port-closed"), "(error)", "port 2888 of "+followers[0].Name)
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes").All(), "restart "+leader.Name+": refused", "port 2888")
	says(t, w.Exits(t, 1, "leader", "move", followers[0].Name, "-i", inv, "--yes").All(), "could not serve afterwards")
	w.wantPIDs(t, pids)
	w.survives(t, inv, 0)
	harness.ExecAll(t, followers, "ip rule del "+rule)
	w.survives(t, inv, 1)
}

// The timer is there, and the purge has not run since it was installed three days ago.
func overduePurge(t *testing.T, w *world) {
	inv, h := w.inv, w.Servers[0]
	execIn(t, h, `touch -d '3 days ago' /etc/systemd/system/"$1"-purge.timer
printf '{"time":"%s","kind":"purge","text":"removed 2 old files"}\n' "$(date -u -d '3 days ago' +%FT%TZ)" >"$2/zkctl.events"`, "zkctl-"+h.Name, dataDir)
	says(t, w.finds(t, inv, "purge-not-running"), "overdue", "It last ran on ", "3d00h ago")
	w.OK(t, "purge", "-i", inv)
	w.OK(t, "doctor", "-i", inv)
}

func largestFile(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{})
	must(t, w.Servers[0].FillDisk(t.Context(), "/var/lib"))
	w.awaitText(t, "/var/lib/.testbed-fill (", "doctor", "-i", inv, "-o", "json")
}

func unexaminedHost(t *testing.T, w *world) {
	inv, h := w.inventory(t, inventorySpec{ssh: "user: ops"}), w.Servers[1]
	execIn(t, h, "echo 'ops ALL=(ALL) PASSWD: ALL' >/etc/sudoers.d/zz")
	says(t, w.finds(t, inv, "host-not-examined"), h.Name+": host-not-examined", "sudo")
}

// Only an ensemble without a generated password lets a removed server in again.
func removedHostBoots(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{extra: "auth: {servers: {open: true}}"})
	h := w.Others(w.Leader(t, inv))[0]
	must(t, h.Kill(t.Context()))
	w.OK(t, "remove", h.Name, "-i", inv, "--yes")
	must(t, h.Boot(t.Context()))
	says(t, w.finds(t, inv, "server-unlisted"), " at "+h.Addr.String()+" is no member")
}

// A sound ensemble has no finding after any of zkctl's own operations, however many follow each other.
func ownOperations(t *testing.T, w *world) {
	inv, dir := w.inv, t.TempDir()
	next := anotherBuild(t)
	operations := []string{"leader move --yes", "stop --yes;start", "upgrade --yes --binary " + next, "rollback --yes", "install --yes", "purge", "backup --to " + dir,
		"tls enable --yes", "tls rotate --yes", "tls disable --yes", "rename h1 first --yes", "restart --at-once --yes"}
	for range 10 {
		operations = append(operations, "restart --yes")
	}
	for i, operation := range operations {
		for command := range strings.SplitSeq(operation, ";") {
			w.sometimes(fmt.Sprint(i)).OK(t, append(strings.Fields(command), "-i", inv)...)
		}
		if r := w.Zkctl(t, "doctor", "-i", inv); r.Code != 0 {
			t.Errorf("after %s:\n%s", operation, r.All())
		}
	}
	saysNot(t, w.OK(t, "events", "-i", inv).Stdout, "crashed")
}
