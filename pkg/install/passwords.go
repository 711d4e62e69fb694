package install

import (
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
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
func (es *ensembleState) differentLogins() []string {
	users := make(map[string][]authplan.User)
	es.hosts.eachReached(func(m *machine, v inventory.Server) {
		var f authplan.Found
		if conf := es.found[v.Name].conf; authMark(conf.settings) != "" && m.try(func() { f = m.readLogins(conf) }) == nil && f.Readable {
			users[v.Name] = accounts(f.Clients, f.Setup.Servers)
		}
	})
	return check.DifferentLogins(users)
}
