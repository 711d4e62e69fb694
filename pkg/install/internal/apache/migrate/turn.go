package migrate

import (
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
)

// ErrClientRefused means that a new server has refused a login or a certificate.
var ErrClientRefused = errors.New("zkctl's server has refused a client")

// RefusedKey is the key with which the operator accepts [ErrClientRefused].
const RefusedKey = "refused-clients"

// Orders returns those of the turns that a server needs. What an earlier run has left is completed first, because the others need
// the votes.
func (a Action) Orders() []roll.Order {
	return map[Action][]roll.Order{Confirm: {roll.AsListed}, Start: {roll.AtOnce, roll.AsListed}, ReplaceDown: {roll.AtOnce, roll.AsListed}, Replace: {roll.ByRole}}[a]
}

// Turn returns one of these turns. st has the server and its two drivers. compare compares the trees when the new server serves.
// tidy follows that, and its failure does not bring the old server back.
func (s *Switch) Turn(r *roll.Roll, st *roll.Step, order roll.Order, compare, tidy func(context.Context) error) *roll.Turn {
	v, back := st.Server, s.To == inventory.EngineApache
	st.Change, st.Progress, st.Restart, st.Installed, st.KeepsMembers = s, &roll.Progress{}, s.Action == Replace, true, true
	t := r.Turn(st, order)
	if order == roll.AsListed { // the server runs with its new engine, and is not put back
		t = &roll.Turn{Servers: t.Servers, Order: order}
	}
	switch {
	case s.Action != Replace:
		t.Advice = map[bool]string{false: "zkctl migrate --back", true: "zkctl migrate"}[back] + " --only " + v.Name + " returns to " + Name(Other(s.To))
	case back: // the edits that retired the old server were taken out before the turn
		t.Advice = "the hosts stay prepared for Apache ZooKeeper: run the command again, or zkctl migrate to keep zkctl's servers"
	}
	if order == roll.AtOnce {
		return t
	}
	if s.Action == Confirm {
		t.Add(roll.Prepare, s.Switch)
	}
	t.Add(roll.Await, func(ctx context.Context) error {
		if r.Ensemble.Status(ctx, v).State == fourletter.Serving {
			return nil
		}
		return r.ServesAgain(ctx, v, false)
	})
	t.Add(roll.Check, func(ctx context.Context) error {
		err := compare(ctx)
		if d, ok := errors.AsType[*Difference](err); ok {
			s.damaged, st.Progress.Differs = slices.Contains(d.Servers, v.Name), true
		}
		return err
	})
	t.Add(roll.Finish, tidy)
	return t
}
