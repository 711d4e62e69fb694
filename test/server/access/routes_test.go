package access

import (
	"cmp"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// who may use a route.
type who int

const (
	everybody who = iota // also when logins are enforced
	served               // whom the server serves as a client
	genuine              // those of them who send no made-up login
	signedIn             // whose password the server has checked
	appOwner             // who may use /app
	superOnly
)

type route struct {
	who    who
	lists  bool   // it names the ephemerals, watches or writes that the user may see
	query  string // with the question mark
	body   string // for the method POST
	status int    // for those who may; 0 is 200
}

func routes() map[string]route {
	const noSession = `{"session":"0x1"}`
	table := map[string]route{
		"/": {}, "/commands": {}, "/metrics": {}, "/ready": {}, "/page/ensemble": {}, "/page/samples": {},

		"/page/applications": {who: served, query: "?from=127.0.0.0/8"},
		"/page/clients":      {who: served},
		"/page/events":       {who: served},
		"/page/search":       {who: genuine, lists: true, query: "?below=/&text=r"},
		"/page/znode":        {who: appOwner, query: "?path=/app"},
		"/page/sign-in":      {who: signedIn, body: "{}"},
		// These three fail after the check of the ACL, so they change nothing.
		"/page/create":        {who: appOwner, body: `{"path":"/app/item","access":"anyone"}`, status: http.StatusConflict},
		"/page/change":        {who: appOwner, body: `{"path":"/app/item","version":7}`, status: http.StatusConflict},
		"/page/delete":        {who: appOwner, body: `{"path":"/app/item","version":7}`, status: http.StatusConflict},
		"/page/close-session": {who: superOnly, body: noSession, status: http.StatusConflict},

		"/commands/snapshot":         {who: superOnly},
		"/commands/restore":          {who: superOnly, body: "no snapshot", status: http.StatusInternalServerError},
		"/commands/close_connection": {who: superOnly, body: "-", query: "?session=0x1", status: http.StatusNotFound},
		"/commands/close_session":    {who: superOnly, body: "-", query: "?session=0x1", status: http.StatusNotFound},
		"/commands/set_trace_mask":   {who: served, query: "?traceMask=306"},

		"/commands/shed_connections": {who: superOnly, body: `{"percentage": 0}`},
	}
	commands := func(r route, names string) {
		for name := range strings.FieldsSeq(names) {
			table["/commands/"+name] = r
		}
	}
	commands(route{who: everybody}, "conditions is_read_only leader monitor ruok server_stats zabstate")
	commands(route{who: superOnly}, "connection_stat_reset observer_connection_stat_reset stat_reset")
	commands(route{who: served, lists: true}, "dump top_writers watch_query watches watches_by_path")
	commands(route{who: served}, `applications configuration connections dirs environment events get_trace_mask hash
		initial_configuration last_snapshot logins observers stats system_properties
		voting_view watch_summary`)
	return table
}

// may reports whether a user may use a route.
func (w *world) may(u user, r route) bool {
	return map[who]bool{
		everybody: true, served: w.serves(u), genuine: w.serves(u) && (u.name == "" || u.configured), signedIn: u.configured, appOwner: u.owns("app"), superOnly: u.super,
	}[r.who]
}

func TestRoutes(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world) {
		table := routes()
		checkRows(t, table, w.routeNames(t))
		for _, path := range slices.Sorted(maps.Keys(table)) {
			for _, u := range users() {
				t.Run(path+" "+u.String(), func(t *testing.T) {
					r := table[path]
					status, answer := w.send(t, adminPort, "", u, path+r.query, r.body)
					refused := status == http.StatusUnauthorized || status == http.StatusForbidden
					if may := w.may(u, r); may && status != cmp.Or(r.status, http.StatusOK) || !may && !refused {
						t.Errorf("status %d; the user may use the route: %v\n%.500s", status, may, answer)
					}
					w.checkSecrets(t, u, answer, r.lists && w.may(u, r))
					if hides := r.lists && !refused && !u.super && path != "/page/search"; hides && !regexp.MustCompile(`"hidden" : [1-9]`).MatchString(answer) {
						t.Errorf("the answer does not say that it hides something:\n%s", answer)
					}
				})
			}
		}
	})
}

