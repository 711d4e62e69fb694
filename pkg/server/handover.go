package server

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// HandOver hands the leadership to the server with that number. It returns nil when this
// server has stopped to lead; the other one serves soon after. With priorities, its own number keeps
// the lead here. Errors: [zab.ErrNotLeader],
// [zab.ErrSuccessor].
func (s *Server) HandOver(ctx context.Context, to int64) error {
	p := s.parts.Load()
	if p == nil || p.peer == nil {
		return zab.ErrNotLeader
	}
	return p.peer.HandOver(ctx, zab.Sid(to), false)
}

// stepAside hands the leadership to another server before this one stops, so that clients
// need not wait for an election. If that fails, the others elect a leader as after a crash.
func (s *Server) stepAside() (handedOver bool) {
	if s.peer == nil || s.parts.Load() == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.cfg.TickTime)
	defer cancel()
	err := zab.ErrNotLeader // also if no other voter stays
	for _, to := range s.successors() {
		if err = s.peer.HandOver(ctx, to, true); !errors.Is(err, zab.ErrSuccessor) {
			break
		}
	}
	switch {
	case err == nil:
		s.log.Info("another server takes over the leadership")
	case !errors.Is(err, zab.ErrNotLeader):
		s.log.Info("the other servers will elect a leader", "err", err)
	}
	return err == nil
}

// successors returns the servers that may lead after this one, the preferred one first; None means any. If voters were
// removed from zoo.cfg, they may not: the other servers have the new list already, and do not follow them. Nor may one with a new
// address, which this server could not follow.
func (s *Server) successors() []zab.Sid {
	if s.cfg.ReconfigEnabled {
		return []zab.Sid{zab.None}
	}
	next, _, err := config.Load(s.cfg.File)
	if err != nil {
		return []zab.Sid{zab.None}
	}
	return remaining(s.cfg.Voters(), next.Voters(), s.cfg.MyID)
}

// remaining returns the voters other than self that stay, the greatest id first, or None if none was removed or moved.
func remaining(now, next []config.Server, self int64) []zab.Sid {
	var out []zab.Sid
	removed := false
	for _, v := range now {
		stays := slices.ContainsFunc(next, func(n config.Server) bool { return n.ID == v.ID && slices.Equal(n.Addresses, v.Addresses) })
		removed = removed || !stays
		if stays && v.ID != self {
			out = append(out, zab.Sid(v.ID))
		}
	}
	if !removed {
		return []zab.Sid{zab.None}
	}
	slices.SortFunc(out, func(a, b zab.Sid) int { return cmp.Compare(b, a) })
	return out
}
