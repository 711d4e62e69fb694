package clients

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// replay starts a server that answers words with the files in a directory, as a Java server did. hidden are the words
// that its whitelist does not allow.
func replay(t *testing.T, name, dir string, hidden ...string) Server {
	t.Helper()
	address := testutil.ServeWords(t, func(word string) string {
		if slices.Contains(hidden, word) {
			return fourletter.NotWhitelistedAnswer(word)
		}
		text, _ := os.ReadFile(filepath.Join("..", "four-letter", "testdata", dir, word+".txt")) // an unknown word is not answered
		return string(text)
	})
	return Server{Name: name, Address: address, Client: fourletter.Client{Timeout: 10 * time.Second}}
}

func roles(t *testing.T, line string, hidden ...string) []Server {
	t.Helper()
	var out []Server
	for _, role := range []string{"follower", "leader", "observer"} {
		out = append(out, replay(t, role, filepath.Join(line, role), hidden...))
	}
	return out
}

// TestJavaServers merges the answers of Java ensembles in which each server has a client with an ephemeral and watches.
func TestJavaServers(t *testing.T) {
	for _, line := range []string{"3.4", "3.8", "3.9"} {
		servers := roles(t, line)
		sessions, missing, dumps := Sessions(t.Context(), servers)
		if len(missing) > 0 || len(dumps) > 0 || len(sessions) != 3 {
			t.Fatalf("%s: %d sessions, missing %v %v", line, len(sessions), missing, dumps)
		}
		var on []string
		for _, s := range sessions {
			if s.Client == nil || !strings.HasPrefix(s.Client.Address, "127.0.0.1:") || s.Timeout != 10*time.Second || len(s.Ephemerals) != 1 || len(s.Requests) != 0 {
				t.Errorf("%s: %+v", line, s)
				continue
			}
			on = append(on, s.Client.Server)
		}
		if slices.Sort(on); !slices.Equal(on, []string{"follower", "leader", "observer"}) {
			t.Errorf("%s: the clients are on %v", line, on)
		}
		watches, missing := Watches(t.Context(), servers)
		byPath, _ := Watches(t.Context(), roles(t, line, fourletter.Wchc))
		if len(missing) > 0 || len(watches) == 0 || len(byPath) != len(watches) {
			t.Errorf("%s: %d watches, %d from wchp, missing %v", line, len(watches), len(byPath), missing)
		}
	}
}

// TestOneServerTellsNothing: what the others tell is enough for the ephemerals, but not for the clients.
func TestOneServerTellsNothing(t *testing.T) {
	servers := append(roles(t, "3.9")[:2], replay(t, "silent", "3.9/observer", fourletter.Cons, fourletter.Dump, fourletter.Wchc, fourletter.Wchp))
	sessions, missing, dumps := Sessions(t.Context(), servers)
	if len(missing) != 1 || missing[0].Server != "silent" || !errors.Is(missing[0].Err, fourletter.ErrNotWhitelisted) || len(dumps) > 0 {
		t.Errorf("missing %v, %v", missing, dumps)
	}
	away := 0
	for _, s := range sessions {
		if s.Client == nil {
			away++
		}
		if len(s.Ephemerals) != 1 {
			t.Errorf("%+v", s)
		}
	}
	if away != 1 || len(sessions) != 3 {
		t.Errorf("%d of %d sessions have no client", away, len(sessions))
	}
	if watches, missing := Watches(t.Context(), servers); len(watches) == 0 || len(missing) != 1 {
		t.Errorf("watches %v, missing %v", watches, missing)
	}
	_, missing, dumps = Sessions(t.Context(), servers[2:])
	if len(missing) != 1 || len(dumps) != 1 {
		t.Errorf("alone: missing %v, %v", missing, dumps)
	}
}

func TestJavaServersDoNotCountWrites(t *testing.T) {
	most, missing := Busy(t.Context(), roles(t, "3.8"))
	if most != nil || len(missing) != 3 || !errors.Is(missing[0].Err, ErrNotCounted) {
		t.Errorf("%v, missing %v", most, missing)
	}
}

// adminServer answers like the AdminServer of a Java server.
func adminServer(t *testing.T, file string) string {
	t.Helper()
	text := testutil.ReadFile(t, filepath.Join("..", "..", "test", "server", "interop", "testdata", "admin", file))
	answers := testutil.JSON[map[string]json.RawMessage](t, text)
	names := map[string]string{fourletter.Cons: "connections", fourletter.Dump: "dump", fourletter.Wchc: "watches"}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(answers[names[strings.TrimPrefix(r.URL.Path, "/commands/")]])
	}))
	t.Cleanup(s.Close)
	return s.URL + "/commands"
}

func TestAdminServerTellsWhatIsHidden(t *testing.T) {
	for _, line := range []string{"3.8", "3.9"} {
		s := replay(t, "leader", line+"/leader", fourletter.Cons, fourletter.Dump, fourletter.Wchc, fourletter.Wchp)
		s.Admin = adminServer(t, line+"-leader.json")
		sessions, missing, dumps := Sessions(t.Context(), []Server{s})
		if len(missing) > 0 || len(dumps) > 0 || len(sessions) != 3 {
			t.Fatalf("%s: %d sessions, missing %v %v", line, len(sessions), missing, dumps)
		}
		i := slices.IndexFunc(sessions, func(s Session) bool { return s.Client != nil })
		if i < 0 || !strings.HasPrefix(sessions[i].Client.Address, "127.0.0.1:") || sessions[i].Ephemerals[0] != "/a/e2" || sessions[i].Client.Received != 4 {
			t.Errorf("%s: %+v", line, sessions)
		}
		watches, missing := Watches(t.Context(), []Server{s})
		if len(missing) > 0 || len(watches) != 1 || watches[0].Path != "/a" || watches[0].Session != sessions[i].ID {
			t.Errorf("%s: watches %v, missing %v", line, watches, missing)
		}
	}
}

func TestNotAnAdminServer(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, fourletter.Cons) {
			_, _ = io.WriteString(w, "<html>")
			return
		}
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	defer web.Close()
	s := replay(t, "zk1", "3.9/leader", fourletter.Cons, fourletter.Wchc)
	s.Admin = web.URL
	_, err := s.Connections(t.Context())
	var admin *AdminError
	if !errors.As(err, &admin) || !strings.Contains(err.Error(), "not that of an AdminServer") {
		t.Errorf("cons: %v", err)
	}
	if _, err := s.Watches(t.Context()); !errors.As(err, &admin) || !strings.Contains(err.Error(), "302") {
		t.Errorf("wchc: %v", err)
	}
}
