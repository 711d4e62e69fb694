package ensemble

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// TickTime is the tickTime of every server unless Options.Config sets another.
// It is short, so that sessions expire and leaders are replaced soon.
const TickTime = 200 * time.Millisecond

// Patience is how long a Wait function waits before it fails the test. It is
// not a statement about how fast a server should be.
const Patience = 60 * time.Second

// poll is the shortest interval between two checks of a condition.
const poll = 20 * time.Millisecond

// A Launcher returns the command that runs a server with a zoo.cfg in the
// foreground.
type Launcher func(config string) *exec.Cmd

// Options describes the ensemble to start.
type Options struct {
	// Servers is the number of participants. With the observers there can be 1
	// to 9 servers; 0 means 1. One participant without observers runs
	// standalone.
	Servers int
	// Observers is the number of servers without a vote.
	Observers int
	// Config is added to every server's zoo.cfg and overrides the settings of
	// this package.
	Config map[string]string
	// Launch returns the Launcher of the server with a sid. If Launch or the
	// Launcher is nil, the server under test is started.
	Launch func(sid int) Launcher
	// Idle starts no server; use Restart.
	Idle bool
	// Patience is how long a relay holds a connection to a quorum port on which
	// nobody listens yet; 0 means not at all. Without relays, such a connection
	// is refused, and Apache's servers try again. If it is accepted and then
	// closed, they give up, and their leader waits for them for initLimit.
	Patience time.Duration
	// Direct lets servers connect to each other without relays, and lists them
	// with their client addresses, as changes of the membership need.
	// Connections cannot be cut then.
	Direct bool
	// Joiners is the number of additional servers that no other server lists;
	// it needs Direct. They list themselves as observers, and Restart starts
	// them.
	Joiners int
}

// Steady returns config with settings under which a server that stalls on a busy machine keeps its role.
// It is for tests in which no server falls silent on purpose.
func Steady(config map[string]string) map[string]string {
	keys := map[string]string{"syncLimit": "50", "fastFailover": "false"}
	maps.Copy(keys, config)
	return keys
}

// An Ensemble is a set of servers that run on this machine. Its methods are
// safe for concurrent use, but those that start, stop or signal a server must
// not be called concurrently for the same one. Methods end the test when they
// fail, so they must be called from the test's goroutine unless documented
// otherwise.
type Ensemble struct {
	t       testing.TB
	servers []*server // index is sid-1
	voters  int
	net     *network
	subnet  subnet
}

// Start starts servers and waits until all of them serve. They are stopped when
// the test ends.
func Start(t testing.TB, o Options) *Ensemble {
	t.Helper()
	o.Servers = max(o.Servers, 1)
	listed := o.Servers + o.Observers
	n := listed + o.Joiners
	if n > 9 {
		t.Fatalf("an ensemble of %d servers: at most 9", n)
	}
	nw, s := claimNetwork(t, n, o.Patience)
	e := &Ensemble{t: t, net: nw, subnet: s, voters: o.Servers}
	for sid := 1; sid <= n; sid++ {
		srv, err := newServer(t, o, s, sid)
		testutil.Must(t, err)
		e.servers = append(e.servers, srv)
	}
	t.Cleanup(e.end)
	if o.Idle {
		return e
	}
	for _, srv := range e.servers[:listed] {
		testutil.Must(t, srv.start())
	}
	e.WaitAll()
	return e
}

func claimNetwork(t testing.TB, servers int, patience time.Duration) (*network, subnet) {
	t.Helper()
	s := claimSubnet(t)
	nw, err := newNetwork(s, servers, patience)
	testutil.Must(t, err)
	t.Cleanup(nw.close)
	return nw, s
}

func newServer(t testing.TB, o Options, s subnet, sid int) (*server, error) {
	t.Helper()
	srv := &server{sid: sid, address: fmt.Sprintf("%s:%d", s.host(sid, sid), clientPort), dir: t.TempDir()}
	if o.Launch != nil {
		srv.launch = o.Launch(sid)
	}
	if srv.launch == nil {
		srv.launch = Zkctl(t)
	}
	data := filepath.Join(srv.dir, "zkdata")
	for _, dir := range []string{data, filepath.Join(srv.dir, "zkdatalog")} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(data, "myid"), fmt.Appendln(nil, sid), 0o644); err != nil {
		return nil, err
	}
	return srv, os.WriteFile(srv.config(), zooCfg(o, s, srv), 0o644)
}

