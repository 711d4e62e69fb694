package observe

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
)

// A webForward passes the browser's requests to the first page that can be reached.
//
// Every account on this machine can connect to it. So only requests with the key, which the command prints, get the server's
// token, and the token never reaches the browser. The scripts that hold the key are those of this program: what answers at
// a server's port may be another account's process.
type webForward struct {
	stderr io.Writer
	key    string
	files  http.Handler

	mu    sync.Mutex
	pages []webPage // the first one is in use
}

func newWebForward(pages []webPage, stderr io.Writer) *webForward {
	return &webForward{stderr: stderr, key: rand.Text(), files: page.Handler(page.Config{}), pages: pages}
}

// address returns what the user opens. It has the key, unless there is no token for it.
func (f *webForward) address(ctx context.Context, at net.Addr) string {
	address, p := "http://"+at.String()+"/", f.pages[0]
	if _, err := target.ReadToken(ctx, p.host, p.dataDir); err != nil {
		fmt.Fprintf(f.stderr, "zkctl: to close sessions, sign in on the page: there is no token of %s: %v\n", p.server.Name, err)
		return address
	}
	return address + "#key=" + f.key
}

// serve answers requests until ctx ends.
func (f *webForward) serve(ctx context.Context, ln net.Listener) error {
	server := &http.Server{Handler: f, ReadHeaderTimeout: 2 * webPatience, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() }) // the command ends anyway
	defer stop()
	if err := server.Serve(ln); ctx.Err() == nil {
		return fmt.Errorf("accept a connection of the browser: %w", err)
	}
	return nil
}

// ServeHTTP implements [http.Handler].
func (f *webForward) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ofPage := strings.HasPrefix(r.URL.Path, "/page/")
	if _, refused := page.Misdirected(r); refused || r.URL.Path == "/" || ofPage && path.Ext(r.URL.Path) != "" {
		f.files.ServeHTTP(w, r)
		return
	}
	header := r.Header.Get("Authorization")
	hasKey := subtle.ConstantTimeCompare([]byte(header), []byte(hosttoken.Scheme+" "+f.key)) == 1
	conn, p, token := f.connect(r.Context(), hasKey && ofPage)
	if conn == nil {
		panic(http.ErrAbortHandler) // the page says that the connection is lost
	}
	defer func() { _ = conn.Close() }() // the transport may have closed it
	if hasKey {
		header = token
	}
	(&httputil.ReverseProxy{
		Rewrite: func(q *httputil.ProxyRequest) {
			q.Out.URL.Scheme, q.Out.URL.Host = "http", p.address
			if p.tls {
				q.Out.URL.Scheme = "https"
			}
			if q.Out.Header.Del("Authorization"); header != "" {
				q.Out.Header.Set("Authorization", header)
			}
		},
		Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(context.Context, string, string) (net.Conn, error) { return conn, nil },
			TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // the connection does not leave the host
		},
		ModifyResponse: func(resp *http.Response) error {
			resp.Header.Set("Content-Security-Policy", "sandbox; default-src 'none'")
			return nil
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}).ServeHTTP(w, r)
}

// connect connects to the page in use. If that fails, it changes to another one. The connection is nil if none can be reached.
// The header with the token is for this connection only, and empty if it is not wanted or there is none.
func (f *webForward) connect(ctx context.Context, withToken bool) (net.Conn, webPage, string) {
	f.mu.Lock()
	pages := slices.Clone(f.pages)
	f.mu.Unlock()
	for i, p := range pages {
		soon, cancel := context.WithTimeout(ctx, webPatience)
		header := ""
		if withToken { // it changes with each start of the server
			if token, err := target.ReadToken(soon, p.host, p.dataDir); err == nil {
				header, p.address, p.tls = token.Authorization(), token.Commands.Host, token.Commands.Scheme == "https"
			}
		}
		conn, err := route.From{Host: p.host}.Dial(soon, p.address)
		cancel()
		if err != nil {
			continue
		}
		if i > 0 {
			f.use(pages[i], pages[0])
		}
		return conn, p, header
	}
	return nil, webPage{}, ""
}

// use makes a page the one in use, unless another request has changed it already.
func (f *webForward) use(p, former webPage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pages[0].server.Name != former.server.Name {
		return
	}
	i := slices.IndexFunc(f.pages, func(o webPage) bool { return o.server.Name == p.server.Name })
	f.pages = slices.Concat([]webPage{p}, f.pages[:i], f.pages[i+1:])
	fmt.Fprintf(f.stderr, "zkctl: %s does not answer any more; this is now the page of %s\n", former.server.Name, p.server.Name)
}
