package operations

import (
	"cmp"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	next      = "/root/zkctl-next" // another program, for upgrades
	inventory = "/root/hosts.yaml"
)

var boots = flag.String("operations.init", "", "what boots the hosts, instead of the seed's choice: plain (who ends a server starts it again), or systemd (it does so by itself)")

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the cases wait for timeouts; the command line is parsed later, and wins
	os.Exit(ensemble.Main(m))
}

func TestOperations(t *testing.T) { interruptEach(t, operations()) }
func TestReconfigs(t *testing.T)  { interruptEach(t, reconfigs()) }
func TestMigrations(t *testing.T) { interruptEach(t, migrations()) }

// interruptEach interrupts operations while a client writes, and repeats them.
func interruptEach(t *testing.T, ops []operation) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	for _, op := range ops {
		t.Run(op.name, func(t *testing.T) {
			t.Parallel()
			for _, f := range op.faults() {
				t.Run(f.name, func(t *testing.T) {
					if op.engine != "" || op.secures { // three JVMs, or three rolls
						sample.Long(t)
					} else {
						sample.Case(t, f.name == op.usual)
					}
					if sample.All() && !sample.Full() && !op.meets(f) {
						t.Skip("it has its turn with another seed: set " + sample.FullVariable + "=1")
					}
					t.Parallel()
					play(t, op, f)
				})
			}
		})
	}
}

// flavour returns what boots the hosts of one half of the cases, or of the other. The halves swap with each seed.
func flavour(half bool) testbed.Flavour {
	turn := testbed.Plain
	if sample.All() && half == (sample.Turn("init", 2) == 0) {
		turn = testbed.Systemd
	}
	return cmp.Or(testbed.Flavour(*boots), turn)
}

// hostsFor describes hosts for some servers, and the operator's machine, which can lose power as well.
func hostsFor(servers int, init testbed.Flavour) testbed.Options {
	return testbed.Options{Hosts: servers + 1, Flavour: init, NoSync: true}
}

// installed boots a copy of hosts for some servers, on which an inventory is installed.
func installed(t *testing.T, servers int, m members) *fixture.Fixture {
	t.Helper()
	o := hostsFor(servers, flavour(m.steady))
	t.Logf("the init is %s", o.Flavour)
	return fixture.Prepared(t, fmt.Sprint(m), o, func(f *fixture.Fixture) {
		f.WithOperator(t).Write(t, inventory, m.text(f))
		harness.Exec(t, f.Operator, "mkdir /root/backups")
		f.Expect(t, 0, line("install --yes"))
	}).WithOperator(t).Case(t)
}

// line returns the line for a command with the inventory.
func line(command string) string { return "zkctl " + command + " -i " + inventory }

// members describes an inventory: the numbers of its hosts, and how it differs
// from the default.
type members struct {
	voters, observers []int
	config            []string // further lines of config
	paths             string   // keys of paths
	reconfig          bool     // the servers have reconfigEnabled
	secured           bool     // TLS and logins are required
	steady            bool     // no fault hits a server, and a stall of a busy machine must not count as an election
	early             bool     // the inventory is for a release without purge.keepFor
}

func (m members) text(f *fixture.Fixture) string {
	var b strings.Builder
	b.WriteString("name: operations\nssh: {user: root}\nconfig:\n")
	// A hand-over that takes longer than a tick ends in an election, so the tick must outlast the stalls of a busy machine.
	config := append([]string{"tickTime: 1000", "initLimit: 10", "syncLimit: 5", "maxSessionTimeout: 40000"}, m.config...)
	if m.steady {
		config = append(config, "fastFailover: false")
	}
	if m.reconfig {
		config = append(config, "reconfigEnabled: true", `skipACL: "yes"`)
	}
	fmt.Fprintf(&b, "  %s\npaths: {%s}\nhosts:\n", strings.Join(config, "\n  "), m.paths)
	for _, n := range m.voters {
		fmt.Fprintf(&b, "  - {name: h%d, address: %s}\n", n, f.Host(n-1).Addr)
	}
	for _, n := range m.observers {
		fmt.Fprintf(&b, "  - {name: h%d, address: %s, role: observer}\n", n, f.Host(n-1).Addr)
	}
	if !m.early {
		b.WriteString("purge: {keepFor: 48h}\n")
	}
	if m.secured {
		b.WriteString(securedLines)
	}
	return b.String()
}

