package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// An authPlan has the logins of the servers in each stage of a plan.
type authPlan struct {
	wantedAuth
	found    map[string]authplan.Found // by server name; without servers on hosts that are not connected
	stages   authplan.Stages
	versions map[string][]authVersion // of the chosen servers, for each stage

	strangers []string // see findStrangers

	passwords check.PasswordChange      // what the plan does to them
	hashes    map[check.Password]string // of these passwords
}

// wantedAuth is the section auth of the inventory, with its secrets.
type wantedAuth struct {
	goal     authplan.Setup
	clients  authplan.Clients
	kerberos map[string]authplan.Kerberos // of the chosen servers
}

// authDir returns the directory of a server's files for logins.
func authDir(v inventory.Server) string { return path.Join(v.Paths.ConfDir, authplan.DirName) }

// authMark returns a digest of the settings for logins that zkctl has put into a zoo.cfg, or "". They contain no secret.
func authMark(settings inventory.Config) string {
	managed := authplan.Managed(settings)
	if managed == nil {
		return ""
	}
	return digest(fmt.Append(nil, managed))
}

// authMarkOf is authMark for the text of a zoo.cfg.
func authMarkOf(text []byte) string {
	props, _ := config.ParseProperties(text) // invalid lines do not matter for these keys
	return authMark(settingsOf(props))
}

// outlineOf returns what the section auth asks for, without the passwords.
func outlineOf(a inventory.Auth) (w wantedAuth) {
	w.clients = authplan.Clients{SuperUser: a.SuperUser, Kerberos: a.Kerberos.IsSet()}
	for _, u := range a.Users {
		w.clients.Users = append(w.clients.Users, authplan.User{Name: u.Name})
	}
	if a.IsRequired() {
		w.goal.Clients = authplan.Required
	} else if len(a.Users) > 0 || a.Kerberos.IsSet() {
		w.goal.Clients = authplan.Offered
	}
	if a.Servers.IsSet() {
		w.goal.Servers.Level = authplan.Required
	}
	return w
}

// readAuth reads the passwords of the inventory and the keytabs of the chosen servers. The error joins all that are unfit.
// Passwords on which the accounts in kept agree are taken from there.
func (fl *fleet) readAuth(ctx context.Context, kept []authplan.User) (wantedAuth, error) {
	a := fl.servers[0].Auth
	w := outlineOf(a)
	var errs []error
	unfit := func(what string, err error, do string) {
		errs = append(errs, &problem.Problem{Op: "read auth on", On: "this machine", Err: fmt.Errorf("%s: %w", what, err), Do: do})
	}
	read := func(whose string, ref inventory.Secret) string {
		if !ref.IsSet() {
			return ""
		}
		password, err := ref.Read(ctx)
		if err != nil {
			unfit("the "+whose, err, "")
		} else if err := authplan.CheckPassword(password); err != nil {
			unfit("the "+whose, err, "choose another password")
		}
		return password
	}
	for i, u := range a.Users {
		if has, ok := check.Agreed(kept, u.Name); ok {
			w.clients.Users[i] = has
			continue
		}
		w.clients.Users[i].Password = read("password of "+u.Name, u.Password)
		w.clients.Users[i].Previous = read("previous password of "+u.Name, u.PreviousPassword)
	}
	if a.Servers.UsesKerberos() {
		principal, err := authplan.ServicePrincipal(fl.servers)
		if w.goal.Servers.Uses.Kerberos = principal; err != nil {
			unfit("Kerberos between the servers", err, "give auth.kerberos.principal the form SERVICE/{address}@REALM")
		}
	} else if a.Servers.IsSet() {
		has, ok := check.Agreed(kept, serversAccount)
		if !ok {
			has.Password = read("password of the servers", a.Servers.Password)
		}
		w.goal.Servers.Uses = authplan.Login{User: authplan.ServerUser, Password: has.Password}
	}
	w.kerberos = make(map[string]authplan.Kerberos)
	for _, v := range fl.servers {
		if !a.Kerberos.IsSet() || !fl.chosen(v) {
			continue
		}
		k, err := readKerberos(v.Auth.Kerberos)
		if w.kerberos[v.Name] = k; err != nil {
			unfit("Kerberos for "+v.Name, err, "check auth.kerberos; klist -k shows the principals in a keytab")
		}
	}
	return w, errors.Join(errs...)
}

