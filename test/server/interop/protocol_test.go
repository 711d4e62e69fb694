package interop

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// The handshake of an old client has no read-only flag, and neither has the
// answer to it. With a newer client, both have it. The operations are those of
// 3.4.
func TestOldClient(t *testing.T) {
	e := ensemble.Start(t, options(1))
	hello := oldHello(10 * time.Second)
	if n := len(hello.Bytes()); n != 44 {
		t.Fatalf("the handshake has %d bytes", n)
	}
	r, err := greet(t, e.Addr(1), hello)
	if err != nil || r.session == 0 || r.timeout != 10_000 || len(r.password) != 16 {
		t.Fatalf("session 0x%x, timeout %d, password % x, %v", r.session, r.timeout, r.password, err)
	}
	sameBytes(t, "rest of an old client's answer", r.readOnly, nil)

	newer := must(greet(t, e.Addr(1), rawconn.Hello{Timeout: hello.Timeout}))(t)
	sameBytes(t, "rest of a newer client's answer", newer.readOnly, []byte{0})

	created := r.call(proto.OpCreate, createBody("/old", []byte("x"), 0))
	sameBytes(t, "answer to create", created.body, jute.AppendString(nil, "/old"))
	got := r.call(proto.OpGetData, pathWatch("/old", false))
	if string(dataOf(got)) != "x" || len(got.body) != 4+1+68 {
		t.Errorf("answer to getData: % x", got.body)
	}
	set := r.call(proto.OpSetData, setBody("/old", []byte("yy")))
	if len(set.body) != 68 || set.Zxid != created.Zxid+1 {
		t.Errorf("answer to setData: zxid 0x%x after 0x%x, % x", set.Zxid, created.Zxid, set.body)
	}
	children := r.call(proto.OpGetChildren, pathWatch("/old", false))
	sameBytes(t, "answer to getChildren", children.body, jute.AppendInt(nil, 0))
	if a := r.call(proto.OpPing, nil); len(a.body) != 0 || a.Zxid != set.Zxid {
		t.Errorf("answer to ping: %+v", a)
	}
	r.call(proto.OpDelete, checkBody("/old", 1))
	r.expect(proto.ErrNoNode, proto.OpExists, pathWatch("/old", false))
	r.call(proto.OpCloseSession, nil)
	r.wantClosed("after closeSession")
}

// A silent session expires at its timeout or at most one tick later, but not
// earlier.
func TestSessionExpires(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		sid := e.Len()
		if sid > 1 {
			sid = e.Follower()
		}
		const timeout = 2 * time.Second
		watcher := dial(t, e.Addr(1))
		r := openRaw(t, e.Addr(sid), timeout)
		if r.timeout != int32(timeout.Milliseconds()) {
			t.Fatalf("timeout %d ms", r.timeout)
		}
		last := time.Now() // before its last request is sent
		r.call(proto.OpCreate, createBody("/e", nil, ephemeralFlag))
		heard := time.Now()
		watcher.sync()
		there, _, gone, err := watcher.ExistsW("/e")
		wantErr(t, "ExistsW", err, nil)
		_ = r.conn.Close() // without closeSession
		if there {
			<-gone
		}
		after := time.Since(last)
		t.Logf("expired %v after the last request; timeout %v, tick %v", after, timeout, ensemble.TickTime)
		if after < timeout {
			t.Errorf("expired %v after the last request, before its timeout of %v", after, timeout)
		}
		const slack = 3 * time.Second // for a busy machine
		if late := time.Since(heard); late > timeout+2*ensemble.TickTime+slack {
			t.Errorf("expired %v after the last answer; the timeout is %v", late, timeout)
		}
		if again, err := r.resume(e.Addr(1), 5*time.Second); err != nil || again.session != 0 || again.timeout != 0 {
			t.Errorf("an expired session was taken up: 0x%x, %d ms, %v", again.session, again.timeout, err)
		}
	})
}

