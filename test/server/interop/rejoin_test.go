package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// A zkctl server with a damaged log rejoins an ensemble with Apache servers.
// Either kind leads.
func TestRejoinMixed(t *testing.T) {
	eachPair(t, rejoinMixed, []pair{{apache, apache, true}, {ours, apache39, false},
		{apache34, apache34, false}, {apache39, apache39, false}, {ours, apache34, false}, {ours, apache, false}})
}

func rejoinMixed(t *testing.T, leads, other kind) {
	const victim = 1
	k := newKinds(t, []kind{ours, other, leads})
	e := k.startRelayed(t, 0, false)
	leader := e.WaitLeader()
	if k.of(leader) != leads || leader == victim { // the others started later
		crashLeader(e, leader)
		leader = e.WaitLeader()
	}
	t.Logf("server %d, %s, leads", leader, k.of(leader))
	c := dial(t, e.Addr(leader))
	createMany(t, c, "/before", 50)
	e.WaitLevel()
	e.Kill(victim)
	createMany(t, c, "/missed", 50)
	damage(t, e, victim)
	server := func(words ...string) (string, error) {
		argv := append([]string{"server"}, words...)
		argv = append(argv, "--config", filepath.Join(e.Dir(victim), "zoo.cfg"))
		return cli.Output(t, argv...)
	}
	if out, err := server("start-foreground"); err == nil || !strings.Contains(out, "try: zkctl server rejoin") {
		t.Fatalf("started on damaged data: %v\n%s", err, out)
	}
	if out, err := server("rejoin", "--yes", "--servers", e.Addr(2), "--servers", e.Addr(3)); err != nil {
		t.Fatalf("rejoin: %v\n%s", err, out)
	}
	startLearner(t, e, victim, ensemble.Snap)
	sameTrees(t, e)
	e.Kill(leader) // the rejoined server votes again, so the rest serves
	e.WaitLeader(leader)
	createMany(t, dial(t, e.Addr(victim)), "/after", 10)
	e.Restart(leader)
	e.WaitAll()
	sameTrees(t, e)
	checkDigests(t, e)
}

// Apache's server takes no lock, and has no pid file here, as under systemd. No repair, and no zkctl server, may change
// its files while it runs.
func TestRepairsRefuseRunningApache(t *testing.T) {
	sample.Case(t, true)
	e := newKinds(t, []kind{apache, ours, ours}).start(t)
	e.Stop(1)
	leader := e.WaitLeader(1)
	zooCfg, data, logs := filepath.Join(e.Dir(1), "zoo.cfg"), filepath.Join(e.Dir(1), "zkdata"), filepath.Join(e.Dir(1), "zkdatalog")
	rejoin := []string{"server", "rejoin", "--config", zooCfg, "--servers", e.Addr(2), "--servers", e.Addr(3), "--yes"}
	backups := t.TempDir()
	cli.Must(t, "snapshot", "create", "--to", backups, data, logs)
	files := func() []string { return slices.Concat(inOrder(t, e.Dir(1), "snapshot"), inOrder(t, e.Dir(1), "log")) }
	refused := func(when string) {
		t.Helper()
		before := files()
		for _, args := range [][]string{
			rejoin,
			{"server", "start-foreground", "--config", zooCfg},
			{"server", "force-new-ensemble", "--config", zooCfg, "--yes"},
			{"server", "restore", "--config", zooCfg, "--history", "7", "--yes", testutil.GlobOne(t, filepath.Join(backups, "snapshot.*"))},
			{"txnlog", "cut", "--zxid", "0x100000001", "--yes", data, logs},
		} {
			out, err := cli.Output(t, args...)
			if err == nil || !strings.Contains(out, fmt.Sprintf("as process %d; stop it first", e.PID(1))) || strings.Contains(out, "zkctl server stop") {
				t.Fatalf("%s, zkctl %s: %v\n%s", when, strings.Join(args, " "), err, out)
			}
		}
		after := files()
		if gone := slices.DeleteFunc(before, func(file string) bool { return slices.Contains(after, file) }); len(gone) > 0 {
			t.Fatalf("%s, the refused commands moved %v", when, gone)
		}
	}
	e.Restart(1)
	e.WaitServing(1)
	refused("after its start")
	createMany(t, dial(t, e.Addr(leader)), "/before", 5)
	e.WaitLevel()
	refused("with an open log")

	e.Stop(1)
	if out, err := cli.Output(t, rejoin...); err != nil || !strings.Contains(out, "Apache ZooKeeper, start it as usual") {
		t.Fatalf("rejoin after the stop: %v\n%s", err, out)
	}
	e.Restart(1)
	e.WaitAll()
	sameTrees(t, e)
}

// damage flips a bit in the middle of a server's newest log that has transactions. It also removes the later snapshots,
// because a server does not read a log whose transactions are all in a snapshot.
func damage(t *testing.T, e *ensemble.Ensemble, sid int) {
	t.Helper()
	files := inOrder(t, e.Dir(sid), "log")
	for _, file := range slices.Backward(files) {
		text := testutil.ReadFile(t, file)
		if len(text) > 200 && text[100] != 0 {
			text[100] ^= 1
			testutil.Must(t, os.WriteFile(file, text, 0o644))
			for _, snapshot := range inOrder(t, e.Dir(sid), "snapshot") {
				if zxidOf(snapshot) >= zxidOf(file) {
					testutil.Must(t, os.Remove(snapshot))
				}
			}
			return
		}
	}
	t.Fatalf("nothing to damage in %v", files)
}
