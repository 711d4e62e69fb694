package report

import (
	"crypto/subtle"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// This file decides who may use which command of the AdminServer. viewer.go decides which paths the answers name.

// forHealthChecks reports whether a command stays open when clients must log in. None of them changes anything, or tells
// of znodes or clients.
func forHealthChecks(command string) bool {
	return slices.Contains([]string{"conditions", "is_read_only", "leader", "monitor", "ruok", "server_stats", "zabstate"}, command)
}

// identities returns the identities of a client that connects from where the request came, and then logs in with the header
// Authorization. Without that header, the sender is anybody, and has none.
func (a *adminServer) identities(r *http.Request) ([]proto.ID, error) {
	c, sent := admin.CredentialsOf(r)
	if !sent {
		return nil, nil
	}
	if c.Scheme == hosttoken.Scheme {
		if subtle.ConstantTimeCompare([]byte(c.Data), []byte(a.w.s.token)) != 1 || !fromOwnHost(r) {
			return nil, fmt.Errorf("%w: a token is valid only on its server's host, and until the server starts again", admin.ErrNotAuthenticated)
		}
		return []proto.ID{auth.HostOperator()}, nil
	}
	ids, err := a.w.s.Auth.SignIn(c.Scheme, []byte(c.Data), a.peer(r))
	if err != nil {
		return nil, fmt.Errorf("%w with scheme %s: %w", admin.ErrNotAuthenticated, secret.Scheme(c.Scheme), err)
	}
	return ids, nil
}

// viewer returns the sender of a request. With a header that is not for this server, such as that of a proxy, it is anybody.
func (a *adminServer) viewer(r *http.Request) *viewer {
	ids, _ := a.identities(r)
	return &viewer{s: a.w.s, ids: ids, limited: a.w.s.limits(r)}
}

// loginRequired says whom a server serves that enforces schemes.
func (s *Reporter) loginRequired() string {
	return "this server serves only users of the scheme " + strings.Join(s.Auth.Required(), " or ")
}

// admit implements admin.Config.Admit.
func (a *adminServer) admit(r *http.Request, c *admin.Command) *admin.Response {
	s := a.w.s
	if forHealthChecks(c.Name) {
		return nil
	}
	// A server that listens on all addresses may be asked by the name of its host, which can stand for a loopback address.
	if instead, wrong := page.Misdirected(r); wrong && (c.Restricted || page.Loopback(s.Config.Admin.Address)) {
		return &admin.Response{Status: http.StatusMisdirectedRequest, Error: "on a loopback address, this command needs a name that means this machine: use " + instead}
	}
	if s.Auth.Suffices(a.viewer(r).ids) {
		return nil
	}
	if _, sent := admin.CredentialsOf(r); sent {
		s.Log.Warn("admin command refused", "from", r.RemoteAddr, "command", r.URL.Path, "err", s.loginRequired())
	}
	return &admin.Response{
		Status: http.StatusUnauthorized,
		Error:  fmt.Sprintf("%v: %s; send the header Authorization: digest USER:PASSWORD", admin.ErrNotAuthenticated, s.loginRequired()),
	}
}

// authorize implements admin.Config.Authorize. Apache asks only for all permissions on the root znode (Commands.java,
// AuthRequest), which everybody has by default.
func (a *adminServer) authorize(r *http.Request, _ admin.Credentials) error {
	ids, err := a.identities(r)
	if err != nil {
		return err
	}
	return a.w.s.viewer(ids).mayAct()
}

// mayAct returns nil if the viewer may act on the server. It must have proven who it is, and have all permissions on all
// znodes. Its error is a [denial].
func (v *viewer) mayAct() error {
	switch {
	case allowed(v.mayAll) != proto.PermAll:
		return denial("this user does not have all permissions on all znodes")
	case auth.Verified(v.ids):
	case v.s.Config.Admin.CheckLogin: // while the root is open, anybody can write a name into its ACL
		return denial("the server cannot check this login, and admin.checkLogin is on")
	case !v.ownsRoot():
		return denial("the server cannot check this login, and the ACL of / does not name it with all permissions")
	}
	return nil
}

// ownsRoot reports whether the ACL of the root names the viewer with all permissions. Another ACL would not do, since
// whoever may create a znode can write any name into one.
func (v *viewer) ownsRoot() (owns bool) {
	v.s.Pipeline.View(func(t *tree.Tree) {
		root, ok := t.Get("/")
		owns = ok && v.s.Auth.Granted(root.ACL(), v.ids)&proto.PermAll == proto.PermAll
	})
	return owns
}

// isNamed reports whether some ACL names the viewer.
func (v *viewer) isNamed() (named bool) {
	v.s.Pipeline.View(func(t *tree.Tree) {
		for acl := range t.ACLs() {
			if named = v.s.Auth.Granted(acl, v.ids) != 0; named {
				return
			}
		}
	})
	return named
}

// A denial says why a user may not act on the server. It wraps admin.ErrNotAuthorized.
type denial string

func (d denial) Error() string { return string(d) }
func (denial) Unwrap() error   { return admin.ErrNotAuthorized }

// actRemedy is the remedy for a [denial].
const actRemedy = "check the password, or use a super user: others need a login that the server knows, and all permissions on all znodes; " +
	"zkctl needs no login with an inventory (-i), or with sudo on the server's host"

// Remedy returns an instruction, without a full stop.
func (denial) Remedy() string { return actRemedy }

// MetricsHandler returns the handler of /metrics.
func (s *Reporter) MetricsHandler() http.Handler {
	a := &adminServer{w: &s.words}
	return admin.MetricsHandlerFor(s.Metrics, s.Config.Metrics.ExportRuntime, s.Log, func(r *http.Request) bool { return a.viewer(r).seesNamespaces() })
}

// isConfigured reports whether the server has checked the password or the ticket of a user with these identities.
func isConfigured(ids []proto.ID) bool {
	return slices.ContainsFunc(ids, func(id proto.ID) bool { return id.Scheme == "sasl" || id.Scheme == "super" })
}