func TestHandshakeRefused(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		owner := openRaw(t, e.Addr(1), rawTimeout)
		thief, err := greet(t, e.Addr(e.Len()), rawconn.Hello{Timeout: 10 * time.Second, Session: owner.session, Password: bytes.Repeat([]byte{7}, 16), Old: true})
		if err != nil || thief.session != 0 || thief.timeout != 0 {
			t.Errorf("with a wrong password: session 0x%x, %d ms, %v", thief.session, thief.timeout, err)
		}
		thief.wantClosed("after a wrong password")
		if back, err := owner.resume(e.Addr(1), 10*time.Second); err != nil || back.session != owner.session {
			t.Errorf("with the right password: session 0x%x, want 0x%x, %v", back.session, owner.session, err)
		}

		for name, bytes := range map[string][]byte{
			"a client that has seen more than the server": rawconn.Hello{Zxid: 1 << 50, Timeout: 10 * time.Second, Old: true}.Bytes(),
			"half a handshake": make([]byte, 20),
			"an empty frame":   nil,
		} {
			bad := dialRaw(t, e.Addr(1))
			bad.write(bytes)
			bad.wantClosed(name)
		}
	})
}

// Requests that are sent without waiting are answered in order, with the same
// results as if the client had waited for each answer.
func TestPipelinedInOrder(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		for sid := 1; sid <= e.Len(); sid++ {
			r := openRaw(t, e.Addr(sid), rawTimeout)
			path := "/p" + strconv.Itoa(sid)
			r.call(proto.OpCreate, createBody(path, nil, 0))
			const rounds = 200
			go func() {
				for i := range rounds {
					for _, q := range []request{
						{proto.OpSetData, setBody(path, numbered(i))},
						{proto.OpGetData, pathWatch(path, false)},
						{proto.OpSync, pathText(path)},
						{proto.OpCreate, createBody(path+"/"+strconv.Itoa(i), nil, 0)},
						{proto.OpGetChildren2, pathWatch(path, false)},
						{proto.OpExists, pathWatch(path+"/none", false)},
					} {
						r.send(q.op, q.body)
					}
				}
			}()
			xid := int32(2)
			var zxid int64
			for i := range rounds {
				for step := range 6 {
					a := r.receive()
					if a.Xid != xid {
						t.Fatalf("xid %d answered, want %d", a.Xid, xid)
					}
					if a.Zxid < zxid {
						t.Fatalf("zxid 0x%x after 0x%x", a.Zxid, zxid)
					}
					zxid = a.Zxid
					xid++
					checkStep(t, step, i, a)
				}
			}
		}
	})
}

func checkStep(t *testing.T, step, round int, a answer) {
	t.Helper()
	want := proto.OK
	if step == 5 {
		want = proto.ErrNoNode
	}
	if a.Err != want {
		t.Fatalf("round %d, request %d: %v, want %v", round, step, a.Err, want)
	}
	switch step {
	case 1:
		sameBytes(t, "data just written", dataOf(a), numbered(round))
	case 4:
		if n := jute.NewDecoder(a.body).Int(); int(n) != round+1 {
			t.Fatalf("round %d: %d children", round, n)
		}
	}
}

// An event arrives before any answer that shows the change.
func TestEventBeforeAnswer(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		writer := openRaw(t, e.Addr(1), rawTimeout)
		writer.call(proto.OpCreate, createBody("/x", numbered(0), 0))
		for sid := 1; sid <= e.Len(); sid++ {
			reader := openRaw(t, e.Addr(sid), rawTimeout)
			reader.call(proto.OpSync, pathText("/x"))
			for i := range 100 {
				was := dataOf(reader.call(proto.OpGetData, pathWatch("/x", true)))
				reader.events = nil
				writer.send(proto.OpSetData, setBody("/x", numbered(1000*sid+i)))
				for now := was; bytes.Equal(now, was); {
					now = dataOf(reader.call(proto.OpGetData, pathWatch("/x", false)))
				}
				if len(reader.events) != 1 || reader.events[0].Path != "/x" || reader.events[0].Type != proto.EventDataChanged {
					t.Fatalf("server %d, change %d seen, events before it: %+v", sid, i, reader.events)
				}
				writer.receive()
			}
			own := writer
			own.call(proto.OpGetData, pathWatch("/x", true))
			own.events = nil
			own.call(proto.OpSetData, setBody("/x", numbered(sid)))
			if len(own.events) != 1 {
				t.Errorf("the writer's own watch: %+v before the answer to its write", own.events)
			}
		}
	})
}

