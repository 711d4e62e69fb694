package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// In these tests, the numbers that an Ensemble takes are those of machines. The
// id of the server on a machine is what setMembers gives it.

// members maps server ids to machines.
type members map[int]int

// machines returns an ensemble of which no server runs yet.
func machines(t *testing.T, n int) *Ensemble {
	t.Helper()
	return Start(t, Options{Servers: n, Idle: true, Direct: true})
}

// setMembers writes a member list and the matching myid on machines.
func setMembers(t *testing.T, e *Ensemble, list members, on ...int) {
	t.Helper()
	for _, machine := range on {
		path := filepath.Join(e.Dir(machine), "zoo.cfg")
		text, err := os.ReadFile(path)
		e.check(err)
		text = regexp.MustCompile(`(?m)^server\..*\n`).ReplaceAll(text, nil)
		for id, at := range list {
			text = fmt.Appendf(text, "server.%d=%s\n", id, memberText(e.subnet, at, "participant"))
			if at == machine {
				e.check(os.WriteFile(filepath.Join(e.Dir(machine), "zkdata", "myid"), fmt.Appendln(nil, id), 0o644))
			}
		}
		e.check(os.WriteFile(path, text, 0o644))
	}
}

// startServing starts servers and waits until they serve.
func startServing(t *testing.T, e *Ensemble, on ...int) {
	t.Helper()
	for _, machine := range on {
		e.Restart(machine)
	}
	for _, machine := range on {
		e.WaitServing(machine)
	}
}

// copyData copies the data directories of a machine to another one. The server
// may run, but must not be written to.
func copyData(t *testing.T, e *Ensemble, from, to int) {
	t.Helper()
	for _, dir := range []string{"zkdata", "zkdatalog"} {
		target := filepath.Join(e.Dir(to), dir, "version-2")
		Eventually(t, "a copy of "+dir, func() bool { // a temporary file may vanish meanwhile
			return os.RemoveAll(target) == nil && os.CopyFS(target, os.DirFS(filepath.Join(e.Dir(from), dir, "version-2"))) == nil
		})
	}
}

// waitCondition waits until a server reports a condition that names the address of a machine.
func waitCondition(t *testing.T, e *Ensemble, on int, code condition.Code, names int) {
	t.Helper()
	address := fmt.Sprintf("%s:%d", e.subnet.host(names, names), quorumPort)
	Eventually(t, fmt.Sprintf("%s with %s on machine %d", code, address, on), func() bool {
		for _, c := range e.Status(on).Conditions {
			if c.Code == code && strings.Contains(c.Text, address) {
				return true
			}
		}
		return false
	})
}

// waitNumbered waits until the servers on some machines have stored which
// process has each of their ids.
func waitNumbered(t *testing.T, e *Ensemble, on ...int) {
	t.Helper()
	Eventually(t, "the same incarnations on all servers", func() bool {
		texts := map[string]bool{}
		for _, machine := range on {
			text, _ := os.ReadFile(filepath.Join(e.Dir(machine), "zkdata", "version-2", "zkctl.incarnations"))
			if texts[string(text)] = true; strings.Count(string(text), "\nserver ") < len(on) {
				return false
			}
		}
		return len(texts) == 1
	})
}

func wantNotServing(t *testing.T, e *Ensemble, on ...int) {
	t.Helper()
	for _, machine := range on {
		if st := e.Status(machine); st.State == fourletter.Serving {
			t.Fatalf("the server on machine %d serves as %s", machine, st.Role)
		}
	}
}

// TestReplacedServerReturns replaces a dead server by an empty one at another
// address. The dead one boots again, and the former member list comes back, too.
func TestReplacedServerReturns(t *testing.T) {
	const dead, replacement = 3, 4
	for _, id := range []int{1, 3} { // the larger id opens the connection of the election port
		t.Run(fmt.Sprint("id ", id), func(t *testing.T) {
			t.Parallel()
			e := machines(t, 4)
			before, after := members{4 - id: 1, 2: 2, id: dead}, members{4 - id: 1, 2: 2, id: replacement}
			setMembers(t, e, before, 1, 2, dead)
			startServing(t, e, 1, 2, dead)
			createMany(t, e.Addr(dead), "before", 5)
			e.Kill(dead)
			setMembers(t, e, after, 1, 2, replacement)
			e.Restart(replacement)
			for _, machine := range []int{1, 2} {
				e.Stop(machine)
				startServing(t, e, machine)
			}
			e.WaitAll()

			// Machine 1 misses these writes. With the dead server, it would be a majority without them.
			e.Stop(1)
			e.WaitAll()
			createMany(t, e.Addr(replacement), "n", 20)
			e.KillAll()
			setMembers(t, e, before, 1)
			e.Restart(1)
			e.Restart(dead)
			Eventually(t, "a refusal, or a leader", func() bool { return e.Leader() != 0 || strings.Contains(e.Log(dead), "kept-out") })
			wantNotServing(t, e, 1, dead)
			waitCondition(t, e, dead, condition.KeptOut, replacement)
			waitCondition(t, e, 1, condition.DuplicateServer, dead)

			e.Stop(1)
			setMembers(t, e, after, 1)
			startServing(t, e, 1, 2, replacement)
			for _, machine := range []int{replacement, 2, 1} {
				e.Stop(machine)
				startServing(t, e, machine)
				e.WaitServing(replacement)
				wantAll(t, e.Addr(machine), "n", 20)
				wantNotServing(t, e, dead)
			}

			// The operator goes back to the former machine.
			e.Stop(replacement)
			e.Stop(dead)
			setMembers(t, e, before, 1, 2)
			for _, machine := range []int{1, 2} {
				e.Stop(machine)
				startServing(t, e, machine)
			}
			e.WaitAll()
			cli.Must(t, "server", "rejoin", "--yes", "--config", filepath.Join(e.Dir(dead), "zoo.cfg"))
			startServing(t, e, dead)
			wantAll(t, e.Addr(dead), "n", 20)
			e.Restart(replacement)
			waitCondition(t, e, replacement, condition.KeptOut, dead)
		})
	}
}

