package operations

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	patience  = 2 * time.Minute    // for anything that should happen soon, on a busy machine
	next      = "/root/zkctl-next" // another program, for upgrades
	inventory = "/root/hosts.yaml"
)

var (
	must       = harness.Must
	execIn     = harness.Exec
	eventually = harness.Within(patience)
)

// world is a testbed whose last host is the operator's machine.
type world struct {
	tb       *testbed.Testbed
	operator *testbed.Host
	program  string // zkctl on the operator's machine
	login    string // of the clients, as USER:PASSWORD; "" for none
	steady   bool   // no fault hits a server, and a stall of a busy machine must not count as an election
	log      *harness.Transcript
	site     apachebed.Site // of the servers of Apache ZooKeeper, if there are any
}

// newWorld boots hosts for servers and the operator's machine.
func newWorld(t *testing.T, servers int) *world {
	t.Helper()
	tb := harness.Boot(t, testbed.Options{Hosts: servers + 1, Flavour: testbed.Flavour(*boots), BootTimeout: patience})
	w := &world{tb: tb, program: "/root/zkctl", log: &harness.Transcript{}}
	w.operator = harness.Operator(t, tb, ensemble.Binary(t), w.program)
	// Any change of the file makes it another program for an upgrade.
	execIn(t, w.operator, "cp $1 $2 && echo next >>$2", w.program, next)
	return w
}

func (w *world) servers() []*testbed.Host { return w.tb.Hosts()[:len(w.tb.Hosts())-1] }

// A run is a zkctl that runs on the operator's machine.
type run struct {
	words string
	cmd   *exec.Cmd
	began time.Time
	ended chan struct{}

	mu    sync.Mutex
	out   strings.Builder
	steps map[string]int // reported steps of each phase
	more  chan struct{}  // receives when steps grows
}

// start starts zkctl on the operator's machine.
func (w *world) start(t *testing.T, args ...string) *run {
	t.Helper()
	r := &run{words: "zkctl " + strings.Join(args, " "), began: time.Now(), ended: make(chan struct{}), steps: make(map[string]int), more: make(chan struct{}, 1)}
	r.cmd = w.tb.SSH(t.Context(), "root", w.operator, "exec "+w.program+" "+strings.Join(args, " ")+" 2>&1")
	out, err := r.cmd.StdoutPipe()
	must(t, err)
	must(t, r.cmd.Start())
	go func() {
		defer close(r.ended)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			r.line(lines.Text())
		}
		_ = r.cmd.Wait() // the exit status is in ProcessState
	}()
	return r
}

// line records a line of the output, and counts those that report a step.
func (r *run) line(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(&r.out, "  %6.2f %s\n", time.Since(r.began).Seconds(), text)
	if phase, _, _ := strings.Cut(text, " "); phase != "" && !strings.HasSuffix(text, "...") {
		r.steps[phase]++
		select {
		case r.more <- struct{}{}:
		default:
		}
	}
}

// reach waits until the run has reported n steps of some phases. It returns
// false if the run ends before that.
func (r *run) reach(phases string, n int) bool {
	for {
		have := 0
		r.mu.Lock()
		for _, phase := range strings.Fields(phases) {
			have += r.steps[phase]
		}
		r.mu.Unlock()
		select {
		case <-r.ended:
			return false
		default:
		}
		if have >= n {
			return true
		}
		select {
		case <-r.more:
		case <-r.ended:
			return false
		}
	}
}

func (r *run) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.String()
}

// wait waits for the end of the run and returns its exit status, or -1 if ssh
// was killed.
func (w *world) wait(t *testing.T, r *run) int {
	t.Helper()
	select {
	case <-r.ended:
	case <-time.After(3 * time.Minute):
		_ = r.cmd.Process.Kill()
		<-r.ended
		t.Errorf("%s did not end:\n%s", r.words, r.text())
	}
	code := r.cmd.ProcessState.ExitCode()
	w.log.Printf("%s: exit status %d after %v\n%s", r.words, code, time.Since(r.began).Round(time.Millisecond), r.text())
	return code
}

// zkctl runs zkctl to its end and returns its exit status and output.
func (w *world) zkctl(t *testing.T, args ...string) (int, string) {
	t.Helper()
	r := w.start(t, args...)
	return w.wait(t, r), r.text()
}

