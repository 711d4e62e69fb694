package facts

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A Logins has the logins of the servers in each stage of a plan.
type Logins struct {
	gather.WantedAuth
	Found    map[string]authplan.Found // by server name; without servers on hosts that are not connected
	Stages   authplan.Stages
	Versions map[string][]AuthVersion // of the chosen servers, for each stage

	Generated bool     // the servers get a password that no inventory names
	WasOpen   bool     // a server serves that admits other servers without a login
	Strangers []string // see findStrangers

	Passwords risk.PasswordChange      // what the plan does to them
	Hashes    map[risk.Password]string // of these passwords
}

// planAuth plans the logins of all stages, or none if neither the inventory nor the hosts have any of zkctl.
func (es *Ensemble) planAuth(how spec.Mode, ensembleID string) *Logins {
	managed := slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool {
		return spec.AuthMark(es.Found[v.Name].Conf.Settings) != "" || es.Found[v.Name].Runs && es.Records[v.Name].Auth != ""
	})
	if !managed && !es.Hosts.Servers[0].Auth.IsSet() && !es.wantsPassword() {
		return nil
	}
	if es.Hosts.Fail(es.checkOwnLogins()) {
		return nil
	}
	a := es.readAuthPlan(managed, how)
	if es.Hosts.Sure() {
		a.generate(es, how, ensembleID)
	}
	if !es.Hosts.Sure() {
		return nil
	}
	var servers []authplan.Server
	for _, v := range es.Hosts.Servers {
		f := a.Found[v.Name]
		if es.Hosts.Fail(a.checkWay(v, f, es.Found[v.Name].Runs && len(es.Hosts.Servers) > 1)) {
			return nil
		}
		a.WasOpen = a.WasOpen || es.Serving[v.Name] && f.Setup.Servers.Level < authplan.Required
		servers = append(servers, a.stateOf(es, v))
	}
	if es.Hosts.Fail(a.findStrangers(es)) {
		return nil
	}
	a.Stages = authplan.Plan(servers, a.Goal, len(es.Hosts.Away) > 0)
	for _, v := range es.Hosts.Servers {
		if m := es.Hosts.ConnectedTo(v); m != nil && es.Hosts.Chosen(v) {
			if ver, ok := a.withOtherUsers(es, m, v); ok {
				a.Versions[v.Name] = []AuthVersion{ver}
			} else {
				a.Versions[v.Name] = a.planVersions(m, v, es.Found[v.Name].Conf, es.Found[v.Name].Runs)
			}
		}
	}
	return a
}

// stateOf returns what the choice of stages needs to know of a server.
func (a *Logins) stateOf(es *Ensemble, v inventory.Server) authplan.Server {
	h, f, rec := es.Found[v.Name], a.Found[v.Name], es.Records[v.Name]
	return authplan.Server{Name: v.Name, Chosen: es.Hosts.Chosen(v), Known: h.Conf.File != "" && f.Readable, Setup: f.Setup,
		Runs: h.Runs, Outside: h.Runs && len(es.Serving) > 0 && !es.Serving[v.Name],
		Pending: f.Edited || rec.Started != nil && rec.Auth != spec.AuthMark(h.Conf.Settings), Offers: f.Clients.Offers(a.Clients)}
}

// readAuthPlan returns a plan with the logins that the hosts have, and those that they should have.
func (es *Ensemble) readAuthPlan(managed bool, how spec.Mode) *Logins {
	a := &Logins{WantedAuth: gather.OutlineOf(es.Hosts.Servers[0].Auth), Found: make(map[string]authplan.Found), Versions: make(map[string][]AuthVersion)}
	if managed || a.Goal != (authplan.Setup{}) || es.wantsPassword() { // an inventory with only ACLs leaves other logins alone
		es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
			read := m.ReadLogins
			if keepsClientLogins(v) {
				read = m.ReadServerLogins
			}
			m.During("read the logins of", v.Name, func() { a.Found[v.Name] = read(es.Found[v.Name].Conf) })
		})
	}
	var kept []authplan.User
	var hosts map[string]authplan.Found
	if how.Repairs && managed {
		kept, hosts = a.installedAccounts(), a.Found
	}
	if es.Hosts.Sure() {
		a.WantedAuth = es.Hosts.Secrets(kept, hosts)
	}
	return a
}

