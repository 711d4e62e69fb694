package pipeline

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// pause lets time pass in which nothing of the pipeline runs, not even its timers.
func (f *fixture) pause(d time.Duration) {
	synctest.Wait()
	f.p.start.Store(new(f.p.start.Load().Add(-d)))
}

// pingLater sends a ping, and returns the channel for the error of Request.
func (c *client) pingLater() <-chan error {
	result := make(chan error, 1)
	go func() { result <- c.sendAs(proto.XidPing, proto.OpPing, nil) }()
	return result
}

// ponged checks that the ping of pingLater is answered.
func (c *client) ponged(result <-chan error) {
	c.t.Helper()
	if err := <-result; err != nil {
		c.t.Fatal(err)
	}
	if r := c.next(); r.Xid != proto.XidPing {
		c.t.Fatalf("answer %+v", r.ReplyHeader)
	}
}

func TestRequestsWaitForProof(t *testing.T) {
	gaps := map[string]func(*fixture, time.Duration){
		"own pause": (*fixture).pause, "pause of the others": func(_ *fixture, d time.Duration) { time.Sleep(d) },
	}
	for _, role := range []zab.Role{zab.Leading, zab.Following, zab.Observing} {
		for name, gap := range gaps {
			// waiting sends a ping at a time after the last proof.
			waiting := func(outcome string, after time.Duration, test func(*testing.T, *fixture, *client, <-chan error)) {
				keeping(t, role.String()+"/"+name+"/"+outcome, nil, func(t *testing.T, f *fixture, c *client) {
					f.withHeartbeats(role)
					gap(f, after)
					result := c.pingLater()
					time.Sleep(500 * time.Millisecond)
					if c.waits(); len(result) > 0 {
						t.Fatalf("the ping does not wait: %v", <-result)
					}
					test(t, f, c, result)
				})
			}
			waiting("proof", 4*time.Second, func(_ *testing.T, f *fixture, c *client, result <-chan error) {
				f.inContact()
				c.ponged(result)
			})
			waiting("another leader", 4*time.Second, func(_ *testing.T, f *fixture, c *client, result <-chan error) {
				f.look()
				time.Sleep(500 * time.Millisecond)
				c.waits()
				f.follow(3)
				f.inContact()
				c.ponged(result)
			})
			waiting("cut off", 4*time.Second, func(t *testing.T, _ *fixture, c *client, result <-chan error) {
				c.refusedAfter(result, 700*time.Millisecond)
			})
		}
	}
}

// refusedAfter checks when the ping of pingLater ends the connection, without an answer.
func (c *client) refusedAfter(result <-chan error, want time.Duration) {
	c.t.Helper()
	began := time.Now()
	err := <-result
	if took := time.Since(began).Round(10 * time.Millisecond); !errors.Is(err, errNoProof) || took != want {
		c.t.Errorf("after %v: %v; want no proof after %v", took, err, want)
	}
	c.none()
}

// The session of 10 s may expire 10 s after the last request of which the leader is known to have heard.
func TestWaitForProofEndsInTime(t *testing.T) {
	for name, test := range map[string]struct{ silence, pause, wait time.Duration }{
		"a third is left":               {silence: 4 * time.Second},
		"a sixth is left after a pause": {pause: 4500 * time.Millisecond, wait: 830 * time.Millisecond},
		"the pause was too long":        {pause: 6 * time.Second},
	} {
		keeping(t, name, nil, func(t *testing.T, f *fixture, c *client) {
			f.withHeartbeats(zab.Following)
			time.Sleep(3 * time.Second)
			f.p.Contact(quorum.Contact{Quorum: time.Now(), Touched: time.Now().Add(-time.Millisecond)})
			c.must(proto.OpPing, nil)
			time.Sleep(test.silence)
			f.pause(test.pause)
			c.refusedAfter(c.pingLater(), test.wait)
		})
	}
}

func TestHandshakeWaitsAfterPause(t *testing.T) {
	keeping(t, "leader", nil, func(t *testing.T, f *fixture, _ *client) {
		f.withHeartbeats(zab.Leading)
		f.pause(4 * time.Second)
		time.AfterFunc(time.Second, f.inContact)
		began := time.Now()
		if f.connect(); time.Since(began) < time.Second {
			t.Error("a handshake is answered without proof")
		}
	})
}

func TestHoldOutlastsPause(t *testing.T) {
	for name, pause := range map[string]time.Duration{"kept": 4 * time.Second, "too long": 7 * time.Second} {
		keeping(t, name, nil, func(_ *testing.T, f *fixture, c *client) {
			f.look()
			time.Sleep(1900 * time.Millisecond)
			f.pause(pause - 1900*time.Millisecond)
			time.Sleep(time.Second)
			if f.lead(2); name == "kept" {
				c.must(proto.OpPing, nil)
			} else {
				c.dropped()
			}
		})
	}
}

// A poller reads many connections, so it must not get a request that would wait.
func TestNoBatchWithoutProof(t *testing.T) {
	keeping(t, "leader", nil, func(t *testing.T, f *fixture, c *client) {
		f.withHeartbeats(zab.Leading)
		c.c.WillWork()
		write := proto.RequestHeader{Xid: 9, Op: proto.OpSetData}.Append(nil)
		before := c.c.CanBatch(write)
		if f.pause(4 * time.Second); !before || c.c.CanBatch(write) {
			t.Errorf("CanBatch is %t with proof, and %t without", before, c.c.CanBatch(write))
		}
	})
}
