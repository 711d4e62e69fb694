// Package login decides how zkctl's own commands log in to an ensemble.
package login

import (
	"cmp"
	"context"
	"fmt"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
)

// FromInventory returns the login that the inventory has for zkctl's commands, or nil if it has none. The login is optional,
// because the inventory may not be installed yet.
func FromInventory(ctx context.Context, server inventory.Server) (*client.SASL, error) {
	a := server.Auth
	if user, ok := a.User(cmp.Or(a.Login.User, a.SuperUser)); ok && a.Login.Principal == "" {
		return AsUser(ctx, user)
	}
	return nil, nil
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
