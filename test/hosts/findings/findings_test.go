package findings

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // cases wait for much of their time. The command line is parsed later, and wins
	os.Exit(ensemble.IntegrationMain(m))
}

// notice is how long zkctl may take to name a fault from a report. Servers check some things only every few seconds.
const notice = 6 * time.Second

// examinations waits for an answer of doctor. One examination takes seconds of processor time, so the pauses are long.
var examinations = testutil.Waiter{Limit: fixture.Patience, Pause: time.Second, Next: func(last, _ time.Duration) time.Duration {
	return min(2*last, 10*time.Second)
}}

// An action changes the hosts or the clients of a scene.
type action func(*testing.T, *scene)

// A group is a list of faults that happen one after the other to one kind of ensemble.
type group struct {
	name   string
	kind   kind
	faults []fault
}

// A fault is something that goes wrong on the hosts of an ensemble. It has a code, or patterns in says, or both.
type fault struct {
	name    string // if it is not the code
	report  string // below https://github.com/
	always  bool   // it is in the fixed part of the integration tier
	rotates bool   // it runs with one in four seeds, because it is expensive and others lead to similar advice
	apache  bool   // also visible on servers of Apache ZooKeeper

	// cause makes it happen to scene.h, a follower, unless it chooses another host. It may expect other findings.
	cause action

	code     doctor.Code
	also     doctor.Code     // a second one that cause expects
	severity doctor.Severity // if it is not the usual one of the code
	whole    bool            // the finding concerns the whole ensemble
	decision bool            // the advice ends with a choice of the operator, so doctor must offer no command

	// says has patterns that must all match what the first finding states. They ignore case, and describe the fault and not a
	// finding. {leader} is the leader's name or address. The finding must also name scene.h, if that is set.
	says []string

	// repair is what only a person can do. It happens before the commands, and only if the advice matches step.
	step   string
	repair action
	then   action // ends a finding that the commands cannot end, or checks more

	past    bool // the finding may go on to report it after it has ended
	remains bool // even after the repair, the hosts are not as they were
}

func (f fault) title() string { return cmp.Or(f.name, string(f.code)) }

// A scene is one fault in a world.
type scene struct {
	*world
	h, leader   *testbed.Host
	expected    []string // findings, in the form of label
	stopClients func()
}

// TestFindings causes the faults on ensembles that zkctl has installed. The name of a group decides the system of its hosts.
func TestFindings(t *testing.T) {
	const turns = 4
	t.Parallel()
	rotating := lists.Map(lists.Filter(faults(), func(f fault) bool { return f.rotates }), fault.title)
	for _, g := range groups() {
		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			w := &world{owner: t, kind: g.kind}
			for _, f := range g.faults {
				t.Run(f.title(), func(t *testing.T) {
					if sample.Case(t, f.always); f.rotates {
						sample.Rotate(t, slices.Index(rotating, f.title()), turns)
					}
					w.play(t, f)
				})
			}
		})
	}
}

// Each code has a fault that runs with every seed, or a reason why it cannot have one.
func TestEveryCodeIsCaused(t *testing.T) {
	for _, code := range doctor.Codes() {
		caused := slices.ContainsFunc(faults(), func(f fault) bool { return !f.rotates && (f.code == code || f.also == code) })
		switch reason, listed := notCaused()[code]; {
		case !caused && !listed:
			t.Errorf("%s has no fault: add one that causes it on real hosts", code)
		case caused && listed:
			t.Errorf("%s has a fault, and also a reason why it has none: %s", code, reason)
		}
	}
}

// play causes a fault, and checks either the advice or the prediction.
func (w *world) play(t *testing.T, f fault) {
	if f.report != "" {
		t.Log("https://github.com/" + f.report)
	}
	s := w.begin(t)
	f.cause(t, s)
	var found []fixture.Finding
	if f.code != "" {
		found = s.exactly(t, f)
	} else if found = s.first(t, f); found == nil {
		s.checkPrediction(t)
		t.Log("the prediction holds")
		return
	}
	if pattern := s.lacks(f, found[0]); pattern != "" {
		t.Fatalf("the first finding does not name the cause: it does not match %s\n%v", pattern, found[0])
	}
	s.follow(t, f, found)
	spotless := s.settle(t, func(x fixture.Finding) bool {
		return f.code == "" && x.Code == doctor.Code(condition.LinkUnsteady) || f.past && x.Code == found[0].Code
	})
	w.sound = spotless && !f.remains && !t.Failed()
}

func label(code doctor.Code, severity doctor.Severity, on string) string {
	return fmt.Sprintf("%s %s %s", code, severity, on)
}

// expect adds a finding on each of some hosts, or without hosts, one about the whole ensemble.
func (s *scene) expect(code doctor.Code, severity doctor.Severity, on ...*testbed.Host) {
	for _, h := range on {
		s.expected = append(s.expected, label(code, severity, h.Name))
	}
	if len(on) == 0 {
		s.expected = append(s.expected, label(code, severity, ""))
	}
}

