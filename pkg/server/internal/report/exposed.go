package report

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/internal/exposure"
)

// With the key exposeLike, other hosts get only what a release of Apache ZooKeeper offers. The server's own host also gets what zkctl's
// commands need, which reach it through SSH.

// wordViewer returns the sender of a word before any login. more is what follows the word.
func (s *Reporter) wordViewer(more io.Reader) *viewer {
	_, own := more.(exposure.FromOwnHost)
	return &viewer{s: s, limited: s.exposed.Known() && !own}
}

// limits reports whether the sender of a request gets only what the release offers. No header counts, since anybody can send it.
func (s *Reporter) limits(r *http.Request) bool {
	return s.exposed.Known() && !fromOwnHost(r)
}

func fromOwnHost(r *http.Request) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return exposure.OwnHost(r.RemoteAddr, local)
}

// lacks reports whether the viewer is limited to a release without this word.
func (v *viewer) lacks(word string) bool { return v.limited && !v.s.exposed.HasWord(word) }

// listed reports whether the viewer's whitelist has a word.
func (v *viewer) listed(word string) bool {
	return v.s.Config.WordAllowed(word) || v.s.exposed.Known() && !v.limited && slices.Contains(strings.Split(apache.NeededWords, ", "), word)
}

// adminByCaller returns the handler of an AdminServer that has fewer routes for limited callers.
func (s *Reporter) adminByCaller(c admin.Config) http.Handler {
	whole := admin.Handler(c)
	c.Commands = lists.Filter(c.Commands, func(c admin.Command) bool { return s.exposed.HasCommand(c.Name) })
	c.Metrics, c.Page = nil, nil
	limited := admin.Handler(c)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.limits(r):
			limited.ServeHTTP(w, r)
		case r.URL.Path == "/ready" && r.Method != http.MethodTrace: // the AdminServer forbids that
			s.ServeReady(w, r)
		default:
			whole.ServeHTTP(w, r)
		}
	})
}
