package interop

import (
	"testing"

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
	r := openRaw(t, e.Addr(java), rawTimeout)
	r.expect(proto.ErrUnimplemented, proto.OpCheck, checkBody("/common", -1))
	r.call(proto.OpCreate, createBody("/after", nil, 0))
	e.KillAll()
	e.RestartAll()
	for sid := 1; sid <= 3; sid++ {
		c := openRaw(t, e.Addr(sid), rawTimeout)
		c.call(proto.OpSync, pathText("/"))
		c.call(proto.OpExists, pathWatch("/after", false))
	}
}
