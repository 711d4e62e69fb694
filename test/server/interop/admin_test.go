package interop

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/test/ensemble"
)

// adminPort is the port of every AdminServer. The servers of an ensemble have
// different addresses.
const adminPort = 8080

// superDigest is the setting for the login super:secret.
const superDigest = "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4="

// startWithAdmin starts an ensemble of zkctl servers with AdminServers.
func startWithAdmin(t *testing.T, o ensemble.Options) *ensemble.Ensemble {
	t.Helper()
	o.Idle, o.Config = true, ensemble.Steady(o.Config)
	e := ensemble.Start(t, o)
	for sid := 1; sid <= e.Len(); sid++ {
		testutil.AppendFile(t, filepath.Join(e.Dir(sid), "zoo.cfg"), fmt.Sprintf("admin.serverAddress=%s\nadmin.serverPort=%d\n%s\n", hostOf(e.Addr(sid)), adminPort, superDigest))
	}
	e.RestartAll()
	return e
}

func hostOf(addr string) string {
	host, _, _ := strings.Cut(addr, ":")
	return host
}

// adminAsk sends a command to the AdminServer as the super user.
func adminAsk(t *testing.T, method, addr, command string, body io.Reader) (*http.Response, []byte) {
	t.Helper()
	return fetch.Do(t, method, fmt.Sprintf("http://%s:%d/commands/%s", hostOf(addr), adminPort, command), "digest super:secret", body)
}

// TestAdminRoles compares the answers of the AdminServers of a leader, a
// follower and an observer with recorded answers of Apache's servers to the
// same requests. It compares the fields and their types. They must be the same
// as in 3.9.3, and have at least those of 3.8.0.
func TestAdminRoles(t *testing.T) {
	e := startWithAdmin(t, ensemble.Options{Servers: 2, Observers: 1, Config: map[string]string{"admin.enableServer": "true"}})
	for sid := 1; sid <= e.Len(); sid++ {
		useServer(t, e, sid, true)
	}
	for sid := 1; sid <= e.Len(); sid++ {
		role := e.Status(sid).Role
		for _, line := range []string{"3.9", "3.8"} {
			for command, answer := range recorded(t, line, role) {
				_, text := adminAsk(t, http.MethodGet, e.Addr(sid), command, nil)
				mine := testutil.JSON[any](t, text)
				compareFields(t, fmt.Sprintf("%s of a %s, beside %s", command, role, line), fields(mine), fields(answer), line == "3.9")
			}
		}
	}
}

// useServer opens a session with a watch on a server, and with an ephemeral znode if that is set. Server 1 must be the first.
func useServer(t *testing.T, e *ensemble.Ensemble, sid int, ephemeral bool) *goClient {
	t.Helper()
	c := dial(t, e.Addr(sid))
	if sid == 1 {
		c.create("/a", "data", 0)
	} else {
		c.sync()
	}
	if ephemeral {
		c.create("/a/e", "", zk.FlagEphemeral|zk.FlagSequence)
	}
	_, _, _, err := c.GetW("/a")
	testutil.Must(t, err)
	return c
}

// recorded returns the recorded answers of Apache's servers by command.
func recorded(t *testing.T, line, role string) map[string]any {
	t.Helper()
	text := testutil.ReadFile(t, filepath.Join("testdata", "admin", line+"-"+role+".json"))
	var answers map[string]any
	if err := json.Unmarshal(text, &answers); err != nil || len(answers) < 20 {
		t.Fatalf("%d answers: %v", len(answers), err)
	}
	return answers
}

// compareFields checks that mine has all fields of theirs and, if exactly is
// set, no others.
func compareFields(t *testing.T, what string, mine, theirs []string, exactly bool) {
	t.Helper()
	for _, f := range theirs {
		if !slices.Contains(mine, f) {
			t.Errorf("%s: no field %s", what, f)
		}
	}
	for _, f := range mine {
		if exactly && !slices.Contains(theirs, f) {
			t.Errorf("%s: a field %s that Apache does not have", what, f)
		}
	}
}

// dataName matches names of object members that are data: a session, a server
// or a path.
var dataName = regexp.MustCompile(`^-?\d+$|^/`)

// fields returns the path and the type of each value in a JSON document. A list
// that may be empty, such as buckets without sessions, then has no entries for
// its elements.
func fields(v any) []string {
	set := map[string]bool{}
	addFields("", v, set)
	return slices.Sorted(maps.Keys(set))
}

func addFields(at string, v any, set map[string]bool) {
	switch v := v.(type) {
	case map[string]any:
		set[at+" object"] = true
		for name, member := range v {
			if dataName.MatchString(name) {
				name = "*"
			}
			addFields(at+"."+name, member, set)
		}
	case []any:
		set[at+" list"] = true
		for _, element := range v {
			addFields(at+"[]", element, set)
		}
	default:
		set[fmt.Sprintf("%s %T", at, v)] = true
	}
}

// TestRestoreEnsemble follows the steps of docs/backup.md to restore an
// ensemble. The snapshot is restored on a majority, and later changes are gone
// on all servers.
func TestRestoreEnsemble(t *testing.T) {
	e := startWithAdmin(t, ensemble.Options{Servers: 3, Config: map[string]string{"admin.enableServer": "true"}})
	c := dial(t, e.Addrs()...)
	c.create("/kept", "first", 0)
	e.WaitLevel()
	resp, snapshot := adminAsk(t, http.MethodGet, e.Addr(e.WaitLeader()), "snapshot?streaming=true", nil)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%d: %s", resp.StatusCode, snapshot)
	}
	zxid := strings.TrimPrefix(resp.Header.Get("last_zxid"), "0x")
	c.create("/later", "", 0)
	if resp, text := adminAsk(t, http.MethodPost, e.Addr(1), "restore", strings.NewReader(string(snapshot))); resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), "docs/backup.md") {
		t.Fatalf("restore on a member: %d %s", resp.StatusCode, text)
	}
	c.Close()
	for sid := 1; sid <= e.Len(); sid++ {
		e.Stop(sid)
		for _, dir := range []string{"zkdata", "zkdatalog"} {
			data := filepath.Join(e.Dir(sid), dir, "version-2")
			testutil.Must(t, os.Rename(data, data+".aside"))
			if dir == "zkdatalog" || sid == 3 {
				continue
			}
			testutil.WriteFile(t, filepath.Join(data, "snapshot."+zxid), string(snapshot), 0o644)
		}
	}
	e.RestartAll()
	for sid := 1; sid <= e.Len(); sid++ {
		c := dial(t, e.Addr(sid))
		if data, _ := c.get("/kept"); data != "first" || c.exists("/later") {
			t.Errorf("server %d: /kept holds %q, and /later is there: %t", sid, data, c.exists("/later"))
		}
		c.set("/kept", "first")
	}
}
