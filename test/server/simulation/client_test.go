package simulation

import (
	"fmt"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// keys is the number of registers, which all clients write to.
const keys = 3

// client is a session that moves between servers.
type client struct {
	*world
	id       int
	conn     *connection // nil if it has none
	session  int64
	secret   []byte
	timeout  time.Duration // of its sessions
	seen     int64         // newest zxid that it has seen
	xid      int32
	recounts bool // its xids begin again with each connection, as those of kazoo do
	depth    int  // how many requests it sends without waiting for an answer
	made     int  // number of znode names that it has generated
	sent     int  // number of requests
	operator bool // half of its requests change the members
	stays    bool // it does not close its session
	calls    []porcupine.Operation
	clock    *int64  // shared by all clients; counts events
	lost     int     // number of sessions that expired
	last     zab.Sid // the server that it was connected to before
}

// call is a request to a register. Other requests have no key.
type call struct {
	key      string
	create   bool
	version  int32 // the version that a write expects, or -1
	reconfig bool  // the request changes the members
	began    int64
}

// result is the outcome of a call.
type result struct {
	known   bool
	code    proto.Code
	version int32
}

// registers is the model for the versions of a znode. Version -1 means that the
// znode does not exist.
var registers = porcupine.Model{
	Init: func() any { return int32(-1) },
	Step: func(state, in, out any) (bool, any) {
		v, c, r := state.(int32), in.(call), out.(result)
		next, code := v+1, proto.OK
		switch {
		case c.create && v >= 0:
			next, code = v, proto.ErrNodeExists
		case !c.create && v < 0:
			next, code = v, proto.ErrNoNode
		case !c.create && c.version >= 0 && c.version != v:
			next, code = v, proto.ErrBadVersion
		}
		return !r.known || r.code == code && (code != proto.OK || r.version == next), next
	},
}

// act performs the client's next step: it reads its answers, connects, or sends
// requests.
func (c *client) act() {
	if c.listen(); c.leavesRequests() {
		c.saw("client: left requests on an open connection")
		c.abandon()
	}
	if c.conn == nil {
		c.connect(c.anyMachine())
		return
	}
	for n := 1 + c.rnd.Intn(c.depth); n > 0 && c.mayAsk(); n-- {
		c.ask()
	}
}

// connected reports whether the client has a connection with a session.
func (c *client) connected() bool { return c.conn != nil && c.conn.session != 0 }

func (c *client) mayAsk() bool {
	return c.connected() && c.session != 0 && len(c.conn.waiting()) < c.depth
}

// keepAlive does what the libraries do: it pings after a third of the session
// timeout without a request, and gives up after two thirds without an answer.
func (c *client) keepAlive() {
	switch c.listen(); {
	case c.conn == nil:
	case time.Since(c.conn.heard) >= c.timeout*2/3:
		c.saw("client: gave up a silent server")
		c.abandon()
	case c.connected() && c.session != 0 && time.Since(c.conn.spoke) >= c.timeout/3:
		c.submit(&exchange{op: proto.OpPing}, nil)
	}
}

func (c *client) connect(s *server) {
	if s.peer == nil || !s.pipe.Serving() {
		return
	}
	if c.recounts {
		c.xid = 0
	}
	c.trace("client %d connects to %d", c.id, s.host)
	c.conn = s.open(c.id, proto.ConnectRequest{
		Timeout: int32(c.timeout.Milliseconds()), SessionID: c.session, Password: c.secret, LastZxidSeen: c.seen, HasReadOnly: true,
	})
	s.collect()
}

// listen reads the frames that have arrived.
func (c *client) listen() {
	if c.conn == nil {
		return
	}
	frames, closed := c.conn.out.take()
	for _, f := range frames {
		c.frame(f)
	}
	if closed {
		c.leave()
	} else if c.conn.out.makeRoom() && c.healing {
		c.listen()
	}
}

// leave closes the connection. The outcome of the current requests is unknown.
func (c *client) leave() {
	if conn := c.disconnect(); conn != nil {
		conn.close()
	}
}

// abandon is like leave, but the server learns of it only later.
func (c *client) abandon() {
	if conn := c.disconnect(); conn != nil {
		c.halfOpen = append(c.halfOpen, conn)
	}
}

func (c *client) disconnect() *connection {
	conn := c.conn
	if conn == nil {
		return nil
	}
	c.trace("client %d has no connection", c.id)
	for _, x := range conn.waiting() {
		c.finish(x, result{})
	}
	c.conn = nil
	return conn
}

func (c *client) frame(f frame) {
	d := jute.NewDecoder(f.data)
	c.conn.heard = f.at.time
	if !f.at.serving {
		c.fault("%d writes to client %d while it has no leader", c.conn.at.host, c.id)
	}
	if !c.connected() {
		c.greeted(d, f.at)
		return
	}
	if f.at.term != c.conn.began.term && c.hold == 0 {
		c.fault("%d keeps the connection of client %d, although that is switched off", c.conn.at.host, c.id)
	}
	c.sawIf(f.at.term > c.conn.latest.term, keptPath)
	c.conn.latest = f.at
	var h proto.ReplyHeader
	h.Decode(d)
	c.trace("client %d gets xid %d at %#x: %v", c.id, h.Xid, h.Zxid, h.Err)
	if h.Zxid > 0 {
		c.demand(c.history.told(c.id, c.seen, h.Zxid, h.Xid != proto.XidEvent))
		c.seen = max(c.seen, h.Zxid)
	}
	if h.Xid == proto.XidEvent {
		var e proto.WatcherEvent
		e.Decode(d)
		c.sawIf(c.conn.began.term < f.at.term && zab.Zxid(h.Zxid).Epoch() < f.at.epoch, "kept: event from an earlier epoch")
		c.conn.notified(event{e.Type, e.Path, h.Zxid})
		return
	}
	x, err := c.conn.answered(h)
	if c.demand(err); err == nil {
		x.done = f.at
		c.answer(x, h, d)
	}
}

// greeted reads the answer to the handshake.
func (c *client) greeted(d *jute.Decoder, at moment) {
	var r proto.ConnectResponse
	r.Decode(d)
	if r.SessionID == 0 || r.Timeout == 0 { // expired
		c.session, c.secret = 0, nil
		c.lost++
		c.saw("session: expired")
		return
	}
	c.sawIf(c.session != 0 && c.last != c.conn.at.sid, "session: moved")
	c.last = c.conn.at.sid
	c.session, c.secret = r.SessionID, append([]byte(nil), r.Password...)
	c.conn.session, c.conn.began, c.conn.latest = r.SessionID, at, at
	c.conn.epoch = at.epoch
	c.transcripts = append(c.transcripts, &c.conn.transcript)
}

// answer reads the body of an answer.
func (c *client) answer(x *exchange, h proto.ReplyHeader, d *jute.Decoder) {
	r := result{known: x.decided(), code: h.Err}
	switch {
	case x.reconfig:
		c.reorganised(h, d)
	case h.Err != proto.OK:
	case x.op == proto.OpCreate:
		x.created = d.String()
	case x.op == proto.OpSetData:
		var st proto.Stat
		st.Decode(d)
		r.version, x.version = st.Version, st.Version
	case x.op == proto.OpGetData:
		x.data = string(d.Buffer())
	case x.op == proto.OpMulti:
		x.failed = proto.Op(d.Int()) == proto.OpError
	}
	c.finish(x, r)
}

func (c *client) finish(x *exchange, r result) {
	if x.key == "" {
		return
	}
	*c.clock++
	op := porcupine.Operation{ClientId: c.id, Input: x.call, Output: r, Call: x.began, Return: *c.clock}
	if !r.known {
		op.Return = 1 << 60
		op.ClientId = 1000 + len(c.calls)*10 + c.id // an ID of its own, as the operation never returns
	}
	c.calls = append(c.calls, op)
}

// nextTag returns the data for the next request. No other request has the same.
func (c *client) nextTag() string { return fmt.Sprintf("%d.%d", c.id, c.sent) + c.padding() }

// ask sends a random request. Half of the connections watch all znodes, and
// the others set watches with their reads.
func (c *client) ask() {
	rnd := c.world.rnd
	if len(c.conn.exchanges) == 0 && rnd.Intn(2) == 0 {
		c.submit(&exchange{op: proto.OpAddWatch, path: "/"}, proto.PathMode{Path: "/", Mode: proto.WatchPersistentRecursive}.Append(nil))
	}
	if c.operator && !c.healing && rnd.Intn(2) == 0 {
		c.reorganise()
		return
	}
	key := "/k" + strconv.Itoa(rnd.Intn(keys))
	own, tag := fmt.Sprintf("/c%d-", c.id), c.nextTag()
	x, body := &exchange{op: proto.OpSync}, jute.AppendString(nil, "/")
	switch k := rnd.Intn(19); {
	case k < 2:
		x, body = &exchange{op: proto.OpCreate, tag: tag, call: call{key: key, create: true}}, create(key, tag, proto.ModePersistent)
	case k < 7:
		x = &exchange{op: proto.OpSetData, tag: tag, call: call{key: key, version: int32(rnd.Intn(20) - 1)}}
		if k < 5 {
			x.call.version = -1
		}
		body = proto.SetDataRequest{Path: key, Data: []byte(tag), Version: x.call.version}.Append(nil)
	case k < 9:
		c.made++
		x, body = &exchange{op: proto.OpCreate, tag: tag}, create(own+strconv.Itoa(c.made), tag, proto.ModeEphemeral)
	case k == 9:
		x, body = &exchange{op: proto.OpCreate, tag: tag}, create(own, tag, proto.ModeEphemeralSequential)
	case k == 10:
		x, body = &exchange{op: proto.OpCreate, tag: tag}, create("/seq-", tag, proto.ModePersistentSequential)
	case k == 11:
		x = &exchange{op: proto.OpDelete, path: own + strconv.Itoa(rnd.Intn(c.made+1))}
		body = proto.PathVersion{Path: x.path, Version: -1}.Append(nil)
	case k == 12:
		c.made++
		x, body = &exchange{op: proto.OpMulti, tag: tag}, proto.AppendMulti(nil, []proto.MultiOp{
			{Op: proto.OpCreate, Body: proto.CreateRequest{Path: own + strconv.Itoa(c.made), Data: []byte(tag), ACL: proto.WorldAnyone()}},
			{Op: proto.OpCheck, Body: proto.PathVersion{Path: key, Version: -1}},
		})
	case k < 17:
		x, body = &exchange{op: proto.OpGetData, path: key}, proto.PathWatch{Path: key, Watch: true}.Append(nil)
	case k == 17 && !c.stays && rnd.Intn(6) == 0:
		x, body = &exchange{op: proto.OpCloseSession}, nil
	}
	c.submit(x, body)
	if x.op == proto.OpCloseSession {
		c.saw("session: closed by its client")
		c.session, c.secret, c.seen = 0, nil, 0
	}
}

// submit sends a request.
func (c *client) submit(x *exchange, body []byte) {
	if x.xid = proto.XidPing; x.op != proto.OpPing {
		c.xid++
		x.xid = c.xid
	}
	c.sent++
	*c.clock++
	x.began, x.sent = *c.clock, c.conn.at.now()
	c.trace("client %d sends %v, xid %d, data %q", c.id, x.op, x.xid, x.tag)
	c.conn.send(x, body)
}

func create(path, data string, mode int32) []byte {
	return proto.CreateRequest{Path: path, Data: []byte(data), ACL: proto.WorldAnyone(), Flags: mode}.Append(nil, proto.OpCreate)
}
