package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
)

// runAdmin starts a server with an AdminServer; get sends requests to it.
func runAdmin(t *testing.T, dir, extra string) (r *running, get func(method, path, auth string, body []byte) (*http.Response, []byte)) {
	t.Helper()
	port := freePort(t)
	r = run(t, dir, freePort(t), fmt.Sprintf("admin.serverPort=%d\nadmin.rateLimiterIntervalInMS=0\n%s", port, extra))
	return r, func(method, path, auth string, body []byte) (*http.Response, []byte) {
		t.Helper()
		return fetch.Do(t, method, fmt.Sprintf("http://127.0.0.1:%d%s", port, path), auth, bytes.NewReader(body))
	}
}

// shape describes a JSON value without its figures: names and kinds. Objects
// whose names are data, such as session ids, are one.
func shape(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case []any:
		kinds := map[string]bool{}
		for _, x := range v {
			kinds[shape(x)] = true
		}
		return "[" + strings.Join(slices.Sorted(maps.Keys(kinds)), "|") + "]"
	case map[string]any:
		members := map[string]bool{}
		for name, x := range v {
			if regexp.MustCompile(`^-?\d+$|^/`).MatchString(name) {
				name = "*"
				if list, ok := x.([]any); ok && len(list) == 0 {
					continue // a bucket without sessions
				}
			}
			members[name+":"+shape(x)] = true
		}
		return "{" + strings.Join(slices.Sorted(maps.Keys(members)), " ") + "}"
	}
	return fmt.Sprintf("%T", v)
}

// TestAdminShapes compares the answer of each command with that of an Apache server 3.9.3
// after the same requests.
func TestAdminShapes(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "")
	c := r.dial(t)
	gozk.Create(t, c, "/a", "", 0)
	gozk.Create(t, c, "/a/e", "", zk.FlagEphemeral)
	if _, _, _, err := c.GetW("/a"); err != nil {
		t.Fatal(err)
	}
	files := testutil.Glob(t, "testdata/admin/standalone/*.json", 20)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		text := testutil.ReadFile(t, file)
		resp, got := get("GET", "/commands/"+name, r.token(t).Authorization(), nil)
		var theirs, ours any
		testutil.Must(t, json.Unmarshal(text, &theirs))
		if err := json.Unmarshal(got, &ours); err != nil {
			t.Fatalf("%s: %v in %s", name, err, got)
		}
		if a, b := shape(theirs), shape(ours); a != b || resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %d\n%s\nApache's\n%s", name, resp.StatusCode, b, a)
		}
	}
}

func TestAdminMonitorAndMetrics(t *testing.T) {
	_, get := runAdmin(t, t.TempDir(), "")
	_, text := get("GET", "/commands/monitor", "", nil)
	var m map[string]any
	if err := json.Unmarshal(text, &m); err != nil || m["server_state"] != "standalone" || m["znode_count"] != 5.0 {
		t.Errorf("%v: %s", err, text)
	}
	if _, text := get("GET", "/metrics", "", nil); !bytes.Contains(text, []byte("\nznode_count 5\n")) || !bytes.Contains(text, []byte("\ngo_goroutines ")) {
		t.Errorf("%s", text)
	}
}

// TestMetricsProvider serves metrics on a port of their own, as Apache's
// PrometheusMetricsProvider does.
func TestMetricsProvider(t *testing.T) {
	port := freePort(t)
	run(t, t.TempDir(), freePort(t), fmt.Sprintf("metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"+
		"metricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpPort=%d\nmetricsProvider.exportJvmInfo=false\n", port))
	text := fetch.Text(t, fmt.Sprintf("http://127.0.0.1:%d/metrics", port))
	testutil.Contains(t, text, "\nznode_count 5\n")
	testutil.Lacks(t, text, "\ngo_")
}

