package interop

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// Local sessions and read-only mode: raw clients get the same bytes from three
// zkctl servers and from three Apache servers.
func TestSessionKinds(t *testing.T) {
	for _, x := range []struct {
		name                     string
		local, upgrade, readOnly bool
		fixed                    int // which server is ours in the mixed ensemble of the integration tier
	}{
		{name: "local", local: true, fixed: 1},
		{name: "local and read-only", local: true, upgrade: true, readOnly: true, fixed: 3},
		{name: "read-only", readOnly: true, fixed: 1},
	} {
		t.Run(x.name, func(t *testing.T) {
			sample.Case(t, x.local && x.readOnly)
			servers := setup{byFlag: true, system: []string{fmt.Sprintf("readonlymode.enabled=%t", x.readOnly)}, config: settings{
				"maxSessionTimeout":             "60000", // sessions must outlast slow restarts of servers
				"localSessionsEnabled":          fmt.Sprint(x.local),
				"localSessionsUpgradingEnabled": fmt.Sprint(x.upgrade),
			}}
			c := comparison{play: func(t *testing.T, e *ensemble.Ensemble) string {
				s := &sessionScript{t: t, e: e}
				if x.local {
					s.local("a follower", s.e.Follower())
					s.local("the leader", s.e.WaitLeader())
				}
				if !x.local {
					s.moved("from the leader to a follower", s.e.WaitLeader(), s.e.Follower())
					s.moved("from a follower to the leader", s.e.Follower(), s.e.WaitLeader())
				}
				if x.readOnly {
					s.readOnly(x.local)
				}
				return strings.Join(s.lines, "\n")
			}}
			t.Run("zkctl", func(t *testing.T) { c.with(t, servers.start(t, ours, ours, ours)) })
			t.Run("apache", func(t *testing.T) { c.with(t, servers.start(t, apache, apache, apache)) })
			for _, line := range []kind{apache, apache39} { // 3.4 has no such sessions
				for _, our := range []int{3, 1} { // usually, the last one leads
					t.Run(fmt.Sprintf("with %s, server %d is ours", line, our), func(t *testing.T) {
						sample.Case(t, line == apache && our == x.fixed)
						of := []kind{line, line, line}
						of[our-1] = ours
						c.mixed(t, servers, of...)
					})
				}
			}
		})
	}
}

// A sessionScript sends requests to an ensemble and records the answers.
type sessionScript struct {
	t     *testing.T
	e     *ensemble.Ensemble
	lines []string
	xid   int32
	base  int64 // other zxids are recorded relative to this one
	paths int
}

