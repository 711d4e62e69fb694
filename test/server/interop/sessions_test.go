package interop

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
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
				return s.String()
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
	transcript
	t     *testing.T
	e     *ensemble.Ensemble
	base  int64 // other zxids are recorded relative to this one
	paths int
}

// again returns the handshake that resumes the client's session.
func (r *raw) again(readOnly bool) rawconn.Hello {
	return rawconn.Hello{Session: r.session, Password: r.password, ReadOnly: readOnly}
}

// handshake sends a handshake, by default with rawTimeout, and records the answer.
// It returns nil if there is no session.
func (s *sessionScript) handshake(what string, sid int, hello rawconn.Hello) *raw {
	s.t.Helper()
	r := dialRaw(s.t, s.e.Addr(sid))
	hello.Timeout = cmp.Or(hello.Timeout, rawTimeout)
	r.write(hello.Bytes())
	got, err := r.read()
	if err != nil {
		s.say("%s: closed", what)
		return nil
	}
	d := jute.NewDecoder(got)
	if len(got) == proto.ReplyHeaderSize {
		s.say("%s: header %d %s %d", what, d.Int(), s.relative(d.Long()), d.Int())
		_ = r.conn.Close()
		return nil
	}
	testutil.Must(s.t, r.decodeHandshake(got))
	s.say("%s: timeout %d, a session %v, password %v, then % x", what, r.timeout, r.session != 0, len(r.password), r.readOnly)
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
	a, text := r.ask(op, body), ""
	if op == proto.OpMulti {
		text = fmt.Sprintf(" % x", a.body)
	}
	s.say("%v: %d, %s, %d bytes%s", op, a.Err, s.relative(a.Zxid), len(a.body), text)
	return a
}

// moved sends requests through one server for sessions that have moved to
// another server. None takes effect. Apache answers some of them, while zkctl
// closes the former connection at once.
func (s *sessionScript) moved(what string, from, to int) {
	s.say("-- moved %s", what)
	first := s.handshake("new", from, rawconn.Hello{})
	s.ask(first, proto.OpCreate, createBody(s.next(), nil, 0))
	closes := strings.Contains(s.word(from, fourletter.Srvr), "zkctl")
	closes = closes && (from == s.e.WaitLeader() || strings.Contains(s.word(to, fourletter.Srvr), "zkctl"))
	for _, q := range []request{
		{proto.OpExists, pathWatch("/", false)},
		{proto.OpPing, nil},
		{proto.OpSync, pathText("/")},
		{proto.OpCreate, createBody("/moved", nil, 0)},
		{proto.OpCreate, createBody("/moved", nil, ephemeralFlag)},
		{proto.OpCreate, createBody("moved", nil, 0)},
		{proto.OpCreate, createBody("moved", nil, 77)},
		{proto.OpCreateTTL, jute.AppendLong(createBody("/moved", nil, 5), 1000)},
		{proto.OpCreateTTL, jute.AppendLong(createBody("/moved", nil, 0), 1000)},
		{proto.OpDelete, checkBody("moved", -1)},
		{proto.OpSetData, setBody("moved", nil)},
		{proto.OpMulti, multiBody()},
		{proto.OpMulti, multiBody(request{proto.OpCreate, createBody("/moved", nil, 0)})},
		{proto.OpMulti, []byte{1}},
	} {
		r := s.handshake("new", from, rawconn.Hello{})
		again := s.handshake("moves", to, r.again(false))
		if closes {
			r.wantClosed("after the session has moved")
		} else {
			_, _ = r.exchange(q.op, q.body) // an answer, or the end of the connection
		}
		again.xid = r.xid // as the Java client does; with the same xid, this request could get the error of the one above
		again.call(proto.OpCloseSession, nil)
		again.wantClosed("after closeSession")
	}
	last := s.handshake("new", to, rawconn.Hello{})
	if a := s.ask(last, proto.OpExists, pathWatch("/moved", false)); a.Err != proto.ErrNoNode {
		s.t.Errorf("a write of a former connection was executed: %v", a.Err)
	}
}

// next returns a new path. All these paths have the same length.
func (s *sessionScript) next() string {
	s.paths++
	return fmt.Sprintf("/p%03d", s.paths)
}

