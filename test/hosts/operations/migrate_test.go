package operations

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const apache, own = apachebed.Apache, apachebed.Own

const (
	forward = "migrate --yes"
	back    = "migrate --back --yes"
	finish  = "migrate --finish --yes"

	zooCfg          = "/etc/zkctl/zoo.cfg"
	migrationRecord = "/etc/zkctl/migration.json"
)

// migrations returns the operations that begin with Apache ZooKeeper.
func migrations() []operation {
	return []operation{
		{name: "migrate", run: always(forward), engine: own, elects: 1},
		{name: "migrate and give up", run: always(forward), instead: back, engine: apache, elects: 2},
		{name: "go back", migrated: true, run: always(back), engine: apache, elects: 1},
		{name: "go back and give up", migrated: true, run: always(back), instead: forward, engine: own, elects: 2},
		{name: "finish the migration", migrated: true, run: always(finish), after: finished, engine: own, elects: 3}, // the stages of the password
	}
}

// hasTurns reports whether a command replaces servers with those of the other engine.
func hasTurns(command string) bool { return command == forward || command == back }

// engines returns the engine that a command replaces, and the one that takes its place.
func engines(command string) (from, to string) {
	if command == back {
		return own, apache
	}
	return apache, own
}

// adopt boots a copy of hosts with three servers of Apache ZooKeeper that are adopted, or already migrated.
func (s *scene) adopt(t *testing.T) {
	t.Helper()
	key := fmt.Sprint("migrated: ", s.migrated)
	layouts := []apachebed.Layout{apachebed.Tarball34, apachebed.Debian}
	if testbed.Flavour(*boots) != testbed.Plain {
		layouts = append(layouts, apachebed.Kafka39)
	}
	timing := []string{"tickTime=1000", "initLimit=20", "syncLimit=5"} // members.text has the reason
	o := apachebed.Options{Layout: layouts[sample.Turn(key, len(layouts))], ByAddress: true, Config: timing}
	o.Plain = o.Layout != apachebed.Kafka39 && flavour(s.migrated) == testbed.Plain
	t.Logf("the layout is %s; without systemd: %v", o.Layout, o.Plain)
	b := apachebed.Prepared(t, key, o, func(b *apachebed.Bed) {
		b.Fill(t, 20, 10, b.Servers...)
		b.Write(t, inventory, b.OK(t, "adopt", b.Servers[0].Addr.String()).Stdout+"\nssh: {user: root}\n")
		if s.migrated {
			b.Expect(t, 0, line(forward))
		}
	})
	s.Fixture, s.site = b.Fixture, b.Site
}

// running returns the engine of each server that runs on a host.
func running(h *testbed.Host) []string {
	return lists.Map(apachebed.Running(h), func(p apachebed.Process) string { return p.Engine })
}

func hasFile(h *testbed.Host, path string) bool {
	root, err := h.Root()
	if err == nil {
		_, err = os.Stat(root + path)
	}
	return err == nil
}

// A moment is a state of a host during a migration. It is also reached in all later states of the turn.
type moment struct {
	name    string
	reached func() bool
}

// moments returns the states that a host goes through, in order. All but the first are in its turn.
func moments(h *testbed.Host, command string) []moment {
	from, to := engines(command)
	return []moment{
		{"the preparation has begun", func() bool {
			root, _ := h.Root() // without it, the file is not found
			text, err := os.ReadFile(root + migrationRecord)
			return err == nil && !strings.Contains(string(text), `"migrated"`)
		}},
		{"the old server has ended", func() bool { return !slices.Contains(running(h), from) }},
		{"zoo.cfg is switched", func() bool { return hasFile(h, zooCfg) == (to == own) }},
		{"the new server runs", func() bool { return slices.Contains(running(h), to) }},
	}
}

// startUntil starts a command, and returns soon after a moment of a host. Those before the moment first are left out.
func (s *scene) startUntil(t *testing.T, command string, first int, r *rand.Rand) (*fixture.Cmd, *testbed.Host) {
	t.Helper()
	h := s.Servers[r.IntN(len(s.Servers))]
	choices := moments(h, command)[first:]
	m, delay := choices[r.IntN(len(choices))], time.Duration(r.IntN(100))*time.Millisecond
	run := s.start(t, command)
	run.Until(t, m.name, m.reached)
	<-time.After(delay)
	s.Log.Printf("the fault comes %v after %s on %s", delay, m.name, h.Name)
	t.Logf("%s: the fault comes %v after %s on %s; the leader was %s", command, delay, m.name, h.Name, s.leader)
	return run, h
}

// interruptTurns is like [scene.interrupt]. Most changes in the plan of a migration only prepare it, so the state of a host
// chooses the moment.
func (s *scene) interruptTurns(t *testing.T, command string, f fault, r *rand.Rand) {
	t.Helper()
	run, victim := s.startUntil(t, command, 0, r)
	if r.IntN(2) == 0 {
		victim = s.Servers[r.IntN(len(s.Servers))]
	}
	t.Logf("%s (%s): exit status %d", f.name, victim.Name, s.hit(t, run, f, victim))
}

