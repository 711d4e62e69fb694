package target

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// usedLogin remembers the login of a command, for the remedies of its errors.
type usedLogin struct {
	mu    sync.Mutex
	login *Login
}

type usedLoginKey struct{}

// WithUsedLogin returns the context for a command, in which its errors find its login.
func WithUsedLogin(ctx context.Context) context.Context {
	return context.WithValue(ctx, usedLoginKey{}, new(usedLogin))
}

// noteLogin records a login of the command. With different ones for two ensembles, errors name none.
func noteLogin(ctx context.Context, l Login) {
	u, ok := ctx.Value(usedLoginKey{}).(*usedLogin)
	if !ok {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.login != nil && u.login.identity() != l.identity() {
		l = Login{}
	}
	u.login = &l
}

// loginOf returns the login of the command, or the zero one.
func loginOf(ctx context.Context) Login {
	u, ok := ctx.Value(usedLoginKey{}).(*usedLogin)
	if !ok {
		return Login{}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return *cmp.Or(u.login, &Login{})
}

// identity names the login without its password. It returns "" if there is none.
func (l Login) identity() string {
	switch {
	case l.SASL != nil && l.SASL.Kerberos != nil:
		return cmp.Or(l.SASL.Kerberos.Principal, "the principal of your Kerberos ticket")
	case l.SASL != nil:
		return "sasl:" + l.SASL.User
	case l.Auth == nil:
		return ""
	}
	if user, _, ok := strings.Cut(string(l.Auth.Data), ":"); ok && l.Auth.Scheme == "digest" {
		return "digest:" + user
	}
	return "an id of the scheme " + secret.Scheme(l.Auth.Scheme)
}

// RequiredRemedy says what to do if a server requires a login. Servers accept every login of the scheme digest at first, so a wrong
// password shows only here.
func RequiredRemedy(ctx context.Context) string {
	if l := loginOf(ctx); l.Auth != nil {
		return "wrong user or password for " + l.identity() + ", or the servers accept only SASL (sasl:USER:PASSWORD); " + l.Remedy
	}
	return LoginRemedy
}

// RefusedRemedy says what to do if a server has refused the login of the command, or requires one.
func RefusedRemedy(ctx context.Context) string { return cmp.Or(loginOf(ctx).Remedy, LoginRemedy) }

// WithPermissionRemedy adds a remedy to an error for missing permissions, and names the login of the command in it.
func WithPermissionRemedy(ctx context.Context, err error, do string) error {
	if !errors.Is(err, client.ErrNoAuth) {
		return err
	}
	switch l := loginOf(ctx); {
	case l.Auth != nil:
		do = "the ACL does not allow this for " + l.identity() + ", or its password is wrong; " + do
	case l.SASL != nil:
		do = "the ACL does not allow this for " + l.identity() + "; " + do
	}
	return &problem.Problem{Err: err, Do: do}
}
