package pipeline

import (
	"errors"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// withHeartbeats begins epoch 2 in a role. The clock is simulated.
func (f *fixture) withHeartbeats(role zab.Role) {
	f.look()
	f.consensus.setEpoch(2)
	f.p.Term(quorum.Term{
		RoleChange: zab.RoleChange{Role: role, Phase: zab.Broadcast, Epoch: 2, Serving: true},
		Next:       zab.MakeZxid(2, 1), Heartbeat: 200 * time.Millisecond,
	})
	f.inContact()
}

func TestAnswersNeedContact(t *testing.T) {
	for _, role := range []zab.Role{zab.Leading, zab.Following} {
		keeping(t, role.String(), nil, func(t *testing.T, f *fixture, c *client) {
			f.withHeartbeats(role)
			time.Sleep(3 * time.Second)
			c.must(proto.OpPing, nil)
			time.Sleep(time.Second)
			if err := c.sendAs(proto.XidPing, proto.OpPing, nil); !errors.Is(err, errNoProof) {
				t.Errorf("a ping: %v", err)
			}
			c.none()
			if err := f.dial().handshake(0, nil, 0); !errors.Is(err, errNotServing) {
				t.Errorf("a handshake: %v", err)
			}
			if time.Sleep(2 * time.Second); f.p.Serving() {
				t.Error("the server says that it serves")
			}
		})
	}
}

func TestExpiryNeedsContact(t *testing.T) {
	keeping(t, "a minute without followers", nil, func(t *testing.T, f *fixture, c *client) {
		f.withHeartbeats(zab.Leading)
		time.Sleep(time.Minute)
		for second := range 15 {
			if second < 8 && !f.p.global(c.resp.SessionID) {
				t.Fatalf("the session of 10 s has expired after %d s of contact", second)
			}
			f.inContact()
			time.Sleep(time.Second)
		}
		c.dropped()
	})
}
