package interop

import (
	"fmt"
	"net"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/ensemble"
)

// A wire is a client's connection that tests can break.
type wire struct {
	mu   sync.Mutex
	conn net.Conn
}

// dial connects to a server. It is a dialer for go-zk.
func (w *wire) dial(network, address string, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, timeout)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn = conn
	if err != nil {
		return nil, err
	}
	return shortDeadline{conn}, nil
}

// cut breaks the connection.
func (w *wire) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		_ = w.conn.Close() // it may already be broken
	}
}

// shortDeadline limits the time that a client waits for a paused server to
// answer a handshake. go-zk would wait much longer than sessions last.
type shortDeadline struct{ net.Conn }

const handshakeTimeout = 2 * time.Second

func (h shortDeadline) SetReadDeadline(at time.Time) error {
	if time.Until(at) > sessionTimeout {
		at = time.Now().Add(handshakeTimeout)
	}
	return h.Conn.SetReadDeadline(at)
}

// A movingClient is a client with an ephemeral znode that can move with its
// session from one running server to another.
type movingClient struct {
	*goClient
	wire
	session   int64
	ephemeral string
}

// newMovingClient connects to a server. /moving must exist.
func newMovingClient(t *testing.T, e *ensemble.Ensemble, home int) *movingClient {
	t.Helper()
	r := new(movingClient)
	r.goClient = dialWith(t, r.wire.dial, e.Addr(home))
	r.session = r.SessionID()
	r.ephemeral = r.create(fmt.Sprintf("/moving/%d", home), "", zk.FlagEphemeral)
	return r
}

// moveTo moves the session to a server and waits until it is connected there.
// If the client is connected to another server, its connection is broken first.
func (r *movingClient) moveTo(e *ensemble.Ensemble, to int) {
	r.t.Helper()
	r.selector.choose(e.Addr(to))
	if r.Server() != e.Addr(to) {
		r.cut()
	}
	r.waitServer(e.Addr(to))
}

// whole checks that neither the session nor its ephemeral znode is lost.
func (r *movingClient) whole() {
	r.t.Helper()
	r.sync()
	found, stat, err := r.Exists(r.ephemeral)
	if err != nil {
		r.t.Fatalf("session 0x%x at %s: %v", r.session, r.Server(), err)
	}
	if !found || stat.EphemeralOwner != r.session || r.SessionID() != r.session {
		r.t.Errorf("session 0x%x is 0x%x at %s; its ephemeral %s exists: %t, of 0x%x",
			r.session, r.SessionID(), r.Server(), r.ephemeral, found, stat.EphemeralOwner)
	}
}

// watches are the watches that a client has set before a change of servers.
type watches struct {
	r                                *goClient
	dir                              string
	data, children, soon, gone, away <-chan zk.Event
}

// setWatches creates a directory with znodes and sets watches on them.
func (r *goClient) setWatches(dir string) *watches {
	r.t.Helper()
	r.create(dir, "", 0)
	for _, name := range []string{"data", "gone", "away"} {
		r.create(path.Join(dir, name), "", 0)
	}
	w := &watches{r: r, dir: dir}
	var err [5]error
	_, _, w.data, err[0] = r.GetW(dir + "/data")
	_, _, w.children, err[1] = r.ChildrenW(dir + "/data")
	_, _, w.soon, err[2] = r.ExistsW(dir + "/soon")
	_, _, w.gone, err[3] = r.GetW(dir + "/gone")
	_, _, w.away, err[4] = r.GetW(dir + "/away")
	for _, err := range err {
		wantErr(r.t, "watch", err, nil)
	}
	return w
}

// triggerSome triggers two of the watches while the client may be disconnected.
func (w *watches) triggerSome(c *goClient) {
	w.r.t.Helper()
	c.set(w.dir+"/away", "x")
	wantErr(w.r.t, "delete", c.Delete(w.dir+"/gone", -1), nil)
}

// triggerOthers triggers the other watches with another client, and waits for
// all events.
func (w *watches) triggerOthers(c *goClient) {
	w.r.t.Helper()
	w.r.expect(w.away, zk.EventNodeDataChanged, w.dir+"/away")
	w.r.expect(w.gone, zk.EventNodeDeleted, w.dir+"/gone")
	c.create(w.dir+"/soon", "", 0)
	c.create(w.dir+"/data/child", "", 0)
	c.set(w.dir+"/data", "x")
	w.r.expect(w.soon, zk.EventNodeCreated, w.dir+"/soon")
	w.r.expect(w.children, zk.EventNodeChildrenChanged, w.dir+"/data")
	w.r.expect(w.data, zk.EventNodeDataChanged, w.dir+"/data")
}

