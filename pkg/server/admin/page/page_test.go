package page

import (
	"context"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// source is a Source with one znode, which the user with the header "digest a:b" may change.
type source struct {
	Source
	changed []Change
	closed  []string
}

func (*source) Ensemble(context.Context) Ensemble { return Ensemble{Verdict: "healthy"} }

func (s *source) User(r *http.Request) (User, error) {
	if auth := r.Header.Get("Authorization"); auth != "" && auth != "digest a:b" {
		return nil, &Error{Status: http.StatusForbidden, Text: "not allowed", Do: "ask"}
	}
	return &sender{s: s}, nil
}

type sender struct {
	User
	s *source
}

func (*sender) Node(q NodeQuery) (Node, error) {
	if q.Path != "/<b>" {
		return Node{}, &Error{Status: http.StatusNotFound, Text: "there is no znode " + q.Path}
	}
	return Node{Path: q.Path, Start: q.Start, Data: []byte{0xff}}, nil
}

func (u *sender) Change(_ context.Context, c Change) error {
	u.s.changed = append(u.s.changed, c)
	return nil
}

func (u *sender) CloseSession(session string) error {
	u.s.closed = append(u.s.closed, session)
	return nil
}

// send sends a request that arrived at a local address.
func send(h http.Handler, at, method, url, body string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(context.Background(), method, url, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	ip, _, _ := net.SplitHostPort(at)
	r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(ip), Port: 8080}))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

const here = "127.0.0.1:8080"

func TestAnswers(t *testing.T) {
	s := &source{}
	h := Handler(Config{Source: s, MaxData: 1000})
	const page = "http://127.0.0.1:8080"
	const login = "digest a:b"
	for _, test := range []struct {
		name, method, path, body string
		headers                  []string
		status                   int
		want                     string // part of the answer
	}{
		{"the page", "GET", "/", "", nil, 200, "<title>ZooKeeper</title>"},
		{"a script", "GET", "/page/app.js", "", nil, 200, "refresh"},
		{"no such path", "GET", "/page/nothing", "", nil, 404, "not found"},
		{"a change of the page", "POST", "/", "", nil, 405, "only GET"},
		{"the ensemble", "GET", "/page/ensemble", "", nil, 200, `"verdict":"healthy"`},
		{"a znode", "GET", "/page/znode?path=/%3Cb%3E&start=7", "", nil, 200, `"start":7`},
		{"data in base64", "GET", "/page/znode?path=/%3Cb%3E", "", nil, 200, `"data":"/w=="`},
		{"no such znode", "GET", "/page/znode?path=/x", "", nil, 404, `"error":"there is no znode /x"`},
		{"a wrong number", "GET", "/page/znode?path=/x&start=-1", "", nil, 400, `not a whole number from 0`},
		{"a wrong user", "GET", "/page/znode?path=/%3Cb%3E", "", []string{"Authorization", "digest x:y"}, 403, `"do":"ask"`},
		{"signing in", "POST", "/page/sign-in", "", []string{"Authorization", login}, 200, "{}"},
		{"signing in without a user", "POST", "/page/sign-in", "", nil, 401, "changes need a user"},
		{"a change", "POST", "/page/change", `{"path":"/a","data":"eA==","version":3}`, []string{"Authorization", login}, 200, "{}"},
		{"a change without a user", "POST", "/page/change", `{"path":"/b"}`, nil, 401, "sign in"},
		{"a change with GET", "GET", "/page/change?path=/b", "", []string{"Authorization", login}, 405, "only POST"},
		{"reading with POST", "POST", "/page/ensemble", "", nil, 405, "only GET"},
		{"a change from another site", "POST", "/page/change", `{"path":"/b"}`, []string{"Authorization", login, "Origin", "http://evil.example"}, 403, "Another website"},
		{"a change from another port", "POST", "/page/change", `{"path":"/b"}`, []string{"Authorization", login, "Sec-Fetch-Site", "same-site"}, 403, "Another website"},
		{"a change from the page", "POST", "/page/close-session", `{"session":"0x1"}`, []string{"Authorization", login, "Origin", page, "Sec-Fetch-Site", "same-origin"}, 200, "{}"},
		{"no JSON", "POST", "/page/change", `path=/b`, []string{"Authorization", login}, 400, "not valid JSON"},
		{"an unknown field", "POST", "/page/change", `{"path":"/b","vresion":1}`, []string{"Authorization", login}, 400, "vresion"},
		{"too much data", "POST", "/page/change", `{"path":"/b","data":"` + strings.Repeat("A", 2<<20) + `"}`, []string{"Authorization", login}, 413, "jute.maxbuffer"},
	} {
		w := send(h, here, test.method, page+test.path, test.body, test.headers...)
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.want) {
			t.Errorf("%s: %d %.200s, want %d with %q", test.name, w.Code, w.Body, test.status, test.want)
		}
		for name, value := range map[string]string{"X-Content-Type-Options": "nosniff", "X-Frame-Options": "DENY", "Referrer-Policy": "no-referrer", "Content-Security-Policy": policy} {
			if got := w.Header().Get(name); got != value {
				t.Errorf("%s: %s is %q", test.name, name, got)
			}
		}
		if w.Header().Get("Content-Type") == "application/json" && !json.Valid(w.Body.Bytes()) {
			t.Errorf("%s: not JSON: %s", test.name, w.Body)
		}
	}
	if len(s.changed) != 1 || s.changed[0].Path != "/a" || string(s.changed[0].Data) != "x" || s.changed[0].Version != 3 || len(s.closed) != 1 {
		t.Errorf("changes: %+v, closed: %v", s.changed, s.closed)
	}
}

