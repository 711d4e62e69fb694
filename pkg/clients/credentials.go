package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Credentials are used to ask a server again if it has hidden paths from an anonymous caller. Several servers and
// goroutines may share them.
type Credentials struct {
	// Load returns a configuration, of which SASL and the entries of Auth in the scheme digest are used. It is called only
	// when a login is needed.
	Load func() (client.Config, error)

	failure atomic.Pointer[error]
}

// Err returns the error of the last login, or nil. After an error, the answers are those to an anonymous caller.
func (c *Credentials) Err() error {
	if c == nil || c.failure.Load() == nil {
		return nil
	}
	return *c.failure.Load()
}

// ErrNoLogin means that there is nothing to prove oneself with to an AdminServer.
var ErrNoLogin = errors.New("the AdminServer needs a user with a password: name one with --auth-file")

// errAnonymous means that there are no credentials, or that they could not be used.
var errAnonymous = errors.New("not logged in")

// WhyHidden explains, without a full stop, why a server has hidden paths. c may be nil.
func (c *Credentials) WhyHidden() string {
	switch err := c.Err(); {
	case c == nil:
		return "only those who may read their znodes see them: log in with auth in the inventory, or with --auth-file"
	case err != nil:
		return "the login failed: " + err.Error()
	}
	return "this login may not read their znodes"
}

// digests returns the data of the logins in the scheme digest.
func digests(cfg client.Config) (out [][]byte) {
	for _, a := range cfg.Auth {
		if a.Scheme == "digest" {
			out = append(out, a.Data)
		}
	}
	return out
}

// askAs sends a word after a login.
func (s Server) askAs(ctx context.Context, word, argument string) ([]byte, error) {
	c := s.Credentials
	if c == nil {
		return nil, errAnonymous
	}
	cfg, err := c.Load()
	ask := func(login *client.SASL) ([]byte, error) {
		return s.Client.AskAs(ctx, s.Address, word, argument, func(step fourletter.Step) error {
			err := login.Login(ctx, s.Address, func(token []byte) ([]byte, error) { return step("sasl", token) })
			for _, data := range digests(cfg) {
				if err == nil {
					_, err = step("digest", data)
				}
			}
			return err
		})
	}
	var text []byte
	if err == nil {
		text, err = ask(cfg.SASL)
	}
	if previous := cfg.SASL.Previous(); previous != nil && errors.Is(err, fourletter.ErrLoginRefused) {
		text, err = ask(previous)
	}
	if errors.Is(err, fourletter.ErrNotWhitelisted) || errors.Is(err, fourletter.ErrEmpty) { // the latter from an earlier version
		return nil, errAnonymous
	}
	c.failure.Store(&err)
	return text, err
}

// askAdminAs gets the URL of a command. If that refuses it, or hides paths, it sends it again with a password.
func (s Server) askAdminAs(ctx context.Context, command string) (*adminAnswer, error) {
	a, err := s.askAdmin(ctx, http.MethodGet, command, s.Token)
	if s.Credentials == nil || s.Token != "" || !errors.As(err, new(unauthorized)) && (err != nil || a.Hidden+int64(a.Totals.Hidden) == 0) {
		return a, err
	}
	header, failure := s.Authorization()
	if failure == nil {
		var again *adminAnswer
		if again, failure = s.askAdmin(ctx, http.MethodGet, command, header); failure == nil {
			a, err = again, nil
		}
	}
	s.Credentials.failure.Store(&failure)
	if err != nil {
		return nil, failure
	}
	return a, nil
}

// Authorization returns the header for the AdminServer, from s.Token or s.Credentials. The latter has the password itself. That of a
// SASL user never crosses the network otherwise, so it is used only with SSH, TLS or a loopback address.
func (s Server) Authorization() (string, error) {
	if s.Token != "" {
		return s.Token, nil
	}
	if s.Credentials == nil {
		return "", ErrNoLogin
	}
	cfg, err := s.Credentials.Load()
	switch {
	case err != nil:
		return "", err
	case len(cfg.Auth) > 0:
		return strings.TrimSpace(cfg.Auth[0].Scheme + " " + string(cfg.Auth[0].Data)), nil
	case cfg.SASL == nil || cfg.SASL.Password == "":
		return "", ErrNoLogin
	case !s.privateAdmin():
		return "", fmt.Errorf("the password of %s would go to %s without encryption: leave out --admin-port, or allow it with a line digest:USER:PASSWORD in --auth-file", cfg.SASL.User, s.Admin)
	}
	return fmt.Sprintf("digest %s:%s", cfg.SASL.User, cfg.SASL.Password), nil
}

// privateAdmin reports whether nobody on the network can read what is sent to the AdminServer.
func (s Server) privateAdmin() bool {
	u, err := url.Parse(s.Admin)
	return err == nil && (s.Via != nil || u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}