// TestSnapshotAndRestore saves a state and restores it later.
func TestSnapshotAndRestore(t *testing.T) {
	dir := t.TempDir()
	r, get := runAdmin(t, dir, "")
	c := r.dial(t)
	auth := r.token(t).Authorization()
	gozk.Create(t, c, "/kept", "first", 0)
	gozk.Create(t, c, "/lock", "", zk.FlagEphemeral)
	resp, snapshot := get("GET", "/commands/snapshot?streaming=true", auth, nil)
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Last_zxid") == "" || resp.Header.Get("Snapshot_size") != fmt.Sprint(len(snapshot)) {
		t.Fatalf("%d %v, %d bytes", resp.StatusCode, resp.Header, len(snapshot))
	}
	_, err := c.Set("/kept", []byte("second"), -1)
	testutil.Must(t, err)
	gozk.Create(t, c, "/later", "", 0)
	for name, bad := range map[string][]byte{"cut": snapshot[:len(snapshot)-9], "flipped": flip(snapshot), "nothing": nil, "else": []byte("PK")} {
		if resp, text := get("POST", "/commands/restore", auth, bad); resp.StatusCode < 400 {
			t.Fatalf("%s: %d %s", name, resp.StatusCode, text)
		}
	}
	if data, _, err := c.Get("/kept"); err != nil || string(data) != "second" {
		t.Fatalf("after restores that were refused: %q, %v", data, err)
	}
	if resp, text := get("POST", "/commands/restore", auth, snapshot); resp.StatusCode != http.StatusOK || !bytes.Contains(text, []byte(`"last_zxid" : `)) {
		t.Fatalf("%d %s", resp.StatusCode, text)
	}
	check := func(r *running) {
		t.Helper()
		c := r.dial(t)
		data, _, err := c.Get("/kept")
		if err != nil || string(data) != "first" {
			t.Errorf("restored: %q, %v", data, err)
		}
		if ok, _, err := c.Exists("/later"); ok || err != nil {
			t.Errorf("a later change still exists: %v, %v", ok, err)
		}
		if ok, _, err := c.Exists("/lock"); ok || err != nil {
			t.Errorf("a session has outlived the restore: %v, %v", ok, err)
		}
		if _, err := c.Set("/kept", []byte("first"), -1); err != nil {
			t.Error(err)
		}
	}
	check(r)
	testutil.Must(t, r.stop())
	check(run(t, dir, freePort(t), "")) // it was saved to disk
	if left, err := filepath.Glob(filepath.Join(dir, "restore-*")); err != nil || len(left) > 0 {
		t.Errorf("temporary files remain: %v, %v", left, err)
	}
}

func flip(b []byte) []byte {
	b = bytes.Clone(b)
	b[len(b)/2] ^= 1
	return b
}

// TestAdminRights: a snapshot needs all permissions on the root znode.
func TestAdminRights(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "admin.snapshot.enabled=true\nadmin.restore.enabled=false\n")
	c := r.dial(t)
	_, err := c.SetACL("/", append(zk.DigestACL(zk.PermAll, "root", "secret"), zk.WorldACL(zk.PermAll&^zk.PermAdmin)...), -1)
	testutil.Must(t, err)
	for _, tt := range []struct {
		path, auth string
		status     int
	}{
		{"/commands/snapshot", "", 401}, {"/commands/snapshot", "sasl x", 401}, {"/commands/snapshot", "digest root:wrong", 403},
		{"/commands/snapshot", "ip", 403}, {"/commands/snapshot?streaming=false", "digest root:secret", 200},
	} {
		if resp, text := get("GET", tt.path, tt.auth, nil); resp.StatusCode != tt.status {
			t.Errorf("%s %q: %d %s", tt.path, tt.auth, resp.StatusCode, text)
		}
	}
	if resp, _ := get("POST", "/commands/restore", "digest root:secret", []byte("x")); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("restore that is turned off: %d", resp.StatusCode)
	}
}

