package findings

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// An action changes the hosts or the clients of a scene.
type action func(*testing.T, *scene)

// A fault is something that goes wrong on the hosts of an ensemble, and what zkctl doctor has to say about it.
type fault struct {
	code   doctor.Code
	name   string // tells faults with the same code apart
	always bool   // it is in the fixed part of the integration tier
	apache bool   // also visible on servers of Apache ZooKeeper

	// cause makes it happen to scene.h, a follower. It may expect further findings, or another server's.
	cause action
	// person does what the advice asks for before the commands, such as to free some space.
	person action

	severity doctor.Severity // if it is not the usual one of the code
	whole    bool            // the finding concerns the whole ensemble

	// stays says why the commands cannot end the finding. until does what ends it, or puts back what the cause needed.
	stays    string
	decision bool // the advice ends with a choice of the operator, so doctor must offer no command
	until    action
}

func (f fault) title() string { return strings.TrimSpace(string(f.code) + " " + f.name) }

// scene is one fault on the hosts of a world.
type scene struct {
	*world
	h, leader *testbed.Host
	expected  []string // findings, as "code severity server"
	clients   []*zk.Conn
	stopLoad  func()
}

// expect adds a finding that belongs to the fault. on is nil for one about the whole ensemble.
func (s *scene) expect(code doctor.Code, severity doctor.Severity, on *testbed.Host) {
	name := ""
	if on != nil {
		name = on.Name
	}
	s.expected = append(s.expected, strings.TrimSpace(fmt.Sprintf("%s %s %s", code, severity, name)))
}

// play causes the fault, waits for its finding, and does what the finding says.
func (w *world) play(t *testing.T, f fault) {
	w.begin(t)
	if !w.sound {
		w.renew(t)
	}
	w.sound = false
	s := &scene{world: w}
	s.leader, s.h = w.Roles(t, inv)
	began := time.Now()
	f.cause(t, s)
	if len(s.expected) == 0 || f.whole {
		on := s.h
		if f.whole {
			on = nil
		}
		s.expect(f.code, cmp.Or(f.severity, f.code.Severity()), on)
	}
	caused := time.Now()
	findings := s.await(t)
	t.Logf("caused in %v, found after %v", caused.Sub(began).Round(100*time.Millisecond), time.Since(caused).Round(100*time.Millisecond))
	for _, found := range findings {
		t.Log(found)
		if found.What == "" || found.Why == "" || found.Page == "" || found.Advice == "" || (len(found.Commands) == 0) != f.decision {
			t.Errorf("the finding says too little: %+v", found)
		}
	}
	if f.person != nil {
		f.person(t, s)
	}
	for _, found := range findings {
		for _, command := range found.Commands {
			w.Type(t, command, ":%s/2O/20/\r:wq\r") // in an editor, the operator corrects a mistyped number
		}
	}
	if f.until != nil {
		f.until(t, s)
	}
	flaps := w.noFindings(t)
	w.sound = !flaps && !t.Failed()
}

// await waits until doctor has exactly the expected findings, and returns them.
func (s *scene) await(t *testing.T) []fixture.Finding {
	t.Helper()
	slices.Sort(s.expected)
	var d fixture.Diagnosis
	eventually(t, "the finding", func() error {
		d = s.doctor(t)
		// The faults before may have made a server flap.
		d.Findings = slices.DeleteFunc(d.Findings, func(f fixture.Finding) bool { return f.Code == doctor.Flapping })
		var have []string
		status := 3
		for _, f := range d.Findings {
			have = append(have, strings.TrimSpace(fmt.Sprintf("%s %s %s", f.Code, f.Severity, f.On)))
			if f.Severity == doctor.Critical {
				status = 4
			}
		}
		slices.Sort(have)
		if !slices.Equal(have, s.expected) {
			return fmt.Errorf("the findings are\n  %s\nand should be\n  %s\n%s", strings.Join(have, "\n  "), strings.Join(s.expected, "\n  "), d.Text())
		}
		if d.Status != status {
			return fmt.Errorf("exit status %d, want %d\n%s", d.Status, status, d.Text())
		}
		return nil
	})
	return d.Findings
}

// TestFindings causes one fault after the other on an ensemble of three hosts.
func TestFindings(t *testing.T) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	w := newWorld(t, 3)
	for _, f := range faults() {
		t.Run(f.title(), func(t *testing.T) {
			sample.Case(t, f.always)
			w.play(t, f)
		})
	}
}

// Each code has an entry in the table, or a reason why it cannot have one.
func TestEveryCodeIsCaused(t *testing.T) {
	caused := make(map[doctor.Code]bool)
	for _, f := range append(faults(), leaderFaults()...) {
		caused[f.code] = true
	}
	for _, code := range doctor.Codes() {
		switch reason, listed := notCaused()[code]; {
		case !caused[code] && !listed:
			t.Errorf("%s has no fault: add one that causes it on real hosts", code)
		case caused[code] && listed:
			t.Errorf("%s has a fault, and also a reason why it has none: %s", code, reason)
		}
	}
}
