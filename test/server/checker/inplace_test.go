package checker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

var restarts = flag.Int("checker.restarts", 6, "how often TestRestartsInPlace restarts a server")

// longTimeout is the session timeout of clients that must outlast a restart on a busy machine.
const longTimeout = 30 * time.Second

// A manner is a way in which a stream uses its connection.
type manner struct {
	name  string
	wrap  func(net.Conn) net.Conn
	round func(*stream) error
}

func manners() []manner {
	same := func(c net.Conn) net.Conn { return c }
	return []manner{
		{"pipeline", same, (*stream).round},
		{"half-sent frames", func(c net.Conn) net.Conn { return trickle{c, 7} }, (*stream).round},
		{"half-sent large frames", func(c net.Conn) net.Conn { return trickle{c, 9000} }, func(s *stream) error { return s.largeRound(1) }},
		{"slow reader", func(c net.Conn) net.Conn { return slowReader{c} }, func(s *stream) error { return s.largeRound(manyReads) }},
		{"one write at a time", same, (*stream).loneRound},
	}
}

// A trickle sends a few bytes at a time.
type trickle struct {
	net.Conn
	most int
}

func (c trickle) Write(b []byte) (n int, err error) {
	for m := 0; n < len(b) && err == nil; n += m {
		m, err = c.Conn.Write(b[n:min(n+1+rand.IntN(c.most), len(b))])
		<-time.After(3 * time.Millisecond)
	}
	return n, err
}

// A slowReader reads so slowly that its answers wait in the server.
type slowReader struct{ net.Conn }

func (c slowReader) Read(b []byte) (int, error) {
	<-time.After(2 * time.Millisecond)
	return c.Conn.Read(b[:min(len(b), 64<<10)])
}

// manyReads of a large value are more than a socket's buffers hold, but the server gets the requests with one read.
const manyReads = 80

// large returns a write of a large value, and reads of it.
func (s *stream) large(reads int) []request {
	value := bytes.Repeat(fmt.Appendf(nil, "%10d", s.xid), 10<<10)
	write := request{proto.OpSetData, proto.SetDataRequest{Path: s.own, Data: value, Version: -1}.Append(nil),
		func(d *jute.Decoder) error { return s.view.sawOwn(versionIn(d), 1) }}
	read := request{proto.OpGetData, proto.PathWatch{Path: s.own}.Append(nil), func(d *jute.Decoder) error {
		if !bytes.Equal(d.Buffer(), value) {
			return fmt.Errorf("%w: another value than the one that was written", errWrong)
		}
		return s.view.sawOwn(versionIn(d), 0)
	}}
	return append([]request{write}, slices.Repeat([]request{read}, reads)...)
}

func (s *stream) largeRound(reads int) error {
	return errors.Join(s.exchange(s.large(reads)...), s.round())
}

// stall leaves a server with answers that it cannot send, and with a part of a request. finish goes on from there.
func stall(t *testing.T, address string) (finish func() error) {
	var s *stream
	var reads []request
	var rest []byte
	ensemble.Eventually(t, "a stalled connection", func() bool {
		conn, err := net.DialTimeout("tcp", address, longTimeout)
		testutil.Must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		s = &stream{conn: conn, in: bufio.NewReader(conn), timeout: longTimeout}
		if err = s.open(); err == nil {
			reads = s.large(manyReads)
			err, reads = s.exchange(reads[0]), reads[1:]
		}
		if err == nil {
			out := s.frames(reads)
			cut := len(out) - 1 - rand.IntN(len(out)/manyReads-1)
			_, err = conn.Write(out[:cut])
			err, rest = errors.Join(err, s.expect(reads[:1])), out[cut:] // so the server has read them
		}
		if errors.Is(err, errWrong) {
			t.Fatal(err)
		}
		return err == nil // an election may have closed it
	})
	return func() error {
		defer func() { _ = s.conn.Close() }()
		_, err := s.conn.Write(rest)
		if err = cmp.Or(err, s.expect(reads[1:])); err != nil {
			return err
		}
		return s.round()
	}
}

// loneRound waits for each of its writes, so that a poller may take the connection.
func (s *stream) loneRound() (err error) {
	for i := 0; i < 50 && err == nil; i++ {
		err = s.exchange(request{proto.OpSetData, proto.SetDataRequest{Path: s.own, Version: -1}.Append(nil), func(d *jute.Decoder) error { return s.view.sawOwn(versionIn(d), 1) }})
	}
	return errors.Join(err, s.round())
}

// A steadyStream uses one server in one manner, and connects again if it must.
type steadyStream struct {
	manner
	sid          int
	rounds, lost atomic.Int64
}

