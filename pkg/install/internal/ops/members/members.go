// Package members plans the removal, the replacement and the renaming of a host, each as a list of stages.
package members

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// An Operation changes one host of a running ensemble. After each of its stages the ensemble can be left alone.
type Operation struct {
	Host      string               // its name in the former inventory
	Inventory *inventory.Inventory // the changed one
	Only      []string             // the servers of Inventory to install; empty for all
	Renamed   map[string]string    // see spec.Options
	Joins     string               // the server whose machine must pass the checks of an installation; may be empty
	Reconfig  bool                 // a reconfig request changes the member list before the first stage
	Stages    []Stage              // exactly one has none of Former, All and Sick
	Notes     []string             // the risks, for the user

	moves bool // the server Joins gets another machine
}

// A Stage is a job for the changed inventory or, if Former is set, for the host alone with the former one.
type Stage struct {
	ops.Job
	Former bool
	All    bool       // it is for all hosts that can be reached, with the former inventory
	Sick   *plan.Plan // the stop of the server on a sick host, in the place of Job
	Elects bool       // another server must lead before the next stage begins
	Notes  []string   // for the user
}

func (o *Operation) note(format string, args ...any) {
	o.Notes = append(o.Notes, fmt.Sprintf(format, args...))
}

// stop and uninstall end a server and remove its installation, but not its data.
func stop() Stage { return Stage{Job: setup.ActionJob(setup.StopServers), Former: true, Elects: true} }

func uninstall() Stage {
	return Stage{Job: ops.Job{Steps: setup.UninstallSteps(false), Asks: []safety.Kind{safety.Uninstall}, Mode: spec.Mode{Ahead: true}}, Former: true}
}

// sickHost returns the facts of the servers, and the stage that stops the leaving one if its host is sick. Such a host counts as
// reached, because its server can be stopped. Nothing else is done there.
func (o *Operation) sickHost(in plan.Inputs, at int) (facts []safety.Server, stop []Stage) {
	facts = slices.Clone(in.State.Servers)
	for _, s := range in.Hosts.SickServers() {
		if s.Name != o.Host {
			continue
		}
		facts[at].Reached = true
		o.note("%s stays installed on its host, which cannot be changed: %v. Keep the host off, or repair it and run zkctl uninstall --only %[1]s -i FILE with the former inventory", s.Name, s.Machine.Sick)
		h := setup.StopSick(in, s)
		for i, c := range h.Changes {
			h.Changes[i].Apply = action.UnlessServes(in.Prober, s.Server, c.Apply)
		}
		stop = []Stage{{Sick: &plan.Plan{On: in, Outside: true, Stages: []plan.Stage{{Hosts: []plan.HostPlan{h}}}}, Elects: true}}
	}
	return facts, stop
}

// installAll returns the stage that installs the changed inventory on the hosts that can be reached.
func (o *Operation) installAll(in plan.Inputs, how spec.Mode) Stage {
	servers, err := o.Inventory.Resolve(nil)
	in.Fail(err)
	names, away := in.Hosts.Reachable(servers)
	for _, name := range away {
		o.note("%s could not be reached or changed, and keeps its former files: run zkctl install when it is back", name)
	}
	o.Only, how.Ahead = names, true
	return Stage{Job: setup.Installation(how)}
}

// installOne makes the installation of one server, on its present machine, the only stage.
func (o *Operation) installOne(name string, how spec.Mode) {
	o.Only, o.Joins, o.Stages = []string{name}, name, []Stage{{Job: setup.Installation(how)}}
}

func refuse(op, name, why, do string) error {
	return &problem.Problem{Op: op, On: name, Err: errors.New(why), Do: do}
}

// find returns the position of a server that leaves its machine. The others must be installed. givenUp is the refusal for servers
// with an outdated history, or nil.
func find(in plan.Inputs, op, name string, givenUp error) (at int, err error) {
	if at = in.Hosts.Index(name); at < 0 {
		return at, refuse(op, name, "the inventory has no such host", "")
	}
	return at, cmp.Or(givenUp, in.State.AllInstalled(name))
}

