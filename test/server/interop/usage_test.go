package interop

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// These tests cover how known programs use ZooKeeper, beyond the tests of
// clients. Each test also runs with Apache's server. This ensures that it
// checks what these programs rely on, and not our assumptions.

// multiErrors returns the code of each operation from the answer to a failed
// multi.
func multiErrors(t *testing.T, a answer) []proto.Code {
	t.Helper()
	var codes []proto.Code
	for d := jute.NewDecoder(a.body); ; {
		kind, done, code := d.Int(), d.Bool(), d.Int()
		if done || d.Err() != nil {
			if d.Err() != nil || len(d.Rest()) != 0 {
				t.Errorf("answer to a multi: %v, % x left", d.Err(), d.Rest())
			}
			return codes
		}
		if kind != -1 || d.Int() != code {
			t.Fatalf("part %d of a failed multi is of kind %d", len(codes), kind)
		}
		codes = append(codes, proto.Code(code))
	}
}

// ClickHouse registers a part with hundreds of operations in one multi,
// protected by checks. If the multi fails, it finds the cause by the index of
// the operation. It also requests /keeper to detect the kind of server.
func TestUsageClickHouse(t *testing.T) {
	setup{}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		r := openRaw(t, e.Addr(e.Len()), rawTimeout)
		r.expect(proto.ErrNoNode, proto.OpGetData, pathWatch("/keeper/api_version", false))
		r.call(proto.OpCreate, createBody("/table", nil, 0))
		const blocks = 250
		ops := []request{{proto.OpCheck, checkBody("/table", 0)}}
		for i := range blocks {
			path := "/table/" + strconv.Itoa(i)
			ops = append(ops, request{proto.OpCreate, createBody(path, numbered(i), 0)}, request{proto.OpSetData, setBody(path, numbered(i+1))})
		}
		made := r.call(proto.OpMulti, multiBody(ops...))
		after := r.call(proto.OpGetChildren2, pathWatch("/table", false))
		if n := jute.NewDecoder(after.body).Int(); n != blocks || after.Zxid != made.Zxid {
			t.Errorf("%d children at 0x%x, after a multi at 0x%x", n, after.Zxid, made.Zxid)
		}

		const at = 301 // the first block, created a second time
		ops = ops[:1]
		for i := range at - 1 {
			ops = append(ops, request{proto.OpDelete, checkBody("/table/"+strconv.Itoa(i%blocks), -1)})
			if i >= blocks {
				ops[len(ops)-1] = request{proto.OpCreate, createBody(fmt.Sprint("/table/new-", i), nil, 0)}
			}
		}
		ops = append(ops, request{proto.OpCreate, createBody("/table/new-"+strconv.Itoa(blocks), nil, 0)}, request{proto.OpDelete, checkBody("/table", -1)})
		failed := r.call(proto.OpMulti, multiBody(ops...)) // the header contains no error
		codes := multiErrors(t, failed)
		want := slices.Repeat([]proto.Code{proto.OK}, at)
		want = append(want, proto.ErrNodeExists, proto.ErrRuntimeInconsistency)
		if !slices.Equal(codes, want) {
			t.Errorf("a multi that fails at %d: %d codes, which end with %v", at, len(codes), codes[max(0, len(codes)-4):])
		}
		again := r.call(proto.OpGetChildren2, pathWatch("/table", false))
		sameBytes(t, "children after the multi that failed", again.body, after.body)
	})
}

// ClickHouse reads hundreds of znodes at once, and some of them do not exist
// any more.
func TestUsageBatchedReads(t *testing.T) {
	setup{}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		r := openRaw(t, e.Addr(e.Len()), rawTimeout)
		r.call(proto.OpCreate, createBody("/x", []byte("data"), 0))
		var ops []request
		for i := range 300 {
			ops = append(ops, request{proto.OpGetData, pathWatch([]string{"/x", "/none"}[i%2], false)})
		}
		d := jute.NewDecoder(r.call(proto.OpMultiRead, multiBody(ops...)).body)
		for i := range ops {
			if i%2 == 0 {
				sameBytes(t, fmt.Sprint("read ", i), []byte(nextData(t, d)), []byte("data"))
			} else if kind, done, code := d.Int(), d.Bool(), d.Int(); kind != -1 || done || proto.Code(code) != proto.ErrNoNode || d.Int() != code {
				t.Fatalf("read %d: %d %v %d", i, kind, done, code)
			}
		}
	})
}