// securedLines close an ensemble. The clients of the test log in as writer.
const securedLines = `tls: {managed: true}
auth:
  superUser: admin
  required: true
  users: [{name: admin, password: {command: echo of-admin}}, {name: writer, password: {command: echo of-writer}}]
  servers: {password: {command: echo of-servers}}
  acls: [{path: /, acl: [sasl:writer:cdrwa]}]
`

// hosts returns the number of hosts that an operation uses.
func (op operation) hosts() int {
	n := len(op.from.voters) + len(op.from.observers)
	if op.to != nil && strings.HasPrefix(op.name, "grow") {
		n = len(op.to(nil).voters)
	}
	return n
}

// scene is one operation with one fault.
type scene struct {
	*fixture.Fixture
	operation
	seed             uint64
	site             apachebed.Site     // of the servers of Apache ZooKeeper, if there are any
	leader, follower string             // before the operation
	victim           *testbed.Host      // the host for the fault; may be nil
	writer           *hostclient.Writer // it goes on through the fault and its repair
	gone             [2]int             // which acknowledged writes the operation gives up: from, and up to
}

// play starts an operation, lets a fault interrupt it, and repeats it.
func play(t *testing.T, op operation, f fault) {
	s := &scene{operation: op, seed: sample.Or(1, sample.Seed())}
	s.from.steady = f.elections == 0
	t.Logf("%s=%d", sample.SeedVariable, sample.Seed())
	if op.engine != "" {
		s.adopt(t)
	} else {
		s.Fixture = installed(t, op.hosts(), s.from)
	}
	t.Cleanup(func() { harness.Repair(t, s.Testbed) }) // a host that is off has no logs to show
	if op.secures {
		s.Login = "writer:of-writer"
	}
	now := s.Healthy(t, inventory)
	s.writer = s.StartWriter(t)
	for _, v := range now.Servers {
		if s.leader = now.Leader; v.Name != s.leader {
			s.follower = v.Name
		}
	}
	if op.prepare != nil {
		op.prepare(t, s)
		now = s.Status(t, inventory)
	}
	before := now.Epoch()
	if op.to != nil {
		s.write(t, op.to(s))
	}
	s.carryOut(t, f)
	if op.after != nil {
		op.after(t, s)
	}
	if op.name == "restore" {
		before = s.restoredEpoch(t)
	}
	s.judge(t, before, f)
	if op.engine != "" {
		s.judgeEngines(t)
	}
}

// restoredEpoch returns the epoch with which a restore has begun. It follows from the date, and not from elections.
func (s *scene) restoredEpoch(t *testing.T) (epoch int64) {
	t.Helper()
	leader := s.Healthy(t, inventory).Leader
	names := harness.Exec(t, s.Named(t, leader), "cd /var/lib/zkctl/zkdata/version-2 && ls snapshot.*")
	if _, err := fmt.Sscanf(names, "snapshot.%x", &epoch); err != nil {
		t.Fatalf("the snapshots of %s are %q: %v", leader, names, err)
	}
	return epoch >> 32
}

// random returns the random numbers of the seed for a purpose.
func (s *scene) random(purpose string) *rand.Rand {
	hash := fnv.New64()
	hash.Write([]byte(purpose))
	return rand.New(rand.NewPCG(s.seed, hash.Sum64()))
}

// write writes the inventory on the operator's machine.
func (s *scene) write(t *testing.T, m members) {
	t.Helper()
	m.steady = s.from.steady
	s.Write(t, inventory, m.text(s.Fixture))
}

// onlyRestarts matches the plan for a server that has its new files already.
var onlyRestarts = regexp.MustCompile(`(?m)^(h\d+)\n  restart server`)

// repeatedElections returns 1 if a repeated run has restarted one of the last two voters again, and else 0. zkctl records a restart
// in place after it has succeeded, so a fault in between makes the next run repeat it. planned is the number of restarts without a fault.
func (s *scene) repeatedElections(t *testing.T, output string, planned int) int64 {
	t.Helper()
	m := onlyRestarts.FindStringSubmatch(output)
	if m == nil || !strings.Contains(output, "can vote during this change") ||
		strings.Count(harness.Exec(t, s.Named(t, m[1]), "cat /var/log/zkctl/zookeeper.log"), `msg="restarting in place"`) <= planned {
		return 0
	}
	t.Logf("the restart in place of %s was repeated", m[1])
	return 1
}

