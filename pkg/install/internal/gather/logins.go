package gather

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// WantedAuth is the section auth of the inventory, with its secrets.
type WantedAuth struct {
	Goal     authplan.Setup
	Clients  authplan.Clients
	Kerberos map[string]authplan.Kerberos // of the chosen servers
}

// ServersAccount stands for the login between the servers in lists of users.
const ServersAccount = "the servers"

// OutlineOf returns what the section auth asks for, without the passwords.
func OutlineOf(a inventory.Auth) (w WantedAuth) {
	w.Clients = authplan.Clients{SuperUser: a.SuperUser, Kerberos: a.Kerberos.IsSet()}
	w.Clients.Users = lists.Map(a.Users, func(u inventory.User) authplan.User { return authplan.User{Name: u.Name} })
	if a.IsRequired() {
		w.Goal.Clients = authplan.Required
	} else if len(a.Users) > 0 || a.Kerberos.IsSet() {
		w.Goal.Clients = authplan.Offered
	}
	if a.Servers.IsSet() {
		w.Goal.Servers.Level = authplan.Required
	}
	return w
}

// Secrets returns the result of [Fleet.readAuth] as a fact.
func (fl *Fleet) Secrets(kept []authplan.User, hosts map[string]authplan.Found) WantedAuth {
	return AskFleet(fl, fmt.Sprint("secrets ", len(kept), len(hosts)), func(ctx context.Context) (WantedAuth, error) { return fl.readAuth(ctx, kept, hosts) })
}

// readAuth reads the passwords of the inventory and the keytabs of the chosen servers. The error joins all that are unfit.
// Passwords on which the accounts in kept agree are taken from there, and keytabs that this machine lacks from hosts.
func (fl *Fleet) readAuth(ctx context.Context, kept []authplan.User, hosts map[string]authplan.Found) (WantedAuth, error) {
	a := fl.Servers[0].Auth
	w := OutlineOf(a)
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
			unfit("the "+whose, err, "get the current secrets from whoever has them; zkctl replace and zkctl recover need none")
		} else if err := authplan.CheckPassword(password); err != nil {
			unfit("the "+whose, err, "choose another password")
		}
		return password
	}
	for i, u := range a.Users {
		if has, ok := risk.Agreed(kept, u.Name); ok {
			w.Clients.Users[i] = has
			continue
		}
		w.Clients.Users[i].Password = read("password of "+u.Name, u.Password)
		w.Clients.Users[i].Previous = read("previous password of "+u.Name, u.PreviousPassword)
	}
	if a.Servers.UsesKerberos() {
		principal, err := authplan.ServicePrincipal(fl.Servers)
		if w.Goal.Servers.Uses.Kerberos = principal; err != nil {
			unfit("Kerberos between the servers", err, "give auth.kerberos.principal the form SERVICE/{address}@REALM")
		}
	} else if a.Servers.IsSet() {
		has, ok := risk.Agreed(kept, ServersAccount)
		if !ok {
			has.Password = read("password of the servers", a.Servers.Password)
		}
		w.Goal.Servers.Uses = authplan.Login{User: authplan.ServerUser, Password: has.Password}
	}
	w.Kerberos = make(map[string]authplan.Kerberos)
	for _, v := range fl.Servers {
		if !a.Kerberos.IsSet() || !fl.Chosen(v) {
			continue
		}
		k, err := readKerberos(v.Auth.Kerberos)
		if has := hosts[v.Name].Kerberos; errors.Is(err, os.ErrNotExist) && has.Keytab != nil && has.Principal == k.Principal {
			k, err = has, nil
		}
		if w.Kerberos[v.Name] = k; err != nil {
			unfit("Kerberos for "+v.Name, err, "check auth.kerberos; klist -k shows the principals in a keytab")
		}
	}
	return w, limit.Join(errs)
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
	if out.Keytab, err = input.Keys.Read(k.Keytab, limit.Keys); err == nil && k.Config != "" {
		out.Config, err = input.Keys.Read(k.Config, limit.Settings)
	}
	return out, err
}

// ReadLogins reads the logins that a zoo.cfg on the host sets up.
func (m *Machine) ReadLogins(conf Config) authplan.Found {
	f := authplan.Read(conf.Settings, m.readNamed(conf.Settings.Value(authplan.KeyJAAS)))
	if conf.Settings.Value(authplan.KeyServersJAAS) != "" {
		servers := m.ReadServerLogins(conf)
		f.Setup.Servers, f.Readable, f.Edited = servers.Setup.Servers, servers.Readable, servers.Edited
	}
	f.Kerberos.Keytab, f.Kerberos.Config = m.readNamed(f.Keytab), m.readNamed(conf.Settings.Value(authplan.KeyKrb5))
	return f
}

// ReadServerLogins reads only the logins between the servers.
func (m *Machine) ReadServerLogins(conf Config) authplan.Found {
	return authplan.ReadServers(conf.Settings, m.readNamed(authplan.ServersFile(conf.Settings)))
}

// readNamed reads a file that a setting names, if that is an absolute path.
func (m *Machine) readNamed(file string) []byte {
	if !path.IsAbs(file) {
		return nil
	}
	return m.Read(file)
}

// NewPassword returns a random password, which stays the same within a decision.
func (fl *Fleet) NewPassword() string {
	return AskFleet(fl, "new password", func(context.Context) (string, error) { return rand.Text(), nil })
}

// RetiredPasswords returns the hashes of the passwords that others have replaced. Those of other ensembles have another salt.
func (fl *Fleet) RetiredPasswords() (hashes []string) {
	for _, m := range fl.Reached() {
		for _, e := range m.Ensembles() {
			hashes = append(hashes, e.RetiredPasswords...)
		}
	}
	return hashes
}

// AuthFiles returns the paths of the files in a server's directory for logins.
func (m *Machine) AuthFiles(v inventory.Server) []string {
	files := lists.Filter(m.List(spec.AuthDir(v)), func(e transport.FileInfo) bool { return e.Name != authplan.GuardName })
	return lists.Map(files, func(e transport.FileInfo) string { return path.Join(spec.AuthDir(v), e.Name) })
}
