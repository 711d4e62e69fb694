package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/events"
)

const (
	superDigest = "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4="
	superUser   = "digest super:secret"
)

// A pageTester sends requests to the page of a server.
type pageTester struct {
	t   *testing.T
	get func(method, path, auth string, body []byte) (*http.Response, []byte)
}

func runPage(t *testing.T, extra string) (*running, pageTester) {
	t.Helper()
	r, get := runAdmin(t, t.TempDir(), superDigest+"\n"+extra)
	return r, pageTester{t, get}
}

// read decodes the answer into out. It returns the status and the error in the answer.
func (p pageTester) read(path string, query url.Values, auth string, out any) (status int, text string) {
	p.t.Helper()
	resp, body := p.get("GET", "/page/"+path+"?"+query.Encode(), auth, nil)
	return resp.StatusCode, p.decode(resp, body, out)
}

func (p pageTester) post(path, auth string, request any) (status int, text string) {
	p.t.Helper()
	body, err := json.Marshal(request)
	testutil.Must(p.t, err)
	resp, answer := p.get("POST", "/page/"+path, auth, body)
	return resp.StatusCode, p.decode(resp, answer, &struct{}{})
}

func (p pageTester) decode(resp *http.Response, body []byte, out any) string {
	p.t.Helper()
	var failed struct{ Error, Do string }
	if resp.StatusCode != http.StatusOK {
		out = &failed
	}
	if err := json.Unmarshal(body, out); err != nil {
		p.t.Fatalf("%d %s: %v", resp.StatusCode, body, err)
	}
	return strings.TrimSuffix(failed.Error+": "+failed.Do, ": ")
}

func (p pageTester) node(path, auth string) (n page.Node, status int, text string) {
	p.t.Helper()
	status, text = p.read("znode", url.Values{"path": {path}}, auth, &n)
	return n, status, text
}

func TestPageReads(t *testing.T) {
	r, p := runPage(t, "")
	c := r.dial(t)
	everyone := zk.WorldACL(zk.PermAll)
	for path, acl := range map[string][]zk.ACL{
		"/open": everyone, "/closed": zk.DigestACL(zk.PermAll, "app", "pw"), "/look": append(zk.WorldACL(zk.PermRead), zk.DigestACL(zk.PermAll, "app", "pw")...),
	} {
		_, err := c.Create(path, []byte("data of "+path), 0, acl)
		testutil.Must(t, err)
	}
	testutil.Must(t, c.AddAuth("digest", []byte("app:pw")))
	_, err := c.Create("/closed/needle", nil, 0, everyone)
	testutil.Must(t, err)
	n, status, text := p.node("/open", "")
	if string(n.Data) != "data of /open" || n.Rights != "cdrwa" || n.Stat.Length != 13 || n.Kind != "persistent" {
		t.Errorf("%d %s %+v", status, text, n)
	}
	if _, status, text = p.node("/closed", ""); status != http.StatusForbidden || text != "/closed is not readable for everybody: sign in" {
		t.Errorf("%d %s", status, text)
	}
	if n, status, _ = p.node("/closed", superUser); string(n.Data) != "data of /closed" || len(n.ACL) != 1 || n.ACL[0].ID == "app:x" {
		t.Errorf("%d %+v", status, n)
	}
	if n, _, _ = p.node("/look", ""); n.Rights != "r" || len(n.ACL) != 2 || n.ACL[1].ID != "app:x" { // as for clients, without the hash
		t.Errorf("%+v", n)
	}
	if _, status, text = p.node("/none", ""); status != http.StatusNotFound {
		t.Errorf("%d %s", status, text)
	}
	if n, status, text = p.node("/zookeeper/config", ""); status != http.StatusOK || n.Rights != "r" {
		t.Errorf("%d %s %+v", status, text, n)
	}
	for auth, want := range map[string]int{"": 0, superUser: 1} {
		var found page.Found
		if p.read("search", url.Values{"below": {"/"}, "text": {"NEEDLE"}}, auth, &found); len(found.Paths) != want || found.Stopped != "" {
			t.Errorf("%q finds %+v, want %d", auth, found, want)
		}
	}
}