func (ss *steadyStream) run(ctx context.Context, address string, l *log) {
	for ; ctx.Err() == nil; <-time.After(pace) {
		conn, err := net.DialTimeout("tcp", address, longTimeout)
		if err != nil {
			continue
		}
		s := &stream{conn: ss.wrap(conn), timeout: longTimeout}
		s.in = bufio.NewReaderSize(s.conn, 64<<10)
		opened := false
		for err = s.open(); err == nil && ctx.Err() == nil; err = ss.round(s) {
			ss.rounds.Add(1)
			opened = true
		}
		if errors.Is(err, errWrong) || errors.Is(err, os.ErrDeadlineExceeded) {
			l.fault("%s on server %d: %v", ss.name, ss.sid, err)
		}
		if err != nil && opened {
			ss.lost.Add(1)
		}
		_ = conn.Close()
	}
}

// A crowd has the clients of a test with restarts in place.
type crowd struct {
	t       *testing.T
	e       *ensemble.Ensemble
	streams []*steadyStream
	log     log
	end     func() // stops the clients, and judges what they saw
}

func newCrowd(t *testing.T, e *ensemble.Ensemble) *crowd {
	on, c, rec := processes{e}, &crowd{t: t, e: e}, &recorder{began: time.Now()}
	prepare(t, on, "/r", "/numbers", "/lock", "/guarded", sharedPath)
	ctx, stop := context.WithCancel(t.Context())
	clients, conns := work(ctx, t, on, random(t), rec, &c.log)
	for sid := 1; sid <= e.Len(); sid++ {
		for _, m := range manners() {
			ss := &steadyStream{manner: m, sid: sid}
			c.streams = append(c.streams, ss)
			clients.Go(func() { ss.run(ctx, e.Addr(sid), &c.log) })
		}
	}
	c.end = func() {
		rec.awaitOne(t)
		c.log.awaitEach(t)
		stop()
		clients.Wait()
		judge(t, rec.ops)
		judgeLog(t, on, &c.log, conns)
	}
	c.awaitRounds()
	return c
}

// awaitRounds waits until all servers serve, and each stream has checked another round.
func (c *crowd) awaitRounds() {
	c.t.Helper()
	c.e.WaitAll()
	for _, ss := range c.streams {
		defer func(before int64) {
			ensemble.Eventually(c.t, fmt.Sprintf("a round of %s on server %d", ss.name, ss.sid), func() bool { return ss.rounds.Load() > before })
		}(ss.rounds.Load())
	}
}

// descriptors returns what the descriptors of a process refer to.
func descriptors(t *testing.T, pid int) (all []string) {
	for _, fd := range testutil.Glob(t, fmt.Sprintf("/proc/%d/fd/*", pid), 1) {
		if target, err := os.Readlink(fd); err == nil {
			all = append(all, target)
		}
	}
	return all
}

func countPrefix(list []string, prefix string) int {
	return len(slices.DeleteFunc(slices.Clone(list), func(s string) bool { return !strings.HasPrefix(s, prefix) }))
}

// arrive opens one session after another until ctx ends. It counts those that were opened, and those that were not.
func arrive(ctx context.Context, address string, l *log, opened, failed *atomic.Int64) {
	for ; ctx.Err() == nil; <-time.After(pace) {
		conn, err := net.DialTimeout("tcp", address, longTimeout)
		if errors.Is(err, syscall.ECONNREFUSED) {
			l.fault("%s has refused a connection", address)
		}
		if err == nil {
			_ = conn.SetDeadline(time.Now().Add(longTimeout))
			_, err = rawconn.Handshake(conn, sessionTimeout, false)
			_ = conn.Close()
		}
		map[bool]*atomic.Int64{true: opened, false: failed}[err == nil].Add(1)
	}
}

func TestRestartsInPlace(t *testing.T) {
	for name, o := range map[string]ensemble.Options{
		"three servers":  {Servers: 3},
		"standalone":     {Servers: 1},
		"local sessions": {Servers: 3, Observers: 1, Config: map[string]string{"localSessionsEnabled": "true", "localSessionsUpgradingEnabled": "true"}},
	} {
		t.Run(name, func(t *testing.T) {
			testutil.Long(t, "restarts servers under load")
			o.Config = forLongSessions(o.Config)
			e := ensemble.Start(t, o)
			checkRestarts(t, e, map[bool]int{true: *restarts, false: max(*restarts/4, e.Len(), 3)}[name == "three servers"])
		})
	}
}