// A read after a sync on any server shows everything that was acknowledged on
// another server.
func TestSyncSeesAll(t *testing.T) {
	o := options(3)
	o.Observers = 1
	e := ensemble.Start(t, o)
	writer := openRaw(t, e.Addr(e.WaitLeader()), rawTimeout)
	writer.call(proto.OpCreate, createBody("/x", nil, 0))
	for sid := 1; sid <= e.Len(); sid++ {
		reader := openRaw(t, e.Addr(sid), rawTimeout)
		for i := range 100 {
			writer.call(proto.OpSetData, setBody("/x", numbered(i)))
			xid := reader.send(proto.OpSync, pathText("/x"))
			reader.send(proto.OpGetData, pathWatch("/x", false))
			if a := reader.receive(); a.Xid != xid || a.Err != proto.OK {
				t.Fatalf("sync on server %d: %+v", sid, a.ReplyHeader)
			}
			sameBytes(t, "data behind sync", dataOf(reader.receive()), numbered(i))
		}
	}
}

// No client sees a multi partially applied.
func TestMultiIsAtomic(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		writer := openRaw(t, e.Addr(1), rawTimeout)
		writer.call(proto.OpCreate, createBody("/x", numbered(0), 0))
		writer.call(proto.OpCreate, createBody("/y", numbered(0), 0))
		reader := openRaw(t, e.Addr(e.Len()), rawTimeout)
		reader.call(proto.OpSync, pathText("/"))
		both := multiBody(request{proto.OpGetData, pathWatch("/x", false)}, request{proto.OpGetData, pathWatch("/y", false)})
		const rounds = 300
		go func() {
			for i := 1; i <= rounds; i++ {
				writer.send(proto.OpMulti, multiBody(request{proto.OpSetData, setBody("/x", numbered(i))}, request{proto.OpSetData, setBody("/y", numbered(i))}))
			}
		}()
		for last := ""; last != strconv.Itoa(rounds); {
			d := jute.NewDecoder(reader.call(proto.OpMultiRead, both).body)
			var seen [2]string
			for i := range seen {
				seen[i] = nextData(t, d)
			}
			if d.Err() != nil || seen[0] != seen[1] {
				t.Fatalf("seen at once: %q and %q (%v)", seen[0], seen[1], d.Err())
			}
			last = seen[0]
		}
		for range rounds {
			writer.receive()
		}
	})
}

// A request with the length of jute.maxbuffer succeeds. A longer one closes its
// connection and has no other effect.
func TestLargestRequest(t *testing.T) {
	both(t, func(t *testing.T, e *ensemble.Ensemble) {
		const maxBuffer = 0xfffff
		r := openRaw(t, e.Addr(e.Len()), rawTimeout)
		r.call(proto.OpCreate, createBody("/big", nil, 0))
		overhead := 8 + len(setBody("/big", nil))
		data := bytes.Repeat([]byte("0123456789abcdef"), maxBuffer/16+1)
		fits := data[:maxBuffer-overhead]
		r.call(proto.OpSetData, setBody("/big", fits))
		sameBytes(t, "big data", dataOf(r.call(proto.OpGetData, pathWatch("/big", false))), fits)
		other := openRaw(t, e.Addr(1), rawTimeout)
		other.call(proto.OpSync, pathText("/"))
		sameBytes(t, "big data elsewhere", dataOf(other.call(proto.OpGetData, pathWatch("/big", false))), fits)

		longer, _ := r.next(proto.OpSetData, setBody("/big", data[:maxBuffer-overhead+1]))
		_, _ = r.conn.Write(rawconn.Frame(longer)) // the server may close the connection before it has read everything
		r.wantClosed("a request longer than jute.maxbuffer")
		other.call(proto.OpSetData, setBody("/big", nil))
	})
}

func TestMaxClientCnxns(t *testing.T) {
	e := setup{config: settings{"maxClientCnxns": "3"}}.start(t, ours)
	var last *raw
	connects := func() bool {
		var err error
		last, err = greet(t, e.Addr(1), oldHello(rawTimeout))
		return err == nil
	}
	for range 3 { // connections of four-letter words also count, and may not have ended yet
		ensemble.Eventually(t, "a connection", connects)
	}
	dialRaw(t, e.Addr(1)).wantClosed("one connection more than maxClientCnxns")
	_ = last.conn.Close()
	ensemble.Eventually(t, "room for another connection", connects)
}