// readKerberos reads the files of a server on this machine, and checks that the keytab has a key of its principal.
func readKerberos(k inventory.Kerberos) (out authplan.Kerberos, err error) {
	out.Principal = k.Principal
	conf, err := kerberos.LoadConfig(k.Config)
	if err != nil {
		return out, err
	}
	if _, err := kerberos.NewAcceptor(conf, k.Principal, k.Keytab, nil); err != nil {
		return out, err
	}
	if out.Keytab, err = os.ReadFile(k.Keytab); err == nil && k.Config != "" {
		out.Config, err = os.ReadFile(k.Config)
	}
	return out, err
}

// logins checks the secrets of the inventory. They are the same for all machines.
func (i *inspector) logins() {
	if i.m != i.hosts.machines[0] || !i.hosts.servers[0].Auth.IsSet() {
		return
	}
	err := i.hosts.try(func() { i.hosts.secrets(nil) })
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			i.find("this machine", Fail, problem.Remedy(err), "%v", errors.Unwrap(err))
		}
		return
	}
	i.pass("this machine", "the secrets of auth can be used")
}

// readLogins reads the logins that a zoo.cfg on the host sets up.
func (m *machine) readLogins(conf hostConfig) authplan.Found {
	read := func(file string, _ bool) []byte {
		if !path.IsAbs(file) {
			return nil
		}
		return m.read(file)
	}
	f := authplan.Read(conf.settings, read(conf.settings.Get(authplan.KeyJAAS)))
	f.Kerberos.Keytab, f.Kerberos.Config = read(f.Keytab, true), read(conf.settings.Get(authplan.KeyKrb5))
	return f
}

// planAuth plans the logins of all stages, or none if neither the inventory nor the hosts have any of zkctl.
func (es *ensembleState) planAuth(how mode) *authPlan {
	managed := slices.ContainsFunc(es.hosts.servers, func(v inventory.Server) bool {
		return authMark(es.found[v.Name].conf.settings) != "" || es.found[v.Name].runs && es.records[v.Name].Auth != ""
	})
	if !managed && !es.hosts.servers[0].Auth.IsSet() {
		return nil
	}
	a := es.readAuthPlan(managed, how)
	if !es.hosts.sure() {
		return nil
	}
	var servers []authplan.Server
	for _, v := range es.hosts.servers {
		h, f, rec := es.found[v.Name], a.found[v.Name], es.records[v.Name]
		if es.hosts.fail(a.checkWay(v, f, h.runs && len(es.hosts.servers) > 1)) {
			return nil
		}
		servers = append(servers, authplan.Server{Name: v.Name, Chosen: es.hosts.chosen(v), Known: h.conf.file != "" && f.Readable, Setup: f.Setup,
			Runs: h.runs, Pending: f.Edited || rec.Started != nil && rec.Auth != authMark(h.conf.settings), Offers: f.Clients.Offers(a.clients)})
	}
	if es.hosts.fail(a.findStrangers(es)) {
		return nil
	}
	a.stages = authplan.Plan(servers, a.goal, len(es.hosts.away) > 0)
	for _, v := range es.hosts.servers {
		if m := es.hosts.connectedTo(v); m != nil && es.hosts.chosen(v) {
			a.versions[v.Name] = a.planVersions(m, v, es.found[v.Name].conf)
		}
	}
	return a
}

// readAuthPlan returns a plan with the logins that the hosts have, and those that they should have.
func (es *ensembleState) readAuthPlan(managed bool, how mode) *authPlan {
	a := &authPlan{wantedAuth: outlineOf(es.hosts.servers[0].Auth), found: make(map[string]authplan.Found), versions: make(map[string][]authVersion)}
	if managed || a.goal != (authplan.Setup{}) { // an inventory with only ACLs leaves other logins alone
		es.hosts.eachReached(func(m *machine, v inventory.Server) {
			m.during("read the logins of", v.Name, func() { a.found[v.Name] = m.readLogins(es.found[v.Name].conf) })
		})
	}
	var kept []authplan.User
	if how.repairs && managed {
		kept = a.installedAccounts()
	}
	if es.hosts.sure() {
		a.wantedAuth = es.hosts.secrets(kept)
	}
	return a
}

