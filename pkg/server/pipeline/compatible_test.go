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
	f.p.Request(f.p.cfg.Self, quorum.Request{Op: proto.OpDeleteContainer, Body: jute.AppendString(nil, "/a")})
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