// authSettings returns the settings for logins in a server's zoo.cfg for a stage. Operations that do not write the files for
// logins read no secrets. They get the settings that the host has, or else those of a new server.
func (es *Ensemble) authSettings(v inventory.Server, stage int) inventory.Config {
	if ver, ok := es.Auth.Version(v, stage); ok {
		return ver.settings
	}
	if managed := authplan.Managed(es.Found[v.Name].Conf.Settings); managed != nil {
		return managed
	}
	w := gather.OutlineOf(v.Auth)
	return authplan.Content{Setup: w.Goal, Clients: w.Clients}.Settings(authplan.Version{Dir: spec.AuthDir(v), Number: 1})
}

// An AuthVersion has the settings and the files of a server's logins in one stage: see [authplan.Version].
type AuthVersion struct {
	settings inventory.Config
	Files    []authplan.File
	IsNew    bool // the stage must write the files
	Reload   bool // the running server must read other users from the JAAS file, which is the last one of Files
}

// checkWay refuses changes for which there are no stages. inQuorum tells that the server runs with others.
func (a *Logins) checkWay(v inventory.Server, f authplan.Found, inQuorum bool) error {
	has, wanted := f.Setup.Servers, a.Goal.Servers.Uses.Kerberos
	file, own := v.Config.Get(authplan.KeyJAAS)
	if _, ours := authplan.VersionOf(file); ours {
		return &problem.Problem{Op: "change the logins of", On: v.Name, Err: fmt.Errorf("%s names %s, but zkctl removes that file", authplan.KeyJAAS, file),
			Do: "copy it to another directory, and name the copy"}
	}
	if !inQuorum || has.Level == authplan.Off {
		return nil
	}
	if own && !keepsClientLogins(v) {
		return &problem.Problem{Op: "change the logins of", On: v.Name, Err: errors.New("the servers would refuse each other while some have the JAAS file of zkctl and others have yours"),
			Do: "first run zkctl install with auth.servers.open: true, and without any other settings for logins; then switch these on (docs/security.md, SASL between the servers)"}
	}
	for _, l := range []authplan.Login{has.Uses, has.Also} {
		if l.Kerberos != "" && wanted != "" && l.Kerberos != wanted {
			return &problem.Problem{Op: "change the principal of", On: v.Name, Err: fmt.Errorf("the servers know each other as %s, and would refuse %s", l.Kerberos, wanted),
				Do: "first install auth.servers.password with the former principal, then the new principal, and then auth.servers.kerberos"}
		}
	}
	return nil
}

// findStrangers finds the servers on new hosts, if each host has its own principal. A server accepts only the principals of
// its members' hosts, so they cannot join before the others have a new member list.
func (a *Logins) findStrangers(es *Ensemble) error {
	listed, refuses := make(map[string]bool), false
	for name, f := range a.Found {
		if h := es.Found[name]; h.Runs && h.Data == safety.Held {
			refuses = refuses || f.Setup.Servers.Level >= authplan.Used && strings.Contains(f.Setup.Servers.Uses.Kerberos, "/_HOST") && len(h.Conf.Members) > 1
			for _, member := range h.Conf.Members {
				for _, address := range member.Addresses {
					listed[strings.ToLower(address.Host)] = true
				}
			}
		}
	}
	for _, v := range es.Hosts.Servers {
		if refuses && !listed[strings.ToLower(v.Address)] {
			a.Strangers = append(a.Strangers, v.Name)
		}
	}
	if len(a.Strangers) == 0 {
		return nil
	}
	p := &problem.Problem{Op: "add", On: strings.Join(a.Strangers, ", "), Err: errors.New("with Kerberos, the servers refuse a host until it is in their member list")}
	switch {
	case slices.ContainsFunc(es.Hosts.Servers, spec.Reconfigures):
		p.Do = "reconfig adds only servers that follow already: first install auth.servers.password with the present hosts, then change the hosts, and then go back to auth.servers.kerberos"
	case !safety.Quorum(es.Servers, func(s safety.Server) bool { return !slices.Contains(a.Strangers, s.Name) }):
		p.Do = "add fewer hosts at once, so that the present ones are a majority"
	default:
		return nil
	}
	return p
}