// othersGivenUp is [check.GivenUp] for a removal. The last of two servers begins a history of its own. After an interrupted run,
// the leaving server therefore has an outdated one. That is allowed unless it serves.
func othersGivenUp(in plan.Inputs, name string) error {
	_, old := risk.Displacing(in.State.Servers, in.State.HasDropped)
	if len(in.State.Servers) == 2 && slices.Equal(old, []string{name}) && !in.State.Serving[name] {
		return nil
	}
	return check.GivenUp(in)
}

// Remove returns the operation of [install.Session.PlanRemove].
func Remove(in plan.Inputs, name string, after *inventory.Inventory) (Operation, error) {
	o := Operation{Host: name, Inventory: after, Renamed: in.Opts.Renamed, Reconfig: slices.ContainsFunc(in.Hosts.Servers, spec.Reconfigures)}
	at, err := find(in, "remove", name, othersGivenUp(in, name))
	if err != nil {
		return o, err
	}
	facts, stopSick := o.sickHost(in, at)
	leaves := facts[at]
	if a := safety.Check(facts, safety.Step{Kind: safety.Remove, Servers: []string{name}}); !a.Safe() {
		return o, refuse("remove", name, a.Why, a.Do)
	}
	if !leaves.Reached {
		o.note("%s could not be reached: its server may still run, and must not be started again", name)
	}
	_, noFiles := spec.ClientTLS(in.Hosts.Servers[at])
	how := spec.Mode{Repairs: noFiles != nil || in.Hosts.Try(func() { in.Hosts.Secrets(nil, nil) }) != nil}
	how.NewPassword = keepsPassword(in, leaves, stopSick)
	votes := false // the others need its vote until they have restarted
	if leaves.Role != inventory.Observer {
		others := slices.Delete(slices.Clone(facts), at, at+1)
		stay := lists.Map(lists.Filter(others, func(f safety.Server) bool { return f.Role != inventory.Observer }), func(f safety.Server) string { return f.Name })
		if len(stay) == 1 && len(others) > 1 && !o.Reconfig && !leaves.Votes.Weighted() { // a new ensemble would keep the observers out
			return o, refuse("remove", name, stay[0]+" needs its vote to become the only voter",
				"set role: observer for "+name+", run zkctl install, and then remove it; if it is lost for good, run zkctl recover")
		}
		o.Notes = append(o.Notes, election(leaves)...)
		how.MayInterrupt = (!o.Reconfig || how.NewPassword) && o.noSpare(others, name)
		if serve, needed := othersThatVote(facts, name); needed && !o.Reconfig && !how.MayInterrupt { // they restart with the former list
			if votes = leaves.Serves && leaves.Reached && stopSick == nil; !votes {
				o.Notes = append(o.Notes, risk.OnlyTheseVote(serve))
			}
		}
		o.Notes = append(o.Notes, risk.Survives(leaves.Votes, len(stay)+1, stay)...)
	}
	switch install := o.installAll(in, how); {
	case votes:
		o.Stages = append(handOver(in, at), install, stop(), uninstall())
	case leaves.Reached && stopSick == nil:
		o.Stages = []Stage{stop(), install, uninstall()}
	default:
		o.Stages = append(stopSick, install)
	}
	return o, nil
}

// keepsPassword reports whether a host leaves with its copy of a generated password, because nothing can be deleted there.
func keepsPassword(in plan.Inputs, leaves safety.Server, stopSick []Stage) bool {
	return in.State.HasGeneratedPassword() && (!leaves.Reached || stopSick != nil)
}

// handOver returns the stage in which a server that leaves gives up the lead, if it has that. A server with the new member list
// would not follow it.
func handOver(in plan.Inputs, at int) []Stage {
	leaves := in.State.Servers[at]
	if leaves.Mode != fourletter.ModeLeader {
		return nil
	}
	serve, _ := othersThatVote(in.State.Servers, leaves.Name)
	return []Stage{{Job: setup.HandOverJob(leaves.Name, in.Hosts.Servers[in.Hosts.Index(serve[0])], false), Former: true, Elects: true}}
}