// HBase removes a tree below a znode with one multi, children first.
func TestUsageDeleteTree(t *testing.T) {
	setup{}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		r := openRaw(t, e.Addr(e.Len()), rawTimeout)
		paths := []string{"/hbase"}
		for i := range 40 {
			dir := "/hbase/" + strconv.Itoa(i)
			paths = append(paths, dir)
			for j := range 25 {
				paths = append(paths, dir+"/"+strconv.Itoa(j))
			}
		}
		var create, remove []request
		for _, path := range paths {
			create = append(create, request{proto.OpCreate, createBody(path, nil, 0)})
			remove = append(remove, request{proto.OpDelete, checkBody(path, -1)})
		}
		r.call(proto.OpMulti, multiBody(create...))
		r.call(proto.OpExists, pathWatch("/hbase/39", true))
		r.call(proto.OpGetChildren, pathWatch("/hbase", true))
		slices.Reverse(remove)
		r.events = nil
		r.call(proto.OpMulti, multiBody(remove...))
		want := []proto.WatcherEvent{
			{Type: proto.EventDeleted, State: proto.StateSyncConnected, Path: "/hbase/39"},
			{Type: proto.EventChildrenChanged, State: proto.StateSyncConnected, Path: "/hbase"},
		}
		if !slices.Equal(r.events, want) {
			t.Errorf("events of a tree that goes: %+v, want %+v", r.events, want)
		}
		r.expect(proto.ErrNoNode, proto.OpExists, pathWatch("/hbase", false))
	})
}

// A client may send requests together with the handshake. Kafka sends its
// watches and dozens of requests without waiting for answers.
func TestUsagePipelinedHandshake(t *testing.T) {
	setup{}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		for sid := 1; sid <= e.Len(); sid++ {
			r := dialRaw(t, e.Addr(sid))
			path := "/kafka" + strconv.Itoa(sid)
			all := rawconn.Frame(rawconn.Hello{Timeout: rawTimeout}.Bytes())
			var want []int32
			add := func(op proto.Op, body []byte) {
				payload, xid := r.next(op, body)
				all, want = append(all, rawconn.Frame(payload)...), append(want, xid)
			}
			add(proto.OpAuth, jute.AppendBuffer(jute.AppendString(jute.AppendInt(nil, 0), "digest"), []byte("user:secret")))
			add(proto.OpCreate, createBody(path, nil, 0))
			for i := range 60 {
				add(proto.OpGetData, pathWatch(path, i == 0))
			}
			add(proto.OpSetData, setBody(path, []byte("x")))
			_, err := r.conn.Write(all)
			testutil.Must(t, err)
			if err := r.readHandshake(); err != nil || r.session == 0 {
				t.Fatalf("session 0x%x, %v", r.session, err)
			}
			var got []int32
			for range want {
				a := r.receive()
				if a.Err != proto.OK {
					t.Errorf("server %d, xid %d: %v", sid, a.Xid, a.Err)
				}
				got = append(got, a.Xid)
			}
			if !slices.Equal(got, want) || len(r.events) != 1 {
				t.Errorf("server %d: answers to %v, events %+v", sid, got, r.events)
			}
		}
	})
}

