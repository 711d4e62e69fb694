package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
)

// runServer runs a server in this process, and returns its zoo.cfg and the port of its AdminServer.
func runServer(t *testing.T) (file string, port int) {
	t.Helper()
	dir := t.TempDir()
	file, port = filepath.Join(dir, "zoo.cfg"), freePort(t)
	text := fmt.Sprintf("dataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\npreAllocSize=64\nadmin.serverPort=%d\n", dir, freePort(t), port)
	testutil.Must(t, os.WriteFile(file, []byte(text), 0o600))
	ctx, cancel := context.WithCancel(context.Background())
	in, out := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		env := cmdutil.Environment{Stdout: out, Stderr: out, Getenv: func(string) string { return "" }}
		ended <- run(ctx, []string{"zkctl", "server", "start-foreground", file}, env)
		out.Close()
	}()
	lines := bufio.NewScanner(in)
	for lines.Scan() && !strings.Contains(lines.Text(), "msg=started") {
	}
	go func() { _, _ = io.Copy(io.Discard, in) }()
	t.Cleanup(func() {
		cancel()
		if code := <-ended; code != cmdutil.ExitOK {
			t.Errorf("the server ended with status %d", code)
		}
	})
	return file, port
}

// inventoryOf writes an inventory of this machine's servers with these zoo.cfg.
func inventoryOf(t *testing.T, dir string, files ...string) string {
	t.Helper()
	text := "name: shop\nconnection: local\nhosts:\n"
	for i, file := range files {
		text += fmt.Sprintf("  - {name: zk%d, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}, paths: {confDir: '%s'}}\n",
			i+1, 30001+10*i, 30002+10*i, 30003+10*i, filepath.Dir(file)) // no command here uses these ports
	}
	return testutil.WriteFile(t, filepath.Join(dir, "hosts.yaml"), text, 0o644)
}

func TestWebForwards(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	file, port := runServer(t)
	if out, _ := r.zkctl(cmdutil.ExitOK, "web", "--config", file); out != fmt.Sprintf("http://127.0.0.1:%d/\n", port) {
		t.Errorf("without an inventory: %s", out)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	in, out := io.Pipe()
	ended := make(chan int, 1)
	env := cmdutil.Environment{Stdout: out, Stderr: io.Discard, Build: cmdutil.Build{Version: "test"}, Getenv: func(string) string { return "" }}
	go func() {
		ended <- run(ctx, []string{"zkctl", "web", "-i", inventoryOf(t, r.home, file)}, env)
		out.Close()
	}()
	address, err := bufio.NewReader(in).ReadString('\n')
	testutil.Must(t, err)
	testutil.Contains(t, fetch.Text(t, strings.TrimSpace(address)), "<title>ZooKeeper</title>")
	checkKey(t, strings.TrimSpace(address), filepath.Dir(file))
	cancel()
	select {
	case code := <-ended:
		if code != cmdutil.ExitOK {
			t.Errorf("exit status %d", code)
		}
	case <-time.After(30 * time.Second):
		t.Error("it did not end")
	}
}

// checkKey checks that only the page's requests with the key in the address act as the operator.
func checkKey(t *testing.T, address, dataDir string) {
	t.Helper()
	base, key, _ := strings.Cut(address, "/#key=")
	if key == "" || strings.Contains(string(testutil.ReadFile(t, filepath.Join(dataDir, hosttoken.FileName))), key) {
		t.Fatalf("%s has no key of its own", address)
	}
	const closes = "/page/close-session"
	for _, tt := range []struct {
		path, login, host, origin string
		want                      int
	}{
		{path: closes, login: "token " + key, want: http.StatusConflict}, // there is no such session
		{path: closes, want: http.StatusUnauthorized},
		{path: closes, login: "token GUESSED", want: http.StatusUnauthorized},
		{path: closes, login: "ip", want: http.StatusForbidden},
		{path: closes, login: "token " + key, origin: "http://site.example", want: http.StatusForbidden},
		{path: closes, login: "token " + key, host: "site.example", want: http.StatusMisdirectedRequest},
		{path: "/commands/restore", login: "token " + key, want: http.StatusUnauthorized},
	} {
		q, err := http.NewRequestWithContext(t.Context(), http.MethodPost, base+tt.path, strings.NewReader(`{"session": "0x1"}`))
		testutil.Must(t, err)
		q.Header, q.Host = http.Header{"Authorization": {tt.login}, "Origin": {tt.origin}}, tt.host
		resp, err := http.DefaultClient.Do(q)
		testutil.Must(t, err)
		testutil.Must(t, resp.Body.Close())
		if resp.StatusCode != tt.want {
			t.Errorf("%+v: status %d", tt, resp.StatusCode)
		}
	}
}

// TestWebWithoutPage checks what the command says about servers without a page. An HTTP server stands for Apache's, whose
// AdminServer is not in Debian's packages.
func TestWebWithoutPage(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	apache := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/commands") {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, `{"command" : "conditions", "error" : "Unknown command: conditions"}`)
	}))
	defer apache.Close()
	_, port, _ := net.SplitHostPort(apache.Listener.Addr().String())
	for text, want := range map[string]string{
		"admin.serverPort=" + port:                              "a server of Apache ZooKeeper, which has no page",
		"admin.enableServer=false":                              "its AdminServer is turned off",
		fmt.Sprintf("admin.serverPort=%d", freePort(t)):         "connection refused",
		"admin.page.enabled=false\nadmin.serverPort=" + port:    "it is turned off",
		"admin.serverAddress=0.0.0.0\nadmin.serverPort=" + port: "a server of Apache ZooKeeper, which has no page",
	} {
		file := testutil.WriteFile(t, filepath.Join(t.TempDir(), "zoo.cfg"), "dataDir=/nowhere\nclientPort=2181\n"+text+"\n", 0o644)
		if _, errOut := r.zkctl(cmdutil.ExitFailed, "web", "-i", inventoryOf(t, r.home, file)); !strings.Contains(errOut, want) {
			t.Errorf("%s: %s, want %q", text, errOut, want)
		}
	}
	_, errOut := r.zkctl(cmdutil.ExitUsage, "web", "--port", "70000")
	match(t, "a wrong port", errOut, "--port 70000: 1 to 65535")
}