// zooCfg returns a server's configuration, in which all other servers have the
// addresses of relays.
func zooCfg(o Options, s subnet, srv *server) []byte {
	keys := map[string]string{
		"dataDir": filepath.Join(srv.dir, "zkdata"), "dataLogDir": filepath.Join(srv.dir, "zkdatalog"),
		"clientPort": fmt.Sprint(clientPort), "clientPortAddress": s.host(srv.sid, srv.sid),
		"tickTime": fmt.Sprint(TickTime.Milliseconds()), "initLimit": "50", "syncLimit": "10",
		"maxClientCnxns": "0", "4lw.commands.whitelist": "*", "admin.enableServer": "false", "preAllocSize": "1024",
	}
	n := o.Servers + o.Observers
	if n > 1 || o.Direct {
		for to := 1; to <= n; to++ {
			keys[fmt.Sprintf("server.%d", to)] = o.member(s, srv.sid, to)
		}
	}
	if o.Direct {
		delete(keys, "clientPort")
		delete(keys, "clientPortAddress")
		keys[fmt.Sprintf("server.%d", srv.sid)] = o.member(s, srv.sid, srv.sid)
	}
	if srv.sid > o.Servers {
		keys["peerType"] = "observer"
	}
	if o.Config["tickTime"] == "" {
		keys["maxSessionTimeout"] = "10000" // with 20 short ticks, clients leave a server that stalls for 3 seconds
	}
	maps.Copy(keys, o.Config)
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		fmt.Fprintf(&b, "%s=%s\n", key, keys[key])
	}
	return []byte(b.String())
}

// member returns the entry for server to in the configuration of server from.
func (o Options) member(s subnet, from, to int) string {
	role, suffix := "participant", ""
	if to > o.Servers {
		role, suffix = "observer", ":observer"
	}
	if o.Direct {
		return memberText(s, to, role)
	}
	return fmt.Sprintf("%s:%d:%d%s", s.host(from, to), quorumPort, electionPort, suffix)
}

// memberText returns a server's entry without a relay and with its client
// address.
func memberText(s subnet, sid int, role string) string {
	host := s.host(sid, sid)
	return fmt.Sprintf("%s:%d:%d:%s;%s:%d", host, quorumPort, electionPort, role, host, clientPort)
}

// Member returns a server's entry for a reconfiguration, server.N=..., with
// Direct.
func (e *Ensemble) Member(sid int, role string) string {
	return fmt.Sprintf("server.%d=%s", sid, memberText(e.subnet, sid, role))
}

// end ends all processes, and prints their logs if the test has failed.
func (e *Ensemble) end() {
	e.Heal()
	for _, s := range e.servers {
		if err := s.died(); err != nil && s.exited != nil {
			e.t.Error(err)
		}
	}
	for _, s := range e.servers {
		if err := s.kill(); err != nil {
			e.t.Error(err)
		}
	}
	if !e.t.Failed() {
		return
	}
	const lines = 60
	for _, s := range e.servers {
		e.t.Logf("server %d (%s), end of its log:\n%s", s.sid, s.address, s.logTail(lines))
	}
}

// Len returns the number of servers, including observers.
func (e *Ensemble) Len() int { return len(e.servers) }

// Voters returns the number of participants.
func (e *Ensemble) Voters() int { return e.voters }

// Addr returns a server's client address, host:port.
func (e *Ensemble) Addr(sid int) string { return e.servers[sid-1].address }

// Addrs returns the client addresses of all servers, ordered by sid.
func (e *Ensemble) Addrs() []string {
	all := make([]string, 0, len(e.servers))
	for _, s := range e.servers {
		all = append(all, s.address)
	}
	return all
}

// ConnectString returns the connect string for clients: all addresses, joined
// by commas.
func (e *Ensemble) ConnectString() string { return strings.Join(e.Addrs(), ",") }

// PID returns the process ID of a server, or 0 if it does not run.
func (e *Ensemble) PID(sid int) int { return e.servers[sid-1].pid() }

// Dir returns a server's directory, which holds zoo.cfg, zkdata, zkdatalog and
// server.log.
func (e *Ensemble) Dir(sid int) string { return e.servers[sid-1].dir }

// Log returns everything that a server has logged so far.
func (e *Ensemble) Log(sid int) string {
	e.t.Helper()
	return string(testutil.ReadFile(e.t, e.servers[sid-1].logFile()))
}

// Status returns the status that a server reports.
func (e *Ensemble) Status(sid int) fourletter.Status { return e.servers[sid-1].status() }

// Leader returns the sid of the server that leads or runs standalone, or 0 if
// there is none. There can be two leaders while an old one has not noticed that
// it is cut off; Leader then returns the one with the newer epoch. It may be
// called from any goroutine.
func (e *Ensemble) Leader() int {
	var leader int
	var newest fourletter.Zxid
	for _, s := range e.servers {
		st := s.role()
		if st.State != fourletter.Serving || st.Role != fourletter.ModeLeader && st.Role != fourletter.ModeStandalone {
			continue
		}
		if leader == 0 || st.Zxid > newest {
			leader, newest = s.sid, st.Zxid
		}
	}
	return leader
}

