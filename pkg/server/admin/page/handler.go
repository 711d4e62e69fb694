package page

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

//go:embed assets
var embedded embed.FS

// Config configures the page.
type Config struct {
	Source Source
	// MaxData is the size of the largest znode, in bytes.
	MaxData int
	// Gate is asked before every answer but those about the health of the ensemble. nil admits everybody.
	Gate Gate
}

// A Gate decides who may see more than the health of the ensemble.
type Gate interface {
	// Admit returns nil, or an [*Error] for the sender of the request.
	Admit(r *http.Request) error
}

type handler struct {
	Config
	assets map[string]asset // by path
	routes map[string]route
}

type asset struct {
	content   []byte
	mediaType string
	tag       string // changes with the content
}

// Handler returns the handler for / and all paths below /page/.
func Handler(c Config) http.Handler {
	h := &handler{Config: c, assets: make(map[string]asset)}
	h.routes = h.answers()
	files, err := fs.ReadDir(embedded, "assets")
	if err != nil {
		panic(err) // the directory is part of this program
	}
	for _, f := range files {
		content, err := embedded.ReadFile("assets/" + f.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(content)
		h.assets["/page/"+f.Name()] = asset{content, mediaTypes()[path.Ext(f.Name())], `"` + hex.EncodeToString(sum[:8]) + `"`}
	}
	h.assets["/"] = h.assets["/page/index.html"]
	return h
}

func mediaTypes() map[string]string {
	return map[string]string{
		".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
		".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
	}
}

// policy lets the page load only what this server sends, and forbids scripts to turn text into HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// protect sets the headers of all answers.
func protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
}

// ServeHTTP implements [http.Handler].
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	protect(w.Header())
	if instead, wrong := Misdirected(r); wrong {
		http.Error(w, "This page is only for the machine on which it was opened. Open "+instead+" instead.", http.StatusMisdirectedRequest)
		return
	}
	if a, ok := h.assets[r.URL.Path]; ok {
		h.file(w, r, a)
		return
	}
	answer, ok := h.routes[r.URL.Path]
	switch {
	case !ok || h.Source == nil:
		http.NotFound(w, r)
	case foreign(r):
		http.Error(w, "Another website sent this request.", http.StatusForbidden)
	default:
		h.answer(w, r, answer)
	}
}

// foreign reports whether a page of another site sent the request.
func foreign(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return true
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return false
	}
	u, err := url.Parse(origin)
	return err != nil || !strings.EqualFold(u.Host, r.Host)
}

// file sends an asset, or only says that the browser has it already.
func (h *handler) file(w http.ResponseWriter, r *http.Request, a asset) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "This address accepts only GET.", http.StatusMethodNotAllowed)
		return
	}
	w.Header().Set("Content-Type", a.mediaType)
	w.Header().Set("Cache-Control", "no-cache") // ask each time: the next release has other files
	w.Header().Set("ETag", a.tag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(a.content))
}
