package check

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/links"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// clients names the clients that the plan would lock out. Unless that is allowed, it makes the plan check them again
// right before the stage that drops a login, and before the stage that requires one.
func (j judge) clients() error {
	plan := j.plan
	if len(j.State.Serving) == 0 || !j.reachesClients() {
		return nil
	}
	a, closing := j.State.Auth, closingPorts(j.State, *plan)
	if a == nil || a.Goal.Clients == authplan.Off {
		a = &facts.Logins{}
	}
	last := len(a.Stages) - 1
	drops, requires := len(closing) > 0, false
	whole, first, then := make(map[string]authplan.Change), make(map[string]authplan.Change), make(map[string]authplan.Change)
	for name := range a.Versions {
		f := a.Found[name]
		drops = drops || j.State.Serving[name] && authplan.Change{From: f.Clients, To: a.Clients}.Drops()
		requires = requires || j.State.Serving[name] && f.Setup.Clients != authplan.Required && a.Stages.At(last, name).Clients == authplan.Required
	}
	if !drops && !requires {
		return nil
	}
	for name, f := range a.Found {
		whole[name] = authplan.Change{From: f.Clients, To: a.Clients, Requires: requires}
		first[name] = authplan.Change{From: f.Clients, To: a.Clients, Requires: requires && last == 0}
		then[name] = authplan.Change{From: a.Clients, To: a.Clients, Requires: true}
	}
	found, err := live.LockoutCheck{Prober: j.Prober, Changes: whole, Closing: closing}.Find()
	plan.LockedOut = found
	plan.ForClients = append(plan.ForClients, lockoutNotes(found, err, j.Opts.AllowLockout)...)
	if j.Opts.AllowLockout {
		return nil
	}
	if drops || last == 0 {
		plan.First().Guard = action.Call(live.LockoutCheck{Prober: j.Prober, Changes: first, Closing: closing}.Refuse)
	}
	if requires && last > 0 && last < len(plan.Stages) {
		plan.Stages[last].Guard = action.Call(live.LockoutCheck{Prober: j.Prober, Changes: then, Closing: nil}.Refuse)
	}
	return nil
}

// outsiders refuses to require logins between the servers while one that the inventory lacks takes part. It would not get any.
func (j judge) outsiders() error {
	a := j.State.Auth
	if a == nil || !a.WasOpen || a.Goal.Servers.Level != authplan.Required || j.Gate.Shared { // an operation on the members knows who leaves
		return nil
	}
	var others []links.Guest
	for _, st := range j.Prober.StatusesNow() {
		if st.Links != nil {
			others = append(others, st.Links.Guests...)
		}
	}
	for _, s := range j.State.Members.List.Servers {
		others = append(others, links.Guest{ID: int(s.ID), Host: s.Addresses[0].Host})
	}
	others = slices.DeleteFunc(others, func(g links.Guest) bool {
		return slices.ContainsFunc(j.Hosts.Servers, func(v inventory.Server) bool { return v.ID == g.ID })
	})
	if len(others) == 0 {
		return nil
	}
	names := humanize.List(lists.Map(others, func(g links.Guest) string { return fmt.Sprintf("server %d at %s", g.ID, g.Host) }))
	if j.Opts.AllowLockout {
		j.plan.ForClients = append(j.plan.ForClients, "would be locked out: "+names)
		return nil
	}
	return &problem.Problem{Op: "require a login between the servers", Err: errors.New("the inventory lacks " + names + ", which would be locked out of the ensemble"),
		Do: "stop that server, or add it to the inventory; to lock it out, add --allow-lockout; to let every server join, set auth.servers.open: true"}
}

// reachesClients reports whether running servers get other files or users.
func (j judge) reachesClients() bool {
	return j.plan.RestartsAny() || len(j.plan.Stages) > 1 || j.State.Auth.Reloads()
}

// older says what the program of a rollback does not support, and treats the clients that it would lock out as judge.clients does.
func (j judge) older() error {
	p := j.plan
	p.ForClients = lists.Add(p.ForClients, lists.Filter(lists.Map(p.Hosts(), func(h plan.HostPlan) string { return h.Older.Note() }), func(note string) bool { return note != "" })...)
	change := lists.First(p.Hosts(), func(h plan.HostPlan) bool { return h.Older.Logins != nil }).Older.Logins
	if change == nil || len(j.State.Serving) == 0 {
		return nil
	}
	lc := j.Prober.OlderCheck(*change)
	found, err := lc.Find()
	if p.LockedOut, p.ForClients = found, append(p.ForClients, lockoutNotes(found, err, j.Opts.AllowLockout)...); !j.Opts.AllowLockout {
		p.First().Guard = action.Call(lc.Refuse)
	}
	return nil
}

