// Package login decides how zkctl's own commands log in to an ensemble: as an inventory says, as a file with credentials says,
// or as the super user of a server on this host.
package login

import (
	"cmp"
	"context"
	"fmt"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
)

// FromInventory returns the login that the inventory has for zkctl's commands, or nil if it has none. The login is optional,
// because the inventory may not be installed yet. With Kerberos it is for this server, and for the others that are given.
func FromInventory(ctx context.Context, server inventory.Server, others ...inventory.Server) (*client.SASL, error) {
	if err := server.Need("auth.superUser", "auth.login", "auth.users.name", "secrets.auth.login"); err != nil {
		return nil, err
	}
	a := server.Auth
	if user, ok := User(a); ok {
		s, err := AsUser(ctx, user)
		if err != nil {
			return nil, cmp.Or(server.Need("secrets.auth.users.password"), err)
		}
		return s, nil
	}
	if err := server.Need("auth.kerberos", "secrets.auth.kerberos.config"); err != nil || !a.Kerberos.IsSet() && a.Login.Principal == "" && a.Login.Service == "" {
		return nil, err
	}
	k := &client.Kerberos{
		Principal: a.Login.Principal, Keytab: a.Login.Keytab, Config: a.Kerberos.Config,
		Service: cmp.Or(a.Kerberos.Principal, a.Login.Service), Services: make(map[string]string),
	}
	for _, o := range others {
		if o.ClientAddress == server.ClientAddress { // several servers can share it
			o = server
		}
		if service := cmp.Or(o.Auth.Kerberos.Principal, o.Auth.Login.Service); service != "" {
			k.Services[o.ClientAddress] = service
		}
	}
	return &client.SASL{Kerberos: k, Optional: true}, nil
}

// User returns the user with a password as which zkctl's commands log in, and whether there is one.
func User(a inventory.Auth) (inventory.User, bool) {
	if a.Login.Password.IsSet() {
		return inventory.User{Name: a.Login.User, Password: a.Login.Password}, true
	}
	user, ok := a.User(cmp.Or(a.Login.User, a.SuperUser))
	return user, ok && a.Login.Principal == ""
}

// AsUser returns the optional login of a user of an inventory.
func AsUser(ctx context.Context, user inventory.User) (*client.SASL, error) {
	password, err := user.Password.Read(ctx)
	if err != nil {
		return nil, fmt.Errorf("log in as %s: %w", user.Name, err)
	}
	s := &client.SASL{User: user.Name, Password: password, Optional: true}
	if user.PreviousPassword.IsSet() {
		s.PreviousPassword, _ = user.PreviousPassword.Read(ctx) // it is needed only until the new one is installed
	}
	return s, nil
}