func TestPageChildren(t *testing.T) {
	r, p := runPage(t, "")
	c := r.dial(t)
	for i := range 250 {
		gozk.Create(t, c, fmt.Sprintf("/n%03d", i), "", 0)
	}
	for _, test := range []struct {
		query url.Values
		start int
		first string
		count int
	}{
		{url.Values{}, 0, "n000", 100},
		{url.Values{"start": {"200"}}, 200, "n200", 51}, // and zookeeper
		{url.Values{"from": {"n15"}}, 150, "n150", 100},
		{url.Values{"from": {"zz"}}, 250, "zookeeper", 1},
		{url.Values{"start": {"9999"}}, 250, "zookeeper", 1},
	} {
		test.query.Set("path", "/")
		var n page.Node
		p.read("znode", test.query, "", &n)
		if n.Start != test.start || len(n.Children) != test.count || n.Children[0] != test.first || !slices.IsSorted(n.Children) || n.Stat.Children != 251 {
			t.Errorf("%v: %d children from %d: %v", test.query, len(n.Children), n.Start, n.Children)
		}
	}
	var found page.Found
	if p.read("search", url.Values{"below": {"/"}, "text": {"n"}}, "", &found); len(found.Paths) != 200 || found.Stopped == "" {
		t.Errorf("%d results, stopped: %q", len(found.Paths), found.Stopped)
	}
}

func TestPageWrites(t *testing.T) {
	r, p := runPage(t, "enforceQuota=true\n")
	c := r.dial(t)
	if _, err := c.Create("/mine", []byte("1"), 0, zk.DigestACL(zk.PermAll, "app", "pw")); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, path string
		request    any
		auth       string
		status     int
		want       string
	}{
		{"create", "create", page.Create{Path: "/a", Data: []byte("x"), Access: "parent"}, superUser, 200, ""},
		{"create again", "create", page.Create{Path: "/a", Access: "parent"}, superUser, 409, "/a exists already"},
		{"create without a parent", "create", page.Create{Path: "/no/b", Access: "parent"}, superUser, 404, "there is no znode /no: create it first"},
		{"create with the ACL of the parent", "create", page.Create{Path: "/mine/too", Access: "parent"}, superUser, 200, ""},
		{"create with an invalid name", "create", page.Create{Path: "/a/", Access: "parent"}, superUser, 409, "without a slash at the end"},
		{"create without access", "create", page.Create{Path: "/b"}, superUser, 400, "not parent, anyone or me"},
		{"change", "change", page.Change{Path: "/a", Data: []byte("y"), Version: 0}, superUser, 200, ""},
		{"change an old version", "change", page.Change{Path: "/a", Data: []byte("z"), Version: 0}, superUser, 409, "changed after you opened it"},
		{"change any version", "change", page.Change{Path: "/a", Data: []byte("z"), Version: -1}, superUser, 400, "must be that of the znode"},
		{"too much data", "change", page.Change{Path: "/a", Data: make([]byte, 1<<20), Version: 1}, superUser, 413, "jute.maxbuffer"},
		{"delete with children", "delete", page.Delete{Path: "/mine"}, superUser, 409, "has children"},
		{"delete a system znode", "delete", page.Delete{Path: "/zookeeper/quota"}, superUser, 409, "not possible"},
		{"delete", "delete", page.Delete{Path: "/a", Version: 1}, superUser, 200, ""},
		{"delete again", "delete", page.Delete{Path: "/a", Version: 1}, superUser, 404, "does not exist"},
		{"another user", "change", page.Change{Path: "/mine", Data: []byte("z")}, "ip", 403, "the ACL does not allow it"},
		{"a made-up user", "create", page.Create{Path: "/b", Access: "anyone"}, "digest some:body", 403, "knows no user"},
		{"nobody", "delete", page.Delete{Path: "/mine/too"}, "", 401, "sign in"},
	} {
		if status, text := p.post(test.path, test.auth, test.request); status != test.status || !strings.Contains(text, test.want) {
			t.Errorf("%s: %d %s, want %d %s", test.name, status, text, test.status, test.want)
		}
	}
	acl, _, err := c.GetACL("/mine/too")
	if err == nil || len(acl) > 0 { // like its parent, it is closed to this client
		t.Errorf("%v %v", acl, err)
	}
	testutil.Waiter{Limit: patience, Pause: time.Millisecond}.Until(t, "the sessions of the page are closed", func() bool {
		var clients page.Clients
		p.read("clients", nil, "", &clients)
		return clients.Total == 1
	})
}

