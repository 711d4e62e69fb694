package inventory

import (
	"fmt"
	"slices"
	"strings"
)

// IsSet reports whether the section has any logins or ACLs.
func (a Auth) IsSet() bool {
	return a.SuperUser != "" || a.Required != nil || len(a.Users) > 0 || a.Servers.IsSet() || len(a.ACLs) > 0 ||
		a.Kerberos.IsSet() || a.Login != AuthLogin{}
}

// IsRequired reports whether clients must log in.
func (a Auth) IsRequired() bool { return a.Required != nil && *a.Required }

// User returns the user with a name, and whether there is one.
func (a Auth) User(name string) (User, bool) {
	if i := slices.IndexFunc(a.Users, func(u User) bool { return u.Name == name }); i >= 0 {
		return a.Users[i], true
	}
	return User{}, false
}

// Secrets returns the references to all passwords.
func (a Auth) Secrets() []Secret {
	all := []Secret{a.Servers.Password, a.Login.Password}
	for _, u := range a.Users {
		all = append(all, u.Password, u.PreviousPassword)
	}
	return slices.DeleteFunc(all, func(s Secret) bool { return !s.IsSet() })
}

// IsSet reports whether the inventory names a login for the servers.
func (s ServerAuth) IsSet() bool { return s.Password.IsSet() || s.UsesKerberos() }

// IsOpen reports whether the inventory turns the logins between the servers off.
func (s ServerAuth) IsOpen() bool { return s.Open != nil && *s.Open }

// OwnServerLogins reports whether the server's logins to other servers are set under config.
func (s Server) OwnServerLogins() bool {
	return slices.ContainsFunc(s.Config, func(c Setting) bool { return strings.HasPrefix(strings.TrimPrefix(c.Key, javaPrefix), "quorum.auth.") })
}

// UsesKerberos reports whether the servers authenticate to each other with Kerberos.
func (s ServerAuth) UsesKerberos() bool { return s.Kerberos != nil && *s.Kerberos }

// IsSet reports whether the servers accept Kerberos.
func (k Kerberos) IsSet() bool { return k != Kerberos{} }

// auth returns the section auth for one server.
func (s *resolver) auth(server Server) Auth {
	a, places := s.inv.Auth, s.inv.places
	a.Users, a.ACLs = slices.Clone(a.Users), slices.Clone(a.ACLs)
	for i := range a.Users {
		u, at := &a.Users[i], fmt.Sprintf("auth.users[%d]", i)
		u.Password, u.PreviousPassword = s.secret(at+".password", u.Password), s.secret(at+".previousPassword", u.PreviousPassword)
	}
	a.Servers.Password = s.secret("auth.servers.password", a.Servers.Password)
	fill := func(key, text string) string {
		return s.placeholders(places.at(key), strings.ReplaceAll(text, "{address}", server.Address), server, "{address}")
	}
	a.Kerberos.Principal = fill("auth.kerberos.principal", a.Kerberos.Principal)
	a.Login.Password, a.Login.Service = s.secret("auth.login.password", a.Login.Password), fill("auth.login.service", a.Login.Service)
	for key, file := range map[string]*string{
		"auth.kerberos.keytab": &a.Kerberos.Keytab, "auth.kerberos.config": &a.Kerberos.Config, "auth.login.keytab": &a.Login.Keytab,
	} {
		if *file != "" {
			*file = s.local(places.at(key), fill(key, *file))
		}
	}
	return a
}

// secret makes a reference independent of the working directory.
func (s *resolver) secret(key string, ref Secret) Secret {
	if ref.File != "" {
		ref.File = s.local(s.inv.places.at(key+".file"), ref.File)
	}
	if at := s.inv.places.at(key + ".command"); at != nil && at.src != nil {
		ref.Dir = at.src.dir
	}
	return ref
}
