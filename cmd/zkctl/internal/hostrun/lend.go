package hostrun

import (
	"context"
	"errors"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// remembering returns a function that keeps its connections for [Session.Lend].
func (s *Session) remembering(connect install.Connect) install.Connect {
	return func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
		host, err := connect(ctx, v, name)
		if err == nil {
			s.hosts.Store(v.Machine(), host)
		}
		return host, err
	}
}

// Lend is an [install.Connect] for readers. It returns the session's connections, so nobody is asked for a password again.
func (s *Session) Lend(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	stored, _ := s.hosts.Load(v.Machine())
	if host, ok := stored.(transport.Host); ok {
		return transport.Shared(host), nil
	}
	return nil, errors.New("not connected")
}

// PlanAfresh returns what zkctl plan would show now. It reads the inventory and the hosts again, over the connections of s.
func (o *Options) PlanAfresh(ctx context.Context, s *Session) (_ install.Plan, err error) {
	opts := s.opened
	opts.Connect, opts.Reporter, opts.Lock, opts.Edit, opts.Unedited = s.Lend, install.LogReporter{Logger: opts.Logger}, false, nil, nil
	if opts.Inventory, _, err = o.load(); err != nil {
		return install.Plan{}, err
	}
	fresh, err := install.Open(ctx, opts)
	if err != nil {
		return install.Plan{}, err
	}
	plan, err := fresh.Plan(ctx)
	return plan, errors.Join(err, fresh.Close())
}