// routeNames returns the commands that the AdminServer lists, and the other routes in its source.
func (w *world) routeNames(t *testing.T) []string {
	t.Helper()
	_, list := w.send(t, adminPort, "", anonymous(), "/commands", "")
	names := append(matches(`href="([^"]+)"`, list), "/commands")
	for _, pattern := range []string{"admin*.go", "internal/report/admin*.go", "internal/report/exposed.go", "admin/*.go", "admin/page/*.go"} {
		files := testutil.Glob(t, "../../../pkg/server/"+pattern, 0)
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			source := testutil.ReadFile(t, file)
			names = slices.Concat(names, matches(`"(/page/[^".]+)"`, string(source)), matches(`(?:Path == |Handle(?:Func)?\()"([^"]+)"`, string(source)))
		}
	}
	return names
}

// matches returns the first group of each match.
func matches(pattern, text string) (out []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

// send sends a request as a user. A name replaces the address in the header Host.
func (w *world) send(t *testing.T, port, name string, u user, path, body string) (status int, answer string) {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	q, err := http.NewRequestWithContext(t.Context(), method, "http://"+net.JoinHostPort(w.host, port)+path, strings.NewReader(body))
	must(t, err)
	if q.Host = cmp.Or(name, q.Host); u.name != "" {
		q.Header.Set("Authorization", "digest "+u.name+":"+u.password)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(q)
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp.StatusCode, string(text)
}

// The metrics by namespace have the names of the root's children, so they are for those who may list the root.
func TestMetricsByNamespace(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world) {
		for _, u := range users() {
			for _, at := range [][2]string{{adminPort, "/metrics"}, {metricsPort, "/metrics"}, {adminPort, "/commands/monitor"}} {
				_, answer := w.send(t, at[0], "", u, at[1], "")
				if !strings.Contains(answer, "znode_count") || strings.Contains(answer, openName) != w.serves(u) {
					t.Errorf("%v for %v: want metrics, and those by namespace: %v\n%.300s", at, u, w.serves(u), answer)
				}
			}
		}
	})
}

// A website can let its own name point to a loopback address.
func TestHostOnLoopback(t *testing.T) {
	w := newWorld(t, false, nil)
	for path, r := range routes() {
		status, _ := w.send(t, adminPort, "site.example:8080", super(), path+r.query, r.body)
		if want := r.who != everybody || path == "/" || strings.HasPrefix(path, "/page/"); want != (status == http.StatusMisdirectedRequest) {
			t.Errorf("%s under a foreign name: status %d", path, status)
		}
		if status, _ := w.send(t, adminPort, "localhost:8080", super(), path+r.query, r.body); status != cmp.Or(r.status, http.StatusOK) {
			t.Errorf("%s under the name localhost: status %d", path, status)
		}
	}
}

// Everybody may replace the default ACL of the root, so to be named there must not be enough for a snapshot.
func TestOwnerOfTheRootGetsNoSnapshot(t *testing.T) {
	w := newWorld(t, false, nil)
	if status, out := w.zkctl(t, madeUp(), "znode", "setAcl", "/", "auth::cdrwa"); status != 0 {
		t.Fatal(out)
	}
	if status, answer := w.send(t, adminPort, "", madeUp(), "/commands/snapshot", ""); status != http.StatusForbidden || !strings.Contains(answer, "use a super user") {
		t.Errorf("status %d\n%.300q", status, answer)
	}
	if status, answer := w.send(t, adminPort, "", ordinary(), "/page/znode?path=/app", ""); status != http.StatusOK {
		t.Errorf("a user of the JAAS file needs no permissions on the root for the page: status %d, %s", status, answer)
	}
	if _, answer := w.send(t, adminPort, "", anonymous(), "/metrics", ""); strings.Contains(answer, openName) {
		t.Error("the metrics name a child of a root that is not readable")
	}
}
