package clients

import (
	"context"
	"errors"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// ErrNoLogins means that a server does not tell how its clients have logged in.
var ErrNoLogins = errors.New("the server does not tell the logins of its clients: those of Apache ZooKeeper and of earlier releases do not")

// Logins returns the login of each session that is connected to this server.
func (s Server) Logins(ctx context.Context) (map[fourletter.SessionID]fourletter.Login, error) {
	ours, err := s.isZkctl(ctx)
	if err != nil {
		return nil, err
	}
	if !ours {
		return nil, ErrNoLogins
	}
	a, err := ask(ctx, s, fourletter.Logn, fourletter.ParseLogn, func(a *adminAnswer) fourletter.LognAnswer { return a.LognAnswer })
	if errors.Is(err, fourletter.ErrEmpty) { // an earlier version
		return nil, ErrNoLogins
	}
	if err != nil {
		return nil, err
	}
	out := make(map[fourletter.SessionID]fourletter.Login, len(a.Logins))
	for _, c := range a.Logins {
		out[fourletter.SessionID(c.Session)] = c.Login
	}
	return out, nil
}

// ClientsWithLogins is [Clients], and also sets [Client.Login] where the server tells it.
func ClientsWithLogins(ctx context.Context, servers []Server) (out []Client, missing []Missing) {
	out, missing = Clients(ctx, servers)
	connected := make(map[string]bool)
	for _, c := range out {
		connected[c.Server] = true
	}
	logins, _ := each(servers, func(s Server) (known map[fourletter.SessionID]fourletter.Login, err error) { // after an error, they are unknown
		if connected[s.Name] {
			known, err = s.Logins(ctx)
		}
		return known, err
	})
	byServer := make(map[string]map[fourletter.SessionID]fourletter.Login)
	for i, s := range servers {
		byServer[s.Name] = logins[i]
	}
	for i, c := range out {
		if login, ok := byServer[c.Server][c.Session.ID]; ok {
			out[i].Login = &login
		}
	}
	return out, missing
}

// LoginText describes the login of the client in a few words: "unknown" if its server does not tell it, and "none" if the
// client has not logged in.
func (c Client) LoginText() string {
	l := c.Login
	if l == nil {
		return "unknown"
	}
	var parts []string
	if l.SASL != "" {
		parts = append(parts, "sasl:"+l.SASL)
	}
	if l.Digest != "" && l.Digest != l.SASL {
		parts = append(parts, "digest:"+l.Digest)
	}
	if l.X509 != "" {
		parts = append(parts, "x509:"+l.X509)
	}
	if parts == nil {
		parts = []string{"none"}
	}
	if l.PreviousPassword {
		parts = append(parts, "(previous password)")
	}
	if l.TriedSASL {
		parts = append(parts, "(tried SASL)")
	}
	return strings.Join(parts, " ")
}