// rebootInTurn cuts the power of a host in its turn, and boots it at once. It must start one server without help.
func (s *scene) rebootInTurn(t *testing.T, command string, r *rand.Rand) {
	t.Helper()
	run, h := s.startUntil(t, command, 1, r)
	harness.Must(t, h.Kill(t.Context()))
	harness.Must(t, h.Boot(t.Context()))
	t.Logf("exit status %d", run.Wait(t).Code)
	fixture.Eventually(t, "one server that serves on "+h.Name, func() error {
		if found := running(h); len(found) != 1 || !s.Status(t, inventory).Serves(h.Name) {
			return fmt.Errorf("it runs %q", found)
		}
		return nil
	})
}

// breakProgram replaces the program $1 with one that fails if its arguments match the pattern $2.
const breakProgram = `cp -P "$1" "$1.whole"
printf '#!/bin/sh\ncase " $* " in %s) echo "this program is broken" >&2; exit 1 ;; esac\nexec %s "$@"\n' "$2" "$1.whole" >"$1.new"
chmod 755 "$1.new" && mv "$1.new" "$1"`

// breakNewServer lets the new server of one host fail when it starts. The command must fail, and put the old one back.
func (s *scene) breakNewServer(t *testing.T, command string, r *rand.Rand) {
	t.Helper()
	h := s.Servers[r.IntN(len(s.Servers))]
	from, to := engines(command)
	program, pattern := "/usr/local/bin/zkctl", `*" start "*|*" start-foreground "*`
	if to == apache {
		program, pattern = "/usr/bin/java", "*QuorumPeerMain*"
	}
	run := s.start(t, command)
	prepared := moments(h, command)[0]
	run.Until(t, prepared.name, prepared.reached) // the program is on the host by then
	s.CountFault()
	harness.Exec(t, h, breakProgram, program, pattern)
	t.Logf("%s is broken on %s; the leader was %s", program, h.Name, s.leader)
	if code := run.Wait(t).Code; code != 1 {
		t.Fatalf("%s: exit status %d, want 1", command, code)
	}
	if found := running(h); !slices.Equal(found, []string{from}) {
		t.Fatalf("%s runs %q after the failure, want %s", h.Name, found, from)
	}
	s.Healthy(t, inventory)
	s.has(t, s.Servers)
	harness.Exec(t, h, `mv "$1.whole" "$1"`, program)
}

// damageLog damages the first record in each log of a follower, which goes on serving. The command must not replace it. Before
// that, the operator dies in the turn of the other follower, whose engine is then outdated in the inventory.
func (s *scene) damageLog(t *testing.T, command string, _ *rand.Rand) {
	t.Helper()
	h := s.Named(t, s.follower)
	if !s.startApache(t, "restart", h) { // it begins a second log
		t.Fatalf("Apache ZooKeeper on %s does not restart", h.Name)
	}
	s.Healthy(t, inventory)
	s.writer.Progress(t)
	other := s.Servers[slices.IndexFunc(s.Servers, func(o *testbed.Host) bool { return o != h && o.Name != s.leader })]
	run, last := s.start(t, command+" --only "+other.Name), moments(other, command)[3]
	run.Until(t, last.name, last.reached)
	s.hit(t, run, faults()[0], nil)
	harness.Repair(t, s.Testbed)
	harness.Exec(t, h, `for log in "$1"/version-2/log.*; do printf damage | dd of="$log" bs=1 seek=40 conv=notrunc; done`,
		cmp.Or(s.site.DataLogDir, s.site.DataDir))
	s.Expect(t, 1, line(command), h.Name)
	if found := running(h); !slices.Equal(found, []string{apache}) {
		t.Fatalf("%s runs %q after the refusal", h.Name, found)
	}
}

var advisedStart = regexp.MustCompile(`try: (?:.*zkctl )?((?:re)?start) (?:-i \S+ --only )?(h\d)`)

// revive follows the advice of migrate, and "Damaged files" in the manual, for an Apache server that has ended, has stopped
// logging, has damaged files, or delays an election. It returns false if the output has no such advice.
func (s *scene) revive(t *testing.T, output string) bool {
	t.Helper()
	if strings.Contains(output, "migrate: the ensemble does not serve") {
		// An Apache server with a full disk votes, but cannot store the new epoch. Its leader waits for it until initLimit is over.
		fixture.Eventually(t, "a leader", func() error {
			if s.Status(t, inventory).Leader == "" {
				return errors.New("no server leads")
			}
			return nil
		})
		return true
	}
	advice := advisedStart.FindStringSubmatch(output)
	if advice == nil {
		return false
	}
	verb, h := advice[1], s.Named(t, advice[2])
	if s.Status(t, inventory).Leader == h.Name { // it can win the election that its own failure has caused
		s.elects++
	}
	runsDamaged := strings.Contains(output, "the files are damaged") && len(running(h)) > 0
	if runsDamaged {
		s.stopApache(t, h)
	}
	if runsDamaged || !s.startApache(t, verb+" --timeout 20s", h) && len(running(h)) == 0 {
		t.Logf("the log of Apache ZooKeeper on %s is damaged, so it gets the data of its leader", h.Name)
		harness.Exec(t, h, `for dir in $1 $2; do mv "$dir/version-2" "$dir/damaged"; done`, s.site.DataDir, s.site.DataLogDir)
		if !s.startApache(t, "start", h) {
			t.Fatalf("Apache ZooKeeper on %s does not start", h.Name)
		}
	}
	s.Healthy(t, inventory)
	return true
}

