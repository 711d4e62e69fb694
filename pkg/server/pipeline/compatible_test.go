package pipeline

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func TestCompatibleWith(t *testing.T) {
	const no = proto.ErrUnimplemented
	for version, want := range map[string][3]proto.Code{"3.4.13": {no, no, no}, "3.5.0": {0, no, no}, "3.5.2": {0, 0, no}, "3.5.3": {}, "": {}} {
		t.Run(version, func(t *testing.T) {
			c := leader(t, func(c *Config) { c.ExtendedTypes, c.CompatibleWith = true, version }).connect()
			got := [3]proto.Code{
				c.do(proto.OpCreate2, create("/two", 0)).Err,
				c.do(proto.OpCreateContainer, create("/container", proto.ModeContainer)).Err,
				c.do(proto.OpCreateTTL, createTTL("/ttl", proto.ModePersistentTTL, 1000)).Err,
			}
			if got != want {
				t.Errorf("%v, want %v", got, want)
			}
			c.must(proto.OpCreate, create("/plain", 0))
		})
	}
}

// A container may be older than the setting. The leader must not delete it with a transaction that 3.4 cannot read.
func TestContainerIsDeletedAsZnodeFor34(t *testing.T) {
	f := leader(t, func(c *Config) { c.CompatibleWith = "3.4.13" })
	f.connect().must(proto.OpCreate, create("/a", 0))
	f.consensus.holding(true)
	f.p.Request(f.p.cfg.Self, quorum.Request{Op: proto.OpDeleteContainer, Body: jute.AppendLong(text("/a"), f.p.LastZxid())})
	var data []byte
	f.consensus.wait(t, "the proposal", func() bool {
		if len(f.consensus.proposed) > 0 {
			data = f.consensus.proposed[0].Data
		}
		return data != nil
	})
	f.consensus.holding(false)
	if x, err := txn.Decode(data); err != nil || x.Type != proto.OpDelete {
		t.Errorf("%+v (%v), want a delete", x, err)
	}
}

// A leader of 3.4 drops a learner that passes on an operation which it does not know.
func TestLearnerRefusesForOldLeader(t *testing.T) {
	cfg := testConfig()
	cfg.CompatibleWith = "3.4.13"
	f := newFixture(t, cfg, nil)
	f.follow(1)
	made := make(chan *client)
	go func() { c := f.dial(); _ = c.handshake(0, nil, 0); made <- c }()
	f.consensus.wait(t, "createSession", func() bool { return len(f.consensus.forwarded) == 1 })
	f.commit(&txn.Txn{Header: txn.Header{ClientID: f.consensus.forwarded[0].Session, Zxid: 1<<32 | 1, Type: proto.OpCreateSession}, Body: &txn.CreateSession{Timeout: 10000}})
	c := <-made
	container := create("/container", proto.ModeContainer)
	for _, op := range []proto.Op{proto.OpCreate2, proto.OpCreateContainer, proto.OpReconfig} {
		if got := c.do(op, container).Err; got != proto.ErrUnimplemented {
			t.Errorf("%v: %v", op, got)
		}
	}
	header := func(b []byte, op proto.Op, done bool) []byte {
		return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, int32(op)), done), -1)
	}
	if got := c.do(proto.OpMulti, header(append(header(nil, proto.OpCreateContainer, false), container...), -1, true)).Err; got != proto.ErrMarshalling {
		t.Errorf("multi: %v", got)
	}
	c.send(proto.OpCreate, create("/plain", 0))
	f.consensus.wait(t, "only the plain create", func() bool { return len(f.consensus.forwarded) == 2 && f.consensus.forwarded[1].Op == proto.OpCreate })
}