// WaitLeader waits for a leader other than those in not, and returns its sid.
func (e *Ensemble) WaitLeader(not ...int) int {
	e.t.Helper()
	var leader int
	Eventually(e.t, "a leader", func() bool {
		leader = e.Leader()
		return leader != 0 && !slices.Contains(not, leader)
	})
	return leader
}

// WaitServing waits until a server serves clients.
func (e *Ensemble) WaitServing(sid int) {
	e.t.Helper()
	Eventually(e.t, fmt.Sprintf("server %d to serve", sid), func() bool {
		return e.servers[sid-1].role().State == fourletter.Serving
	})
}

// WaitAll waits until there is a leader and every server that runs and is not
// paused serves clients.
func (e *Ensemble) WaitAll() {
	e.t.Helper()
	e.WaitLeader()
	for _, s := range e.servers {
		if s.responsive() {
			e.WaitServing(s.sid)
		}
	}
}

// Eventually waits until the condition holds, for at most [Patience].
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	// Checks must not starve a server that starts.
	next := func(_, waited time.Duration) time.Duration { return min(poll+waited/10, 5*poll) }
	testutil.Waiter{Limit: Patience, Pause: poll, Next: next}.Until(t, what, condition)
}

// Follower waits for a follower, and returns the lowest sid of one.
func (e *Ensemble) Follower() int {
	e.t.Helper()
	var sid int
	Eventually(e.t, "a follower", func() bool {
		sid = 1 + slices.IndexFunc(e.servers[:e.voters], func(s *server) bool { return s.role().Role == fourletter.ModeFollower })
		return sid != 0
	})
	return sid
}

// check ends the test if err is not nil.
func (e *Ensemble) check(err error) {
	e.t.Helper()
	testutil.Must(e.t, err)
}

// Kill ends a server with SIGKILL and returns when its process has ended. It
// does nothing if the server does not run.
func (e *Ensemble) Kill(sid int) {
	e.t.Helper()
	e.check(e.servers[sid-1].kill())
}

// KillAll ends all servers with SIGKILL, as close to simultaneously as
// possible.
func (e *Ensemble) KillAll() {
	e.t.Helper()
	for _, s := range e.servers {
		_, err := s.signal(syscall.SIGKILL)
		e.check(err)
	}
	for _, s := range e.servers {
		e.check(s.kill())
	}
}

// Stop ends a server with SIGTERM and returns when its process has ended.
func (e *Ensemble) Stop(sid int) {
	e.t.Helper()
	e.check(e.servers[sid-1].stop())
}

// Restart starts a server that does not run. It does not wait until the server
// serves.
func (e *Ensemble) Restart(sid int) {
	e.t.Helper()
	e.check(e.servers[sid-1].start())
}

// RestartAll starts the servers that do not run, and waits until all serve.
func (e *Ensemble) RestartAll() {
	e.t.Helper()
	for _, s := range e.servers {
		s.mu.Lock()
		runs := s.cmd != nil
		s.mu.Unlock()
		if !runs {
			e.Restart(s.sid)
		}
	}
	e.WaitAll()
}

// Pause suspends a server's process until Resume is called.
func (e *Ensemble) Pause(sid int) {
	e.t.Helper()
	_, err := e.servers[sid-1].signal(syscall.SIGSTOP)
	e.check(err)
}

// Resume continues a paused server.
func (e *Ensemble) Resume(sid int) {
	e.t.Helper()
	_, err := e.servers[sid-1].signal(syscall.SIGCONT)
	e.check(err)
}

// byZxid orders statuses by zxid, the newest last.
func byZxid(a, b fourletter.Status) int { return cmp.Compare(a.Zxid, b.Zxid) }

// WaitLevel waits until all running servers have applied the same transactions.
// Call it only while there are no writes.
func (e *Ensemble) WaitLevel() {
	e.t.Helper()
	var all []fourletter.Status
	level := false
	defer func() {
		if !level {
			e.t.Logf("the servers at last: %+v", all)
		}
	}()
	Eventually(e.t, "all servers to have the same last zxid", func() bool {
		all = nil
		for _, s := range e.servers {
			if s.responsive() {
				all = append(all, s.status())
			}
		}
		ok := !slices.ContainsFunc(all, func(s fourletter.Status) bool { return s.State != fourletter.Serving })
		level = ok && len(all) > 0 && slices.MinFunc(all, byZxid).Zxid == slices.MaxFunc(all, byZxid).Zxid
		return level
	})
}
