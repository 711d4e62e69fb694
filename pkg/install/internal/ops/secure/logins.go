package secure

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Logins plans the directory for logins, and the files of the first stage. No server uses them before its zoo.cfg names them.
func Logins(p *ops.Planner, v inventory.Server) {
	ver, _ := p.State.Auth.Version(v, 0)
	if p.State.Auth == nil || !slices.ContainsFunc(p.State.Auth.Versions[v.Name], func(ver facts.AuthVersion) bool { return len(ver.Files) > 0 }) {
		return
	}
	p.Directory(v, spec.AuthDir(v), p.Machine.MetaFor(v, 0o700))
	if guard := spec.AuthGuard(v); p.State.Auth.Generated && !p.Machine.AnyExists(guard) {
		p.Add(v.Name, "create "+guard+", which keeps earlier releases from removing the servers' password", action.MakeDir(guard, p.Machine.MetaFor(v, 0o700)))
	}
	p.Out.Changes = append(p.Out.Changes, LoginChanges(p, v, ver)...)
	shareNewKeys(p, v)
	reloadUsers(p, v, ver)
	for _, f := range ver.Files {
		if !ver.IsNew {
			p.Meta(v.Name, f.Path, p.Machine.MetaFor(v, 0o600))
		}
	}
}

// reloadUsers plans that a running server gets other users. The servers get them one after another.
func reloadUsers(p *ops.Planner, v inventory.Server, ver facts.AuthVersion) {
	if !ver.Reload {
		return
	}
	f := ver.Files[len(ver.Files)-1]
	p.Out.Files = append(p.Out.Files, f.Path)
	p.Out.Changes = append(p.Out.Changes, plan.Change{Server: v.Name, Step: p.Step, Late: true, Alone: true,
		What:  fmt.Sprintf("write %s (%s), and let server %s read it without a restart", f.Path, f.About, v.Name),
		Apply: action.All(action.Write(f.Path, f.Data, p.Machine.MetaFor(v, 0o600)), action.ServerCommand(p.Machine.Installed(v), "change the users of", "reload"))})
	if (authplan.Change{From: p.State.Auth.Found[v.Name].Clients, To: p.State.Auth.Clients}).Drops() {
		p.Last().Risk = spec.RiskDisruption
	}
}

// shareNewKeys plans to add new keys to the keytab that a server uses now, and reads at each login. The first server that
// restarts gets tickets for the new keys of the others, so all need them before that.
func shareNewKeys(p *ops.Planner, v inventory.Server) {
	const header = "\x05\x02" // the entries follow it
	has, wanted := p.State.Auth.Found[v.Name], p.State.Auth.Kerberos[v.Name].Keytab
	entries, ok := bytes.CutPrefix(has.Kerberos.Keytab, []byte(header))
	if !ok || !bytes.HasPrefix(wanted, []byte(header)) || bytes.HasPrefix(has.Kerberos.Keytab, wanted) || path.Dir(has.Keytab) != spec.AuthDir(v) {
		return
	}
	p.Add(v.Name, "add the new keys to "+has.Keytab, action.Write(has.Keytab, slices.Concat(wanted, entries), p.Machine.MetaFor(v, 0o600)))
}

// LoginChanges returns the changes that write the files of a version. They have no diff.
func LoginChanges(p *ops.Planner, v inventory.Server, ver facts.AuthVersion) (out []plan.Change) {
	if !ver.IsNew {
		return nil
	}
	for _, f := range ver.Files {
		out = append(out, plan.Change{Server: v.Name, Step: spec.AuthStep, What: fmt.Sprintf("write %s (%s)", f.Path, f.About), Apply: action.Write(f.Path, f.Data, p.Machine.MetaFor(v, 0o600))})
	}
	return out
}

