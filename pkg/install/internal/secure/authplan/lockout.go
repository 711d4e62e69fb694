package authplan

import (
	"slices"
	"strings"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A Change describes what changes for the clients of one server.
type Change struct {
	From, To Clients
	Requires bool // clients must log in afterwards
}

// Drops reports whether a login that works before the change does not work after it.
func (c Change) Drops() bool {
	return c.From.Kerberos && !c.To.Kerberos || slices.ContainsFunc(c.From.Users, func(u User) bool {
		return !c.To.accepts(u.Name, u.Password) || u.Previous != "" && !c.To.accepts(u.Name, u.Previous)
	})
}

// LocksOut returns why a connected client could not connect again after the change, or "". A client that has shown
// credentials which the server cannot check yet gets the benefit of the doubt.
func (c Change) LocksOut(l fourletter.Login) string {
	if l.SASL == "" {
		unchecked := slices.ContainsFunc(strings.Split(l.Digest, ","), func(name string) bool {
			wanted := c.To.User(name)
			return wanted.Name != "" && !c.From.accepts(name, wanted.Password)
		})
		if !c.Requires || l.TriedSASL || unchecked {
			return ""
		}
		return "it has not logged in"
	}
	u := c.From.User(l.SASL)
	password := u.Password
	if l.PreviousPassword {
		password = u.Previous
	}
	switch {
	case u.Name == "" && c.From.Kerberos && !c.To.Kerberos:
		return "Kerberos is switched off"
	case password == "":
		return ""
	case c.To.User(u.Name).Name == "":
		return "its user is removed"
	case !c.To.accepts(u.Name, password):
		return "its password is dropped"
	}
	return ""
}
