package operations

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// These are the values of engine in an inventory.
const (
	apache = "apache"
	own    = "zkctl"
)

const (
	forward = "migrate --yes"
	back    = "migrate --back --yes"
	finish  = "migrate --finish --yes"

	zooCfg          = "/etc/zkctl/zoo.cfg"
	migrationRecord = "/etc/zkctl/migration.json"
)

// migrations returns the operations that begin with Apache ZooKeeper.
func migrations() []operation {
	migrate := func(t *testing.T, s *scene) { s.ok(t, s.words(forward)...) }
	return []operation{
		{name: "migrate", run: always(forward), engine: own, elects: 1, usual: operatorDies},
		{name: "migrate and give up", run: always(forward), instead: back, engine: apache, elects: 2},
		{name: "go back", prepare: migrate, run: always(back), engine: apache, elects: 1},
		{name: "go back and give up", prepare: migrate, run: always(back), instead: forward, engine: own, elects: 2},
		{name: "finish the migration", prepare: migrate, run: always(finish), after: finished, engine: own, elects: 1},
	}
}

// turnFaults returns the faults that need a server's turn in a migration.
func turnFaults() []fault {
	return []fault{
		{name: "a host reboots in its turn", strike: (*scene).rebootInTurn, elections: 1},
		{name: "the new server does not start", strike: (*scene).breakNewServer, elections: 1},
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

// adoptedWorld boots hosts with three servers of Apache ZooKeeper, and adopts them.
func adoptedWorld(t *testing.T, r *rand.Rand) *world {
	t.Helper()
	layouts := []apachebed.Layout{apachebed.Tarball34, apachebed.Debian}
	plain := testbed.Flavour(*boots) == testbed.Plain
	if !plain {
		layouts = append(layouts, apachebed.Kafka39)
	}
	layout := layouts[r.IntN(len(layouts))]
	t.Logf("the layout is %s", layout)
	b := apachebed.Start(t, apachebed.Options{Layout: layout, Plain: plain, ByAddress: true})
	w := &world{tb: b.Testbed, site: b.Site, program: "/root/zkctl", log: &harness.Transcript{}}
	w.operator = harness.Operator(t, w.tb, ensemble.Binary(t), w.program)
	text := string(w.output(t, "adopt", b.Servers[0].Addr.String())) + "\nssh: {user: root}\n"
	harness.WriteFile(t, w.operator, strings.NewReader(text), inventory, "600")
	return w
}

// running returns the engine of each server that runs on a host.
func running(h *testbed.Host) (found []string) {
	root, err := h.Root()
	if err != nil {
		return nil
	}
	files, _ := filepath.Glob(root + "/proc/[0-9]*/cmdline") // the pattern is well-formed
	for _, file := range files {
		words, _ := os.ReadFile(file) // the process may be gone
		switch {
		case apachebed.IsServer(words):
			found = append(found, apache)
		case strings.Contains(string(words), "\x00start-foreground\x00"):
			found = append(found, own)
		}
	}
	return found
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

// await waits for a moment, which must come before the run ends.
func (r *run) await(t *testing.T, m moment) {
	t.Helper()
	for !m.reached() {
		select {
		case <-r.ended:
			t.Fatalf("%s ended before %s:\n%s", r.words, m.name, r.text())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// startUntil starts a command, and returns soon after a moment of a host. Those before the moment first are left out.
func (s *scene) startUntil(t *testing.T, command string, first int, r *rand.Rand) (*run, *testbed.Host) {
	t.Helper()
	h := s.servers()[r.IntN(len(s.servers()))]
	choices := moments(h, command)[first:]
	m, delay := choices[r.IntN(len(choices))], time.Duration(r.IntN(100))*time.Millisecond
	run := s.start(t, s.words(command, "--timeout", "20s", "--verbose")...)
	run.await(t, m)
	<-time.After(delay)
	s.log.Printf("the fault comes %v after %s on %s", delay, m.name, h.Name)
	t.Logf("%s: the fault comes %v after %s on %s; the leader was %s", run.words, delay, m.name, h.Name, s.leader)
	return run, h
}

// interruptTurns is like [scene.interrupt]. Most changes in the plan of a migration only prepare it, so the state of a host
// chooses the moment.
func (s *scene) interruptTurns(t *testing.T, command string, f fault, r *rand.Rand) {
	t.Helper()
	run, victim := s.startUntil(t, command, 0, r)
	if r.IntN(2) == 0 {
		victim = s.servers()[r.IntN(len(s.servers()))]
	}
	t.Logf("%s (%s): exit status %d", f.name, victim.Name, s.hit(t, run, f, victim))
}

// rebootInTurn cuts the power of a host in its turn, and boots it at once. It must start one server without help.
func (s *scene) rebootInTurn(t *testing.T, command string, r *rand.Rand) {
	t.Helper()
	run, h := s.startUntil(t, command, 1, r)
	must(t, h.Kill(t.Context()))
	must(t, h.Boot(t.Context()))
	t.Logf("exit status %d", s.wait(t, run))
	eventually(t, "one server that serves on "+h.Name, func() error {
		if found := running(h); len(found) != 1 || !s.status(t).serves(h.Name) {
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
	h := s.servers()[r.IntN(len(s.servers()))]
	from, to := engines(command)
	program, pattern := "/usr/local/bin/zkctl", `*" start "*|*" start-foreground "*`
	if to == apache {
		program, pattern = "/usr/bin/java", "*QuorumPeerMain*"
	}
	run := s.start(t, s.words(command, "--timeout", "20s", "--verbose")...)
	run.await(t, moments(h, command)[0]) // the program is on the host by then
	execIn(t, h, breakProgram, program, pattern)
	t.Logf("%s is broken on %s; the leader was %s", program, h.Name, s.leader)
	if code := s.wait(t, run); code != 1 {
		t.Fatalf("%s: exit status %d, want 1", run.words, code)
	}
	if found := running(h); !slices.Equal(found, []string{from}) {
		t.Fatalf("%s runs %q after the failure, want %s", h.Name, found, from)
	}
	s.healthy(t)
	s.has(t, s.writer, s.servers(), s.gone)
	execIn(t, h, `mv "$1.whole" "$1"`, program)
}

var advisedStart = regexp.MustCompile(`try: .*zkctl ((?:re)?start) --only (h\d)`)

// revive follows the advice of migrate for an Apache server that a full disk has ended, or that has stopped logging. It returns
// false if the output has no such advice.
func (s *scene) revive(t *testing.T, output string) bool {
	t.Helper()
	advice := advisedStart.FindStringSubmatch(output)
	if advice == nil {
		return false
	}
	verb, h := advice[1], s.host(t, advice[2])
	if leader, _ := s.status(t).roles(); leader == h.Name { // it can win the election that its own failure has caused
		s.elects++
	}
	if code, _ := s.zkctl(t, s.words(verb, "--only", h.Name, "--yes", "--timeout", "20s")...); code == 1 && len(running(h)) == 0 {
		t.Logf("Apache ZooKeeper on %s cannot read its own log, so it gets the data of its leader", h.Name)
		execIn(t, h, `for dir in $1 $2; do mv "$dir/version-2" "$dir/damaged"; done`, s.site.DataDir, s.site.DataLogDir)
		s.ok(t, s.words("start", "--only", h.Name, "--yes")...)
	}
	s.healthy(t)
	return true
}

// judgeEngines checks that each host runs one server, of the engine that the operation ends with. The inventory must agree, or
// start would refuse it.
func (s *scene) judgeEngines(t *testing.T) {
	t.Helper()
	for _, h := range s.servers() {
		eventually(t, "one server on "+h.Name, func() error { // a child of a server has its arguments for a moment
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
	if out := s.ok(t, s.words("start")...); !strings.Contains(out, "nothing to do") {
		t.Errorf("start had something to do:\n%s", out)
	}
}

// finished checks that the limits of the old version and the way back are gone.
func finished(t *testing.T, s *scene) {
	for _, h := range s.servers() {
		if text := execIn(t, h, "cat $1", zooCfg); strings.Contains(text, "compatibleWith") {
			t.Errorf("%s has the zoo.cfg\n%s", h.Name, text)
		}
	}
	if out := s.ok(t, s.words("plan")...); !strings.Contains(out, "nothing to do") {
		t.Errorf("the plan has changes:\n%s", out)
	}
	if code, out := s.zkctl(t, s.words(back)...); code != 1 {
		t.Errorf("%s: exit status %d, want 1\n%s", back, code, out)
	}
}