// ok runs zkctl, which must succeed.
func (w *world) ok(t *testing.T, args ...string) string {
	t.Helper()
	code, out := w.zkctl(t, args...)
	if code != 0 {
		t.Fatalf("zkctl %s: exit status %d\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

// report holds the fields of `zkctl status -o json` that the tests use.
type report struct {
	Verdict string
	Reasons []string
	Leader  *string
	Servers []serverReport
}

type serverReport struct {
	Name, Address, State string
	Version              *string
	Zxid                 *string
}

func (w *world) status(t *testing.T) (out report) {
	t.Helper()
	cmd := w.tb.SSH(t.Context(), "root", w.operator, w.program, "status", "-i", inventory, "-o", "json")
	text, err := cmd.Output()
	if json.Unmarshal(text, &out) != nil {
		t.Fatalf("zkctl status: %v\n%s", err, text)
	}
	return out
}

// healthy waits until the ensemble is healthy.
func (w *world) healthy(t *testing.T) (out report) {
	t.Helper()
	eventually(t, "a healthy ensemble", func() error {
		if out = w.status(t); out.Verdict != "healthy" {
			return fmt.Errorf("%s: %s", out.Verdict, strings.Join(out.Reasons, "; "))
		}
		return nil
	})
	return out
}

// roles returns the names of the leader and of another server. A server that is
// alone has no leader.
func (r report) roles() (leader, follower string) {
	if r.Leader != nil {
		leader = *r.Leader
	}
	for _, s := range r.Servers {
		if s.Name != leader {
			follower = s.Name
		}
	}
	return leader, follower
}

// serves reports whether a server serves.
func (r report) serves(name string) bool {
	return slices.ContainsFunc(r.Servers, func(s serverReport) bool { return s.Name == name && s.State == "serving" })
}

// epoch returns the number of the ensemble's last election.
func (r report) epoch(t *testing.T) (highest int64) {
	t.Helper()
	for _, s := range r.Servers {
		if s.Zxid != nil {
			zxid, err := strconv.ParseInt(*s.Zxid, 0, 64)
			must(t, err)
			highest = max(highest, zxid>>32)
		}
	}
	return highest
}

// host returns the host with a name.
func (w *world) host(t *testing.T, name string) *testbed.Host {
	t.Helper()
	at := slices.IndexFunc(w.servers(), func(h *testbed.Host) bool { return h.Name == name })
	if at < 0 {
		t.Fatalf("no host %q", name)
	}
	return w.servers()[at]
}

// wipe removes everything that zkctl installs from hosts, without using zkctl.
func (w *world) wipe(t *testing.T, hosts []*testbed.Host) {
	t.Helper()
	const script = `! command -v systemctl >/dev/null || systemctl stop 'zkctl-*'
while p=$(for d in /proc/[0-9]*; do case $(readlink $d/exe) in /usr/local/bin/zkctl*) echo ${d#/proc/} ;; esac; done); [ -n "$p" ]; do kill -9 $p 2>/dev/null; done
rm -rf /etc/zkctl /var/lib/zkctl /srv/zk /var/log/zkctl /etc/profile.d/zkctl.sh /usr/local/bin/zkctl* /etc/cron.d/zkctl-* /etc/init.d/zkctl-* /etc/rc?.d/*zkctl-* /etc/systemd/system/zkctl-* /etc/systemd/system/*.wants/zkctl-*
! command -v systemctl >/dev/null || { systemctl daemon-reload && systemctl reset-failed; }`
	harness.ExecAll(t, hosts, script)
}

// report ends all faults. If the test has failed, it prints what zkctl said and
// the logs of the hosts.
func (w *world) report(t *testing.T) {
	t.Helper()
	text := w.log.Take()
	harness.Repair(t, w.tb)
	if t.Failed() || *chatty {
		t.Log(text + w.hostLogs())
	}
}

// hostLogs returns the processes and the last lines of the logs of the hosts.
func (w *world) hostLogs() string {
	const script = `ps -eo pid,etime,args | grep '[z]kctl'; ls -l /etc/zkctl /var/lib/zkctl/*; cat /etc/zkctl/zoo.cfg
for f in /var/log/zkctl/*; do echo "== $f"; tail -n 60 "$f"; done
! command -v journalctl >/dev/null || journalctl -u 'zkctl-*' -n 60 --no-pager; :`
	return harness.Logs(w.servers(), script)
}
