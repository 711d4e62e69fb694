package interop

import (
	"fmt"
	"strings"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// newerWrites sends the writes that 3.4 does not have, each in a session of its own, and returns the answers.
func newerWrites(t *testing.T, address string) string {
	t.Helper()
	ttl := jute.AppendLong(createBody("/ttl", nil, proto.ModePersistentTTL), 60000)
	container := createBody("/container", nil, proto.ModeContainer)
	multi := func(op proto.Op, body []byte) []byte {
		return multiBody(request{proto.OpCreate, createBody("/first", nil, 0)}, request{op, body})
	}
	reconfig := jute.AppendLong(jute.AppendInt(jute.AppendString(jute.AppendInt(nil, -1), "1"), -1), -1)
	var answers strings.Builder
	for _, w := range []request{
		{proto.OpCreate2, createBody("/two", nil, 0)},
		{proto.OpCreateContainer, container},
		{proto.OpCreateTTL, ttl},
		{proto.OpReconfig, reconfig},
		{proto.OpMulti, multi(proto.OpCreate2, createBody("/two", nil, 0))},
		{proto.OpMulti, multi(proto.OpCreateContainer, container)},
		{proto.OpMulti, multi(proto.OpCreateTTL, ttl)},
	} {
		fmt.Fprintf(&answers, "%v: %d\n", w.op, openRaw(t, address, rawTimeout).ask(w.op, w.body).Err)
	}
	return answers.String()
}

// answersOf34 are the answers of Apache ZooKeeper 3.4 to newerWrites. TestCompatibleWith34 checks that.
const answersOf34 = "create2: -6\ncreateContainer: -6\ncreateTTL: -6\nreconfig: -6\nmulti: -5\nmulti: -5\nmulti: -5\n"

func wantAnswersOf34(t *testing.T, who, address string) {
	t.Helper()
	if got := newerWrites(t, address); got != answersOf34 {
		t.Errorf("%s answers\n%swant\n%s", who, got, answersOf34)
	}
}

// TestCompatibleWith34 starts 3.4 on the logs and snapshots of a server with compatibleWith.
func TestCompatibleWith34(t *testing.T) {
	t.Parallel()
	k := newKinds(t, []kind{ours}, apache34)
	e := k.prepare(t, settings{"compatibleWith": ensemble.Line34, "snapshot.compression.method": "gz"})
	e.RestartAll()
	r := openRaw(t, e.Addr(1), rawTimeout)
	const znodes = 150 // more than snapCount
	for i := range znodes {
		r.call(proto.OpCreate, createBody(fmt.Sprint("/n", i), numbered(i), 0))
	}
	ensemble.Eventually(t, "a snapshot", func() bool { return len(inOrder(t, e.Dir(1), "snapshot")) > 1 })
	wantAnswersOf34(t, "zkctl", e.Addr(1))

	// Each part of this multi grows by its sequence number and more, so that only the transaction is too long for 3.4.
	var large []byte
	for len(large) < jute.DefaultMaxBuffer-200 {
		large = append(multiHeader(large, int32(proto.OpCreate), false), createBody("/s", make([]byte, 100), proto.ModePersistentSequential)...)
	}
	r = openRaw(t, e.Addr(1), rawTimeout)
	r.expect(proto.ErrBadArguments, proto.OpMulti, multiHeader(large, -1, true))
	r.call(proto.OpCreate, createBody("/ephemeral", nil, ephemeralFlag))
	r.call(proto.OpCreate, createBody("/last", numbered(7), 0))
	r.call(proto.OpCloseSession, nil)
	ensemble.Eventually(t, "the log to say why writes are refused", func() bool { return strings.Contains(e.Log(1), "compatibleWith is removed") })

	k.swap(e, apache34)
	if n := e.Status(1).NodeCount; n != znodes+6 { // /last, the root twice, and /zookeeper with two children
		t.Errorf("3.4 has %d znodes, want %d", n, znodes+6)
	}
	sameBytes(t, "/last", dataOf(openRaw(t, e.Addr(1), rawTimeout).call(proto.OpGetData, pathWatch("/last", false))), numbered(7))
	wantAnswersOf34(t, "3.4", e.Addr(1))
}

// TestLeaderSpares34Follower has no compatibleWith. The leader refuses what 3.4 cannot read while it follows.
func TestLeaderSpares34Follower(t *testing.T) {
	t.Parallel()
	k := newKinds(t, []kind{ours, ours, ours}, apache34)
	e := k.prepare(t, nil)
	e.RestartAll()
	openRaw(t, e.Addr(1), rawTimeout).call(proto.OpCloseSession, nil)
	e.WaitLevel()
	e.KillAll()
	e.Restart(2)
	e.Restart(3)
	leader := e.WaitLeader()
	k.set(1, apache34)
	e.RestartAll()

	// Until the first write, 3.4 reports a zxid of the previous epoch.
	ensemble.Eventually(t, "a healthy ensemble", func() bool {
		now := fourletter.Evaluate([]fourletter.Status{e.Status(1), e.Status(2), e.Status(3)}, 3)
		t.Logf("after the election: %v", now.Reasons)
		return now.Verdict == fourletter.Healthy
	})
	wantAnswersOf34(t, "the leader", e.Addr(leader))
	wantAnswersOf34(t, "the follower", e.Addr(5-leader))
	r := openRaw(t, e.Addr(1), rawTimeout)
	r.call(proto.OpCreate, createBody("/plain", nil, 0))
	if strings.Contains(e.Log(1), "Exception when following") {
		t.Error("3.4 has left the leader")
	}

	e.Kill(1)
	r = openRaw(t, e.Addr(leader), rawTimeout)
	ensemble.Eventually(t, "a container without 3.4", func() bool {
		return r.ask(proto.OpCreateContainer, createBody("/container", nil, proto.ModeContainer)).Err == proto.OK
	})
}