// TestPageUsers checks that only users with all permissions on / may sign in.
func TestPageUsers(t *testing.T) {
	r, p := runPage(t, "")
	_, err := r.dial(t).SetACL("/", append(zk.WorldACL(zk.PermRead|zk.PermCreate), zk.DigestACL(zk.PermAll, "boss", "pw")...), -1)
	testutil.Must(t, err)
	for auth, want := range map[string]int{superUser: 200, "digest boss:pw": 200, "digest boss:wrong": 403, "digest super:x": 403, "nonsense a:b": 401} {
		if status, text := p.post("sign-in", auth, nil); status != want {
			t.Errorf("%s: %d %s, want %d", auth, status, text, want)
		}
	}
}

func TestPageClients(t *testing.T) {
	r, p := runPage(t, "")
	c := r.dial(t)
	for i := range 3 {
		gozk.Create(t, c, fmt.Sprintf("/e%d", i), "", zk.FlagEphemeral)
	}
	_, _, _, err := c.GetW("/e0")
	testutil.Must(t, err)
	_, _, _, err = c.ChildrenW("/")
	testutil.Must(t, err)
	r.dial(t)
	var all, found page.Clients
	p.read("clients", url.Values{"sort": {"ephemerals"}, "reverse": {"yes"}}, "", &all)
	if all.Total != 2 || len(all.List) != 2 || all.List[0].Ephemerals != 3 || all.List[0].Watches != 2 || all.List[0].Session != fourletter.SessionID(c.SessionID()).String() {
		t.Errorf("%+v", all)
	}
	if p.read("clients", url.Values{"find": {all.List[0].Session}}, "", &found); found.Matched != 1 || found.Total != 2 {
		t.Errorf("%+v", found)
	}
	if status, text := p.post("close-session", superUser, map[string]string{"session": all.List[0].Session}); status != http.StatusOK {
		t.Errorf("%d %s", status, text)
	}
	testutil.Waiter{Limit: patience, Pause: time.Millisecond}.Until(t, "the ephemerals are gone", func() bool {
		_, status, _ := p.node("/e0", "")
		return status == http.StatusNotFound
	})
	for session, want := range map[string]int{"0x77": 409, "x": 400} {
		if status, text := p.post("close-session", superUser, map[string]string{"session": session}); status != want {
			t.Errorf("%s: %d %s", session, status, text)
		}
	}
}

func TestPageOverview(t *testing.T) {
	r, p := runPage(t, "")
	var e page.Ensemble
	if p.read("ensemble", nil, "", &e); e.Verdict != "healthy" || e.Serving != 1 || len(e.Servers) != 1 || e.Servers[0].Role != fourletter.ModeStandalone || e.Here != r.address {
		t.Errorf("%+v", e)
	}
	var list []page.Event
	if p.read("events", nil, "", &list); len(list) == 0 || list[len(list)-1].Kind != string(events.Start) {
		t.Errorf("%+v", list)
	}
	r.report.Sample(time.Now())
	var s page.Samples
	if p.read("samples", nil, "", &s); len(s.Times) != 1 || len(s.Series) != 7 || s.Total != 1 || s.Series[4].Values[0] != nil && *s.Series[4].Values[0] < 0 {
		t.Errorf("%+v", s)
	}
	if v := s.Series[5].Values[0]; v == nil || *v != 5 {
		t.Errorf("znodes: %v", v)
	}
	if p.read("samples", url.Values{"without": {"1"}}, "", &s); len(s.Times) != 0 {
		t.Errorf("%+v", s)
	}
}

func TestSampleAllocatesNothing(t *testing.T) {
	r, _ := runPage(t, "")
	r.report.Sample(time.Now())
	if n := testing.AllocsPerRun(100, func() { r.report.Sample(time.Now()) }); n > 1 { // a function that counts the znodes
		t.Errorf("%v allocations for each sample", n)
	}
}

func TestPageDisabled(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "admin.page.enabled=false\n")
	for path, want := range map[string]int{"/": 404, "/page/ensemble": 404, "/commands/ruok": 200} {
		if resp, _ := get("GET", path, "", nil); resp.StatusCode != want {
			t.Errorf("%s: %d, want %d", path, resp.StatusCode, want)
		}
	}
	if r.samples != nil {
		t.Error("samples are taken for nobody")
	}
}

// TestPageEnforces checks that the page shows no znodes where clients must authenticate.
func TestPageEnforces(t *testing.T) {
	_, p := runPage(t, "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n")
	if _, status, text := p.node("/", ""); status != http.StatusUnauthorized || !strings.Contains(text, "digest") {
		t.Errorf("%d %s", status, text)
	}
	if _, status, text := p.node("/", superUser); status != http.StatusOK {
		t.Errorf("%d %s", status, text)
	}
}
