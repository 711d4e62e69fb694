package report

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/internal/pagenames"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Limits for everybody who looks at the page.
const (
	pageSearches = 2 // at the same time
	pageWrites   = 4
)

// A pageSource implements page.Source for one run of a server.
type pageSource struct {
	s        *Reporter
	admin    *adminServer
	survey   *survey
	searches chan struct{} // a semaphore
	writes   chan struct{}
}

// page returns the handler of the web page, or nil if it is disabled.
func (s *Reporter) page(a *adminServer) http.Handler {
	if !s.Config.Admin.PageEnabled {
		return nil
	}
	p := &pageSource{s: s, admin: a, survey: &survey{s: s}, searches: make(chan struct{}, pageSearches), writes: make(chan struct{}, pageWrites)}
	return page.Handler(page.Config{Source: p, Gate: p, MaxData: s.Config.JuteMaxBuffer})
}

// Ensemble implements [page.Source].
func (p *pageSource) Ensemble(ctx context.Context) page.Ensemble {
	return p.survey.latest(ctx).ensemble
}

// Labeled is Ensemble with the labels of the same survey.
func (p *pageSource) Labeled(ctx context.Context) (page.Ensemble, pagenames.Labels) {
	x := p.survey.latest(ctx)
	return x.ensemble, x.labels
}

// Events implements [page.Source].
func (p *pageSource) Events(ctx context.Context) ([]page.Event, error) {
	own, err := p.s.Events.List()
	if err != nil && len(own) == 0 {
		return nil, fmt.Errorf("cannot read the record of events in dataDir: %w", plainly(err))
	}
	return p.survey.latest(ctx).events(own), nil
}

// A pageUser implements page.User.
type pageUser struct {
	*pageSource
	request *http.Request
	signed  bool       // it has signed in
	ids     []proto.ID // that its requests have; nil for anybody
}

// Admit implements [page.Gate].
func (p *pageSource) Admit(r *http.Request) error {
	if p.s.Auth.Suffices(p.admin.viewer(r).ids) {
		return nil
	}
	e := &page.Error{Status: http.StatusUnauthorized, Text: p.s.loginRequired(), Do: "sign in"}
	if _, sent := admin.CredentialsOf(r); sent {
		p.s.Log.Warn("sign-in to the page refused", "from", r.RemoteAddr, "err", e.Text)
		e.Do = "check the name and the password"
	}
	return e
}

// User implements [page.Source]. It accepts the users of the JAAS file and the server's token. Others need all permissions
// on the root znode. In the scheme digest, a wrong password only makes a different user, so an ACL must also name that user.
// A guest uses the scheme ip, and gets what a client gets without a login.
func (p *pageSource) User(r *http.Request) (page.User, error) {
	u := &pageUser{pageSource: p, request: r}
	sent, signed := admin.CredentialsOf(r)
	if u.signed = signed; !signed {
		return u, nil
	}
	var err error
	if u.ids, err = p.admin.identities(r); err == nil && !isConfigured(u.ids) {
		err = p.s.Pipeline.CheckRootAccess(sent.Scheme, []byte(sent.Data), p.admin.peer(r))
	}
	if err == nil && sent.Scheme == "digest" && !isConfigured(u.ids) && !p.s.viewer(u.ids).isNamed() {
		p.s.Log.Warn("sign-in to the page refused", "from", r.RemoteAddr, "err", "no ACL names this user")
		return nil, &page.Error{Status: http.StatusForbidden, Text: "the server knows no user with this name and password",
			Do: "check both, or leave them empty to be a guest; the address that zkctl web prints signs you in as the operator"}
	}
	if err == nil {
		return u, nil
	}
	p.s.Log.Warn("sign-in to the page refused", "from", r.RemoteAddr, "err", err)
	if errors.Is(err, proto.ErrNoAuth) {
		return nil, &page.Error{Status: http.StatusForbidden, Text: "this user and password do not have all permissions on /",
			Do: "check the password, or use the super user; others can use a ZooKeeper client"}
	}
	return nil, &page.Error{Status: http.StatusUnauthorized, Text: "not signed in: " + err.Error()}
}

// CloseSession implements [page.User].
func (u *pageUser) CloseSession(session string) error {
	id, err := parseSession(session)
	if err != nil {
		return &page.Error{Status: http.StatusBadRequest, Text: fmt.Sprintf("%q is not a session, such as 0x100000fe64a0001", session)}
	}
	if err := u.s.viewer(u.ids).mayAct(); err != nil {
		return &page.Error{Status: http.StatusForbidden, Text: err.Error(), Do: actRemedy}
	}
	if err = u.s.Pipeline.CloseSession(id); err == nil {
		u.s.Log.Warn("session closed on the page", "session", session, "by", u.request.RemoteAddr)
		return nil
	}
	e := &page.Error{Status: http.StatusConflict, Text: err.Error()}
	if leader := u.survey.leader(); leader != "" {
		e.Do = "open the page of the leader, " + leader
	}
	return e
}

// snapshot returns the znodes at this moment. Only the moment locks the tree.
func (p *pageSource) snapshot() (snap *tree.Snapshot) {
	p.s.Pipeline.View(func(t *tree.Tree) { snap = t.Snapshot() })
	return snap
}

// acquire waits for a place in a semaphore, for as long as the browser does.
func acquire(ctx context.Context, places chan struct{}) error {
	wait := time.NewTimer(10 * time.Second)
	defer wait.Stop()
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
	case <-wait.C:
	}
	return &page.Error{Status: http.StatusServiceUnavailable, Text: "too many requests of this kind are in progress", Do: "try again"}
}