// electsInRestart matches the log of a follower that has lost its leader after its restart in place had begun. A leader logs its handover first.
var electsInRestart = regexp.MustCompile(`msg="restarting in place"\n(?:.*msg="link ended".*\n)*.* role=looking `)

// overlappingElections returns 1 if the fault has taken the leader during the restart of a follower, and else 0. That follower first helps
// to elect a new leader, which then has no quorum until the restart is over.
func (s *scene) overlappingElections(t *testing.T) int64 {
	t.Helper()
	for _, h := range s.Servers {
		if electsInRestart.MatchString(harness.Exec(t, h, "cat /var/log/zkctl/zookeeper.log 2>/dev/null; :")) {
			t.Logf("%s lost its leader during its restart in place", h.Name)
			return 1
		}
	}
	return 0
}

// promotedFollower returns 1 if the fault has taken the leader of an epoch and the follower that the command names has succeeded it, and
// else 0. The command then has to stop a leader.
func (s *scene) promotedFollower(t *testing.T, epoch int64) int64 {
	t.Helper()
	if !strings.HasSuffix(s.name, " a follower") || s.victim != s.Named(t, s.leader) {
		return 0
	}
	log := harness.Exec(t, s.Named(t, s.follower), "cat /var/log/zkctl/zookeeper.log 2>/dev/null; :")
	if !strings.Contains(log, fmt.Sprintf(`msg="serving clients" role=leading epoch=%d `, epoch+1)) {
		return 0
	}
	t.Logf("%s became the leader through the fault", s.follower)
	return 1
}

// carryOut runs the commands of the operation, and interrupts and repeats one.
func (s *scene) carryOut(t *testing.T, f fault) {
	t.Helper()
	r := s.random(s.name + f.name)
	commands := s.run(s)
	hit := r.IntN(len(commands))
	for i, command := range commands {
		if i == hit {
			s.interrupt(t, command, f, r)
			harness.Repair(t, s.Testbed)
			command = cmp.Or(s.instead, command)
		}
		if i == hit && s.over(t, command) {
			command = "install --yes" // it starts what the fault has stopped
		}
		if i == hit && f.name == diskFull && strings.HasPrefix(command, "reconfig") { // it starts no server
			if start := s.Sh(t, line("start")); start.Code != 0 && start.Code != 3 { // the leader may be a server that has to leave
				t.Fatalf("start: exit status %d\n%s", start.Code, start.All())
			}
		}
		result := s.Sh(t, line(command))
		for range 3 { // the ensemble gets a leader, the server is started, and it can still have the damage that the full disk has left
			if result.Code == 1 && (f.name == diskFull || f.name == logDamaged) && s.engine != "" && s.revive(t, result.All()) {
				result = s.Sh(t, line(command))
			}
		}
		if result.Code == 1 && f.elections > 0 && strings.Contains(result.All(), "seems to lead the ensemble") {
			result = s.removeUnlisted(t, result.All())
		}
		if s.secures && onlyRestarts.MatchString(result.All()) {
			s.elects++ // the logins of that process are unknown, so they advance only after a round of restarts
		}
		s.elects += s.repeatedElections(t, result.All(), i+1)
		if result.Code == 3 { // done, but a server has not joined again yet
			if f.name == diskFull { // or it has stopped, and the command does not concern it
				s.Sh(t, line("start"))
			}
			s.Healthy(t, inventory)
		} else if result.Code != 0 {
			t.Fatalf("%s: exit status %d", command, result.Code)
		}
	}
	if f.name == diskFull { // a server without disk space stops
		s.Expect(t, 0, line("start"))
	}
}

// over reports whether an interrupted command had only to wait for the servers,
// and refuses to run again: a removed host is not in the inventory any more, and
// a replaced server that does not run has its data.
func (s *scene) over(t *testing.T, command string) bool {
	t.Helper()
	switch words := strings.Fields(command); words[0] {
	case "remove":
		return !strings.Contains(harness.Exec(t, s.Operator, "cat $1", inventory), "name: "+words[1]+",")
	case "replace":
		return harness.Exec(t, s.Named(t, words[1]), "ls /var/lib/zkctl/zkdata/version-2 2>/dev/null; :") != "" &&
			!s.Status(t, inventory).Serves(words[1])
	}
	return false
}