// Replace returns the operation of [install.Session.PlanReplace].
func Replace(in plan.Inputs, name string, after *inventory.Inventory) (Operation, error) {
	o := Operation{Host: name, Inventory: after, Renamed: in.Opts.Renamed}
	at, err := find(in, "replace", name, check.GivenUp(in))
	servers, invalid := after.Resolve(nil)
	if err := cmp.Or(err, invalid); err != nil {
		return o, err
	}
	facts, stopSick := o.sickHost(in, at)
	f, was, is := facts[at], in.Hosts.Servers[at], servers[at]
	moves := serverid.AddressOf(was) != serverid.AddressOf(is)
	switch a := safety.Check(in.State.Servers, safety.Step{Kind: safety.Replace, Servers: []string{name}}); {
	case !moves && stopSick != nil:
		why := lists.First(in.Hosts.SickServers(), func(s gather.SickServer) bool { return s.Name == name }).Machine.Sick
		return o, &problem.Problem{Op: "replace", On: name, Err: why, Do: "repair the host, or name a new machine with --address"}
	case moves && !f.Reached && f.Serves:
		return o, refuse("replace", name, "its server still serves at "+was.Address+", but the host cannot be reached", "stop the server there first: the same id must never run twice")
	case !moves && !f.Reached:
		return o, refuse("replace", name, "the host cannot be reached", "make the host reachable, or name its new machine with --address")
	case !moves && f.Data != safety.None && f.Serves: // as after an earlier run that was interrupted while it waited
		o.note("%s has its data and serves; to copy the data from the others again, run zkctl server rejoin on its host", name)
		o.installOne(name, spec.Mode{Repairs: true})
	case !moves && f.Data != safety.None && (a.Safe() || !f.Runs): // else it only waits for the others
		return o, refuse("replace", name, "it still has its data in "+in.State.Found[name].Current.Paths.DataDir,
			"zkctl install repairs the installation and keeps the data; to copy the data from the others again, use zkctl server rejoin on the host")
	case !moves && f.Serves:
		return o, refuse("replace", name, "it serves, although its data directory is empty", "stop it first: zkctl stop --only "+name+" refuses that if no other server has its data")
	case !a.Safe():
		return o, refuse("replace", name, a.Why, a.Do)
	case !moves:
		if text := in.Gate.MissingMount(name); text != "" {
			o.note("%s: %s; the server starts empty on the file system that is there", name, text)
		}
		o.installOne(name, spec.Mode{Repairs: true, NewDisks: []string{name}})
	default:
		o.Stages = stopSick
		o.move(in, at, is)
	}
	return o, nil
}

// move adds the stages that give the id of a server to a new machine.
func (o *Operation) move(in plan.Inputs, at int, is inventory.Server) {
	facts, f, inv := in.State.Servers, in.State.Servers[at], *o.Inventory
	inv.Hosts = slices.Clone(inv.Hosts)
	inv.Hosts[at].ID = serverid.AtNewAddress(in.State.Claims, in.Hosts.Servers[at], is)
	o.Inventory, o.Joins, o.moves, o.Reconfig = &inv, is.Name, true, slices.ContainsFunc(in.Hosts.Servers, spec.Reconfigures)
	how := spec.Mode{Repairs: true, NewPassword: keepsPassword(in, f, o.Stages)}
	switch {
	case o.Stages != nil: // the host is sick
	case f.Reached:
		o.Stages = []Stage{stop(), uninstall()}
	default:
		o.note("the former machine of %s could not be reached: its id %d goes to the new one. Servers of this zkctl keep it out if it returns, but those of Apache ZooKeeper and of earlier releases do not", f.Name, f.ID)
	}
	if serve, needed := othersThatVote(facts, f.Name); o.Reconfig && needed && f.Role != inventory.Observer {
		o.note("only %s can vote until %s has copied the data: if one of them fails, the ensemble does not serve", humanize.List(serve), f.Name)
	}
	how.MayInterrupt = !o.Reconfig && o.noSpare(facts, f.Name)
	o.Stages = append(o.Stages, o.installAll(in, how))
}

