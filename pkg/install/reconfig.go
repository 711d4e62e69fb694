package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A Reconfig changes an ensemble's member list to the servers of the inventory. It is one reconfig operation with the
// complete list, so that servers without a plain client port can join as well.
type Reconfig struct {
	Version string   `json:"version"`         // of the current list, hexadecimal; the operation fails if the list has changed since
	Changes []string `json:"changes"`         // in words; empty if the list matches the inventory
	Joining []string `json:"joining"`         // lines server.N=... of new and changed members
	Leaving []string `json:"leaving"`         // ids of members to remove
	Notes   []string `json:"notes,omitempty"` // what the ensemble survives less afterwards

	version int64
	members []string // the new list, line by line
}

// what describes the change in one line.
func (r Reconfig) what() string {
	leaving := lists.Map(r.Leaving, func(id string) string { return "remove server." + id })
	return "change the member list: " + strings.Join(slices.Concat(r.Joining, leaving), ", ")
}

// Empty reports whether there is nothing to change.
func (r Reconfig) Empty() bool { return len(r.Joining)+len(r.Leaving) == 0 }

// reconfigOf returns the change from a member list to the inventory. Members whose client port is in zoo.cfg and not in
// the list keep it there.
func reconfigOf(list config.Membership, servers []inventory.Server) Reconfig {
	r := Reconfig{Version: strconv.FormatInt(list.Version, 16), version: list.Version, Changes: MembershipDiff(list, servers), Joining: []string{}, Leaving: []string{}}
	for _, v := range servers {
		want := Member(v)
		has, ok := list.Server(want.ID)
		switch {
		case !ok:
			want.ClientHost, want.ClientPort = cmp.Or(v.Config.Value("clientPortAddress"), "0.0.0.0"), spec.PlainPort(v)
		case has.ClientPort != 0:
			want.ClientHost, want.ClientPort = has.ClientHost, spec.PlainPort(v)
		}
		if has.SecureClientPort != 0 {
			want.SecureClientHost, want.SecureClientPort = has.SecureClientHost, v.Ports.SecureClient
			if want.SecureClientPort == 0 && want.ClientPort == 0 { // a changed line needs a port for clients
				want.ClientHost, want.ClientPort = has.SecureClientHost, spec.PlainPort(v)
			}
		}
		line := fmt.Sprintf("server.%d=%s", want.ID, want)
		r.members = append(r.members, line)
		if !ok || has.String() != want.String() {
			r.Joining = append(r.Joining, line)
		}
	}
	for _, has := range list.Servers {
		if !slices.ContainsFunc(servers, func(v inventory.Server) bool { return int64(v.ID) == has.ID }) {
			r.Leaving = append(r.Leaving, strconv.FormatInt(has.ID, 10))
		}
	}
	voters := lists.Filter(servers, func(v inventory.Server) bool { return v.Role != inventory.Observer })
	r.Notes = risk.Survives(majority.Votes{}, len(list.Voters()), spec.Names(voters))
	return r
}

// checkJoiners checks that new members already follow the ensemble. They have its state then, and the ensemble does not
// wait for them after the change.
func checkJoiners(list config.Membership, servers []inventory.Server, statuses []fourletter.Status) error {
	facts := make([]safety.Server, len(servers))
	for i, v := range servers {
		facts[i] = safety.Server{Name: v.Name, ID: v.ID, Role: v.Role, Serves: statuses[i].State == fourletter.Serving, Mode: statuses[i].Role}
	}
	var errs []error
	for i, v := range servers {
		if _, member := list.Server(int64(v.ID)); member {
			continue
		}
		if answer := safety.Check(facts, safety.Step{Kind: safety.Join, Servers: []string{v.Name}}); !answer.Safe() {
			errs = append(errs, &problem.Problem{Op: "add", On: v.Name, Err: fmt.Errorf("it does not serve (%s)", statuses[i].State), Do: answer.Do})
		}
	}
	return errors.Join(errs...)
}

const (
	reconfigPatience = time.Minute            // long enough for a change of the leader
	reconfigPause    = 100 * time.Millisecond // between reads of the list after the connection was lost
	followPatience   = 20 * time.Second       // for servers of the new list that have just started
)

// untilFollowed repeats a request for a limited time while too few servers of the new list follow the leader. It calls
// waits before it begins to wait.
func untilFollowed(ctx context.Context, patience time.Duration, ask func() error, waits func()) (err error) {
	waits = sync.OnceFunc(waits)
	_ = spec.Until(ctx, patience, reconfigPause, func() bool { // the last answer says more
		if err = ask(); !errors.Is(err, proto.ErrNewConfigNoQuorum) {
			return true
		}
		waits()
		return false
	})
	return err
}

// apply requests the change. A server that loses its leader because of the change may close the connection before it
// answers. In this case apply reads the list to find out whether the change was made. If not, it sends the request
// again. This is safe, because the request names the version that it replaces.
func (r Reconfig) apply(ctx context.Context, ask func() error, look func() (Reconfig, error)) error {
	err := ask()
	if _, answered := errors.AsType[proto.Code](err); answered {
		return err
	}
	for err != nil {
		select {
		case <-ctx.Done():
			return err
		case <-time.After(reconfigPause):
		}
		now, unknown := look()
		switch {
		case unknown != nil: // no server serves yet
		case now.Empty():
			return nil
		case now.version != r.version:
			return err
		default:
			err = ask()
		}
	}
	return nil
}

