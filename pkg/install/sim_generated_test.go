package install

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var (
	simFirst = flag.Uint64("plans.first", sample.Or(1+(sample.Seed()-1)%10*200, 1), "the first seed of TestGeneratedPlans")
	simSeeds = flag.Uint64("plans.seeds", map[need.Tier]uint64{need.TierBasic: 50, need.TierIntegration: 200, need.TierAll: 10000}[need.Current()], "number of its seeds")
	simWrite = flag.String("plans.write", "", "file for the plan or refusal of each seed")
)

var (
	simSetups = []string{
		"1", "2", "3", "3", "3 plain upgraded", "3 observer", "3 weights", "3 recovered", "4", "5", "3 logins", "3 logins required rotated", "3 tls-port",
		"3 heavy", "3 reconfig", "5 reconfig", "3 reconfig recovered", "3 tls", "3 tls added", "3 tls added switched", "3 apache", "3 apache migrated-zk1", "3 apache migrated",
	}
	simFaults = []string{"stopped", "stopped", "dead", "lost", "no-ssh", "behind", "behind", "empty", "empty", "wiped", "foreign", "memory"}
	// HOST stands for any host.
	simCommands = []string{
		"install", "install --revert", "install --start-empty", "install +setting", "install +setting --only HOST", "install +moved", "install +backups", "install +grown", "install +shrunk",
		"install +tls", "install +port",
		"start", "start --only HOST", "stop", "stop --only HOST", "stop --only HOST --only HOST", "restart", "restart --only HOST", "restart --at-once", "restart --rescue",
		"upgrade +upgraded", "rollback", "leader", "leader HOST", "remove HOST", "remove HOST", "replace HOST", "replace HOST --address", "rename HOST",
		"uninstall", "uninstall --only HOST", "uninstall --delete-data", "uninstall --delete-data --only HOST", "uninstall --delete-data --only HOST --only HOST",
		"restore", "recover", "recover", "recover --from HOST",
	}
	// simOwnCommands has the further commands of the setups with a word.
	simOwnCommands = map[string][]string{
		"recovered": {"install --revert", "install --revert --only HOST"},
		"logins": {
			"install +required", "install +rotated", "install +rotated +previous", "install +no-app", "remove HOST +no-app", "rename HOST +required", "replace HOST --address +required",
			"replace HOST --address +colleague", "recover +colleague",
		},
		"rotated":  {"install ^rotated", "install ^rotated --revert", "install +no-app --allow-lockout", "install ^logins"},
		"tls-port": {"install +tls-only", "install +tls-only --only HOST", "install +logins +required", "remove HOST +tls-only", "install ^tls-port"},
		"tls": {
			"install ^tls", "install +tls-only", "tls rotate", "tls rotate --due", "tls rotate --only HOST", "tls rotate --authority", "tls rotate --authority --switch", "tls rotate --authority --finish",
			"tls rotate +colleague", "install +colleague", "replace HOST +colleague", "replace HOST --address +colleague", "remove HOST +colleague", "recover +colleague",
		},
		"reconfig": {"reconfig", "reconfig +grown", "reconfig +shrunk", "remove HOST", "replace HOST --address"},
		"apache":   {"migrate", "migrate", "migrate --only HOST", "migrate +tls", "migrate --back", "migrate --back --only HOST", "migrate --finish"},
	}
)

var simStranger = regexp.MustCompile(`zk1:(wiped|lost|foreign)`)

// simGenerate returns the case of a seed, in the form of simScenarios.
func simGenerate(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	setup, command := pick(simSetups...), pick(simCommands...)
	u, percent := simSetup(strings.Fields(setup)), []int{20, 40, 70}[r.IntN(3)]
	var own []string
	for _, word := range u {
		own = append(own, simOwnCommands[word]...)
	}
	if own != nil && r.IntN(2) == 0 {
		command, percent = pick(own...), 20
	}
	faults := u.faults(r, percent)
	for strings.Contains(command, "HOST") {
		command = strings.Replace(command, "HOST", fmt.Sprint("zk", 1+r.IntN(u.size())), 1)
	}
	if !u.allows(command) {
		command = "install +setting"
	}
	if strings.HasSuffix(command, "+shrunk") && u.size() <= 3 && slices.ContainsFunc(faults, simStranger.MatchString) { // no host of this inventory knows the ensemble
		command = "install"
	}
	return setup + " | " + strings.Join(faults, " ") + " | " + command
}

