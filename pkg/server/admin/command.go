package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// A Command can be called under the command URL.
type Command struct {
	Name    string // the primary name
	Aliases []string
	// NeedsServer refuses the command while clients are not served.
	NeedsServer bool
	// Despite reports whether the command may run now although clients are not served. It may be nil.
	Despite func() bool
	// Post means that the command changes data and takes a body: it needs the method POST.
	Post bool
	// Restricted commands need the consent of [Config.Authorize].
	Restricted bool
	// Run executes the command. It may be called concurrently.
	Run func(Request) Response
}

// A Request has the arguments of a command.
type Request struct {
	Context context.Context
	Query   url.Values
	Body    io.Reader // of a POST
	// HTTP is the whole request, for its sender.
	HTTP *http.Request
	// OwnTime disables the timeouts for the body and the answer, for commands with much
	// data.
	OwnTime func()
}

// A Response is the answer to a command: data in JSON, or a stream.
type Response struct {
	Data   Object
	Error  string // "" is shown as null
	Status int    // 0 is 200
	Header map[string]string

	Stream io.ReadCloser // nil for JSON; closed by the caller
	Size   int64         // of the stream, in bytes
}

// The errors of [Config.Authorize], which wraps them.
var (
	//lint:ignore ST1005 Apache's text, which clients see
	ErrNotAuthenticated = errors.New("Not authenticated")
	//lint:ignore ST1005 likewise
	ErrNotAuthorized = errors.New("Not authorized")
)

// A Limiter limits how often something may happen. It is safe for concurrent use.
type Limiter struct {
	Every time.Duration // the minimum interval; 0 or less means no limit

	mu   sync.Mutex
	last time.Time
}

// Allow reports whether it may happen now, and records it if so.
func (l *Limiter) Allow(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Every > 0 && !l.last.IsZero() && now.Sub(l.last) < l.Every {
		return false
	}
	l.last = now
	return true
}

// Credentials are the content of the header Authorization: one of ZooKeeper's schemes, and
// its data.
type Credentials struct{ Scheme, Data string }

// CredentialsOf parses the header of a request. It reports false if there is none.
func CredentialsOf(r *http.Request) (Credentials, bool) {
	scheme, data, _ := strings.Cut(strings.TrimSpace(r.Header.Get("Authorization")), " ")
	if data == "" && scheme != "" && scheme != "ip" && scheme != "x509" && scheme != "digest" {
		scheme, data = "none", scheme // messages name the scheme, and a single word may be a password or a token
	}
	return Credentials{scheme, strings.TrimSpace(data)}, scheme != ""
}
