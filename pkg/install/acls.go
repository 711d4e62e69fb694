package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// aclAttempts is how often a subtree is walked if the connection is lost.
const aclAttempts = 3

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

// acls plans the ACLs of the inventory. They concern the whole ensemble, so the first machine has them. They are set last,
// when the clients have logged in.
func (p *planner) acls() {
	a := p.state.auth
	if a == nil || p.m != p.hosts.machines[0] {
		return
	}
	rules, invalid := aclRules(p.hosts.servers[0].Auth)
	if p.fail(invalid) || len(rules) == 0 {
		return
	}
	for name, setup := range a.stages[len(a.stages)-1] {
		if _, chosen := a.versions[name]; !chosen && a.goal.Clients != authplan.Off && (setup.Clients == authplan.Off || !a.found[name].Clients.Offers(a.clients)) {
			p.note(name, "the ACLs are set when zkctl install has given this server the logins too")
			return
		}
	}
	var counts []acltree.Count // nil if they cannot be compared yet
	if len(p.state.serving) > 0 {
		var unknown error
		if counts, unknown = p.prober.countACLs(rules); unknown != nil {
			p.note("", "it is unknown how many ACLs change: "+unknown.Error())
		}
	}
	for i, rule := range rules {
		risk, what := RiskDisruption, fmt.Sprintf("set the ACL of %s and below to %s", rule.Path, aclText(rule.ACL))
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
		h := p.stage(p.state.stages())
		h.Changes = append(h.Changes, Change{Step: p.step, What: what, Risk: risk, apply: doSetACLs(p.prober, rule, rules)})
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

// setACLs applies one of the rules.
func (pr *prober) setACLs(ctx context.Context, rule acltree.Rule, all []acltree.Rule) error {
	for attempt := 1; ; attempt++ {
		c, _, err := pr.client(ctx, Credentials{})
		if err != nil {
			return err
		}
		err = acltree.Apply(ctx, c, rule, all)
		_ = c.Close() // if that fails, the session expires
		do := "run the command again; it continues with the znodes that are left"
		switch lost := errors.Is(err, client.ErrConnectionLost) || errors.Is(err, client.ErrClosed); {
		case err == nil:
			return nil
		case lost && attempt < aclAttempts:
			if _, err := pr.verify(ctx); err != nil {
				return err
			}
			continue
		case errors.Is(err, client.ErrNoAuth):
			do = "zkctl must log in as auth.superUser: list that user under auth.users, or name its principal under auth.login"
		}
		return &problem.Problem{Op: "set the ACLs of", On: rule.Path, Err: err, Do: do}
	}
}
