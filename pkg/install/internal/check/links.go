package check

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// voterLinks are the links between the voters that run.
type voterLinks struct {
	majority.Links
	servers []inventory.Server
	faults  []hostfact.Fault
}

// linksFor reads the links: the hosts try each other's ports, and the servers tell what they have tried. starts are the
// starts and restarts of a plan. One with another zoo.cfg may repair the address at which its server listens.
func linksFor(in plan.Inputs, starts []plan.Start) voterLinks {
	in.Hosts.ReadTraits()
	l := voterLinks{servers: plan.FormerVoters(in.State, starts), faults: in.Hosts.ClosedLinks()}
	for _, f := range in.Prober.ClosedPorts() {
		reconfigured := slices.ContainsFunc(starts, func(st plan.Start) bool { return st.Server == f.Server && st.Do.Update.Config != nil })
		if !reconfigured && !slices.ContainsFunc(l.faults, func(o hostfact.Fault) bool { return o.Server == f.Server && slices.Contains(o.From, f.From[0]) }) {
			l.faults = append(l.faults, f)
		}
	}
	for _, st := range starts {
		if f, ok := in.Hosts.Misaddressed(st.Do.Server, in.State.Found[st.Server].Conf); ok && st.Do.Update.Config == nil {
			l.faults = append(l.faults, f)
		}
	}
	for _, v := range l.servers {
		if m := in.Hosts.ConnectedTo(v); m != nil && !v.IsApache() {
			for _, dir := range datadir.Of(v) {
				if at := m.PlaceOf(dir); at.Mount != "" && at.Free >= 0 && hostfact.Full(at.Free, at.Inodes) && !l.full(v.ID) {
					l.faults = append(l.faults, hostfact.Fault{Kind: hostfact.Space, Server: v.Name,
						What: "the disk " + at.Mount + " of " + v.Name + " is full, so its server would stop at the next election", Do: "free some space there"})
				}
			}
		}
	}
	l.Links = majority.Links{Votes: in.State.Votes(), Voters: roll.VoterIDs(l.servers), Closed: func(follower, leader int) bool {
		return slices.ContainsFunc(l.faults, func(f hostfact.Fault) bool { return f.Separates(l.member(follower), l.member(leader)) })
	}}
	return l
}

func (l voterLinks) member(id int) hostfact.Member {
	v := lists.First(l.servers, func(v inventory.Server) bool { return v.ID == id })
	return hostfact.Member{Name: v.Name, ID: v.ID, Election: v.Ports.Election}
}

func (l voterLinks) full(id int) bool {
	return slices.ContainsFunc(l.faults, func(f hostfact.Fault) bool { return f.Kind == hostfact.Space && f.Server == l.member(id).Name })
}

// refusal returns an error with the faults of the links and the disks.
func (l voterLinks) refusal(op, on, why string) error {
	errs := lists.Map(l.faults, func(f hostfact.Fault) error { return &problem.Problem{Err: errors.New(f.What), Do: f.Do} })
	return fmt.Errorf("%s %s: refused, because %s:\n%w", op, on, why, errors.Join(errs...))
}

// links refuses a restart during which the others could not form a quorum over the links as they are. A firewall that closes
// a quorum port goes unnoticed until that server has to lead.
func (j judge) links() error {
	starts := j.plan.Starts()
	serves := len(j.State.Serving) > 0
	if j.plan.Job.MayInterrupt || !j.plan.RestartsAny() || !serves || len(plan.FormerVoters(j.State, starts)) < 3 {
		return nil
	}
	l := linksFor(j.Inputs, starts)
	for _, v := range l.servers {
		others := func(id int) bool {
			o := l.member(id)
			return !slices.Contains(j.plan.Together(v.Name), o.Name) && (j.State.Found[o.Name].Runs || j.State.Serving[o.Name] || slices.ContainsFunc(starts, func(st plan.Start) bool { return st.Server == o.Name }))
		}
		leader := lists.First(j.State.Servers, func(s safety.Server) bool { return s.Mode == fourletter.ModeLeader })
		switch {
		case !j.plan.Restarts(v.Name) || !j.State.Serving[v.Name]:
		case l.divides(others):
			return l.refusal("restart", v.Name, noQuorumWithout)
		case leader.Name != "" && leader.ID != v.ID && l.Closed(v.ID, leader.ID):
			return l.refusal("restart", v.Name, "it could not follow "+leader.Name+" again")
		}
	}
	return nil
}

const noQuorumWithout = "the other servers could not form a quorum without it"

// divides reports whether some voters are a quorum by their number, but could not form one.
func (l voterLinks) divides(up func(id int) bool) bool {
	return l.Votes.Quorum(l.Voters, up) && !l.Forms(func(id int) bool { return up(id) && !l.full(id) })
}

// Spared is the rule links during a roll, for servers that are about to stop together.
func Spared(in plan.Inputs, names []string) {
	l, statuses := linksFor(in, nil), in.Prober.StatusesNow()
	if statuses != nil && l.divides(func(id int) bool {
		name := l.member(id).Name
		return !slices.Contains(names, name) && statuses[in.Hosts.Index(name)].State == fourletter.Serving
	}) {
		in.Fail(l.refusal("restart", names[0], noQuorumWithout))
	}
}

// Followed fails unless all voters that serve could follow a server that is to lead.
func Followed(in plan.Inputs, leader inventory.Server) {
	l := linksFor(in, nil)
	lost := lists.Filter(l.servers, func(v inventory.Server) bool {
		return in.State.Serving[v.Name] && (l.full(v.ID) || v.ID != leader.ID && l.Closed(v.ID, leader.ID))
	})
	if len(lost) > 0 {
		in.Fail(l.refusal("move the leader to", leader.Name, humanize.List(spec.Names(lost))+" could not serve afterwards"))
	}
}
