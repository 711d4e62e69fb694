package install

import (
	"context"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// serversAccount stands for the login between the servers in lists of users.
const serversAccount = "the servers"

// accounts returns all logins with a password.
func accounts(clients authplan.Clients, servers authplan.Peering) []authplan.User {
	users := slices.Clone(clients.Users)
	if servers.Uses.User == authplan.ServerUser {
		users = append(users, authplan.User{Name: serversAccount, Password: servers.Uses.Password})
	}
	return users
}

// installedAccounts returns the accounts of all servers, except those in files that were edited by hand.
func (a *authPlan) installedAccounts() (users []authplan.User) {
	for _, f := range a.found {
		if !f.Edited {
			users = append(users, accounts(f.Clients, f.Setup.Servers)...)
		}
	}
	return users
}

// checkPasswords finds the passwords that change. It refuses to bring a retired one back without [Options].Revert.
func (s *Session) checkPasswords(ctx context.Context) error {
	a, ad := s.state.auth, s.gate
	if a == nil {
		return nil
	}
	a.passwords = check.Passwords(a.installedAccounts(), accounts(a.clients, a.goal.Servers))
	a.hashes = make(map[check.Password]string)
	for _, p := range slices.Concat(a.passwords.Replaced, a.passwords.Set, a.passwords.Accepted) {
		hash, err := hostrecord.Hash(ad.id, "password of "+p.User, p.Text)
		if err != nil {
			return err
		}
		a.hashes[p] = hash
	}
	if len(a.hashes) == 0 || ad.opts.Revert {
		return nil
	}
	var retired, users []string
	for _, m := range ad.hosts.reached() {
		records, err := ad.readRecords(ctx, m)
		if err != nil {
			return err
		}
		for _, e := range records { // the hashes of other ensembles have another salt
			retired = append(retired, e.RetiredPasswords...)
		}
	}
	for _, p := range slices.Concat(a.passwords.Set, a.passwords.Accepted) {
		if slices.Contains(retired, a.hashes[p]) && !slices.Contains(users, p.User) {
			users = append(users, p.User)
		}
	}
	if len(users) == 0 {
		return nil
	}
	return &problem.Problem{Err: fmt.Errorf("%w: its secrets would bring back a former password of %s", ErrOutdated, humanize.List(users)),
		Do: "get the current secrets from whoever changed them, which zkctl history shows; to go back on purpose, add --revert"}
}

// retiredAfter returns the hashes of the retired passwords after the plan, sorted. a may be nil.
func (a *authPlan) retiredAfter(before []string) []string {
	if a != nil {
		before = slices.Clone(before)
		for _, p := range a.passwords.Replaced {
			before = append(before, a.hashes[p])
		}
		for _, p := range a.passwords.Set {
			before = slices.DeleteFunc(before, func(hash string) bool { return hash == a.hashes[p] })
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(before)))
}

// differentLogins compares the passwords that zkctl has installed. It leaves out the files that it cannot read.
func (es *ensembleState) differentLogins(ctx context.Context) []string {
	users := make(map[string][]authplan.User)
	for _, v := range es.hosts.servers {
		if conf := es.found[v.Name].conf; authMark(conf.settings) != "" {
			if f, err := es.hosts.connectedTo(v).readLogins(ctx, conf); err == nil && f.Readable {
				users[v.Name] = accounts(f.Clients, f.Setup.Servers)
			}
		}
	}
	return check.DifferentLogins(users)
}
