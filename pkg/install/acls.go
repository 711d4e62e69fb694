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
func (p *planner) acls(ctx context.Context) error {
	a := p.state.auth
	if a == nil || p.m != p.hosts.machines[0] {
		return nil
	}
	rules, err := aclRules(p.hosts.servers[0].Auth)
	if err != nil || len(rules) == 0 {
		return err
	}
	for name, setup := range a.stages[len(a.stages)-1] {
		if _, chosen := a.versions[name]; !chosen && a.goal.Clients != authplan.Off && (setup.Clients == authplan.Off || !a.found[name].Clients.Offers(a.clients)) {
			p.events.report(Event{Phase: PhasePlan, Host: name, Kind: Note, What: "the ACLs are set when zkctl install has given this server the logins too"})
			return nil
		}
	}
	counts := p.countACLs(ctx, rules)
	for i, rule := range rules {
		what := fmt.Sprintf("set the ACL of %s and below to %s", rule.Path, aclText(rule.ACL))
		switch {
		case counts == nil:
		case counts[i].Missing:
			what = fmt.Sprintf("create %s with the ACL %s", rule.Path, aclText(rule.ACL))
		case counts[i].Differ == 0:
			continue
		case counts[i].Partial:
			what += fmt.Sprintf(" (znodes that change: at least %d)", counts[i].Differ)
		default:
			what += fmt.Sprintf(" (znodes that change: %d)", counts[i].Differ)
		}
		h := p.stage(p.state.stages())
		h.Changes = append(h.Changes, Change{Step: p.step, What: what,
			apply: func(ctx context.Context) error { return p.prober.setACLs(ctx, rule, rules) }})
	}
	return nil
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

// countACLs compares the znodes with each rule. It returns nil if that is not possible yet.
func (p *planner) countACLs(ctx context.Context, rules []acltree.Rule) []acltree.Count {
	if len(p.state.serving) == 0 {
		return nil
	}
	counts := make([]acltree.Count, len(rules))
	c, _, err := p.prober.client(ctx, Credentials{})
	if err == nil {
		defer func() { _ = c.Close() }() // if that fails, the session expires
	}
	for i := 0; i < len(rules) && err == nil; i++ {
		counts[i], err = acltree.Compare(ctx, c, rules[i], rules)
	}
	if err != nil {
		p.events.report(Event{Phase: PhasePlan, Kind: Note, What: "it is unknown how many ACLs change: " + err.Error()})
		return nil
	}
	return counts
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