var changes = regexp.MustCompile(`(?m)(?:^| )(\d+) changes?(;|$)`)

// interrupt starts a command and lets a fault hit it halfway: between the first
// and the last change of its plan, or, without a plan, soon after it has
// connected to the hosts.
func (s *scene) interrupt(t *testing.T, command string, f fault, r *rand.Rand) {
	t.Helper()
	switch {
	case f.strike != nil:
		f.strike(s, t, command, r)
		return
	case hasTurns(command):
		s.interruptTurns(t, command, f, r)
		return
	}
	run := s.start(t, command)
	phases, n, most := "apply|start|copy", 3, time.Second
	if verb, _, _ := strings.Cut(command, " "); verb == "backup" || verb == "reconfig" {
		phases = "connect"
	} else {
		run.Until(t, "its plan", func() bool { return changes.MatchString(run.Text()) })
		n, _ = strconv.Atoi(changes.FindStringSubmatch(run.Text())[1])
		n, most = n-s.silent, 200*time.Millisecond
	}
	after, delay := 1+r.IntN(max(n-1, 1)), time.Duration(r.Int64N(int64(most))).Round(time.Millisecond)
	victim := s.Servers[r.IntN(len(s.Servers))]
	step := regexp.MustCompile(`(?m)^(?:` + phases + `) .*\n`)
	run.Until(t, fmt.Sprintf("step %d of %d", after, n), func() bool {
		steps := step.FindAllString(run.Text(), -1)
		return len(slices.DeleteFunc(steps, func(text string) bool { return strings.HasSuffix(text, "...\n") })) >= after
	})
	<-time.After(delay)
	s.Log.Printf("%s, %v after step %d of %d; the host is %s", f.name, delay, after, n, victim.Name)
	code := s.hit(t, run, f, victim)
	t.Logf("%s: %s %v after step %d of %d (%s): exit status %d", command, f.name, delay, after, n, victim.Name, code)
}

// hit lets a fault begin, and returns the exit status of the run.
func (s *scene) hit(t *testing.T, run *fixture.Cmd, f fault, victim *testbed.Host) int {
	t.Helper()
	f.begin(t, s.Fixture, victim)
	s.victim = victim
	if f.name == operatorDies {
		_ = run.Process.Kill() // ssh would wait for the dead host
	}
	result := run.Wait(t)
	if claim := stopsUnreached.FindString(result.All()); claim != "" {
		t.Errorf("the run claims to stop a server that it cannot reach: %s", claim)
	}
	return result.Code
}

var stopsUnreached = regexp.MustCompile(`is stopped and started.*connection lost`)

// start starts a command that a fault will hit. Each of its changes has a line in the output.
func (s *scene) start(t *testing.T, command string) *fixture.Cmd {
	t.Helper()
	return s.Command(t, line(command+" --timeout 20s --verbose")).Start(t)
}

// has asks the servers on some hosts for all writes until now, except those that the operation gives up.
func (s *scene) has(t *testing.T, hosts []*testbed.Host) {
	t.Helper()
	s.WantWrites(t, s.writer, slices.Delete(s.writer.Acked(), s.gone[0], s.gone[1]), hosts)
}

// judge checks the ensemble after the operation.
func (s *scene) judge(t *testing.T, before int64, f fault) {
	t.Helper()
	now := s.Healthy(t, inventory)
	s.writer.Progress(t)
	s.writer.Halt()
	s.has(t, lists.Map(now.Servers, s.HostOf))
	elections, most := now.Epoch()-before, s.elects+f.elections
	if s.engine != "" && f.name == diskFull {
		t.Logf("the epoch went from %d to %d", before, now.Epoch())
		elections = s.leadersAfter(t, before)
	}
	if elections > most && f.elections > 0 {
		most += s.overlappingElections(t) + s.promotedFollower(t, before)
	}
	if elections > most {
		t.Errorf("%d elections, but the operation needs %d and the fault %d", elections, s.elects, f.elections)
	}
	t.Logf("%d writes acknowledged on %d servers, longest pause %v; %d elections, at most %d are needed", len(s.writer.Acked()), len(now.Servers), s.writer.Report().Longest.Round(time.Millisecond), elections, most)
}
