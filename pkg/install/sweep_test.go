package install

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"path"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/runlock"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var sweepCase = flag.String("sweep.case", "", "run the cases of TestSweep whose names match this regular expression, and no others")

// An operation is a list of commands for a [simSetup], which has the word bare if it is not installed first. Commands are separated
// by semicolons. Of servers with the same data, that with the highest id is elected.
type operation struct {
	name, setup string
	past        string // what happens after the first installation: commands, and work such as zk2:lost
	commands    string
	instead     string // follows the interruption in the place of the same command
	idle        string // commands that have nothing to do at the end; "" means install
	again       bool   // a repeated command does all of its work again
}

var operations = []operation{
	{name: "install", setup: "3 bare", commands: "install"},
	{name: "install one without systemd", setup: "1 bare plain", commands: "install"},
	{name: "grow from 1 to 3", setup: "1", commands: "install +grown"},
	{name: "grow from 3 to 5", setup: "3 plain", commands: "install +grown"},
	{name: "shrink from 5 to 3", setup: "5", commands: "install +shrunk"},
	{name: "shrink from 3 to 1", setup: "3", commands: "remove zk1; remove zk2"},
	{name: "shrink to the only member", setup: "2 member", commands: "remove zk2"},
	{name: "observer to voter", setup: "3 observer", commands: "install +promoted"},
	{name: "voter to observer", setup: "3 observer promoted", commands: "install ^promoted"},
	{name: "move the data", setup: "3", commands: "install +moved"},
	{name: "change a setting", setup: "3", commands: "install +setting"},
	{name: "change a setting without systemd", setup: "3 plain", commands: "install +setting"},
	{name: "schedule backups", setup: "1", commands: "install +backups; install ^backups"},
	{name: "secure", setup: "3", commands: "install +tls +logins +required --allow-lockout"},
	{name: "remove a follower", setup: "3 plain", commands: "remove zk2"},
	{name: "remove the leader", setup: "4", commands: "remove zk4"},
	{name: "replace a disk", setup: "3", past: "zk2:wiped", commands: "replace zk2"},
	{name: "replace a machine", setup: "3", commands: "replace zk2 --address"},
	{name: "rename a follower", setup: "3 plain", commands: "rename zk1"},
	{name: "rename the leader", setup: "3", commands: "rename zk3"},
	{name: "rename by hand", setup: "1", commands: "install +renamed-zk1"},
	{name: "upgrade", setup: "3", commands: "upgrade +upgraded"},
	{name: "rollback", setup: "3", past: "upgrade +upgraded", commands: "rollback ^upgraded", idle: "install; rollback"},
	{name: "restart", setup: "3", commands: "restart", again: true},
	{name: "patch and reboot", setup: "3", commands: "restart --reboot", again: true},
	{name: "stop and start", setup: "3", commands: "stop; start"},
	{name: "move the leader", setup: "3", commands: "leader zk1"},
	{name: "uninstall", setup: "3", commands: "uninstall --delete-data", idle: "uninstall --delete-data"},
	{name: "uninstall without systemd", setup: "1 plain", commands: "uninstall", idle: "uninstall"},
	{name: "backup", setup: "3", commands: "backup"},
	{name: "restore", setup: "3", commands: "restore", again: true},
	{name: "recover", setup: "3", past: "zk2:lost; zk3:lost", commands: "recover"},
	{name: "recover two of five", setup: "5", past: "zk3:lost; zk4:lost; zk5:lost", commands: "recover"},

	{name: "grow with reconfig", setup: "3 reconfig", commands: "install +grown; reconfig"},
	{name: "shrink with reconfig", setup: "5 reconfig", commands: "reconfig +shrunk", idle: "reconfig"},
	{name: "observer to voter with reconfig", setup: "3 reconfig observer", commands: "reconfig +promoted"},
	{name: "voter to observer with reconfig", setup: "3 reconfig observer promoted", commands: "reconfig ^promoted"},
	{name: "move the data with reconfig", setup: "3 reconfig plain", commands: "install +moved"},
	{name: "change a setting with reconfig", setup: "3 reconfig", commands: "install +setting"},
	{name: "remove the leader with reconfig", setup: "3 reconfig", commands: "remove zk3"},

	{name: "migrate", setup: "3 apache bare", commands: "migrate"},
	{name: "migrate and give up", setup: "3 apache bare plain", commands: "migrate", instead: "migrate --back", idle: "start"},
	{name: "go back", setup: "3 apache bare", past: "migrate", commands: "migrate --back"},
	{name: "go back and give up", setup: "3 apache bare plain", past: "migrate", commands: "migrate --back", instead: "migrate"},
	{name: "finish the migration", setup: "3 apache bare", past: "migrate", commands: "migrate --finish"},
}