// Patroni changes its session's timeout by reconnecting with another value.
func TestUsageSessionTimeoutChanged(t *testing.T) {
	s := setup{config: settings{"forceSync": "no"}} // an fsync may take longer than these sessions last
	s.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		watcher := openRaw(t, e.Addr(1), rawTimeout)
		watcher.call(proto.OpCreate, createBody("/warm", nil, 0)) // the first write of a JVM is slow
		first := openRaw(t, e.Addr(1), time.Second)
		first.call(proto.OpCreate, createBody("/leader", nil, ephemeralFlag))
		resume := func(sid int, timeout time.Duration) *raw {
			t.Helper()
			r, err := first.resume(e.Addr(sid), timeout)
			if err != nil || r.session != first.session || int64(r.timeout) != timeout.Milliseconds() {
				t.Fatalf("session 0x%x of 0x%x, timeout %d, %v", r.session, first.session, r.timeout, err)
			}
			return r
		}
		const longer = 20 * time.Second
		again := resume(e.Len(), longer)
		// A second session with the original timeout expires first, so the
		// server uses the longer timeout.
		short := openRaw(t, e.Addr(1), time.Second)
		short.call(proto.OpCreate, createBody("/short", nil, ephemeralFlag))
		short.call(proto.OpSync, pathText("/"))
		watcher.call(proto.OpExists, pathWatch("/short", true))
		_ = short.conn.Close()
		if frame, err := watcher.read(); err != nil || !bytes.Contains(frame, []byte("/short")) {
			t.Fatalf("want the event of an ephemeral that goes: % x, %v", frame, err)
		}
		again.call(proto.OpExists, pathWatch("/leader", false))

		shorter := resume(1, time.Second)
		if watcher.ask(proto.OpExists, pathWatch("/leader", true)).Err == proto.ErrNoNode {
			return // the client was faster
		}
		began := time.Now()
		_ = shorter.conn.Close()
		if frame, err := watcher.read(); err != nil || !bytes.Contains(frame, []byte("/leader")) {
			t.Fatalf("want the event of the leader that goes: % x, %v", frame, err)
		}
		if took := time.Since(began); took > longer/2 {
			t.Errorf("a session whose timeout became 1 s ended after %v", took)
		}
	})
}

// Of many clients that compete for Patroni's leader key, exactly one gets it,
// and the others get an error.
func TestUsageLeaderRace(t *testing.T) {
	setup{}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		const racers = 20
		clients := make([]*raw, racers)
		for i := range clients {
			clients[i] = openRaw(t, e.Addr(i%e.Len()+1), 10*time.Second)
		}
		for round := range 20 {
			path := "/leader-" + strconv.Itoa(round)
			for i, c := range clients {
				c.send(proto.OpCreate, createBody(path, numbered(i), ephemeralFlag))
			}
			codes := map[proto.Code]int{}
			for _, c := range clients {
				codes[c.receive().Err]++
			}
			if codes[proto.OK] != 1 || codes[proto.ErrNodeExists] != racers-1 {
				t.Fatalf("round %d: the answers are %v", round, codes)
			}
		}
	})
}

// Solr stores several megabytes in a znode, with a higher jute.maxbuffer. This
// data has to be replicated between the servers and to survive a restart.
func TestUsageLargeState(t *testing.T) {
	// On a busy machine, these megabytes may take longer than the usual syncLimit.
	s := setup{system: []string{"jute.maxbuffer=5000000"}, config: settings{"syncLimit": "100"}}
	s.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
		state := bytes.Repeat([]byte("0123456789abcdef"), 250_000)
		r := openRaw(t, e.Addr(1), rawTimeout)
		r.call(proto.OpCreate, createBody("/clusterstate.json", nil, 0))
		r.call(proto.OpSetData, setBody("/clusterstate.json", state))
		for i := range 3000 {
			r.send(proto.OpCreate, createBody(fmt.Sprintf("/%0500d", i), nil, 0))
		}
		for range 3000 {
			if a := r.receive(); a.Err != proto.OK {
				t.Fatalf("xid %d: %v", a.Xid, a.Err)
			}
		}
		roll(e)
		for sid := 1; sid <= e.Len(); sid++ {
			c := openRaw(t, e.Addr(sid), rawTimeout)
			c.call(proto.OpSync, pathText("/"))
			sameBytes(t, "large state", dataOf(c.call(proto.OpGetData, pathWatch("/clusterstate.json", false))), state)
			children := c.call(proto.OpGetChildren, pathWatch("/", false))
			if n := jute.NewDecoder(children.body).Int(); n < 3000 || len(children.body) < 1_500_000 {
				t.Errorf("server %d lists %d children in %d bytes", sid, n, len(children.body))
			}
		}
	})
}
