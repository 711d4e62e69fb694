package operations

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// An operation changes an ensemble.
type operation struct {
	name     string
	from     members
	to       func(*scene) members     // the inventory for the commands; nil if it is the same
	prepare  func(*testing.T, *scene) // may be nil
	run      func(*scene) []string    // commands without -i, one after the other
	after    func(*testing.T, *scene) // may be nil
	silent   int                      // how many changes of its plan are reported only as a part of a restart
	elects   int64                    // how many new leaders the operation needs
	secures  bool                     // clients need a login afterwards
	usual    string                   // the fault with which it always runs; "" if there is none
	engine   string                   // of all servers after a migration; "" for an operation that does not begin with Apache ZooKeeper
	migrated bool                     // it begins after a migration
	instead  string                   // the command that follows the interruption; "" if it is the same one
}

func allOperations() []operation { return slices.Concat(operations(), reconfigs(), migrations()) }

func to(m members) func(*scene) members { return func(*scene) members { return m } }

// keep leaves the first n hosts in the inventory, with the leader among them.
func keep(n int) func(*scene) members {
	return func(s *scene) members {
		m := s.from
		leader := 1 + slices.IndexFunc(s.Servers, func(h *testbed.Host) bool { return h.Name == s.leader })
		m.voters = lists.Add([]int{leader}, s.from.voters...)[:n]
		slices.Sort(m.voters)
		return m
	}
}

func always(commands ...string) func(*scene) []string {
	return func(*scene) []string { return commands }
}

const moved = "dataDir: /srv/zk/data, dataLogDir: /srv/zk/log"

func leader(verb, more string) func(*scene) []string {
	return func(s *scene) []string { return []string{verb + " " + s.leader + more + " --yes"} }
}

// operations returns the operations on an ensemble without reconfigEnabled.
func operations() []operation {
	one, three, four, five := []int{1}, []int{1, 2, 3}, []int{1, 2, 3, 4}, []int{1, 2, 3, 4, 5}
	install := always("install --yes")
	follower := func(verb, more string) func(*scene) []string {
		return func(s *scene) []string { return []string{verb + " " + s.follower + more + " --yes"} }
	}
	// install refuses to take out most of the voters at once.
	followers := func(s *scene) (commands []string) {
		for _, h := range s.Servers {
			if h.Name != s.leader {
				commands = append(commands, "remove "+h.Name+" --yes")
			}
		}
		return commands
	}
	return []operation{
		{name: "grow from 1 to 3", from: members{voters: one}, to: to(members{voters: three}), run: install, elects: 1, usual: operatorDies},
		{name: "grow from 3 to 5", from: members{voters: three}, to: to(members{voters: five}), run: install, elects: 1},
		// The hosts that leave keep the servers' password. Its change has three stages, each of which restarts the leader.
		{name: "shrink from 5 to 3", from: members{voters: five}, to: keep(3), run: install, elects: 3},
		{name: "shrink from 3 to 1", from: members{voters: three}, run: followers, elects: 2},
		{name: "observer to voter", from: members{voters: three, observers: []int{4}}, to: to(members{voters: four}), run: install, elects: 1},
		// The fourth voter mostly leads. Its successor needs all three others; if one misses the handover, as on a busy machine,
		// there is an election as well.
		{name: "voter to observer", from: members{voters: four}, to: to(members{voters: three, observers: []int{4}}), run: install, elects: 2},
		{name: "move the data", from: members{voters: three}, to: to(members{voters: three, paths: moved}), run: install, elects: 1},
		{name: "change a setting", from: members{voters: three}, to: to(members{voters: three, config: []string{"snapCount: 20000"}}), run: install, elects: 1},
		// Each of the three stages restarts the leader.
		{name: "secure", from: members{voters: three}, to: to(members{voters: three, secured: true}), run: install, secures: true, elects: 3},
		{name: "remove a follower", from: members{voters: three}, run: follower("remove", ""), elects: 2},
		{name: "remove the leader", from: members{voters: three}, run: leader("remove", ""), elects: 3},
		{name: "replace", from: members{voters: three}, prepare: loseDisk, run: follower("replace", "")},
		{name: "rename a follower", from: members{voters: three}, run: follower("rename", " other"), silent: 5},
		{name: "rename the leader", from: members{voters: three}, run: leader("rename", " other"), silent: 5, elects: 1},
		{name: "upgrade", from: members{voters: three}, prepare: makeNext, run: always("upgrade --yes --binary " + next), elects: 1},
		{name: "rollback", from: members{voters: three}, prepare: upgrade, run: always("rollback --yes"), elects: 1},
		{name: "backup", from: members{voters: three}, run: always("backup --to /root/backups"), after: verifyBackups},
		// The second run restores the backup again, also if the first one had started the servers. Each run stops all servers;
		// the leader may hand over to another one, which stops soon after it.
		{name: "restore", from: members{voters: three}, prepare: backUp, run: always("restore --yes /root/backups/*"), after: restored, elects: 4},
	}
}

// reconfigs returns the operations on an ensemble with reconfigEnabled.
func reconfigs() (ops []operation) {
	three, four, five := []int{1, 2, 3}, []int{1, 2, 3, 4}, []int{1, 2, 3, 4, 5}
	install := always("install --yes")
	dynamic := []operation{
		{name: "grow from 3 to 5", from: members{voters: three}, to: to(members{voters: five}), run: always("install --yes", "reconfig --yes")},
		{name: "shrink from 5 to 3", from: members{voters: five}, to: to(members{voters: three}), run: always("reconfig --yes"), elects: 1},
		{name: "observer to voter", from: members{voters: three, observers: []int{4}}, to: to(members{voters: four}), run: always("reconfig --yes"), elects: 1},
		{name: "voter to observer", from: members{voters: four}, to: to(members{voters: three, observers: []int{4}}), run: always("reconfig --yes"), elects: 2},
		{name: "move the data", from: members{voters: three}, to: to(members{voters: three, paths: moved}), run: install, elects: 1},
		{name: "change a setting", from: members{voters: three}, to: to(members{voters: three, config: []string{"snapCount: 20000"}}), run: install, elects: 1},
		{name: "remove the leader", from: members{voters: three}, run: leader("remove", ""), elects: 1},
	}
	for _, op := range dynamic {
		op.name += " with reconfig"
		op.from.reconfig = true
		if was := op.to; was != nil {
			op.to = func(s *scene) members { m := was(s); m.reconfig = true; return m }
		}
		ops = append(ops, op)
	}
	return ops
}

// loseDisk removes everything from the follower's host.
func loseDisk(t *testing.T, s *scene) {
	s.Wipe(t, s.Named(t, s.follower))
}

// makeNext changes a copy of the program, which makes it another one for an upgrade.
func makeNext(t *testing.T, s *scene) {
	harness.Exec(t, s.Operator, "cp $1 $2 && echo next >>$2", s.Program, next)
}

func upgrade(t *testing.T, s *scene) {
	makeNext(t, s)
	s.SetUp().Expect(t, 0, line("upgrade --yes --binary "+next))
}

// backUp makes a backup, which has all writes that were acknowledged before.
func backUp(t *testing.T, s *scene) {
	s.gone[0] = len(s.writer.Acked())
	s.SetUp().Expect(t, 0, line("backup --to /root/backups"))
	s.writer.Progress(t)
}

// restored notes which writes the restore has given up.
func restored(_ *testing.T, s *scene) { s.gone[1] = len(s.writer.Acked()) }

func verifyBackups(t *testing.T, s *scene) {
	s.Expect(t, 0, "zkctl backup verify /root/backups/*.tar.gz")
}