// TestSecondServerWithAnID starts a copy of each running server, and an empty
// server with its id. No member notices more than a warning.
func TestSecondServerWithAnID(t *testing.T) {
	const second = 4
	e := Start(t, Options{Servers: 4, Idle: true, Direct: true, Config: Steady(nil)})
	setMembers(t, e, members{1: 1, 2: 2, 3: 3}, 1, 2, 3)
	startServing(t, e, 1, 2, 3)
	createMany(t, e.Addr(1), "n", 5)
	for id := 1; id <= 3; id++ {
		list := members{1: 1, 2: 2, 3: 3}
		list[id] = second
		setMembers(t, e, list, second)
		for _, empty := range []bool{false, true} {
			waitNumbered(t, e, 1, 2, 3)
			if copyData(t, e, id, second); empty {
				wipe(t, e, second)
			}
			roles := func() int { return strings.Count(e.Log(1)+e.Log(2)+e.Log(3), "msg=role") }
			before := roles()
			e.Restart(second)
			Eventually(t, "a refusal, or an eviction", func() bool { return len(e.Status(second).Conditions) > 0 || roles() != before })
			if roles() != before {
				t.Fatalf("id %d, empty %t: a member has changed its role", id, empty)
			}
			waitCondition(t, e, second, condition.KeptOut, id)
			waitCondition(t, e, id%3+1, condition.DuplicateServer, second)

			e.Stop(id) // the second server does not use the chance
			e.WaitLeader()
			wantNotServing(t, e, second)
			e.Restart(id)
			for machine := 1; machine <= 3; machine++ {
				e.WaitServing(machine)
			}
			wantAll(t, e.Addr(id), "n", 5)
			e.Kill(second)
		}
	}
}

// TestRightfulServerGetsIn: a server is not kept out if its file of
// incarnations is damaged or lost, if its data directory moves to another
// address, or if a copy of it starts at the same time.
func TestRightfulServerGetsIn(t *testing.T) {
	e := machines(t, 4)
	here, moved := members{1: 1, 2: 2, 3: 3}, members{1: 1, 2: 2, 3: 4}
	setMembers(t, e, here, 1, 2, 3)
	setMembers(t, e, moved, 4)
	startServing(t, e, 1, 2, 3)
	createMany(t, e.Addr(1), "n", 5)
	waitNumbered(t, e, 1, 2, 3)
	e.KillAll()
	file := func(machine int) string {
		return filepath.Join(e.Dir(machine), "zkdata", "version-2", "zkctl.incarnations")
	}
	e.check(os.Remove(file(1)))
	e.check(os.WriteFile(file(2), []byte("damaged"), 0o644))
	startServing(t, e, 1, 2, 3)
	waitNumbered(t, e, 1, 2, 3)

	e.KillAll()
	copyData(t, e, 3, 4)
	e.Restart(3)
	e.Restart(4)
	startServing(t, e, 1, 2)
	waitCondition(t, e, 4, condition.KeptOut, 3)
	e.WaitServing(3)

	e.Stop(3)
	e.Stop(4)
	copyData(t, e, 3, 4)
	startServing(t, e, 4)
	wantAll(t, e.Addr(4), "n", 5)
}

// TestReplaceByAnotherID replaces a server as is usual with Apache ZooKeeper:
// the new one has another id, and the others get the new list one at a time.
func TestReplaceByAnotherID(t *testing.T) {
	t.Run("with their data", func(t *testing.T) { replaceByAnotherID(t, func(*testing.T, *Ensemble, int) {}) })
	t.Run("with new directories", func(t *testing.T) { replaceByAnotherID(t, initialize) })
}

// initialize gives a stopped server an empty database, with which it may vote.
func initialize(t *testing.T, e *Ensemble, machine int) {
	t.Helper()
	wipe(t, e, machine)
	e.check(os.WriteFile(filepath.Join(e.Dir(machine), "zkdata", "initialize"), nil, 0o644))
}

func replaceByAnotherID(t *testing.T, whileStopped func(*testing.T, *Ensemble, int)) {
	e := machines(t, 4)
	setMembers(t, e, members{0: 1, 1: 2, 2: 3}, 1, 2, 3)
	startServing(t, e, 1, 2, 3)
	createMany(t, e.Addr(1), "n", 5)
	e.Stop(3)
	e.WaitAll()
	setMembers(t, e, members{0: 1, 1: 2, 3: 4}, 1, 2, 4)
	startServing(t, e, 4)
	createMany(t, e.Addr(4), "added", 5)
	for _, machine := range []int{1, 2} {
		e.WaitLevel()
		e.Stop(machine)
		whileStopped(t, e, machine)
		e.Restart(machine)
		e.WaitAll()
		wantAll(t, e.Addr(machine), "added", 5)
		wantAll(t, e.Addr(machine), "n", 5)
	}
}