func split(commands string) []string {
	return lists.Map(strings.FieldsFunc(commands, func(r rune) bool { return r == ';' }), strings.TrimSpace)
}

// A fault strikes a run at one of its steps. The zero value never does.
type fault struct {
	kind, moment  string
	host          int
	command, step int
}

// The kinds of faults, and the moments of a step.
const (
	operatorDies    = "the operator dies"
	ctrlC           = "Ctrl-C"
	losesConnection = "loses its connection"
	losesPower      = "loses power"

	before     = "before"
	unanswered = "during" // the step has taken effect
	after      = "after"
)

func (w *liveWorld) strike(step int, moment string) {
	f := w.run.fault
	if f.step != step || f.moment != moment {
		return
	}
	w.run.struck, w.run.struckSinceCheck = true, true
	switch f.kind {
	case operatorDies, ctrlC:
		w.run.dead = f.kind == operatorDies
		w.run.cancel()
	case losesConnection:
		w.hosts[f.host-1].connections++
	case losesPower:
		w.powerOff(w.hosts[f.host-1])
		w.hosts[f.host-1].onAt = time.Time{}
		w.mayPause = w.mayPause || w.hosts[f.host-1].name == w.run.removes // the others restart without its vote
		w.settle()
	}
}

func (f fault) String() string {
	return strings.TrimPrefix(fmt.Sprintf("zk%d %s %s step %d.%d", f.host, f.kind, f.moment, f.command+1, f.step+1), "zk0 ")
}

// faultsAt returns the ways to cancel a run at a step, or else to lose a host there. The loss of a host at two moments is the same
// fault if nothing between them depends on that host.
func faultsAt(command, n int, st liveStep, host int) (all []fault) {
	add := func(kind, moment string, differs bool) {
		if differs {
			all = append(all, fault{kind, moment, host, command, n})
		}
	}
	add(operatorDies, before, host == 0)
	add(ctrlC, before, host == 0)
	add(ctrlC, unanswered, host == 0)
	if host == 0 {
		return all
	}
	for i, kind := range []string{losesConnection, losesPower} {
		matters := []contacts{1 << host, 1<<host | network}[i]
		add(kind, before, n == 0 || st.before&matters != 0)
		add(kind, unanswered, st.host == host)
		add(kind, after, st.during&matters != 0)
	}
	return all
}

// TestSweep cancels each operation at each of its steps, and loses each host there. It then completes the operation. The hosts, the
// servers and the clock are in memory.
//
// The seed chooses the kind and the moment of each fault, unless the run is [sample.Full]. Lower tiers run only some of the cases.
func TestSweep(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // little of the memory stays in use
	opsOneIn, casesOneIn := 1, 1
	switch {
	case *sweepCase != "":
	case testing.Short() || need.Current() == need.TierBasic:
		opsOneIn, casesOneIn = 15, 40
	case !sample.All():
		opsOneIn, casesOneIn = 3, 20
	}
	t.Run("of", func(t *testing.T) {
		for i, op := range operations {
			if (uint64(i)+sample.Seed())%uint64(opsOneIn) == 0 {
				t.Run(op.name, func(t *testing.T) {
					t.Parallel()
					sweepOne(t, op, casesOneIn)
				})
			}
		}
	})
}