func forLongSessions(config map[string]string) map[string]string {
	config = ensemble.Steady(config)
	config["maxSessionTimeout"] = fmt.Sprint(2 * longTimeout.Milliseconds())
	return config
}

var passedOn = regexp.MustCompile(`unread=\d+ unsent=\d+`)

func checkRestarts(t *testing.T, e *ensemble.Ensemble, n int) {
	sockets := make(map[int]int)
	for sid := 1; sid <= e.Len(); sid++ {
		sockets[sid] = countPrefix(descriptors(t, e.PID(sid)), "socket:")
	}
	c := newCrowd(t, e)
	var opened, failed atomic.Int64
	lost := make(map[string]int64)
	for i := range n {
		sid := 1 + i%e.Len()
		ctx, stop := context.WithCancel(t.Context())
		var arriving sync.WaitGroup
		arriving.Go(func() { arrive(ctx, e.Addr(sid), &c.log, &opened, &failed) })
		pid, finish := e.PID(sid), stall(t, e.Addr(sid))
		testutil.Must(t, e.RestartInPlace(sid))
		switch err := finish(); {
		case errors.Is(err, errWrong) || errors.Is(err, os.ErrDeadlineExceeded):
			t.Errorf("the stalled connection to server %d: %v", sid, err)
		case err != nil:
			lost["stalled"]++
		default:
			passed := passedOn.FindAllString(e.Log(sid), -1)
			if len(passed) != 1+i/e.Len() || strings.Contains(passed[len(passed)-1], "=0") {
				t.Errorf("restart %d did not pass both kinds of bytes on: server %d logged %q", i+1, sid, passed)
			}
		}
		c.awaitRounds()
		stop()
		arriving.Wait()
		if e.PID(sid) != pid {
			t.Fatalf("server %d has another process", sid)
		}
	}
	for _, ss := range c.streams {
		lost[ss.name] += ss.lost.Load()
	}
	c.end()
	t.Logf("%d restarts; lost connections: %v; %d new sessions, and %d attempts without one", n, lost, opened.Load(), failed.Load())
	for name, times := range lost { // a machine that stalls for a second closes some
		if times > int64(n/3) {
			t.Errorf("%s: %d connections were lost in %d restarts", name, times, n)
		}
	}
	if failed.Load() > int64(n/3) {
		t.Errorf("%d new clients got no session in %d restarts", failed.Load(), n)
	}
	sameTrees(t, processes{e})
	for sid, before := range sockets {
		checkDescriptors(t, e, sid, before)
	}
}

// checkDescriptors checks that nothing is left of the restarts when the clients have gone. A server has one link more
// for each other one while it leads.
func checkDescriptors(t *testing.T, e *ensemble.Ensemble, sid, socketsBefore int) {
	t.Helper()
	const judges = 2 // connections of the checks
	ensemble.Eventually(t, fmt.Sprintf("server %d to close its sockets", sid), func() bool {
		return countPrefix(descriptors(t, e.PID(sid)), "socket:") <= socketsBefore+e.Len()+judges
	})
	all := descriptors(t, e.PID(sid))
	if countPrefix(all, "/memfd:") != 0 || countPrefix(all, filepath.Join(e.Dir(sid), "zkdata", "zookeeper_server.pid")) != 1 {
		t.Errorf("server %d has these descriptors: %q", sid, all)
	}
}

// A server is killed at each step of a restart in place, as a follower and as the leader.
func TestKilledInRestart(t *testing.T) {
	testutil.Long(t, "restarts servers under load")
	var step atomic.Pointer[string]
	step.Store(new(""))
	launch := func(config string) *exec.Cmd {
		cmd := ensemble.Zkctl(t)(config)
		cmd.Env = append(os.Environ(), tuning.KillVariable+"="+*step.Load())
		return cmd
	}
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Config: forLongSessions(nil), Launch: func(int) ensemble.Launcher { return launch }})
	c := newCrowd(t, e)
	const victim = 2
	e.Kill(victim)
	for i, name := range []string{"stop-accepting", "hand-over", "stop-reading", "leave", "pass-on", "close", "exec", "load", "resume"} {
		step.Store(&name)
		e.Restart(victim)
		c.awaitRounds()
		if i%2 == 1 {
			e.MoveLeader(victim)
		}
		if err := e.RestartInPlace(victim); err == nil || !strings.Contains(err.Error(), "ended") {
			t.Fatalf("killed at %s, the command says: %v", name, err)
		}
		ensemble.Eventually(t, "the process to end", func() bool { return e.PID(victim) == 0 })
	}
	step.Store(new(""))
	e.Restart(victim)
	c.awaitRounds()
	c.end()
	sameTrees(t, processes{e})
}
