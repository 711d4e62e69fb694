package install

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
)

var (
	simFirst = flag.Uint64("plans.first", 1, "the first seed of TestGeneratedPlans")
	simSeeds = flag.Uint64("plans.seeds", sample.Or[uint64](300, 2000), "number of its seeds")
	simWrite = flag.String("plans.write", "", "file for the plan or refusal of each seed")
)

var (
	simSetups = []string{"1", "2", "3", "3", "3 plain upgraded", "3 observer", "3 weights", "3 recovered", "4", "5", "3 logins", "3 logins required rotated", "3 tls-port"}
	simFaults = []string{"stopped", "stopped", "dead", "dead", "no-ssh", "behind", "behind", "empty", "empty", "wiped", "foreign", "memory"}
	// HOST stands for any host.
	simCommands = []string{
		"install", "install --revert", "install --start-empty", "install +setting", "install +setting --only HOST", "install +moved", "install +backups", "install +grown", "install +shrunk",
		"start", "start --only HOST", "stop", "stop --only HOST", "stop --only HOST --only HOST", "restart", "restart --only HOST", "restart --at-once", "restart --rescue",
		"upgrade +upgraded", "rollback", "leader", "leader HOST", "remove HOST", "remove HOST", "replace HOST", "replace HOST --address", "rename HOST",
		"uninstall", "uninstall --only HOST", "uninstall --delete-data", "uninstall --delete-data --only HOST", "uninstall --delete-data --only HOST --only HOST",
		"restore", "recover", "recover", "recover --from HOST",
	}
	// simOwnCommands has the further commands of some setups.
	simOwnCommands = map[string][]string{
		"3 recovered":               {"install --revert", "install --revert --only HOST"},
		"3 logins":                  {"install +required", "install +rotated", "install +rotated +previous", "install +no-app", "remove HOST +no-app", "rename HOST +required", "replace HOST --address +required"},
		"3 logins required rotated": {"install ^rotated", "install ^rotated --revert", "install +no-app --allow-lockout", "install ^logins"},
		"3 tls-port":                {"install +tls-only", "install +tls-only --only HOST", "install +logins +required", "remove HOST +tls-only"},
	}
)

// simGenerate returns the case of a seed, in the form of simScenarios.
func simGenerate(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	setup, command := pick(simSetups...), pick(simCommands...)
	u, percent := simSetup(strings.Fields(setup)), []int{20, 40, 70}[r.IntN(3)]
	if own := simOwnCommands[setup]; own != nil && r.IntN(2) == 0 {
		command, percent = pick(own...), 20
	}
	var faults []string
	spare := (u.voters() - 1) / 2 // the last acknowledged write has reached all other voters
	for id := 1; id <= u.size(); id++ {
		fault := pick(simFaults...)
		if fault == "behind" {
			if spare--; spare < 0 || u.has("weights") && id != 3 {
				fault = "stopped"
			}
		}
		if r.IntN(100) < percent {
			faults = append(faults, fmt.Sprintf("zk%d:%s", id, fault))
		}
		if clients := u.clients(); clients != nil && r.IntN(2) == 0 {
			faults = append(faults, fmt.Sprintf("zk%d:%s", id, pick(clients...)))
		}
	}
	for strings.Contains(command, "HOST") {
		command = strings.Replace(command, "HOST", fmt.Sprint("zk", 1+r.IntN(u.size())), 1)
	}
	if u.has("weights") && command == "install +grown" || (u.has("weights") || u.has("observer")) && command == "install +shrunk" { // no valid inventory
		command = "install +setting"
	}
	if command == "install +shrunk" && u.size() <= 3 && slices.Contains(faults, "zk1:wiped") { // that is a new ensemble on a new host
		command = "install"
	}
	return setup + " | " + strings.Join(faults, " ") + " | " + command
}

// clients returns those of simClients that can connect.
func (u simSetup) clients() []string {
	switch {
	case u.has("required"):
		return []string{"app", "admin"}
	case u.has("logins"):
		return []string{"app", "admin", "anonymous"}
	case u.has("tls-port"):
		return []string{"anonymous", "secure"}
	}
	return nil
}

// TestGeneratedPlans plans random commands for hosts in random states. The hosts are in memory, and no plan is applied: a
// model says what it would do.
func TestGeneratedPlans(t *testing.T) {
	s, counts := newSimulation(t), make(map[string]int)
	var all strings.Builder
	for seed := *simFirst; seed < *simFirst+*simSeeds; seed++ {
		text := simGenerate(seed)
		fmt.Fprintf(&all, "== %d: %s\n%s", seed, text, s.judge(fmt.Sprint("seed ", seed), text, counts))
	}
	t.Log(counts)
	if *simWrite != "" {
		if err := os.WriteFile(*simWrite, []byte(all.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// judge checks the answer to a case, counts what it has seen, and returns the answer.
func (s *simulation) judge(name, text string, counts map[string]int) string {
	w, line := s.parseCase(text)
	a := w.ask(line)
	var faults []string
	if a.err != nil {
		end, trail := w.followAdvice([]string{line}, a.err)
		if counts["refused, "+end]++; end == simDeadEnd {
			faults = append(faults, "the advice leads nowhere: "+trail)
		}
	} else {
		counts["accepted"]++
		for _, h := range w.harms(strings.Fields(line), a) {
			if counts[h.what]++; !h.said {
				faults = append(faults, "the plan "+h.what+" without saying so")
			}
		}
	}
	if s.stalled {
		counts["stalled"]++
	}
	answer := s.describe(a)
	for _, fault := range slices.Compact(faults) {
		switch fault = name + ": " + text + ": " + fault; {
		case s.stalled:
			s.t.Log("not counted, because the machine stalled:", fault)
		default:
			s.t.Errorf("%s\n%s", fault, answer)
		}
	}
	return answer
}