// FormerLogins returns the changes that remove the files for logins which a server does not use after the last stage.
func FormerLogins(p *ops.Planner, v inventory.Server) (out []plan.Change) {
	var planned, last []string
	for stage := range p.State.Stages() {
		ver, _ := p.State.Auth.Version(v, stage)
		last = lists.Map(ver.Files, func(f authplan.File) string { return f.Path })
		planned = append(planned, last...)
	}
	unused := func(file string) bool { return !slices.Contains(last, file) }
	for _, was := range append(p.Machine.InFormerConfDirs(v), p.Machine.Installed(v), v) {
		dir := spec.AuthDir(was)
		files := p.Machine.AuthFiles(was)
		if dir == spec.AuthDir(v) {
			files = append(files, planned...)
		}
		change := plan.Change{Server: v.Name, Step: spec.AuthStep, What: "remove " + dir, Apply: action.RemoveAll(dir)}
		if dir == spec.AuthDir(v) && len(last) > 0 {
			change.What = "remove the former files in " + dir
			change.Apply = action.Afresh(func(m *gather.Machine) action.Action {
				return action.All(lists.Map(lists.Filter(m.AuthFiles(v), unused), action.RemoveAll)...)
			})
		}
		if slices.ContainsFunc(files, unused) && !slices.ContainsFunc(out, func(c plan.Change) bool { return c.What == change.What }) {
			out = append(out, change)
		}
	}
	if guard := spec.AuthGuard(v); len(last) > 0 && !p.State.Auth.Generated && p.Machine.AnyExists(guard) {
		out = append(out, plan.Change{Server: v.Name, Step: spec.AuthStep, What: "remove " + guard, Apply: action.RemoveAll(guard)})
	}
	return out
}

// aclRules returns the rules of auth.acls, each before those below it.
func aclRules(a inventory.Auth) ([]acltree.Rule, error) {
	var rules []acltree.Rule
	for _, r := range a.ACLs {
		list, err := acl.Parse(strings.Join(r.ACL, ","))
		if err != nil {
			return nil, &problem.Problem{Op: "read auth.acls for", On: r.Path, Err: err}
		}
		rules = append(rules, acltree.Rule{Path: r.Path, ACL: list})
	}
	slices.SortFunc(rules, func(a, b acltree.Rule) int { return strings.Compare(a.Path, b.Path) })
	return rules, nil
}

// ACLs plans the ACLs of the inventory. They concern the whole ensemble, so the first machine has them. They are set last,
// when the clients have logged in.
func ACLs(p *ops.Planner) {
	a := p.State.Auth
	if a == nil || p.Machine != p.Hosts.Machines[0] {
		return
	}
	rules, invalid := aclRules(p.Hosts.Servers[0].Auth)
	if p.Fail(invalid) || len(rules) == 0 {
		return
	}
	if p.Gate.Shared { // an operation on the members leaves the znodes alone, and needs no login
		p.Note("", "the ACLs stay as they are; zkctl install compares them with auth.acls")
		return
	}
	for name, setup := range a.Stages[len(a.Stages)-1] {
		if _, chosen := a.Versions[name]; !chosen && a.Goal.Clients != authplan.Off && (setup.Clients == authplan.Off || !a.Found[name].Clients.Offers(a.Clients)) {
			p.Note(name, "the ACLs are set when zkctl install has given this server the logins too")
			return
		}
	}
	var counts []acltree.Count // nil if they cannot be compared yet
	if len(p.State.Serving) > 0 {
		var unknown error
		if counts, unknown = p.Prober.CountACLs(rules); unknown != nil {
			p.Note("", "it is unknown how many ACLs change: "+unknown.Error())
		}
	}
	for i, rule := range rules {
		risk, what := spec.RiskDisruption, fmt.Sprintf("set the ACL of %s and below to %s", rule.Path, aclText(rule.ACL))
		switch {
		case counts == nil:
		case counts[i].Missing:
			risk, what = "", fmt.Sprintf("create %s with the ACL %s", rule.Path, aclText(rule.ACL))
		case counts[i].Differ == 0:
			continue
		case counts[i].Partial:
			what += fmt.Sprintf(" (znodes that change: at least %d)", counts[i].Differ)
		default:
			what += fmt.Sprintf(" (znodes that change: %d)", counts[i].Differ)
		}
		h := p.Stage(p.State.Stages())
		h.Changes = append(h.Changes, plan.Change{Step: p.Step, What: what, Risk: risk, Apply: action.SetACLs(p.Prober, rule, rules)})
	}
}

// aclText returns an ACL without digests of passwords.
func aclText(list []client.ACL) string {
	var entries []string
	for _, e := range list {
		if user, _, ok := strings.Cut(e.ID.ID, ":"); ok && e.ID.Scheme == "digest" {
			e.ID.ID = user + ":" + secret.Masked
		}
		entries = append(entries, e.ID.Scheme+":"+e.ID.ID+":"+acl.Letters(e.Perms))
	}
	return strings.Join(entries, ",")
}