// visitAll moves one session to every server. Each server has to know the
// session from the leader, to catch up on sync, and to forward writes.
func (r *movingClient) visitAll(e *ensemble.Ensemble, home int) {
	r.t.Helper()
	for i := range e.Len() {
		r.moveTo(e, (home+i)%e.Len()+1)
		r.whole()
		r.multi()
	}
}

// multi checks that a multi is atomic: a successful one creates a sequential
// znode and updates the count of such znodes, and a failing one changes
// nothing.
func (r *movingClient) multi() {
	r.t.Helper()
	before, stat := r.get("/moving")
	res, err := r.Multi(
		&zk.CheckVersionRequest{Path: "/moving", Version: stat.Version},
		&zk.CreateRequest{Path: "/multi/s-", Acl: open, Flags: zk.FlagSequence},
		&zk.SetDataRequest{Path: "/moving", Data: []byte(before + "x"), Version: stat.Version},
	)
	if err != nil || len(res) != 3 {
		r.t.Fatalf("multi at %s: %+v, %v", r.Server(), res, err)
	}
	if want := fmt.Sprintf("/multi/s-%010d", len(before)); res[1].String != want {
		r.t.Errorf("created %s at %s, want %s", res[1].String, r.Server(), want)
	}
	_, err = r.Multi(
		&zk.SetDataRequest{Path: "/moving", Data: []byte("wrong"), Version: -1},
		&zk.DeleteRequest{Path: "/absent", Version: -1},
	)
	wantErr(r.t, "multi with a fault at "+r.Server(), err, zk.ErrNoNode)
	if after, _ := r.get("/moving"); after != before+"x" {
		r.t.Errorf("at %s /moving is %q after %q", r.Server(), after, before)
	}
}

// A znode is the data and metadata of a znode as a client sees it.
type znode struct {
	data string
	acl  string
	stat zk.Stat
}

// readTree reads all znodes of a server except for /zookeeper/config. Each
// Apache server has its own version of that znode, with the addresses from its
// configuration and the time of its start. Version 3.4 has none, unless it got
// one in a snapshot.
func readTree(c *goClient, at string, tree map[string]znode) {
	c.t.Helper()
	data, stat := c.get(at)
	if at == "/common/container" { // 3.4.6 shows the digest in its ACL to anyone, later servers only to its owner
		wantErr(c.t, "log in", c.AddAuth("digest", []byte("u:p")), nil)
	}
	acl, _, err := c.GetACL(at)
	wantErr(c.t, "getACL "+at, err, nil)
	if at == "/zookeeper" {
		stat.Cversion, stat.NumChildren = 0, min(stat.NumChildren, 1)
	}
	tree[at] = znode{data: data, acl: fmt.Sprint(acl), stat: *stat}
	if stat.NumChildren == 0 {
		return
	}
	children, _, err := c.Children(at)
	wantErr(c.t, "children of "+at, err, nil)
	for _, child := range children {
		if p := path.Join(at, child); p != "/zookeeper/config" {
			readTree(c, p, tree)
		}
	}
}

// sameTrees reads the trees of all servers, checks that they are equal, and
// returns one of them. There must be no writes.
func sameTrees(t *testing.T, e *ensemble.Ensemble) map[string]znode {
	t.Helper()
	clients := make([]*goClient, e.Len())
	for i := range clients {
		clients[i] = dial(t, e.Addr(i+1))
	}
	e.WaitLevel()
	var first map[string]znode
	for i, c := range clients {
		tree := make(map[string]znode)
		readTree(c, "/", tree)
		if i == 0 {
			first = tree
			continue
		}
		compareTrees(t, fmt.Sprintf("servers 1 and %d", i+1), first, tree)
	}
	t.Logf("%d znodes, the same on %d servers", len(first), e.Len())
	return first
}

func compareTrees(t *testing.T, which string, a, b map[string]znode) {
	t.Helper()
	const most = 20 // more lines would make the log hard to read
	told := 0
	tell := func(path string) {
		if za, zb := a[path], b[path]; za != zb && told < most {
			told++
			t.Errorf("%s: %s is %+v and %+v", which, path, za, zb)
		}
	}
	for path := range a {
		tell(path)
	}
	for path := range b {
		if _, ok := a[path]; !ok {
			tell(path)
		}
	}
}