// A sweep has the cases of one operation.
type sweep struct {
	operation
	starts []*liveWorld // before each command
	steps  [][]liveStep // of each command
	goal   *liveWorld   // after an uninterrupted run

	completed map[string]cost // by the state from which the operation was completed
	judged    map[string]bool // the states at its end
}

// at runs a function at the time of a world.
func at(t *testing.T, clock time.Time, do func()) {
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(clock))
		do()
		time.Sleep(time.Hour) // sessions that a dead run has left end
	})
}

func sweepOne(t *testing.T, op operation, oneIn int) {
	s := &sweep{operation: op, completed: make(map[string]cost), judged: make(map[string]bool)}
	at(t, simEpoch, func() { s.rehearse(newSimulation(t)) })
	if len(s.goal.wrong) > 0 {
		t.Fatalf("without a fault: %s\n%s", strings.Join(s.goal.wrong, "\n"), strings.Join(s.goal.told, "\n"))
	}
	faults := s.faults(oneIn)
	for _, f := range faults {
		w, st := s.starts[f.command].clone(), s.steps[f.command][f.step]
		if at(t, w.clock, func() { s.play(w, f) }); len(w.wrong) > 0 {
			t.Errorf("%s (zk%d: %s): %s\n%s", f, st.host, st.what, strings.Join(w.wrong, "\n"), strings.Join(w.told, "\n"))
		}
	}
	t.Logf("%d steps, %d cases, %d states after them", len(slices.Concat(s.steps...)), len(faults), len(s.completed))
}

// faults returns the cases that have their turn.
func (s *sweep) faults(oneIn int) (all []fault) {
	chosen := regexp.MustCompile(*sweepCase)
	for command, steps := range s.steps {
		hosts := lists.Unique(lists.Map(steps, func(st liveStep) int { return st.host }))
		for n, st := range steps {
			for _, host := range append(hosts, 0) {
				switch ways, name := faultsAt(command, n, st, host), fmt.Sprint(n, s.name, command, host, "."); {
				case *sweepCase != "" || sample.Full() && oneIn == 1:
					all = append(all, lists.Filter(ways, func(f fault) bool { return chosen.MatchString(f.String()) })...)
				case len(ways) > 0 && sample.OneIn(uint64(oneIn), name+"case"):
					all = append(all, ways[sample.Turn(name+"way", len(ways))])
				}
			}
		}
	}
	return all
}

// rehearse runs the operation without a fault.
func (s *sweep) rehearse(sim *simulation) {
	w := sim.live(s.setup)
	if !w.setup.has("bare") {
		w.complete("install")
	}
	for _, line := range split(s.past) {
		if strings.Contains(line, ":") {
			w.byHand(line)
		} else {
			w.finish(line)
		}
	}
	w.cost = cost{}
	for _, line := range split(s.commands) {
		if len(w.wrong) == 0 {
			w.told = nil
		}
		w.mayLose, w.mayPause = false, false
		s.starts = append(s.starts, w.clone())
		if w.perform(line, fault{}, false).err != nil {
			w.fail("the command fails")
		}
		s.steps = append(s.steps, w.run.steps)
		w.setup = w.setup.edited(strings.Fields(line)...)
		w.pause()
	}
	if s.instead != "" {
		w.finish(s.instead)
	}
	s.goal = w
	s.judge(w)
}

// finish completes a command, and keeps its edits of the inventory.
func (w *liveWorld) finish(line string) {
	w.complete(line)
	w.setup = w.setup.edited(strings.Fields(line)...)
}

