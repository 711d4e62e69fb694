package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// TestBusy writes as a client, and expects its session and the paths in the answer. Failed writes and multis count, too.
func TestBusy(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "4lw.commands.whitelist=dump\n") // dump also allows busy
	c := r.dial(t)
	gozk.Create(t, c, "/config", "12345", 0)
	for range 7 {
		_, err := c.Set("/config", []byte("12345"), -1)
		testutil.Must(t, err)
	}
	if _, err := c.Set("/config", nil, 99); err == nil {
		t.Fatal("a wrong version was accepted")
	}
	if _, err := c.Multi(&zk.CreateRequest{Path: "/config/a", Acl: zk.WorldACL(zk.PermAll)}, &zk.DeleteRequest{Path: "/config/a", Version: -1}); err != nil {
		t.Fatal(err)
	}
	answer, err := fourletter.Ask(t.Context(), r.address, fourletter.Busy)
	testutil.Must(t, err)
	a, err := fourletter.ParseBusy(answer)
	if err != nil {
		t.Fatalf("%v in\n%s", err, answer)
	}
	writes := fourletter.Writes{Count: 10, Bytes: 8*int64(len("/config12345")) + 2*int64(len("/config/a"))}
	if a.Total != writes || len(a.Sessions) != 1 || a.Sessions[0].Writes != writes || a.Sessions[0].ID != fourletter.SessionID(c.SessionID()) {
		t.Errorf("sessions: %+v, want %+v", a, writes)
	}
	if len(a.Paths) != 2 || a.Paths[0].Path != "/config" || a.Paths[0].Count != 9 || a.Paths[0].Below != 2 || a.Paths[1].Path != "/" || a.Paths[1].Below != 1 {
		t.Errorf("paths: %+v", a.Paths)
	}
	_, admin := get("GET", "/commands/top_writers", "", nil)
	testutil.Contains(t, string(admin), `"writes" : 10`, `"session_id" : `+fmt.Sprint(c.SessionID()), `"path" : "/config"`, `"below" : 2`)
	var b bytes.Buffer
	r = run(t, t.TempDir(), freePort(t), "4lw.commands.whitelist=srvr\n")
	if !strings.Contains(string(r.frontConfig().Word(fourletter.Busy, &b)), "not in the whitelist") {
		t.Error("busy is answered without dump in the whitelist")
	}
}

// TestCloseSession closes the session of a client, whose ephemeral must disappear. It needs all permissions on the root.
func TestCloseSession(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "")
	c, other := r.dial(t), r.dial(t)
	if _, err := c.SetACL("/", append(zk.DigestACL(zk.PermAll, "root", "secret"), zk.WorldACL(zk.PermAll&^zk.PermAdmin)...), -1); err != nil {
		t.Fatal(err)
	}
	gozk.Create(t, c, "/lock", "", zk.FlagEphemeral)
	_, _, gone, err := other.ExistsW("/lock")
	testutil.Must(t, err)
	id := fmt.Sprintf("?session=0x%x", uint64(c.SessionID()))
	for _, tt := range []struct {
		method, query, auth string
		status              int
	}{
		{"POST", id, "", 401}, {"POST", id, "digest root:wrong", 403}, {"GET", id, "digest root:secret", 405}, {"POST", "", "digest root:secret", 400},
		{"POST", "?session=0x1", "digest root:secret", 404}, {"POST", id, "digest root:secret", 200},
	} {
		select {
		case e := <-gone:
			t.Fatalf("before %v: %v", tt, e)
		default:
		}
		if resp, text := get(tt.method, "/commands/close_session"+tt.query, tt.auth, nil); resp.StatusCode != tt.status {
			t.Errorf("%v: %d %s", tt, resp.StatusCode, text)
		}
	}
	select {
	case e := <-gone:
		if e.Type != zk.EventNodeDeleted {
			t.Errorf("event %v", e)
		}
	case <-time.After(patience):
		t.Error("the ephemeral znode is still there")
	}
}