// local tests the local sessions of one server.
func (s *sessionScript) local(what string, sid int) {
	s.say("-- %s", what)
	other := sid%3 + 1
	r := s.handshake("new", sid, rawconn.Hello{})
	s.base = s.ask(r, proto.OpCreate, createBody(s.next(), nil, 0)).Zxid
	s.handshake("again, here", sid, r.again(false))
	r.wantClosed("taken over")
	s.handshake("again, elsewhere", other, r.again(false))
	s.handshake("wrong password", sid, rawconn.Hello{Session: r.session})
	again := s.handshake("again, here", sid, r.again(false))
	s.ask(again, proto.OpSync, pathText("/"))
	s.ask(again, proto.OpMulti, multiBody(request{proto.OpCreate, createBody(s.next(), nil, 0)}))
	s.ask(again, proto.OpCreateContainer, createBody(s.next(), nil, ephemeralFlag))
	s.ask(again, proto.OpCreateTTL, jute.AppendLong(createBody(s.next(), nil, ephemeralFlag), -1))
	s.ask(again, proto.OpCreate, createBody(s.next(), nil, 77))
	s.ask(again, proto.OpCloseSession, nil)
	again.wantClosed("after closeSession")
	s.handshake("after its end", sid, r.again(false))

	s.ephemeral(sid, other, func(r *raw) { s.ask(r, proto.OpCreate, createBody(s.next(), nil, ephemeralFlag)) })
	s.ephemeral(sid, other, func(r *raw) { s.ask(r, proto.OpCreate2, createBody(s.next(), nil, 3)) })
	s.ephemeral(sid, other, func(r *raw) {
		s.ask(r, proto.OpMulti, multiBody(request{proto.OpCreate, createBody(s.next(), nil, ephemeralFlag)}))
	})
}

// ephemeral creates an ephemeral znode in a local session.
func (s *sessionScript) ephemeral(sid, other int, create func(*raw)) {
	r := s.handshake("new", sid, rawconn.Hello{})
	s.base = s.ask(r, proto.OpCreate, createBody(s.next(), nil, 0)).Zxid
	create(r)
	create(r)
	s.ask(r, proto.OpExists, pathWatch("/zookeeper", false))
	if r = s.handshake("then elsewhere", other, r.again(false)); r != nil {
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
			s.say("%s: %s", word, strings.TrimSpace(line))
		}
	}
}

// readOnly stops two of three servers and starts them again.
func (s *sessionScript) readOnly(local bool) {
	s.say("-- without a quorum")
	sid := s.e.Follower()
	writer := s.handshake("new", sid, rawconn.Hello{ReadOnly: true})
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

	s.handshake("an old client", sid, rawconn.Hello{Timeout: 10 * time.Second, Old: true})
	s.handshake("a client that writes", sid, rawconn.Hello{})
	s.handshake("a global session", sid, writer.again(true))
	s.handshake("a global session, wrong password", sid, rawconn.Hello{Session: writer.session, ReadOnly: true})
	s.handshake("ahead", sid, rawconn.Hello{Zxid: s.base + 1, Timeout: 10 * time.Second, ReadOnly: true})
	s.handshake("an unknown session, wrong password", sid, rawconn.Hello{Session: 77, ReadOnly: true})
	password := session.Password(77)
	s.handshake("an unknown session", sid, rawconn.Hello{Session: 77, Password: password[:], ReadOnly: true})
	r := s.handshake("new", sid, rawconn.Hello{ReadOnly: true})
	if (r != nil) != local {
		s.t.Errorf("a new session %v, local sessions %v", r != nil, local)
	}
	if r != nil {
		s.readOnlyRequests(r)
		r = s.handshake("again", sid, r.again(true))
		s.ask(r, proto.OpCloseSession, nil)
		r.wantClosed("after closeSession")
		s.handshake("after its end", sid, r.again(true))
		r = s.handshake("new", sid, rawconn.Hello{ReadOnly: true})
	}
	s.e.RestartAll()
	if r != nil {
		r.wantClosed("with a quorum")
	}
	// Apache's server ends its read-only mode before it has joined the leader, and refuses all clients in between.
	ensemble.Eventually(s.t, "the end of read-only mode", func() bool { return s.word(sid, fourletter.Isro) == "rw" })
	s.wordLines(sid, fourletter.Srvr, "READ-ONLY")
	again := s.handshake("the writer's session", sid, writer.again(true))
	if again == nil {
		s.t.Fatalf("server %d has refused the writer's session:\n%s", sid, s)
	}
	again.call(proto.OpGetData, pathWatch("/e", false))
	again.call(proto.OpSetData, setBody("/e", []byte("y")))
}

// readOnlyRequests sends one request of each kind.
func (s *sessionScript) readOnlyRequests(r *raw) {
	for _, op := range []proto.Op{proto.OpExists, proto.OpGetData, proto.OpGetChildren, proto.OpGetChildren2} {
		s.ask(r, op, pathWatch("/ro", true))
	}
	s.ask(r, proto.OpExists, pathWatch("/none", true))
	s.ask(r, proto.OpGetACL, pathText("/ro"))
	s.ask(r, proto.OpGetEphemerals, pathText("/"))
	s.ask(r, proto.OpGetAllChildrenNumber, pathText("/ro"))
	s.ask(r, proto.OpWhoAmI, nil)
	for _, op := range []proto.Op{
		proto.OpCreate, proto.OpCreate2, proto.OpCreateContainer, proto.OpCreateTTL, proto.OpDelete,
		proto.OpSetData, proto.OpSetACL, proto.OpMulti, proto.OpReconfig, proto.OpSync,
	} {
		s.ask(r, op, createBody("/new", nil, 0))
	}
	r.call(proto.OpPing, nil)
}