// secrets returns the result of [fleet.readAuth] as a fact.
func (fl *fleet) secrets(kept []authplan.User) wantedAuth {
	return askFleet(fl, fmt.Sprint("secrets ", len(kept)), func(ctx context.Context) (wantedAuth, error) { return fl.readAuth(ctx, kept) })
}

// checkWay refuses changes for which there are no stages. inQuorum tells that the server runs with others.
func (a *authPlan) checkWay(v inventory.Server, f authplan.Found, inQuorum bool) error {
	has, wanted := f.Setup.Servers, a.goal.Servers.Uses.Kerberos
	file, own := v.Config.Get(authplan.KeyJAAS)
	if _, ours := authplan.VersionOf(file); ours {
		return &problem.Problem{Op: "change the logins of", On: v.Name, Err: fmt.Errorf("%s names %s, but zkctl removes that file", authplan.KeyJAAS, file),
			Do: "copy it to another directory, and name the copy"}
	}
	if !inQuorum || has.Level == authplan.Off {
		return nil
	}
	if own {
		return &problem.Problem{Op: "change the logins of", On: v.Name, Err: errors.New("the servers would refuse each other while some have the JAAS file of zkctl and others have yours"),
			Do: "first run zkctl install without auth and without your own settings for logins; then switch these on (docs/security.md, SASL between the servers)"}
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
func (a *authPlan) findStrangers(es *ensembleState) error {
	listed, refuses := make(map[string]bool), false
	for name, f := range a.found {
		if h := es.found[name]; h.runs && h.Data == safety.Held {
			refuses = refuses || f.Setup.Servers.Level >= authplan.Used && strings.Contains(f.Setup.Servers.Uses.Kerberos, "/_HOST") && len(h.conf.members) > 1
			for _, member := range h.conf.members {
				for _, address := range member.Addresses {
					listed[strings.ToLower(address.Host)] = true
				}
			}
		}
	}
	voters := 0
	for _, v := range es.hosts.servers {
		if refuses && !listed[strings.ToLower(v.Address)] {
			a.strangers = append(a.strangers, v.Name)
		} else if v.Role == inventory.Participant {
			voters++
		}
	}
	if len(a.strangers) == 0 {
		return nil
	}
	p := &problem.Problem{Op: "add", On: strings.Join(a.strangers, ", "), Err: errors.New("with Kerberos, the servers refuse a host until it is in their member list")}
	switch {
	case slices.ContainsFunc(es.hosts.servers, reconfigures):
		p.Do = "reconfig adds only servers that follow already: first install auth.servers.password with the present hosts, then change the hosts, and then go back to auth.servers.kerberos"
	case voters <= es.hosts.voters()/2:
		p.Do = "add fewer hosts at once, so that the present ones are a majority"
	default:
		return nil
	}
	return p
}

// authSettings returns the settings for logins in a server's zoo.cfg for a stage. Operations that do not write the files for
// logins read no secrets. They get the settings that the host has, or else those of a new server.
func (es *ensembleState) authSettings(v inventory.Server, stage int) inventory.Config {
	if ver, ok := es.auth.version(v, stage); ok {
		return ver.settings
	}
	if managed := authplan.Managed(es.found[v.Name].conf.settings); managed != nil {
		return managed
	}
	w := outlineOf(v.Auth)
	return authplan.Content{Setup: w.goal, Clients: w.clients}.Settings(authplan.Version{Dir: authDir(v), Number: 1})
}

// notes returns what the user must know about the stages.
func (a *authPlan) notes() []string {
	if a == nil {
		return nil
	}
	var out []string
	for _, p := range a.passwords.Set {
		out = append(out, "the password of "+p.User+" changes")
	}
	if !a.stages.Complete(a.goal) {
		out = append(out, "the change of the logins needs all hosts, and continues when zkctl install reaches them")
	}
	if len(a.strangers) > 0 {
		out = append(out, "with Kerberos, "+strings.Join(a.strangers, ", ")+" can join only when the leader has restarted; clients may have to wait until it is back")
	}
	for name := range a.versions {
		if a.goal.Clients == authplan.Off && a.found[name].Setup.Clients != authplan.Off {
			return append(out, "clients can no longer log in, so nobody can use znodes whose ACL names only sasl users; to open them first, keep auth and install auth.acls with world:anyone:cdrwa")
		}
	}
	return out
}