// unmanaged is how zkctl refers to the program that manages a server. It does so in the layout Debian without systemd, where the
// command line has a secret.
const unmanaged = "the inventory does not say how"

var advisedEngine = regexp.MustCompile(`(?s)but (h\d) has .*if migrate asks for this command first, set engine: (\w+)`)

// shCorrecting runs a command that migrate has asked for. It follows the advice for each engine that is outdated in the inventory.
func (s *scene) shCorrecting(t *testing.T, command string) fixture.Result {
	t.Helper()
	result := s.Sh(t, line(command))
	for range s.Servers {
		advice := advisedEngine.FindStringSubmatch(result.All())
		if advice == nil {
			break
		}
		t.Logf("the inventory gets engine: %s for %s", advice[2], advice[1])
		harness.Exec(t, s.Operator, `sed -i -e "/- name: $2\$/,/- name: /{/^    engine:/d}" -e "/- name: $2\$/a\    engine: $3" "$1"`,
			inventory, advice[1], advice[2])
		result = s.Sh(t, line(command))
	}
	return result
}

func (s *scene) stopApache(t *testing.T, h *testbed.Host) {
	t.Helper()
	if result := s.shCorrecting(t, "stop --yes --only "+h.Name); strings.Contains(result.All(), unmanaged) {
		harness.Exec(t, h, "/etc/init.d/zookeeper stop")
	}
	fixture.Eventually(t, "the end of the server of "+h.Name, func() error {
		if found := running(h); len(found) > 0 {
			return fmt.Errorf("it runs %q", found)
		}
		return nil
	})
}

// startApache runs start or restart for a host, and reports whether that worked.
func (s *scene) startApache(t *testing.T, command string, h *testbed.Host) bool {
	t.Helper()
	if result := s.shCorrecting(t, command+" --yes --only "+h.Name); !strings.Contains(result.All(), unmanaged) {
		return result.Code == 0
	}
	harness.Exec(t, h, "/etc/init.d/zookeeper restart")
	serves := false
	fixture.Eventually(t, "the server of "+h.Name+" serves or has ended", func() error {
		if serves = s.Status(t, inventory).Serves(h.Name); !serves && len(running(h)) > 0 {
			return fmt.Errorf("it runs %q", running(h))
		}
		return nil
	})
	return serves
}

// leadersAfter returns the number of later epochs in which the writer had a write acknowledged. If a full disk takes a server of
// Apache ZooKeeper out of an election, the others can use up an epoch without establishing a leader.
func (s *scene) leadersAfter(t *testing.T, epoch int64) (leaders int64) {
	t.Helper()
	session, writes := s.Session(t, s.Servers...), s.writer.Acked()
	epochOf := func(i int) int64 {
		stat, err := session.Stat(t.Context(), writes[i].Path)
		harness.Must(t, err)
		return stat.Czxid >> 32
	}
	for {
		i := sort.Search(len(writes), func(i int) bool { return epochOf(i) > epoch })
		if i == len(writes) {
			return leaders
		}
		epoch = epochOf(i)
		leaders++
	}
}

// judgeEngines checks that each host runs one server, of the engine that the operation ends with. The inventory must agree, or
// start would refuse it.
func (s *scene) judgeEngines(t *testing.T) {
	t.Helper()
	for _, h := range s.Servers {
		fixture.Eventually(t, "one server on "+h.Name, func() error { // a child of a server has its arguments for a moment
			if found := running(h); !slices.Equal(found, []string{s.engine}) {
				return fmt.Errorf("it runs %q, want %s", found, s.engine)
			}
			return nil
		})
		for _, file := range []string{zooCfg, migrationRecord} {
			if has := hasFile(h, file); s.engine == apache && has {
				t.Errorf("%s still has %s", h.Name, file)
			}
		}
	}
	s.Expect(t, 0, line("start"), "nothing to do")
}

// finished checks that the limits of the old version and the way back are gone.
func finished(t *testing.T, s *scene) {
	for _, h := range s.Servers {
		if text := harness.Exec(t, h, "cat $1", zooCfg); strings.Contains(text, "compatibleWith") {
			t.Errorf("%s has the zoo.cfg\n%s", h.Name, text)
		}
	}
	s.Expect(t, 0, line("plan"), "nothing to do")
	s.Expect(t, 1, line(back))
}