// play lets a fault strike, repairs the hosts, and completes the operation.
func (s *sweep) play(w *liveWorld, f fault) {
	left := split(s.commands)[f.command:]
	out := w.perform(left[0], f, false)
	s.judgeRun(w, f, out.err)
	if left[0] = cmp.Or(s.instead, left[0]); out.edited {
		left[0] = "install"
	}
	w.repair()
	key, first := fmt.Sprint(left, w.key()), w.cost
	if _, known := s.completed[key]; !known {
		w.cost = cost{}
		for _, line := range left {
			w.finish(line)
		}
		if s.completed[key] = w.cost; len(w.wrong) == 0 {
			s.judge(w)
		}
	}
	rest, times := s.completed[key], 1+spec.Count(s.again)
	idle := first.idle + rest.idle
	if most := times*s.goal.idle + 1; idle > most { // a restart in place is recorded afterwards, so the last one may be repeated
		w.fail("%d restarts change nothing, and at most %d may", idle, most)
	}
	if n, most := first.elections+rest.elections, times*s.goal.elections+1+spec.Count(f.kind == losesPower)+spec.Count(idle > s.goal.idle); n > most {
		w.fail("there are %d elections, and at most %d are needed", n, most)
	}
}

var (
	putBack    = regexp.MustCompile(`zk(\d): its former files were put back`)
	startsJob  = regexp.MustCompile(`^/etc/(systemd|init.d|cron.d)/`)
	reconnects = regexp.MustCompile(`start the command|^reboot`) // the steps that may end a connection themselves
)

// judgeRun checks the run that a fault has struck.
func (s *sweep) judgeRun(w *liveWorld, f fault, err error) {
	if !w.run.struck {
		w.fail("the run has other steps than that without a fault")
	}
	if f.kind != losesPower && w.run.longest >= liveTimeout {
		w.fail("the run waits for %v, although no host is down", w.run.longest)
	}
	if err == nil {
		return
	}
	if st := s.steps[f.command][f.step]; f.kind == losesConnection && f.host == st.host && f.moment != before && reconnects.MatchString(st.what) {
		w.fail("the run does not connect again")
	}
	for _, match := range putBack.FindAllStringSubmatch(err.Error(), -1) {
		h := w.hosts[simNumber(match[1])-1]
		for name := range s.starts[f.command].hosts[h.id-1].files {
			if startsJob.MatchString(name) && !h.has(name) {
				w.fail("zkctl says that the files of %s were put back, but %s is missing", h.name, name)
			}
		}
	}
}

// judge checks the end of an operation.
func (s *sweep) judge(w *liveWorld) {
	key := w.key()
	if s.judged[key] {
		return
	}
	s.judged[key] = true
	for _, line := range split(cmp.Or(s.idle, "install")) {
		if out := w.perform(line, fault{}, true); out.err != nil || out.planned {
			w.fail("a further plan is not empty")
		}
	}
	for i, h := range w.hosts {
		if h.server != nil && h.server.liveFiles != h.present() {
			w.fail("the server of %s runs with outdated files", h.name)
		}
		got, want := w.result(h), s.goal.result(s.goal.hosts[i])
		for name := range want {
			got[name] += "" // it may be missing
		}
		for _, name := range slices.Sorted(maps.Keys(got)) {
			if got[name] != want[name] && !s.mayDiffer(h, name) {
				w.fail("%s of %s differs from that after an uninterrupted run:\n%s", name, h.name, lineDiff(want[name], got[name]))
			}
		}
	}
}

// mayDiffer reports whether a part of a host's result may depend on the interruption. A migration that is given up has done only
// some of its preparations, so only the server counts, and the files in /etc if the host has got the program.
//
// An empty directory may stay if the run has ended right after removing the file that showed it to be zkctl's. That of a drop-in
// must go, except in a migration.
func (s *sweep) mayDiffer(h *liveHost, name string) bool {
	if s.instead != "" && name != theServer {
		return !strings.HasPrefix(name, "/etc/") || !h.has(liveProgram) || name == "/etc/zkctl"
	}
	stays := h.has(name) && h.files[name].mode.IsDir() && !s.goal.hosts[h.id-1].has(name)
	return stays && (path.Dir(name) != driver.UnitDir || strings.Contains(s.setup, "apache"))
}