// Occupied returns an error if the new machine of a server has the data of another one. after is for the changed inventory.
func (o Operation) Occupied(after plan.Inputs) error {
	at, has := after.Hosts.Index(o.Joins), after.State.Own[o.Joins]
	if !o.moves || at < 0 || has == 0 || has == o.Inventory.Hosts[at].ID {
		return nil
	}
	v := after.Hosts.Servers[at]
	moves := lists.Map(datadir.Of(v), func(dir string) string {
		return advice.On(advice.Shell(v), fmt.Sprintf("mv %s %s", shellquote.Path(dir), shellquote.Path(fmt.Sprintf("%s.server-%d", dir, has))))
	})
	return refuse("replace", o.Joins, fmt.Sprintf("its new machine %s has the data of server %d in %s", v.Address, has, v.Paths.DataDir),
		"if zkctl remove has left them there, set them aside and run the command again: "+strings.Join(moves, " && "))
}

// Rename returns the operation of [install.Session.PlanRename].
func Rename(in plan.Inputs, name, to string, after *inventory.Inventory) (Operation, error) {
	o, at := Operation{Host: name, Inventory: after, Renamed: in.Opts.Renamed}, in.Hosts.Index(name)
	switch {
	case at < 0 && in.Hosts.WasNamed(to, name): // the installation finds out itself what an interrupted run has left to do
		o.note("the inventory has %s, and not %s: the host has its new name already", to, name)
		o.installOne(to, spec.Mode{})
		o.Stages = append(o.Stages, Stage{Job: setup.TellName(to, to), All: true})
		return o, nil
	case at < 0:
		return o, refuse("rename", name, "the inventory has no such host", "")
	case !in.State.Servers[at].Reached:
		return o, refuse("rename", name, "the host cannot be reached", "run the command again when it is back; zkctl remove takes out one that is gone for good")
	case in.State.Found[name].Conf.File == "":
		return o, refuse("rename", name, "it is not installed", "change its name in the inventory")
	}
	f, was := in.State.Servers[at], in.Hosts.Servers[at].Paths
	noSpare := f.Role != inventory.Observer && !risk.QuorumWithout(in.State.Servers, name)
	o.installOne(to, spec.Mode{MayInterrupt: noSpare})
	if o.Renamed, o.Stages[0].Notes = map[string]string{to: name}, election(f); noSpare {
		o.Stages[0].Notes = append(election(f), "clients wait while "+name+" restarts, because the others have no quorum without it")
	}
	servers, err := after.Resolve(nil)
	if slices.ContainsFunc(servers, func(v inventory.Server) bool { return v.Name == to && v.Paths.ConfDir != was.ConfDir }) {
		o.Stages = append(o.Stages, Stage{Job: ops.Job{Steps: []ops.Step{{Name: spec.ConfigurationStep, Plan: ops.EachServer(setup.RemoveConfiguration)}}},
			Former: true, Notes: []string{"the former logs of " + name + " stay in " + was.LogDir}})
	}
	o.Stages = append(o.Stages, Stage{Job: setup.TellName(name, to), All: true})
	return o, err
}

// election returns the note on the stop of a server that leads, or none.
func election(f safety.Server) []string {
	if f.Mode != fourletter.ModeLeader {
		return nil
	}
	return []string{f.Name + " leads: clients wait for a moment while the others elect a new leader"}
}

// noSpare reports, and notes, that there is no quorum while one of the other servers restarts. These restarts must not wait for one.
func (o *Operation) noSpare(facts []safety.Server, name string) bool {
	serve, needed := othersThatVote(facts, name)
	if needed {
		o.Notes = append(o.Notes, risk.OnlyTheseVote(serve))
	}
	return needed
}

// othersThatVote returns the voters that serve, except the given one. needed tells that there is no quorum without one of them.
func othersThatVote(facts []safety.Server, name string) (serve []string, needed bool) {
	for _, f := range facts {
		if f.Role != inventory.Observer && f.Serves && f.Name != name {
			serve, needed = append(serve, f.Name), needed || !risk.QuorumWithout(facts, name, f.Name)
		}
	}
	return serve, needed
}
