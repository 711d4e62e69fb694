package interop

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// TestCheckOutsideMulti sends a check outside of a multi to an Apache follower,
// which forwards it. A zkctl leader refuses it: no server could read the
// transaction of such a check, neither immediately nor after a restart
// (ZOOKEEPER-2623).
func TestCheckOutsideMulti(t *testing.T) {
	const java = 1
	e := newKinds(t, []kind{apache, ours, ours}).start(t)
	lead(t, e, 2, 3)
	r := openRaw(t, e.Addr(java), 20*time.Second)
	r.send(1, proto.OpCheck, jute.AppendInt(jute.AppendString(nil, "/common"), -1))
	if a := r.receive(); a.Err != proto.ErrUnimplemented {
		t.Errorf("the answer is %+v", a.ReplyHeader)
	}
	r.call(2, proto.OpCreate, createBody("/after", nil, 0))
	e.KillAll()
	e.RestartAll()
	for sid := 1; sid <= 3; sid++ {
		c := openRaw(t, e.Addr(sid), 20*time.Second)
		c.call(1, proto.OpSync, jute.AppendString(nil, "/"))
		c.call(2, proto.OpExists, pathWatch("/after", false))
	}
}
