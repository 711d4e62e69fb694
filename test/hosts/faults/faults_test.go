package faults

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// notice is how long zkctl may take to name a fault. Servers check some things only every few seconds.
const notice = 6 * time.Second

// An action changes the hosts or the clients of a scene.
type action func(*testing.T, *scene)

// A fault is something that went wrong on a real host. Its patterns ignore case, and describe the fault and not a finding.
type fault struct {
	name   string
	what   string
	report string // below https://github.com/
	always bool   // it is in the fixed part of the integration tier
	cron   bool   // on hosts with cron and without systemd
	skip   string // why the testbed cannot show it

	apply action // to scene.h, a follower, unless it chooses another host

	// cause has patterns that must all match what the first finding states. {leader} is the leader's name or address.
	// The finding must also name scene.h, if that is set.
	cause []string

	// repair is what only a person can do. It happens before the commands, and only if the advice matches step.
	step   string
	repair action

	remains bool // even after a repair, the hosts are not as they were
	past    bool // a finding may go on to report it after it has ended
}

// A scene is one fault in a world.
type scene struct {
	*world
	h, leader   *testbed.Host
	stopClients func()
}

// TestFaults applies one fault after the other.
func TestFaults(t *testing.T) {
	testutil.Long(t, "boots hosts")
	testbed.Need(t)
	need.Program(t, "nft", "nftables")
	need.Python(t, "socket", "python3")
	systemd, cron := &world{owner: t, flavour: testbed.Systemd}, &world{owner: t, flavour: testbed.Plain}
	for _, f := range faults() {
		t.Run(f.name, func(t *testing.T) {
			sample.Case(t, f.always)
			t.Logf("%s (https://github.com/%s)", f.what, f.report)
			switch {
			case f.skip != "":
				t.Skip(f.skip)
			case f.cron:
				cron.play(t, f)
			default:
				systemd.play(t, f)
			}
		})
	}
}

// play applies a fault, and checks either the prediction or the advice.
func (w *world) play(t *testing.T, f fault) {
	w.prepare(t)
	w.sound = false
	s := &scene{world: w}
	s.leader, s.h = w.Roles(t, inv)
	f.apply(t, s)

	var o opinion
	began := time.Now()
	testutil.Waiter{Limit: fixture.Patience, Pause: time.Second}.Until(t, "an opinion", func() bool {
		late := time.Since(began) > notice
		o = w.ask(t)
		return late || len(o.Findings) > 0 && s.lacks(f, o.Findings[0]) == ""
	})
	t.Log(o)
	switch {
	case o.content():
		s.checkPrediction(t)
		t.Log("the prediction holds")
	case len(o.Findings) == 0:
		t.Fatal("something is wrong, but doctor has no finding")
	default:
		if pattern := s.lacks(f, o.Findings[0]); pattern != "" {
			t.Fatalf("the first finding does not name the cause: it does not match %s", pattern)
		}
		after := s.follow(t, f, o.Findings[0])
		t.Log("the advice leads back to HEALTHY")
		w.sound = after.content() && !f.remains
	}
}

// lacks returns a pattern of the cause that a finding does not match, or "". The general explanation of a finding does not count.
func (s *scene) lacks(f fault, found fixture.Finding) string {
	named := func(h *testbed.Host) string {
		return fmt.Sprintf(`\b(%s|%s)\b`, h.Name, regexp.QuoteMeta(h.Addr.String()))
	}
	patterns := slices.Clone(f.cause)
	if s.h != nil {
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

// follow does what a finding advises, and waits until the ensemble is healthy.
func (s *scene) follow(t *testing.T, f fault, found fixture.Finding) (o opinion) {
	t.Helper()
	switch {
	case f.repair == nil:
	case matches(f.step, found.Advice):
		f.repair(t, s)
	default:
		t.Logf("the advice does not match %s, so its commands alone must repair the fault", f.step)
	}
	for _, command := range found.Commands {
		if s.Type(t, command, ":q\r"); t.Failed() {
			t.FailNow()
		}
	}
	soon(t, "HEALTHY after the advice", func() error {
		o = s.ask(t)
		// No repair changes how often a server or a link has failed lately.
		open := slices.ContainsFunc(o.Findings, func(x fixture.Finding) bool {
			return x.Code != doctor.Flapping && x.Code != doctor.Code(condition.LinkUnsteady) && (!f.past || x.Code != found.Code)
		})
		if o.status.Code != 0 || open || o.Status != 0 && len(o.Findings) == 0 {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
	return o
}

// An opinion is what status and doctor say.
type opinion struct {
	status fixture.Result
	fixture.Diagnosis
}

func (w *world) ask(t *testing.T) opinion {
	t.Helper()
	return opinion{w.Zkctl(t, "status", "-i", inv), w.Doctor(t, "-i", inv)}
}

func (o opinion) content() bool { return o.status.Code == 0 && o.Status == 0 && len(o.Findings) == 0 }

func (o opinion) String() string {
	return fmt.Sprintf("status exits %d:\n%sdoctor exits %d:\n%s%s", o.status.Code, o.status.All(), o.Status, o.Text(), strings.Join(o.Notes, "\n"))
}
