package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
)

// token returns the file that the server has written for its host.
func (r *running) token(t *testing.T) hosttoken.File {
	t.Helper()
	f, err := hosttoken.Parse(testutil.ReadFile(t, filepath.Join(r.cfg.DataDir, hosttoken.FileName)))
	testutil.Must(t, err)
	return f
}

func refused(resp *http.Response) bool {
	return resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
}

// Everybody has all permissions on these trees, and that proves nothing.
func TestActingNeedsProof(t *testing.T) {
	jaas := testutil.TempFile(t, "jaas.conf", `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app="checked"; };`)
	open := zk.WorldACL(zk.PermAll)
	for name, tt := range map[string]struct {
		config   string
		root     []zk.ACL
		accepted string // beside the checked logins
	}{
		"default":          {root: open},
		"named user":       {root: append(zk.DigestACL(zk.PermAll, "made", "up"), open...), accepted: "digest made:up"},
		"admin.checkLogin": {config: "admin.checkLogin=true\n", root: append(zk.DigestACL(zk.PermAll, "made", "up"), open...)},
		"named for a part": {root: append(zk.DigestACL(zk.PermRead, "made", "up"), open...)},
		"named address":    {root: append([]zk.ACL{{Perms: zk.PermAll, Scheme: "ip", ID: "127.0.0.1"}}, open...), accepted: "ip, digest made:up, digest app:guessed"},
		"skipACL":          {config: "skipACL=yes\n", root: zk.DigestACL(zk.PermAll, "made", "up")},
	} {
		t.Run(name, func(t *testing.T) {
			r, get := runAdmin(t, t.TempDir(), superDigest+"\njava.security.auth.login.config="+jaas+"\n"+tt.config)
			c := r.dial(t)
			_, errOwn := c.Create("/own", nil, 0, append(zk.DigestACL(zk.PermAll, "made", "up"), open...)) // anybody can do that
			_, errRoot := c.SetACL("/", tt.root, -1)
			testutil.Must(t, errors.Join(errOwn, errRoot))
			logins := map[string]bool{r.token(t).Authorization(): true, superUser: true, "digest app:checked": true}
			for _, login := range []string{"", "ip", "x509", "token", "token GUESSED", "digest made:up", "digest app:guessed"} {
				logins[login] = login != "" && strings.Contains(tt.accepted, login)
			}
			for route, body := range map[string]string{
				"GET /commands/snapshot": "", "POST /commands/restore": "no snapshot", "POST /commands/shed_connections": `{"percentage": 0}`,
				"POST /commands/close_session?session=0x1": "", "POST /commands/close_connection?session=0x1": "", "POST /page/close-session": `{"session": "0x1"}`,
				"GET /commands/stat_reset": "", "GET /commands/connection_stat_reset": "", "GET /commands/observer_connection_stat_reset": "",
			} {
				method, path, _ := strings.Cut(route, " ")
				for login, want := range logins {
					if resp, text := get(method, path, login, []byte(body)); refused(resp) == want {
						t.Errorf("%s with %q: %d %.200q", route, login, resp.StatusCode, text)
					}
				}
			}
		})
	}
}

func TestPageGuest(t *testing.T) {
	r, p := runPage(t, "")
	_, err := r.dial(t).Create("/app", nil, 0, zk.DigestACL(zk.PermAll, "app", "right"))
	testutil.Must(t, err)
	for login, want := range map[string]int{"ip": 200, "digest app:right": 200, r.token(t).Authorization(): 200, "digest app:wrong": 403, "token OLD": 401} {
		if status, text := p.post("sign-in", login, nil); status != want {
			t.Errorf("%s: %d %s, want %d", login, status, text, want)
		}
	}
	if status, text := p.post("create", "ip", page.Create{Path: "/open", Access: "parent"}); status != http.StatusOK {
		t.Errorf("a guest creates an open znode: %d %s", status, text)
	}
}

func TestTokenFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, hosttoken.FileName)
	testutil.WriteFile(t, file, "left by a crash", 0o644)
	r, _ := runAdmin(t, dir, "")
	first := r.token(t)
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	q := httptest.NewRequestWithContext(t.Context(), "GET", "http://127.0.0.1/commands/stat_reset", nil) // from another host
	q.Header.Set("Authorization", first.Authorization())
	got := httptest.NewRecorder()
	if r.report.AdminHandler().ServeHTTP(got, q); got.Code != http.StatusUnauthorized {
		t.Errorf("from %s: status %d", q.RemoteAddr, got.Code)
	}
	testutil.Must(t, r.stop())
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the stop: %v", err)
	}

	r, _ = runAdmin(t, dir, "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n")
	second := r.token(t)
	for token, want := range map[hosttoken.File]int{first: http.StatusUnauthorized, second: http.StatusOK} {
		if resp, text := fetch.Do(t, "GET", second.Commands.String()+"/stat_reset", token.Authorization(), nil); resp.StatusCode != want {
			t.Errorf("%d %s, want %d", resp.StatusCode, text, want)
		}
	}
	testutil.Must(t, r.stop())

	testutil.WriteFile(t, file, second.Text(), 0o600)
	run(t, dir, freePort(t), "")
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without an AdminServer: %v", err)
	}
}

func TestServesWithoutTokenFile(t *testing.T) {
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, hosttoken.FileName, "in-the-way"), "", 0o600)
	r, get := runAdmin(t, dir, superDigest+"\n")
	gozk.Create(t, r.dial(t), "/a", "", 0)
	if resp, text := get("GET", "/commands/stat_reset", superUser, nil); resp.StatusCode != http.StatusOK {
		t.Errorf("%d %s", resp.StatusCode, text)
	}
}

// An application protects its znodes on a server that has no users. One of its sessions is still open, and one was closed.
func TestProtectedOnEveryWay(t *testing.T) {
	const secret = "s3cret"
	r, get := runAdmin(t, t.TempDir(), "4lw.checkACL=true\n")
	token, acl := r.token(t), zk.DigestACL(zk.PermAll, "app", "password")
	var last int64
	for i := range 2 {
		c := r.dial(t)
		testutil.Must(t, c.AddAuth("digest", []byte("app:password")))
		dir := fmt.Sprint("/billing", i)
		_, errDir := c.Create(dir, []byte(secret), 0, acl)
		_, errOpen := c.Create(dir+"/"+secret, []byte(secret), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
		_, errSet := c.Set(dir+"/"+secret, []byte(secret), -1)
		_, _, _, errWatch := c.GetW(dir + "/" + secret)
		_, _, _, errMissing := c.ExistsW(dir + "/missing-" + secret)
		testutil.Must(t, errors.Join(errDir, errOpen, errSet, errWatch, errMissing))
		if _, _, err := c.Get(dir + "/" + secret + "s/x"); err == nil || c.Delete(dir, -1) == nil {
			t.Fatal("the server has nothing to note about this application")
		}
		last = c.SessionID()
	}
	testutil.Must(t, r.CloseSession(t.Context(), last))
	check := func(what string, answer []byte) {
		if text := string(answer); strings.Contains(text, secret) || strings.Contains(text, token.Token) {
			t.Errorf("%s:\n%.2000s", what, answer)
		}
	}
	for _, word := range Words() {
		if word != fourletter.Auth {
			check(word, []byte(r.ask(t, []byte(word+" top=100\n"))))
		}
	}
	routes := strings.Fields("/metrics /page/ensemble /page/samples /page/clients /page/applications?from=127.0.0.1 /page/events /page/znode?path=/billing0 /page/search?below=/&text=cret")
	_, list := get("GET", "/commands", "", nil)
	for _, link := range regexp.MustCompile(`href="([^"]+)"`).FindAllSubmatch(list, -1) {
		routes = append(routes, string(link[1]))
	}
	for _, route := range routes {
		for _, login := range []string{"", "ip", "digest app:guessed", "token GUESSED"} {
			_, answer := get("GET", route, login, nil)
			check(route+" with "+login, answer)
		}
	}
	for _, command := range []string{"dump", "watches", "watches_by_path", "watch_query", "top_writers", "applications"} {
		_, answer := get("GET", "/commands/"+command, token.Authorization(), nil)
		testutil.Contains(t, string(answer), secret)
	}
}
