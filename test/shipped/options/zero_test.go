// Package options checks that the public packages accept zero options.
package options

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/servertest"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/pkg/top"
	"github.com/zkctl/zkctl/test/pki"
)

func errOf[T any](_ T, err error) error { return err }

var must = testutil.Must

// A field that is left out has a default. If it cannot have one, the result is an error and not a panic.
func TestRequiredFields(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx := t.Context()
	s := server.New(&config.Config{}, server.Options{})
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Dir: t.TempDir(),
		Text: []byte("{name: zero, connection: local, paths: {baseDir: " + t.TempDir() + "}, hosts: [{name: zk1, address: 127.0.0.1}]}")})
	must(t, err)
	session, err := install.Open(ctx, install.Options{Inventory: inv})
	must(t, err)
	defer func() { _ = session.Close() }()
	for name, err := range map[string]error{
		"plan":      errOf(session.Plan(ctx)),
		"upgrade":   errOf(session.PlanUpgrade(ctx)),
		"bench":     errOf(bench.Open(ctx, bench.Config{})),
		"client":    errOf(client.Open(ctx, client.Config{})),
		"install":   errOf(install.Open(ctx, install.Options{})),
		"adopt":     errOf(install.Adopt(ctx, install.AdoptOptions{Hosts: []transport.Target{{Address: "127.0.0.1"}}})),
		"server":    s.Run(ctx),
		"serving":   s.WaitServing(ctx),
		"cut":       errOf(inspect.Cut(ctx, inspect.CutOptions{})),
		"restore":   errOf(inspect.Restore(ctx, inspect.RestoreOptions{})),
		"quorum":    errOf(quorum.NewPeer(quorum.Config{}, nil, nil)),
		"storage":   errOf(storage.Open(storage.Options{})),
		"tlsconf":   errOf(tlsconf.New(tlsconf.Options{})),
		"zab":       errOf(zab.New(zab.Config{})),
		"shell":     shell.RunCommand(ctx, shell.Config{}, []string{"ls", "/"}),
		"script":    shell.RunScript(ctx, shell.Config{}),
		"top":       top.Print(ctx, io.Discard, top.Options{}, 1, 80),
		"inventory": errOf(inventory.Load(inventory.Options{}, inventory.Stdin)),
	} {
		if err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx := t.Context()
	tree.New(tree.Options{})
	install.LogReporter{}.Report(install.Event{})
	must(t, errors.Join(errOf(auth.New(auth.Config{})), transport.NewDialer(transport.Options{}).Close()))
	must(t, errOf(inspect.Dump(ctx, inspect.Files{}, inspect.DumpOptions{}, nil)))
	_, _ = inspect.VerifyLogs(ctx, inspect.Files{}, inspect.VerifyOptions{})
	_, _ = inspect.Create(ctx, inspect.CreateOptions{})

	addrs := servertest.New(t, 1).Addrs()
	c, err := client.Open(ctx, client.Config{Servers: addrs})
	must(t, err)
	defer func() { _ = c.Close() }()
	hold, err := recipes.Lock(ctx, c, "/lock", recipes.Options{})
	must(t, err)
	must(t, errors.Join(hold.Release(), errOf(install.Ping{}.Run(ctx, addrs[0]))))
	b, err := bench.Open(ctx, bench.Config{Client: client.Config{Servers: addrs, Dial: new(net.Dialer).DialContext}})
	must(t, err)
	must(t, b.Close(ctx))

	ca := pki.NewAuthority(t, "authority")
	pki.Write(t, ".", "server.pem", ca.Issue(t, pki.Request{Name: "zk1"}).StorePEM(t))
	keys := tlsconf.Options{}
	keys.TLS.KeyStore.Location, keys.TLS.ClientAuth = "server.pem", "none"
	must(t, errOf(tlsconf.New(keys)))

	for path, h := range map[string]http.Handler{
		"/page/ensemble": page.Handler(page.Config{}),
		"/a":             admin.Handler(admin.Config{Commands: []admin.Command{{Name: "a", NeedsServer: true, Restricted: true}}}),
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
		r.Header.Set("Authorization", "digest a:b")
		if h.ServeHTTP(w, r); w.Code == http.StatusOK {
			t.Errorf("%s is answered: %s", path, w.Body)
		}
	}
}

// A server keeps the port that the system chose when it starts again within Run.
func TestChosenPortStays(t *testing.T) {
	dir := t.TempDir()
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("tickTime=50\nadmin.enableServer=false\ndataDir="+dir))
	must(t, err)
	s := server.New(cfg, server.Options{ClientAddr: "127.0.0.1:0"})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	defer func() { stop(); must(t, <-ended) }()
	must(t, s.WaitServing(ctx))
	first, from, to := s.Addr().String(), filepath.Join(dir, storage.VersionDir), filepath.Join(dir, "away")
	for _, want := range []bool{true, false} {
		must(t, os.Rename(from, to))
		testutil.Waiter{Limit: time.Minute, Pause: 5 * time.Millisecond}.Until(t, "the server notices its files", func() bool {
			_, gone := s.FilesGone()
			return gone == want
		})
		from, to = to, from
	}
	if must(t, s.WaitServing(ctx)); s.Addr().String() != first {
		t.Errorf("the server moved from %s to %s", first, s.Addr())
	}
}

// The ports get only an address, and then a request that they refuse and log.
func TestPorts(t *testing.T) {
	store, recovered := stored.Recover(t, storage.Options{DataDir: t.TempDir()})
	defer func() { _ = store.Close() }()
	f, err := front.Listen(t.Context(), front.Config{Addr: "127.0.0.1:0"}, pipeline.New(pipeline.Config{}, store, recovered))
	must(t, err)
	a, err := admin.Listen(t.Context(), admin.Options{Address: "127.0.0.1:0"})
	must(t, err)
	for addr, serve := range map[net.Addr]func(context.Context) error{f.Addr(): f.Serve, a.Addr(): a.Serve} {
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- serve(ctx) }()
		conn, err := net.Dial("tcp", addr.String())
		must(t, err)
		must(t, errOf(io.WriteString(conn, "ruok\n")))
		_, _ = io.ReadAll(conn) // until the port has closed it
		stop()
		must(t, errors.Join(conn.Close(), <-ended))
	}
}

// A new type for options needs a case in this file.
func TestAllAreCovered(t *testing.T) {
	self, err := os.ReadFile("zero_test.go")
	must(t, err)
	// doctor.Config is a result. The others are arguments of methods that need hosts or a running server.
	covered := string(self) + "doctor.Config{ install.MigrationOptions{ storage.RescueOptions{"
	declares := regexp.MustCompile(`(?m)^type ((?:[A-Z]\w*)?(?:Options|Config)) struct`)
	must(t, filepath.WalkDir("../../../pkg", func(file string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/internal/") {
			return err
		}
		text, err := os.ReadFile(file)
		for _, m := range declares.FindAllStringSubmatch(string(text), -1) {
			if name := filepath.Base(filepath.Dir(file)) + "." + m[1]; !strings.Contains(covered, name+"{") {
				t.Errorf("no test uses a zero %s", name)
			}
		}
		return err
	}))
}
