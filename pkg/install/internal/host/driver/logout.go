package driver

import (
	"context"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Logout finds out what becomes of the processes that this login starts on the host.
func (h Host) Logout(ctx context.Context) (hostfact.Logout, error) {
	if !h.Facts.Systemd {
		return hostfact.Logout{}, nil
	}
	out, err := h.Output(ctx, transport.Script("ask systemd-logind about the logout", hostfact.LogoutScript)...)
	return hostfact.ParseLogout(out), err
}

// StartsInSession reports whether the server is started by a command of the login, and not by a process manager.
func (a Apache) StartsInSession() bool { return a.unit() == "" && a.Server.Apache.Control == "" }
