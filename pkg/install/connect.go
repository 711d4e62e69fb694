package install

import (
	"context"
	"errors"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Connector connects to machines as the inventory describes them: over SSH or locally, and as root if required.
type Connector struct {
	Dialer   *transport.Dialer
	Prompter transport.Prompter // asks for the sudo password on this machine; may be nil
}

// Connect implements [Connect].
func (c Connector) Connect(ctx context.Context, s inventory.Server, name string) (transport.Host, error) {
	if err := s.Need("ssh", "paths", "service"); err != nil {
		return nil, err
	}
	if s.Connection == inventory.ConnectLocal {
		host := transport.Local(name, c.Prompter)
		if s.SSH.Sudo != nil && *s.SSH.Sudo {
			return host.Root(ctx)
		}
		return host, nil
	}
	host, err := c.Dialer.Dial(ctx, loginTarget(s, name))
	if err != nil {
		return nil, err
	}
	if s.SSH.Sudo != nil && !*s.SSH.Sudo {
		return host, nil
	}
	root, err := host.Root(ctx)
	if err != nil {
		return nil, errors.Join(err, host.Close())
	}
	return root, nil
}

// loginTarget returns the SSH target of a server.
func loginTarget(s inventory.Server, name string) transport.Target {
	l := s.SSH
	t := transport.Target{Name: name, Address: l.Address, User: l.User, Port: l.Port,
		IdentityFiles: l.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout}
	for _, b := range l.Bastions {
		t.Bastions = append(t.Bastions, transport.Target{Address: b.Address, User: b.User, Port: b.Port,
			IdentityFiles: b.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout})
	}
	return t
}