func (s *sessionScript) note(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

// newHandshake returns the connect request of version 3.4 and later.
func newHandshake(session int64, password []byte, readOnly bool) []byte {
	return rawconn.Hello{Timeout: rawTimeout, Session: session, Password: password, ReadOnly: readOnly}.Bytes()
}

// handshake sends a handshake and records the answer. It returns nil if there
// is no session.
func (s *sessionScript) handshake(what string, sid int, frame []byte) *raw {
	s.t.Helper()
	r := dialRaw(s.t, s.e.Addr(sid))
	r.write(frame)
	got, err := r.read()
	if err != nil {
		s.note("%s: closed", what)
		return nil
	}
	d := jute.NewDecoder(got)
	if len(got) == proto.ReplyHeaderSize {
		s.note("%s: header %d %s %d", what, d.Int(), s.relative(d.Long()), d.Int())
		_ = r.conn.Close()
		return nil
	}
	_ = d.Int()
	r.timeout, r.session, r.password = d.Int(), d.Long(), d.Buffer()
	s.note("%s: timeout %d, a session %v, password %v, then % x", what, r.timeout, r.session != 0, len(r.password), d.Rest())
	if r.session == 0 {
		r.wantClosed("after a refusal")
		return nil
	}
	return r
}

func (s *sessionScript) relative(zxid int64) string {
	if s.base == 0 {
		return "some zxid"
	}
	return fmt.Sprintf("zxid+%d", zxid-s.base)
}

// ask sends a request and records the answer.
func (s *sessionScript) ask(r *raw, op proto.Op, body []byte) answer {
	s.t.Helper()
	s.xid++
	r.send(s.xid, op, body)
	a := r.receive()
	s.noteAnswer(op, a)
	if a.Xid != s.xid {
		s.t.Errorf("%v: answer to %d, want %d", op, a.Xid, s.xid)
	}
	return a
}

func (s *sessionScript) noteAnswer(op proto.Op, a answer) {
	text := ""
	if op == proto.OpMulti {
		text = fmt.Sprintf(" % x", a.body)
	}
	s.note("%v: %d, %s, %d bytes%s", op, a.Err, s.relative(a.Zxid), len(a.body), text)
}

// moved sends requests through one server for sessions that have moved to
// another server. None takes effect. Apache answers some of them, while zkctl
// closes the former connection at once.
func (s *sessionScript) moved(what string, from, to int) {
	s.note("-- moved %s", what)
	first := s.handshake("new", from, newHandshake(0, make([]byte, 16), false))
	s.ask(first, proto.OpCreate, createBody(s.next(), nil, 0))
	closes := strings.Contains(s.word(from, fourletter.Srvr), "zkctl")
	closes = closes && (from == s.e.WaitLeader() || strings.Contains(s.word(to, fourletter.Srvr), "zkctl"))
	for _, request := range []struct {
		op   proto.Op
		body []byte
	}{
		{proto.OpExists, pathWatch("/", false)},
		{proto.OpPing, nil},
		{proto.OpSync, jute.AppendString(nil, "/")},
		{proto.OpCreate, createBody("/moved", nil, 0)},
		{proto.OpCreate, createBody("/moved", nil, ephemeralFlag)},
		{proto.OpCreate, createBody("moved", nil, 0)},
		{proto.OpCreate, createBody("moved", nil, 77)},
		{proto.OpCreateTTL, jute.AppendLong(createBody("/moved", nil, 5), 1000)},
		{proto.OpCreateTTL, jute.AppendLong(createBody("/moved", nil, 0), 1000)},
		{proto.OpDelete, jute.AppendInt(jute.AppendString(nil, "moved"), -1)},
		{proto.OpSetData, setBody("moved", nil)},
		{proto.OpMulti, multiOf(nil, 0)},
		{proto.OpMulti, multiOf([]string{"/moved"}, 0)},
		{proto.OpMulti, []byte{1}},
	} {
		r := s.handshake("new", from, newHandshake(0, make([]byte, 16), false))
		again := s.handshake("moves", to, newHandshake(r.session, r.password, false))
		if closes {
			r.wantClosed("after the session has moved")
		} else {
			r.send(1, request.op, request.body)
			_, _ = r.read() // an answer, or the end of the connection
		}
		again.write(jute.AppendInt(jute.AppendInt(nil, 1<<20), int32(proto.OpCloseSession)))
		if a := again.receive(); a.Err != proto.OK {
			s.t.Errorf("closeSession: %v", a.Err)
		}
		again.wantClosed("after closeSession")
	}
	last := s.handshake("new", to, newHandshake(0, make([]byte, 16), false))
	if a := s.ask(last, proto.OpExists, pathWatch("/moved", false)); a.Err != proto.ErrNoNode {
		s.t.Errorf("a write of a former connection was executed: %v", a.Err)
	}
}

// next returns a new path. All these paths have the same length.
func (s *sessionScript) next() string {
	s.paths++
	return fmt.Sprintf("/p%03d", s.paths)
}

func multiOf(paths []string, flags int32) []byte {
	var b []byte
	for _, path := range paths {
		b = append(multiHeader(b, int32(proto.OpCreate), false), createBody(path, nil, flags)...)
	}
	return multiHeader(b, -1, true)
}

// local tests the local sessions of one server.
func (s *sessionScript) local(what string, sid int) {
	s.note("-- %s", what)
	other := sid%3 + 1
	r := s.handshake("new", sid, newHandshake(0, make([]byte, 16), false))
	s.base = s.ask(r, proto.OpCreate, createBody(s.next(), nil, 0)).Zxid
	s.handshake("again, here", sid, newHandshake(r.session, r.password, false))
	r.wantClosed("taken over")
	s.handshake("again, elsewhere", other, newHandshake(r.session, r.password, false))
	s.handshake("wrong password", sid, newHandshake(r.session, make([]byte, 16), false))
	again := s.handshake("again, here", sid, newHandshake(r.session, r.password, false))
	s.ask(again, proto.OpSync, jute.AppendString(nil, "/"))
	s.ask(again, proto.OpMulti, multiOf([]string{s.next()}, 0))
	s.ask(again, proto.OpCreateContainer, createBody(s.next(), nil, ephemeralFlag))
	s.ask(again, proto.OpCreateTTL, jute.AppendLong(createBody(s.next(), nil, ephemeralFlag), -1))
	s.ask(again, proto.OpCreate, createBody(s.next(), nil, 77))
	s.ask(again, proto.OpCloseSession, nil)
	again.wantClosed("after closeSession")
	s.handshake("after its end", sid, newHandshake(r.session, r.password, false))

	s.ephemeral(sid, other, func(r *raw) { s.ask(r, proto.OpCreate, createBody(s.next(), nil, ephemeralFlag)) })
	s.ephemeral(sid, other, func(r *raw) { s.ask(r, proto.OpCreate2, createBody(s.next(), nil, 3)) })
	s.ephemeral(sid, other, func(r *raw) { s.ask(r, proto.OpMulti, multiOf([]string{s.next()}, ephemeralFlag)) })
}

// ephemeral creates an ephemeral znode in a local session.
func (s *sessionScript) ephemeral(sid, other int, request func(*raw)) {
	r := s.handshake("new", sid, newHandshake(0, make([]byte, 16), false))
	s.base = s.ask(r, proto.OpCreate, createBody(s.next(), nil, 0)).Zxid
	request(r)
	request(r)
	s.ask(r, proto.OpExists, pathWatch("/zookeeper", false))
	if r = s.handshake("then elsewhere", other, newHandshake(r.session, r.password, false)); r != nil {
		s.base = 0 // with zkctl, the handshake has used a zxid
		s.base = s.ask(r, proto.OpSetData, setBody("/zookeeper", nil)).Zxid
		s.ask(r, proto.OpCloseSession, nil)
	}
}

func (s *sessionScript) word(sid int, word string) string {
	s.t.Helper()
	answer, err := fourletter.Client{}.Ask(context.Background(), s.e.Addr(sid), word)
	if err != nil {
		return ""
	}
	return string(answer)
}

// wordLines records the lines of a word's answer that start with one of these
// prefixes.
func (s *sessionScript) wordLines(sid int, word string, begin ...string) {
	for line := range strings.Lines(s.word(sid, word)) {
		if slices.ContainsFunc(begin, func(b string) bool { return strings.HasPrefix(line, b) }) {
			s.note("%s: %s", word, strings.TrimSpace(line))
		}
	}
}

// readOnly stops two of three servers and starts them again.
func (s *sessionScript) readOnly(local bool) {
	s.note("-- without a quorum")
	sid := s.e.Follower()
	writer := s.handshake("new", sid, newHandshake(0, make([]byte, 16), true))
	s.ask(writer, proto.OpCreate, createBody("/ro", []byte("x"), 0))
	s.base = s.ask(writer, proto.OpCreate, createBody("/e", nil, ephemeralFlag)).Zxid
	for other := 1; other <= 3; other++ {
		if other != sid {
			s.e.Kill(other)
		}
	}
	writer.wantClosed("without a quorum")
	ensemble.Eventually(s.t, "read-only mode", func() bool { return s.word(sid, fourletter.Isro) == fourletter.ReadOnly })
	s.wordLines(sid, fourletter.Srvr, "READ-ONLY", "Mode", "Node count")
	s.wordLines(sid, fourletter.Stat, "READ-ONLY", "Mode")
	s.wordLines(sid, fourletter.Mntr, "zk_server_state")

	s.handshake("an old client", sid, rawconn.Hello{Timeout: 10 * time.Second, Old: true}.Bytes())
	s.handshake("a client that writes", sid, newHandshake(0, make([]byte, 16), false))
	s.handshake("a global session", sid, newHandshake(writer.session, writer.password, true))
	s.handshake("a global session, wrong password", sid, newHandshake(writer.session, make([]byte, 16), true))
	s.handshake("ahead", sid, rawconn.Hello{Zxid: s.base + 1, Timeout: 10 * time.Second, ReadOnly: true}.Bytes())
	s.handshake("an unknown session, wrong password", sid, newHandshake(77, make([]byte, 16), true))
	s.handshake("an unknown session", sid, newHandshake(77, password(77), true))
	r := s.handshake("new", sid, newHandshake(0, make([]byte, 16), true))
	if (r != nil) != local {
		s.t.Errorf("a new session %v, local sessions %v", r != nil, local)
	}
	if r != nil {
		s.readOnlyRequests(r)
		r = s.handshake("again", sid, newHandshake(r.session, r.password, true))
		s.ask(r, proto.OpCloseSession, nil)
		r.wantClosed("after closeSession")
		s.handshake("after its end", sid, newHandshake(r.session, r.password, true))
		r = s.handshake("new", sid, newHandshake(0, make([]byte, 16), true))
	}
	s.e.RestartAll()
	if r != nil {
		r.wantClosed("with a quorum")
	}
	s.note("isro: %s", s.word(sid, fourletter.Isro))
	s.wordLines(sid, fourletter.Srvr, "READ-ONLY")
	again := s.handshake("the writer's session", sid, newHandshake(writer.session, writer.password, true))
	s.xid++
	again.call(s.xid, proto.OpGetData, pathWatch("/e", false))
	s.xid++
	again.call(s.xid, proto.OpSetData, setBody("/e", []byte("y")))
}

func password(id int64) []byte {
	p := session.Password(id)
	return p[:]
}

// readOnlyRequests sends one request of each kind.
func (s *sessionScript) readOnlyRequests(r *raw) {
	for _, op := range []proto.Op{proto.OpExists, proto.OpGetData, proto.OpGetChildren, proto.OpGetChildren2} {
		s.ask(r, op, pathWatch("/ro", true))
	}
	s.ask(r, proto.OpExists, pathWatch("/none", true))
	s.ask(r, proto.OpGetACL, jute.AppendString(nil, "/ro"))
	s.ask(r, proto.OpGetEphemerals, jute.AppendString(nil, "/"))
	s.ask(r, proto.OpGetAllChildrenNumber, jute.AppendString(nil, "/ro"))
	s.ask(r, proto.OpWhoAmI, nil)
	for _, op := range []proto.Op{
		proto.OpCreate, proto.OpCreate2, proto.OpCreateContainer, proto.OpCreateTTL, proto.OpDelete,
		proto.OpSetData, proto.OpSetACL, proto.OpMulti, proto.OpReconfig, proto.OpSync,
	} {
		s.ask(r, op, createBody("/new", nil, 0))
	}
	r.send(proto.XidPing, proto.OpPing, nil)
	if a := r.receive(); a.Xid != proto.XidPing || a.Err != proto.OK {
		s.t.Errorf("ping: %+v", a)
	}
}