// send requests the change once.
func (r Reconfig) send(ctx context.Context, pr *live.Prober, creds Credentials) error {
	c, asked, err := pr.Client(ctx, spec.Credentials(creds))
	if err != nil {
		return err
	}
	err = live.Request(ctx, live.ClientTimeout, func(ctx context.Context) error {
		_, _, err := c.Reconfig(ctx, client.Reconfig{Members: strings.Join(r.members, ","), ConfigID: r.version})
		return err
	})
	_ = c.Close() // only the reply matters
	if err == nil {
		return nil
	}
	return &problem.Problem{Op: "change the members through", On: asked, Err: err, Do: reconfigRemedy(err)}
}

// reconfigRemedy returns the advice for an error of a reconfig request.
func reconfigRemedy(err error) string {
	var code proto.Code
	if !errors.As(err, &code) {
		return "run the command again: it shows the current list"
	}
	switch code {
	case proto.ErrNoAuth:
		return "this needs write permission on " + live.ConfigNode + ": set auth.superUser in the inventory, or give the super user's name and password with --auth-file (digest:super:PASSWORD; zoo.cfg has DigestAuthenticationProvider.superDigest)"
	case proto.ErrReconfigDisabled:
		return "set reconfigEnabled: true under config of the inventory and run zkctl install; without it, zkctl install changes the list itself"
	case proto.ErrNewConfigNoQuorum:
		return "too few servers of the new list follow the leader: start them first, or change fewer members at once"
	case proto.ErrReconfigInProgress, proto.ErrBadVersion:
		return "the list is being changed by another client: run the command again"
	case proto.ErrBadArguments:
		return "see the servers' logs for what is wrong with the list"
	}
	return ""
}

// PlanReconfig compares the ensemble's member list with the inventory. It changes nothing. It fails if a server that is
// to join does not run yet.
func (s *Session) PlanReconfig(ctx context.Context, creds Credentials) (Reconfig, error) {
	if err := s.locks.LockForRun(ctx); err != nil {
		return Reconfig{}, err
	}
	if err := cmp.Or(s.gate.AdmitLocked(ctx, spec.Intent{}), s.gate.CheckPin(), s.hosts.AdmitEngines(ctx, spec.Intent{})); err != nil {
		return Reconfig{}, err
	}
	servers, statuses := s.hosts.Servers, s.prober.Statuses(ctx)
	c, asked, err := s.prober.Client(ctx, spec.Credentials(creds))
	if err != nil {
		return Reconfig{}, err
	}
	text, err := live.ReadMembers(ctx, c)
	_ = c.Close() // only the reply matters
	list, invalid := config.ParseMembership(text)
	if err := cmp.Or(err, invalid); err != nil {
		return Reconfig{}, &problem.Problem{Op: "read " + live.ConfigNode + " of", On: asked, Err: err}
	}
	if len(list.Groups) > 0 {
		return Reconfig{}, &problem.Problem{Op: "change the members", Err: errors.New("the ensemble has groups of servers, which an inventory does not describe"),
			Do: "give the whole list with zkCli.sh reconfig -members"}
	}
	r := reconfigOf(list, servers)
	return r, checkJoiners(list, servers, statuses)
}

// ApplyReconfig changes the member list and returns when the change is in force. If r is empty, it only records the end of a
// reconfiguration that was interrupted after its request.
func (s *Session) ApplyReconfig(ctx context.Context, r Reconfig, creds Credentials) error {
	if r.Empty() {
		return s.finishReconfig(ctx)
	}
	request := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, reconfigPatience)
		defer cancel()
		return r.apply(ctx,
			func() error {
				return untilFollowed(ctx, followPatience, func() error { return r.send(ctx, s.prober, creds) }, func() {
					s.events.Note(PhaseApply, "", "too few servers of the new list follow the leader yet; waiting for up to "+followPatience.String())
				})
			},
			func() (Reconfig, error) { return s.PlanReconfig(ctx, creds) })
	}
	return s.locks.While(ctx, func() error { return s.recorded(ctx, r.what(), request) })
}

// finishReconfig marks the last revision as done on all hosts, if a reconfiguration has made it from the session's inventory.
func (s *Session) finishReconfig(ctx context.Context) error {
	all := s.gate.Identity.Revisions
	if len(all) == 0 || gather.Operation(all[len(all)-1].Command) != "reconfig" {
		return nil
	}
	own, err := s.gate.RevisionOf(s.opts.Inventory)
	if err != nil {
		return err
	}
	if same, err := record.Same(all[len(all)-1], own); err != nil || !same {
		return err
	}
	return s.locks.While(ctx, func() error { return s.execution().Recording(ctx, execute.Applies, nil, func() error { return nil }) })
}