func lineDiff(want, got string) (diff string) {
	for sign, texts := range map[string][2]string{"-": {want, got}, "+": {got, want}} {
		for line := range strings.Lines(texts[0]) {
			if !strings.Contains(texts[1], line) {
				diff += sign + line
			}
		}
	}
	return diff
}

// resultVaries matches what two runs need not have in common: random numbers, digests, times, keys, and the number of the logins.
// It also matches the former members of a server, which a run forgets if it ends between the writes of zoo.cfg and the record.
var resultVaries = regexp.MustCompile(`\b[0-9a-f]{12,}\b|20\d\d-\d\d-\d\dT[\d:.]+Z|(password|user_[\w-]+)="[^"]*"|(?s:-----BEGIN.*)|jaas-\d+|  "former": \{[^}]*\},\n`)

const theServer = "the server"

// result describes a host at the end of an operation.
func (w *liveWorld) result(h *liveHost) map[string]string {
	on := func(m map[string]bool) []string {
		return lists.Filter(slices.Sorted(maps.Keys(m)), func(name string) bool { return m[name] })
	}
	linked := lists.Filter(on(h.linked), func(script string) bool { return h.has(driver.InitFile(script)) }) // other links do nothing
	out := map[string]string{"the services": fmt.Sprintln(on(h.enabled), on(h.running), linked, on(h.users), h.daemon, h.java, h.reread && h.server != nil)}
	if s := h.server; s != nil {
		out[theServer] = fmt.Sprintln(h.serves(), s.data.write == w.acked, s.data.snapshot) + listText(s.members)
	}
	for name, f := range h.files {
		switch text := f.data; {
		case strings.Contains(name, "/version-2") || strings.Contains(name, ".dynamic.") || path.Base(name) == changelog.Name:
		case path.Ext(name) == ".lock" && h.server == nil: // it expires, and no run comes to a host that has left
		case path.Dir(name) == record.SystemDir: // revisions tell the story, which a host that has left does not hear to its end
			text, revisions, _ := strings.Cut(text, `"revisions"`)
			out["the record"] = w.general(text) + fmt.Sprintln("done:", h.server == nil || strings.LastIndex(revisions, `"done": true`) == strings.LastIndex(revisions, `"done"`))
		case path.Base(name) == givenup.FileName: // a repeated recovery gives up one more history
			out[name] = "exists"
		default:
			out[w.general(name)] = fmt.Sprintln(f.mode, f.owner, f.group) + w.general(text)
		}
	}
	return out
}

func (s *simulation) general(text string) string {
	if _, known := s.generalized[text]; !known {
		s.generalized[text] = resultVaries.ReplaceAllString(text, "")
	}
	return s.generalized[text]
}

// key identifies a world. It leaves out the locks, the numbers of writes and epochs, and most of changes.log.
func (w *liveWorld) key() string {
	b := sha256.New()
	fmt.Fprintln(b, w.setup, w.mayLose, w.mayPause)
	for _, h := range w.hosts {
		fmt.Fprintln(b, h.enabled, h.running, h.linked, h.users, h.groups, h.daemon, h.java, h.reread, h.stopped)
		if s := h.server; s != nil {
			fmt.Fprintln(b, s.liveFiles, s.leader)
		}
		for _, name := range slices.Sorted(maps.Keys(h.files)) {
			switch f, base := h.files[name], path.Base(name); {
			case base == changelog.Name:
				fmt.Fprintln(b, name, strings.Count(f.data, `-program"`))
			case base == path.Base(liveLog):
				fmt.Fprintln(b, name, f.data == fmt.Sprint(w.acked))
			case base == "note.json":
				fmt.Fprintln(b, name, f.data, h.boots)
			case base != runlock.Name && base != "currentEpoch" && path.Dir(name) != "/run":
				fmt.Fprintln(b, name, f.mode, f.owner, f.data)
			}
		}
	}
	return string(b.Sum(nil))
}
