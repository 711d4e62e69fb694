package report

import (
	"cmp"
	"slices"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin"
)

// logins lists how the clients have logged in.
func (w *words) logins() fourletter.LognAnswer {
	a := fourletter.LognAnswer{Logins: []fourletter.ConnectionLogin{}}
	for _, c := range w.s.Pipeline.Logins() {
		names := make(map[string][]string)
		for _, id := range c.IDs {
			name := id.ID
			if id.Scheme == "digest" {
				// Without a colon, the client may have sent only its password.
				name, _, _ = strings.Cut(name, ":")
				if c.Unnamed {
					name = "?"
				}
			}
			names[id.Scheme] = append(names[id.Scheme], name)
		}
		of := func(scheme string) string {
			slices.Sort(names[scheme])
			return strings.Join(slices.Compact(names[scheme]), ",")
		}
		a.Logins = append(a.Logins, fourletter.ConnectionLogin{Address: c.Remote, Session: c.Session, Secure: c.Secure, Login: fourletter.Login{
			SASL: of("sasl"), Digest: of("digest"), X509: of("x509"), TriedSASL: c.TriedSASL, PreviousPassword: c.Previous,
		}})
	}
	slices.SortFunc(a.Logins, func(a, b fourletter.ConnectionLogin) int { return cmp.Compare(a.Address, b.Address) })
	return a
}

// logins lists how the clients have logged in. Apache has no such command.
func (a *adminServer) logins() admin.Object {
	list := []admin.Object{}
	for _, c := range a.w.logins().Logins {
		list = append(list, admin.Object{
			{Name: "remote_socket_address", Value: c.Address}, {Name: "session_id", Value: c.Session},
			{Name: "sasl", Value: c.SASL}, {Name: "digest", Value: c.Digest}, {Name: "x509", Value: c.X509},
			{Name: "tried_sasl", Value: c.TriedSASL}, {Name: "previous_password", Value: c.PreviousPassword},
		})
	}
	return admin.Object{{Name: "logins", Value: list}}
}
