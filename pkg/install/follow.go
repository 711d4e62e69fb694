package install

import (
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/inventory"
)

// followMembers returns a connected session for the current members: see [Options].FollowMembers. If that is not s, it closes s.
func (s *Session) followMembers(ctx context.Context) (*Session, error) {
	opts, warning := s.opts, ""
	if opts.Inventory, warning = s.currentMembers(ctx); opts.Inventory == nil {
		return s, nil
	}
	opts.FollowMembers(warning)
	opts.FollowMembers = nil
	if err := s.Close(); err != nil {
		return nil, err
	}
	next, err := openAll(ctx, opts, nil)
	if err != nil {
		return nil, err
	}
	defer next.hosts.prefetch(ctx)()
	err = next.gate.identify(ctx)
	for _, v := range next.hosts.servers {
		known := slices.ContainsFunc(s.hosts.servers, func(o inventory.Server) bool { return o.Name == v.Name && o.Machine() == v.Machine() })
		if err == nil && !known && next.hosts.connectedTo(v) != nil {
			err = next.gate.identity.Confirm(v.Name, s.gate.id)
		}
	}
	if err != nil {
		return nil, errors.Join(err, next.Close())
	}
	return next, nil
}

// currentMembers asks the gate for the inventory to go on with. After an error it returns nil: the admission reports it.
func (s *Session) currentMembers(ctx context.Context) (inv *inventory.Inventory, warning string) {
	defer s.hosts.prefetch(ctx)()
	if s.gate.identify(ctx) != nil {
		return nil, ""
	}
	r, err := s.gate.request(intent{})
	if err != nil {
		return nil, ""
	}
	return s.gate.identity.Follow(r, s.opts.Inventory)
}