// TestHostNames checks that a website whose name points to 127.0.0.1 cannot read the page.
func TestHostNames(t *testing.T) {
	h := Handler(Config{Source: &source{}})
	for _, test := range []struct{ at, host, instead string }{
		{here, "127.0.0.1:8080", ""},
		{here, "localhost:9000", ""},
		{here, "LocalHost.", ""},
		{here, "zk.localhost:1", ""},
		{"[::1]:8080", "[::1]:8080", ""},
		{here, "evil.example", "http://127.0.0.1/"},
		{here, "evil.example:8080", "http://127.0.0.1:8080/"},
		{here, "localhost.evil.example:8080", "http://127.0.0.1:8080/"},
		{"[::1]:8080", "10.0.0.1:8080", "http://127.0.0.1:8080/"},
		{"10.0.0.1:8080", "zk1.example:8080", ""}, // admin.serverAddress names this address
	} {
		for _, path := range []string{"/", "/page/ensemble"} {
			w := send(h, test.at, "GET", "http://"+test.host+path, "")
			if test.instead == "" && w.Code != http.StatusOK {
				t.Errorf("%s at %s: %d %s", test.host, test.at, w.Code, w.Body)
			}
			if test.instead != "" && (w.Code != http.StatusMisdirectedRequest || !strings.Contains(w.Body.String(), "Open "+test.instead+" instead")) {
				t.Errorf("%s at %s: %d %s, want %s", test.host, test.at, w.Code, w.Body, test.instead)
			}
		}
	}
}

// TestAssets checks that the page loads nothing from elsewhere, and that no script turns text into HTML.
func TestAssets(t *testing.T) {
	files, err := fs.Glob(embedded, "assets/*")
	if err != nil || len(files) < 5 {
		t.Fatal(files, err)
	}
	forbidden := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|eval\(|new Function|https?://[^w]|style="| on[a-z]+="`)
	for _, file := range files {
		text, err := embedded.ReadFile(file)
		testutil.Must(t, err)
		if found := forbidden.Find(text); found != nil {
			t.Errorf("%s has %q", file, found)
		}
		name := strings.TrimPrefix(file, "assets/")
		w := send(Handler(Config{}), here, "GET", "http://127.0.0.1/page/"+name, "")
		if w.Code != http.StatusOK || w.Header().Get("Content-Type") == "" {
			t.Errorf("%s: %d, type %q", name, w.Code, w.Header().Get("Content-Type"))
		}
		if w = send(Handler(Config{}), here, "GET", "http://127.0.0.1/page/"+name, "", "If-None-Match", w.Header().Get("ETag")); w.Code != http.StatusNotModified {
			t.Errorf("%s is sent again: %d", name, w.Code)
		}
	}
}
