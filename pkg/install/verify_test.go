package install

import (
	"testing"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// The leader may be a server that was taken out of the inventory and still has to leave the ensemble. The hosts are in
// memory.
func TestVerifyWithLeaderOutside(t *testing.T) {
	f := runFakes(t, 3)
	f["zk1"].mode = fourletter.ModeFollower
	s := f.session(t, f.inventory(t, 3), nil)
	if e, err := s.Verify(t.Context()); err != nil || e.Verdict != fourletter.Degraded {
		t.Errorf("all follow: %s, %v", e.Verdict, err)
	}
	f["zk2"].knock, f["zk2"].mode = "refused", ""
	s = f.session(t, f.inventory(t, 3), func(o *Options) { o.Timeout = time.Millisecond })
	if _, err := s.Verify(t.Context()); err == nil {
		t.Error("one does not run, and Verify did not notice")
	}
}

// Only SSH reaches these hosts, so their servers are asked with zkctl 4lw, which fails for a server without a leader.
func TestServerWithoutLeaderIsNotUnreachable(t *testing.T) {
	f := runFakes(t, 3)
	f["zk2"].mode, f["zk2"].stderr = "", "zkctl: srvr 127.0.0.1:20: "+fourletter.ErrNotServing.Error()+"\n"
	f["zk3"].mode, f["zk3"].stderr = "", "zkctl: srvr 127.0.0.1:30: connection refused\n"
	e := f.session(t, f.inventory(t, 3), nil).Status(t.Context())
	if second, third := e.Members[1].State, e.Members[2].State; second != fourletter.NotServing || third != fourletter.Unreachable {
		t.Errorf("zk2 is %v, and zk3 is %v", second, third)
	}
}
