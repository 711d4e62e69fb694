package ensemble

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// found returns the findings of zkctl doctor by their codes.
func found(t *testing.T, e *Ensemble) map[string]string {
	t.Helper()
	out := cli.Zkctl{Split: true}.Run(t, "doctor", "--servers", strings.Join(e.Addrs(), ","), "-o", "json").Out
	var d struct{ Findings []struct{ Code, What string } }
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	codes := make(map[string]string)
	for _, f := range d.Findings {
		codes[f.Code] += f.What + "\n"
	}
	delete(codes, "members-differ") // because of the relays, which have other addresses
	return codes
}

// TestDoctorFindsUnsteady causes each fault of which only the events and the sessions tell.
func TestDoctorFindsUnsteady(t *testing.T) {
	testutil.Long(t, "a long test")
	e := Start(t, Options{Servers: 3, Config: map[string]string{"maxClientCnxns": "0", "maxSessionTimeout": "60000", "4lw.commands.whitelist": "srvr,mntr,conf,envi"}})
	for range 6 { // a rolling restart is no fault
		sid := e.WaitLeader()
		e.Stop(sid)
		e.Restart(sid)
		e.WaitAll()
	}
	if codes := found(t, e); len(codes) > 0 {
		t.Fatalf("a healthy ensemble has findings: %v", codes)
	}

	conn := gozk.Client{Timeout: 60 * TickTime}.Dial(t, e.Addr(1))
	for range 20 {
		batch := make([]any, 1000)
		for i := range batch {
			batch[i] = &zk.CreateRequest{Path: "/e-", Flags: zk.FlagEphemeral | zk.FlagSequence, Acl: zk.WorldACL(zk.PermAll)}
		}
		_, err := conn.Multi(batch...)
		testutil.Must(t, err)
	}
	watcher := rawconn.Session(t, e.Addr(1), time.Minute, 0)
	for n := range 10 {
		set := proto.SetWatches{Data: []string{}, Child: []string{}}
		for i := range 20_000 {
			set.Exist = append(set.Exist, fmt.Sprintf("/none/%d/%d", n, i))
		}
		rawconn.Ask(t, watcher, append(proto.RequestHeader{Xid: proto.XidSetWatches, Op: proto.OpSetWatches}.Append(nil), set.Append(nil, proto.OpSetWatches)...))
	}
	codes := found(t, e)
	if says := codes["many-ephemerals"]; !strings.Contains(says, fmt.Sprintf("(session 0x%x) owns 20000 ephemeral znodes", conn.SessionID())) {
		t.Errorf("many-ephemerals: %q", says)
	}
	if says := codes["many-watches"]; !strings.Contains(says, "the client "+watcher.LocalAddr().String()) || !strings.Contains(says, "holds 200000 watches") {
		t.Errorf("many-watches: %q", says)
	}

	for range 30 {
		_ = rawconn.Session(t, e.Addr(2), TickTime, 0).Close() // the session is left to expire
	}
	Eventually(t, "the expired sessions to be found", func() bool {
		return strings.Contains(found(t, e)["sessions-expired"], " sessions expired within a minute")
	})

	follower := e.Follower()
	for range 5 {
		e.Isolate(follower)
		Eventually(t, "the follower to lose its leader", func() bool { return e.Status(follower).Role == "" })
		e.Heal()
		e.WaitAll()
	}
	if says := found(t, e)["flapping"]; !strings.Contains(says, "lost its leader or the leadership ") || !strings.Contains(says, " times during the last hour. The usual reason: ") {
		t.Errorf("flapping: %q", says)
	}
}