// allows reports whether the edits of a command give a valid inventory.
func (u simSetup) allows(command string) bool {
	invalid := map[string]bool{"install +grown": u.weighted(), "install +shrunk": u.has("observer"), "install +tls": u.has("tls-port")}
	return !invalid[command]
}

// faults returns random faults and clients for the hosts.
func (u simSetup) faults(r *rand.Rand, percent int) (all []string) {
	kinds, lost := simFaults, 0
	if u.has("tls") {
		kinds = append(slices.Clone(kinds), "no-key", "no-key")
	}
	spare := (u.voters() - 1) / 2 // the last acknowledged write has reached all other voters
	for id := 1; id <= u.size(); id++ {
		fault, possible := kinds[r.IntN(len(kinds))], true
		switch fault {
		case "behind":
			spare--
			possible = u.has("heavy") && id != 1 || u.weight(id) == 0 || spare >= 0 && !u.weighted()
		case "lost":
			lost++
			possible = lost < u.size() && u.engine(u.size()) == "" // remove and recover need zkctl's servers
		case "memory", "foreign": // only zkctl's server knows these states
			possible = u.engine(id) == ""
		}
		if !possible {
			fault = "stopped"
		}
		if r.IntN(100) < percent {
			all = append(all, fmt.Sprintf("zk%d:%s", id, fault))
		}
		if clients := u.clients(); r.IntN(2) == 0 {
			all = append(all, fmt.Sprintf("zk%d:%s", id, clients[r.IntN(len(clients))]))
		}
	}
	return all
}

// clients returns those of simClients that can connect.
func (u simSetup) clients() []string {
	switch {
	case u.has("required"):
		return []string{"app", "admin"}
	case u.has("logins"):
		return []string{"app", "admin", "anonymous"}
	case u.secure():
		return []string{"anonymous", "secure"}
	}
	return []string{"anonymous"}
}

// TestGeneratedPlans plans random commands for hosts in random states. The hosts are in memory, and no plan is applied: a
// model says what it would do.
func TestGeneratedPlans(t *testing.T) {
	testutil.NoRace(t)
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // little of the memory stays in use
	seen, answers := make([][]string, *simSeeds), make([]string, *simSeeds)
	var running sync.WaitGroup
	parts := min(runtime.GOMAXPROCS(0), 4)
	for part := range parts {
		running.Go(func() {
			t.Run(fmt.Sprint("part ", part), func(t *testing.T) {
				simulate(t, func(s *simulation) {
					for i := part; i < len(seen); i += parts {
						seen[i], answers[i] = s.play(*simFirst + uint64(i))
					}
				})
			})
		})
	}
	running.Wait()
	counts := make(map[string]int)
	for _, what := range slices.Concat(seen...) {
		counts[what]++
	}
	t.Log(counts)
	if *simWrite != "" {
		must(t, os.WriteFile(*simWrite, []byte(strings.Join(answers, "")), 0o644))
	}
}

// play checks the plan of a seed, or the plan to which its refusal leads. It returns what it has seen, and the first answer.
func (s *simulation) play(seed uint64) (seen []string, answer string) {
	text := simGenerate(seed)
	s.oneByOne = seed%8 != 0
	w, line := s.parseCase(text)
	t := simTry{world: w, line: line, answer: w.ask(line)}
	if *simWrite != "" {
		answer = fmt.Sprintf("== %d: %s\n%s", seed, text, w.describe(t.answer))
	}
	if t.answer.err != nil {
		var tried string
		if t, tried = t.follow(); tried != "" {
			s.t.Errorf("seed %d: %s: the advice leads nowhere\n%s", seed, text, tried)
			return nil, answer
		}
	}
	for _, h := range t.world.harms(strings.Fields(t.line), t.answer) {
		if seen = append(seen, h.what); !h.said {
			s.t.Errorf("seed %d: %s: the plan %s without saying so\n%q\n%s", seed, text, h.what, t.way, w.describe(t.answer))
		}
	}
	return append(seen, fmt.Sprintf("accepted after %d refusals", len(t.way))), answer
}
