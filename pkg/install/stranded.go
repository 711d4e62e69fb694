package install

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// namedZnodes is the most subtrees that a message names.
const namedZnodes = 20

// znodes names the znodes that the plan would leave to logins that no longer exist, without a super user to repair them.
// Unless that is allowed, it makes the plan stop before its first change.
func (j judge) znodes() error {
	plan := j.plan
	a := j.state.auth
	if a == nil || a.goal.Clients != authplan.Off && a.clients.SuperUser != "" || repairsByHand(j.hosts.servers[0].Config) {
		return nil
	}
	creds, loses := a.formerLogin(j.state.serving)
	if !loses {
		return nil
	}
	paths, err := j.prober.stranded(creds, a.clients)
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
	if plan.Notes = append(plan.Notes, what); !j.opts.AllowLockout {
		plan.guard = doHere(func() error {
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
func (a *authPlan) formerLogin(serving map[string]bool) (creds Credentials, loses bool) {
	for name := range a.versions {
		has := a.found[name].Clients
		gone := slices.ContainsFunc(has.Users, func(u authplan.User) bool { return a.clients.User(u.Name).Name == "" })
		if !serving[name] || !gone && (!has.Kerberos || a.clients.Kerberos) {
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
