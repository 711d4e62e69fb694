package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// hookedHost calls before ahead of each command that changes it.
type hookedHost struct {
	transport.Host
	before func()
}

func (h hookedHost) Run(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	if !cmd.Reads && changesHost(cmd.Argv) {
		h.before()
	}
	return h.Host.Run(ctx, cmd)
}

// Another voter is killed before each command of a turn. TestAnotherVoterDies of package migrate does that for a migration, and
// TestMaintenance of test/hosts/e2e for a reboot.
func TestVoterDiesDuringTurn(t *testing.T) {
	need.Integration(t)
	testutil.Repeating(t)
	restart := func(s *Session, ctx context.Context) (Plan, error) { return s.PlanAction(ctx, RestartServers) }
	for name, plan := range map[string]planFunc{
		"restart":  restart,
		"in place": restart,
		"setting":  (*Session).Plan,
		"upgrade":  (*Session).PlanUpgrade,
	} {
		t.Run(name, func(t *testing.T) {
			sample.Omit(t)
			inv, _, _ := installLocal(t, 3)
			outages := 0
			for n, killed := 1, true; killed; n++ {
				options := func(o *Options) { o.Only, o.CloseConnections = []string{"zk1"}, name != "in place" }
				switch name {
				case "setting":
					inv.Hosts[0].Config = inventory.Config{{Key: "snapCount", Value: fmt.Sprint(5000 + n)}}
				case "upgrade":
					options = func(o *Options) { o.Only, o.CloseConnections, o.Binary = []string{"zk1"}, true, paddedBinary(t, n) }
				}
				var outage bool
				if killed, outage = killDuringTurn(t, inv, n, options, plan); outage {
					outages++
				}
			}
			if outages == 0 && name != "in place" {
				t.Error("no kill has caused an outage")
			}
		})
	}
}

// paddedBinary returns a program that differs from the real one only in n bytes at its end.
func paddedBinary(t *testing.T, n int) *Binary {
	file := filepath.Join(t.TempDir(), "zkctl")
	must(t, os.WriteFile(file, append(testutil.ReadFile(t, realBinary(t).Path), make([]byte, n)...), 0o755))
	b, err := OpenBinary(file)
	must(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// outageWarning matches the warning after the kill of zk3. It also names zk2 if that has lost its leader.
var outageWarning = regexp.MustCompile(`lost their quorum: (zk2 does not serve, )?zk3 does not answer`)

// killDuringTurn carries out a plan for zk1, and kills zk3 before the nth command on its host. It then starts zk3 again.
func killDuringTurn(t *testing.T, inv *inventory.Inventory, n int, options func(*Options), plan planFunc) (killed, outage bool) {
	var began, warned atomic.Bool
	var mu sync.Mutex
	var s *Session
	needed := false // the ensemble could not do without zk3 when that was killed
	kill := func() {
		mu.Lock()
		defer mu.Unlock()
		if n -= spec.Count(began.Load()); n != 0 || killed {
			return
		}
		victim := serverOf(t, inv, "zk3")
		p, err := s.hosts.ConnectedTo(victim).Driver(victim, false).Process(t.Context())
		if killed = true; err != nil || p.PID == 0 || syscall.Kill(p.PID, syscall.SIGKILL) != nil {
			t.Errorf("zk3 has the process %d: %v", p.PID, err)
		}
		wait.Until(t, "zk3 is gone", func() bool { return !listens(victim) })
		if needed = !listens(serverOf(t, inv, "zk1")); needed {
			wait.Until(t, "the warning", warned.Load)
		}
	}
	reporter := &events{hook: func(e Event) {
		began.CompareAndSwap(false, e.Phase == PhaseStart)
		warned.CompareAndSwap(false, e.Kind == Note && outageWarning.MatchString(e.What))
	}}
	s = session(t, inv, func(o *Options) {
		options(o)
		o.Reporter, o.Connect = reporter, func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
			h, err := Connector{}.Connect(ctx, v, name)
			if v.Name != "zk1" {
				return h, err
			}
			return hookedHost{h, kill}, err
		}
	})
	p, err := plan(s, t.Context())
	must(t, err)
	_, err = s.Apply(t.Context(), p)
	mu.Lock()
	defer mu.Unlock()
	began.Store(false)
	if outage = errors.Is(err, roll.ErrOutage); err != nil && !outage || needed && !outage || outage != warned.Load() {
		t.Fatalf("zk3 was needed: %v; there was a warning: %v; the error is %v", needed, warned.Load(), err)
	}
	wait.Until(t, "the service is back", func() bool { return s.prober.Status(t.Context(), serverOf(t, inv, "zk1")).State == fourletter.Serving })
	again := session(t, inv, nil)
	mustApply(t, again, mustPlanAction(t, again, StartServers))
	must(t, errOf(again.Verify(t.Context())))
	return killed, outage
}

func listens(v inventory.Server) bool {
	conn, err := net.DialTimeout("tcp", spec.LocalEndpoint(v), time.Second)
	return err == nil && conn.Close() == nil
}

// One server of three is down while a run waits for all.
func TestWaitForEndedProcess(t *testing.T) {
	sample.Omit(t)
	inv, _, _ := installLocal(t, 3)
	s := session(t, inv, only("zk2"))
	mustApply(t, s, mustPlanAction(t, s, StopServers))
	must(t, errOf(session(t, inv, only("zk1", "zk3")).Verify(t.Context())))
	for i := range 20 { // the limit ends at any point of a question
		e, err := session(t, inv, func(o *Options) { o.Timeout = time.Duration(100+i) * time.Millisecond }).Verify(t.Context())
		if err == nil || e.Verdict != fourletter.Degraded {
			t.Fatalf("after a timeout the ensemble is %v: %v", e.Verdict, err)
		}
	}
	_, err := session(t, inv, func(o *Options) { o.Timeout = time.Hour }).Verify(t.Context())
	if err == nil || !strings.Contains(err.Error(), "the process of zk2 has ended") {
		t.Errorf("got %v", err)
	}
	if p, ok := errors.AsType[*problem.Problem](err); !ok || !strings.HasSuffix(p.Do, "zkctl start --only zk2") {
		t.Errorf("no advice to start zk2: %#v", p)
	}
}