// closingPorts returns, by server name, the present ports for clients of the servers on which a plan closes one. A migration
// lists other numbers among its settings.
func closingPorts(es *facts.Ensemble, plan plan.Plan) map[string]inventory.Ports {
	ports := make(map[string]inventory.Ports)
	for _, v := range es.Hosts.Servers {
		if plan.Migrates() && !v.Ports.OnlySecure() || !plan.Job.Has(spec.ConfigurationStep) || !plan.Restarts(v.Name) {
			continue
		}
		port := func(key string) int {
			n, _ := strconv.Atoi(es.Found[v.Name].Conf.Settings.Value(key)) // 0 for none
			return n
		}
		now := inventory.Ports{Client: port("clientPort"), SecureClient: port("secureClientPort")}
		if live.Closes(now, v, false)+live.Closes(now, v, true) != "" {
			ports[v.Name] = now
		}
	}
	return ports
}

func lockoutNotes(found []live.LockedOut, err error, allowed bool) (notes []string) {
	if err != nil {
		notes = append(notes, "it is unknown which clients would be locked out: "+err.Error())
	}
	notes = append(notes, lists.Map(live.Describe(found), func(line string) string { return "would be locked out: " + line })...)
	if len(notes) > 0 && !allowed {
		notes = append(notes, "zkctl checks the clients again before it locks any out, and stops there unless --allow-lockout is given")
	}
	return notes
}

// namedZnodes is the most subtrees that a message names.
const namedZnodes = 20

// znodes names the znodes that the plan would leave to logins that no longer exist, without a super user to repair them.
// Unless that is allowed, it makes the plan stop before its first change.
func (j judge) znodes() error {
	plan := j.plan
	a := j.State.Auth
	if a == nil || a.Goal.Clients != authplan.Off && a.Clients.SuperUser != "" || repairsByHand(j.Hosts.Servers[0].Config) {
		return nil
	}
	creds, loses := formerLogin(a, j.State.Serving)
	if !loses {
		return nil
	}
	paths, err := j.Prober.Stranded(creds, a.Clients)
	if len(paths) > namedZnodes {
		paths = append(paths[:namedZnodes:namedZnodes], fmt.Sprintf("and %d more", len(paths)-namedZnodes))
	}
	var what string
	switch {
	case err != nil:
		what = "it is unknown whether ACLs need the logins that are removed: " + err.Error()
	case len(paths) > 0:
		what = "without the logins that are removed, nobody could change the ACLs of " + strings.Join(paths, ", ")
	default:
		return nil
	}
	if plan.ForClients = append(plan.ForClients, what); !j.Opts.AllowLockout {
		plan.First().Guard = action.Here(func() error {
			return &problem.Problem{Op: "change the logins", Err: errors.New("stopped, because " + what),
				Do: "keep the logins and auth.superUser, and first install auth.acls that open these znodes, such as world:anyone:cdrwa. To go on anyway, run zkctl install --allow-lockout"}
		})
	}
	return nil
}

// repairsByHand reports whether the operator's own settings keep logins, or a way around the ACLs.
func repairsByHand(settings inventory.Config) bool {
	return slices.ContainsFunc(settings, func(s inventory.Setting) bool {
		key := strings.TrimPrefix(s.Key, "zookeeper.")
		return key == authplan.KeyJAAS || key == "skipACL" && s.Value == "yes" || strings.HasSuffix(key, ".superDigest") || strings.HasSuffix(key, ".superUser")
	})
}

// formerLogin reports whether the plan takes a login away from a server that serves. It returns that server's user who can read the
// most ACLs, because the inventory may have none.
func formerLogin(a *facts.Logins, serving map[string]bool) (creds spec.Credentials, loses bool) {
	for name := range a.Versions {
		has := a.Found[name].Clients
		gone := slices.ContainsFunc(has.Users, func(u authplan.User) bool { return a.Clients.User(u.Name).Name == "" })
		if !serving[name] || !gone && (!has.Kerberos || a.Clients.Kerberos) {
			continue
		}
		u := has.User(has.SuperUser)
		if u.Name == "" && len(has.Users) > 0 {
			u = has.Users[0]
		}
		if u.Name != "" {
			creds.SASL = &client.SASL{User: u.Name, Password: u.Password, Optional: true}
		}
		return creds, true
	}
	return creds, false
}
