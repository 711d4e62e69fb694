package observe

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Another program listens at the port in zoo.cfg. It gets neither the key nor the token, and the browser runs none of its scripts.
func TestForwardToTakenPort(t *testing.T) {
	echo := func(name string) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, "%s got %q", name, r.Header.Get("Authorization"))
		}))
		t.Cleanup(s.Close)
		return s
	}
	other, own, dir := echo("the other"), echo("the server"), t.TempDir()
	f := newWebForward([]webPage{{host: transport.Local("zk1", nil), address: other.Listener.Addr().String(), dataDir: dir}}, io.Discard)
	web := httptest.NewServer(f)
	defer web.Close()
	get := func(path string) string {
		resp, text := fetch.Do(t, http.MethodGet, web.URL+path, "token "+f.key, nil)
		return resp.Header.Get("Content-Security-Policy") + "\n" + string(text)
	}
	testutil.Contains(t, get("/page/clients"), "sandbox", `the other got ""`)
	testutil.Lacks(t, get("/")+get("/page/app.js")+get("/page/new.js"), "the other got")
	for _, token := range []string{"FIRST", "RESTARTED"} {
		file := hosttoken.File{Token: token, Commands: url.URL{Scheme: "http", Host: own.Listener.Addr().String()}}
		testutil.WriteFile(t, filepath.Join(dir, hosttoken.FileName), file.Text(), 0o600)
		testutil.Contains(t, get("/page/clients"), `the server got "token `+token+`"`)
	}
}