// Notes returns what the user must know about the stages.
func (a *Logins) Notes() []string {
	if a == nil {
		return nil
	}
	out := lists.Map(a.Passwords.Set, func(p risk.Password) string { return "the password of " + p.User + " changes" })
	if a.Generated && a.WasOpen {
		out = append(out, "the servers get a generated password, so that only members can join; auth.servers.open: true turns that off")
	}
	if !a.Stages.Complete(a.Goal) {
		out = append(out, "the change of the logins needs all hosts, and continues when zkctl install reaches them")
	}
	if len(a.Strangers) > 0 {
		out = append(out, "with Kerberos, "+strings.Join(a.Strangers, ", ")+" can join only when the leader has restarted; clients may have to wait until it is back")
	}
	for name := range a.Versions {
		if a.Goal.Clients == authplan.Off && a.Found[name].Setup.Clients != authplan.Off {
			return append(out, "clients can no longer log in, so nobody can use znodes whose ACL names only sasl users; to open them first, keep auth and install auth.acls with world:anyone:cdrwa")
		}
	}
	return out
}

// Version returns the logins of a server in a stage, and false if they are not planned. a may be nil.
func (a *Logins) Version(v inventory.Server, stage int) (AuthVersion, bool) {
	if a == nil || len(a.Versions[v.Name]) == 0 {
		return AuthVersion{}, false
	}
	all := a.Versions[v.Name]
	ver := all[min(stage, len(all)-1)]
	ver.IsNew = ver.IsNew && stage < len(all)
	return ver, true
}

// withOtherUsers returns the version that a running server uses, if only the users of clients must change in it. It reports
// false if anything else changes, or nothing, or if the server needs a restart for that.
func (a *Logins) withOtherUsers(es *Ensemble, m *gather.Machine, v inventory.Server) (AuthVersion, bool) {
	h, has := es.Found[v.Name], a.Found[v.Name]
	ver, ours := authplan.VersionOf(h.Conf.Settings.Value(authplan.KeyJAAS))
	c, err := a.content(v, a.Stages.At(0, v.Name))
	if err != nil || !ours || ver.Dir != spec.AuthDir(v) || len(a.Stages) > 1 || !h.Runs || has.Edited || !c.DiffersOnlyInUsers(has.Content, ver) ||
		es.Records[v.Name].Auth != spec.AuthMark(h.Conf.Settings) {
		return AuthVersion{}, false
	}
	files := c.Files(ver)
	differs := func(f authplan.File) bool { return !bytes.Equal(m.Read(f.Path), f.Data) }
	if slices.ContainsFunc(files[:len(files)-1], differs) {
		return AuthVersion{}, false
	}
	other, running := differs(files[len(files)-1]), m.Forecast(v, v.Paths.Binary, nil)
	reload := running.Running && (other && !es.RestartsForUsers || !other && running.FileUsers) // the latter after an interruption
	return AuthVersion{settings: c.Settings(ver), Files: files, Reload: reload}, reload
}

// Reloads reports whether a server gets other users without a restart. a may be nil.
func (a *Logins) Reloads() bool {
	return a != nil && slices.ContainsFunc(slices.Collect(maps.Values(a.Versions)), func(all []AuthVersion) bool { return all[0].Reload })
}