// flaps reports whether a finding only counts the faults of the last hour, which no repair changes.
func flaps(f fixture.Finding) bool { return f.Code == doctor.Flapping }

// exactly waits until doctor has the expected findings and no others, and returns them.
func (s *scene) exactly(t *testing.T, f fault) []fixture.Finding {
	t.Helper()
	if severity := cmp.Or(f.severity, f.code.Severity()); f.whole {
		s.expect(f.code, severity)
	} else if len(s.expected) == 0 {
		s.expect(f.code, severity, s.h)
	}
	slices.Sort(s.expected)
	var d fixture.Diagnosis
	examinations.NoError(t, "the finding", func() error {
		d = s.Doctor(t, s.target...)
		d.Findings = slices.DeleteFunc(d.Findings, flaps)
		have, status := lists.Map(d.Findings, func(x fixture.Finding) string { return label(x.Code, x.Severity, x.On) }), 3
		if slices.ContainsFunc(d.Findings, func(x fixture.Finding) bool { return x.Severity == doctor.Critical }) {
			status = 4
		}
		if slices.Sort(have); !slices.Equal(have, s.expected) || d.Status != status {
			return fmt.Errorf("doctor exits %d with %q, want %d with %q\n%s", d.Status, have, status, s.expected, d.Text())
		}
		return nil
	})
	return d.Findings
}

// first returns the first finding as soon as it names the cause, or else when zkctl has had its time. It returns none if status and
// doctor are content then.
func (s *scene) first(t *testing.T, f fault) []fixture.Finding {
	t.Helper()
	for due := time.Now().Add(notice); ; time.Sleep(time.Until(due)) {
		late := !time.Now().Before(due)
		d := s.Doctor(t, s.target...)
		if found := slices.DeleteFunc(slices.Clone(d.Findings), flaps); len(found) > 0 && (late || s.lacks(f, found[0]) == "") {
			return found[:1]
		}
		if late {
			if r := s.Zkctl(t, "status", "-i", inv); r.Code != 0 || d.Status != 0 && len(d.Findings) == 0 {
				t.Fatalf("something is wrong, but doctor has no finding and exits %d:\n%s", d.Status, r.All())
			}
			return nil
		}
	}
}

// lacks returns a pattern of the cause that a finding does not match, or "". The general explanation of a finding does not count.
func (s *scene) lacks(f fault, found fixture.Finding) string {
	named := func(h *testbed.Host) string {
		return fmt.Sprintf(`\b(%s|%s)\b`, h.Name, regexp.QuoteMeta(h.Addr.String()))
	}
	patterns := slices.Clone(f.says)
	if s.h != nil && f.says != nil {
		patterns = append(patterns, named(s.h))
	}
	for _, pattern := range patterns {
		if pattern = strings.ReplaceAll(pattern, "{leader}", named(s.leader)); !matches(pattern, found.On+": "+found.What) {
			return pattern
		}
	}
	return ""
}

func matches(pattern, text string) bool {
	return regexp.MustCompile("(?is)" + pattern).MatchString(text)
}

// follow does what some findings advise.
func (s *scene) follow(t *testing.T, f fault, found []fixture.Finding) {
	t.Helper()
	for _, x := range found {
		if t.Log(x); x.What == "" || x.Why == "" || x.Page == "" || x.Advice == "" || (len(x.Commands) == 0) != f.decision {
			t.Errorf("the finding says too little: %+v", x)
		}
	}
	if !matches(f.step, found[0].Advice) {
		t.Logf("the advice does not match %s, so its commands alone must repair the fault", f.step)
	} else if f.repair != nil {
		f.repair(t, s)
	}
	for _, x := range found {
		for _, command := range x.Commands {
			if s.Type(t, command, ":%s/2O/20/e\r:x\r"); t.Failed() { // in an editor, the operator corrects a mistyped number
				t.FailNow()
			}
		}
	}
	if f.then != nil {
		f.then(t, s)
	}
}

// settle waits until the ensemble is healthy, and doctor has no note and only excused findings. It reports whether it has none.
func (w *world) settle(t *testing.T, excused func(fixture.Finding) bool) (spotless bool) {
	t.Helper()
	examinations.NoError(t, "no finding", func() error {
		d := w.Doctor(t, "-i", inv)
		if spotless = len(d.Findings) == 0; spotless && strings.Contains(fmt.Sprint(d.Notes), "and 128 writes") {
			t.Log(d.Notes) // Apache also counts false digest mismatches
			w.Fill(t, 128, 10, w.Servers...)
		}
		open := slices.ContainsFunc(d.Findings, func(x fixture.Finding) bool { return !flaps(x) && (excused == nil || !excused(x)) })
		if open || spotless && d.Status != 0 || len(d.Notes) > 0 {
			return fmt.Errorf("doctor exits %d\n%s%v", d.Status, d.Text(), d.Notes)
		}
		if w.apache { // status does not see their hosts, and so expects the inventory's servers of zkctl
			return nil
		}
		if r := w.Zkctl(t, "status", "-i", inv); r.Code != 0 {
			return errors.New(r.All())
		}
		return nil
	})
	return spotless
}