// TestAdminBehindProxy checks that a client cannot choose its address by sending X-Forwarded-For itself.
func TestAdminBehindProxy(t *testing.T) {
	r, _ := runAdmin(t, t.TempDir(), "IPAuthenticationProvider.usexforwardedfor=true\n")
	_, err := r.dial(t).SetACL("/", []zk.ACL{{Perms: zk.PermAll, Scheme: "ip", ID: "192.0.2.1"}}, -1)
	testutil.Must(t, err)
	for lines, want := range map[string]int{
		"192.0.2.1": 200, "192.0.2.9, 192.0.2.1": 200, "192.0.2.9\n192.0.2.1": 200,
		"192.0.2.1, 192.0.2.9": 403, "192.0.2.1\n192.0.2.9": 403, "192.0.2.1,": 403,
	} {
		q := httptest.NewRequestWithContext(t.Context(), "GET", "http://127.0.0.1/commands/snapshot?streaming=false", nil)
		q.Header = http.Header{"Authorization": {"ip"}, "X-Forwarded-For": strings.Split(lines, "\n")}
		q.RemoteAddr = "127.0.0.1:1"
		got := httptest.NewRecorder()
		if r.report.AdminHandler().ServeHTTP(got, q); got.Code != want {
			t.Errorf("%q: status %d, want %d: %s", lines, got.Code, want, got.Body)
		}
	}
}

func TestShedConnections(t *testing.T) {
	r, get := runAdmin(t, t.TempDir(), "")
	for range 4 { // these clients do not connect again
		rawconn.Session(t, r.address, 40*time.Second, patience)
	}
	root := r.token(t).Authorization()
	for _, c := range []struct {
		auth, body   string
		status       int
		shed, remain int
	}{
		{"", `{"percentage": 100}`, 401, 0, 4}, {"ip", `{"percentage": 100}`, 403, 0, 4},
		{root, ``, 400, 0, 4}, {root, `{}`, 400, 0, 4}, {root, `{"percentage": 101}`, 400, 0, 4}, {root, `{"percentage": "all"}`, 400, 0, 4},
		{root, `{"percentage": 0}`, 200, 0, 4}, {root, `{"percentage": 25}`, 200, 1, 3}, {root, `{"percentage": "100"}`, 200, 3, 0},
	} {
		resp, text := get("POST", "/commands/shed", c.auth, []byte(c.body))
		var got struct {
			Shed int `json:"connections_shed"`
		}
		if err := json.Unmarshal(text, &got); err != nil || resp.StatusCode != c.status || got.Shed != c.shed {
			t.Fatalf("%s: %d %s", c.body, resp.StatusCode, text)
		}
		eventually(t, "the connections are closed", func() bool { return r.fronts[0].Count() == c.remain })
	}
	if _, text := get("GET", "/commands/monitor", "", nil); !regexp.MustCompile(`"global_sessions" ?: ?4\b`).Match(text) {
		t.Errorf("sessions have ended: %s", text)
	}
}

// TestAdminRate limits the rate of snapshots.
func TestAdminRate(t *testing.T) {
	_, get := runAdmin(t, t.TempDir(), superDigest+"\n")
	resp, _ := get("GET", "/commands/snapshot", superUser, nil)
	again, _ := get("GET", "/commands/snap", superUser, nil)
	if resp.StatusCode != 200 || again.StatusCode != 200 {
		t.Errorf("without a limit: %d, %d", resp.StatusCode, again.StatusCode)
	}
	_, get = runAdmin(t, t.TempDir(), superDigest+"\nadmin.rateLimiterIntervalInMS=600000\n")
	resp, _ = get("GET", "/commands/snapshot", superUser, nil)
	again, _ = get("GET", "/commands/snap", superUser, nil)
	if resp.StatusCode != 200 || again.StatusCode != http.StatusTooManyRequests {
		t.Errorf("with a limit: %d, %d", resp.StatusCode, again.StatusCode)
	}
}

// TestAdminPortTaken: if the port in zoo.cfg is in use, a standalone server stops.
func TestAdminPortTaken(t *testing.T) {
	ln := testutil.Listen(t)
	err := tryRun(t, fmt.Sprintf("admin.serverPort=%d\n", ln.Addr().(*net.TCPAddr).Port))
	if err == nil || !strings.Contains(err.Error(), "admin.serverPort") || !strings.Contains(err.Error(), "process") {
		t.Errorf("%v", err)
	}
	if err := tryRun(t, "admin.needClientAuth=true\n"); err == nil || !strings.Contains(err.Error(), "admin.forceHttps") {
		t.Errorf("a certificate without TLS: %v", err)
	}
}