// planVersions returns the logins of a server in each stage. A stage uses files that the host has by then, or a new version.
func (a *Logins) planVersions(m *gather.Machine, v inventory.Server, conf gather.Config, runs bool) []AuthVersion {
	paths := m.AuthFiles(v)
	has := make(map[string][]byte)
	for _, file := range paths {
		has[file] = m.Read(file)
	}
	var known []authplan.Version // the one in use first
	last := 0
	for _, file := range append([]string{authplan.ServersFile(conf.Settings)}, paths...) {
		if ver, ok := authplan.VersionOf(file); ok && ver.Dir == spec.AuthDir(v) {
			known, last = append(known, ver), max(last, ver.Number)
		}
	}
	if conf.File == "" && !runs && len(a.Stages) == 1 { // nothing uses what an interrupted installation has left
		last = 0
	}
	var out []AuthVersion
	for _, stage := range a.Stages {
		c, err := a.content(v, stage[v.Name])
		m.Fail(err)
		at := slices.IndexFunc(known, func(ver authplan.Version) bool {
			return !slices.ContainsFunc(c.Files(ver), func(f authplan.File) bool { return !bytes.Equal(has[f.Path], f.Data) })
		})
		isNew := at < 0
		if isNew {
			last++
			at, known = len(known), append(known, authplan.Version{Dir: spec.AuthDir(v), Number: last})
		}
		ver := AuthVersion{settings: c.Settings(known[at]), Files: c.Files(known[at]), IsNew: isNew}
		for _, f := range ver.Files {
			has[f.Path] = f.Data
		}
		out = append(out, ver)
	}
	return out
}

// content returns what the files of a server contain in a setup. While Kerberos is switched off, the server keeps the keytab
// that it has.
func (a *Logins) content(v inventory.Server, setup authplan.Setup) (authplan.Content, error) {
	c := authplan.Content{Setup: setup, Clients: a.Clients, Kerberos: a.Kerberos[v.Name], Apart: keepsClientLogins(v)}
	if c.Kerberos.Keytab == nil {
		c.Kerberos = a.Found[v.Name].Kerberos
	}
	if c.NeedsKerberos() && c.Kerberos.Keytab == nil {
		return c, &problem.Problem{Op: "write the logins of", On: v.Name, Err: errors.New("the other servers still use Kerberos, and it has no keytab"),
			Do: "keep auth.kerberos in the inventory until zkctl install has changed auth.servers on all hosts"}
	}
	return c, nil
}

// installedAccounts returns the accounts of all servers, except those in files that were edited by hand.
func (a *Logins) installedAccounts() (users []authplan.User) {
	for _, f := range a.Found {
		if !f.Edited {
			users = append(users, accounts(f.Clients, f.Setup.Servers)...)
		}
	}
	return users
}

// RetiredAfter returns the hashes of the retired passwords after the plan, sorted. a may be nil.
func (a *Logins) RetiredAfter(before []string) []string {
	if a != nil {
		hash := func(p risk.Password) string { return a.Hashes[p] }
		replaced, set := lists.Map(a.Passwords.Replaced, hash), lists.Map(a.Passwords.Set, hash)
		before = slices.DeleteFunc(append(replaced, before...), func(h string) bool { return slices.Contains(set, h) })
	}
	return slices.Compact(slices.Sorted(slices.Values(before)))
}

// accounts returns all logins with a password.
func accounts(clients authplan.Clients, servers authplan.Peering) []authplan.User {
	users := slices.Clone(clients.Users)
	if servers.Uses.User == authplan.ServerUser {
		users = append(users, authplan.User{Name: gather.ServersAccount, Password: servers.Uses.Password})
	}
	return users
}

// DifferentLogins compares the passwords that zkctl has installed. It leaves out the files that it cannot read.
func (es *Ensemble) DifferentLogins() []string {
	users := make(map[string][]authplan.User)
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		var f authplan.Found
		if conf := es.Found[v.Name].Conf; spec.AuthMark(conf.Settings) != "" && m.Try(func() { f = m.ReadLogins(conf) }) == nil && f.Readable {
			users[v.Name] = accounts(f.Clients, f.Setup.Servers)
		}
	})
	return risk.DifferentLogins(users)
}
