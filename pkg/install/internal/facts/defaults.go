package facts

import (
	"cmp"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// This file has the safe defaults. Some ensembles get them later, and only the hosts know that, not the inventory.

// withoutDefaults reports whether the ensemble keeps its behaviour for now. That leaves the way back to Apache ZooKeeper open, and
// lets a pinned release from before the defaults go on managing the hosts.
func (es *Ensemble) withoutDefaults() bool {
	pinned := program.Info{Version: "v" + es.Hosts.Servers[0].Version}
	return es.Migrations.Open || pinned.Older(program.Info{Version: "v0.7.0"}) && !es.HasGeneratedPassword()
}

// withDefaults adds the safe defaults that a server's settings lack.
func (es *Ensemble) withDefaults(settings inventory.Config) inventory.Config {
	if es.withoutDefaults() {
		return settings
	}
	return migrate.WithDefaults(settings, inventory.Config{
		{Key: "4lw.checkACL", Value: "true"}, {Key: "admin.checkLogin", Value: "true"}, {Key: "quorum.checkAddress", Value: "true"},
		{Key: "db.autocreate", Value: "false"}, {Key: enforceQuota, Value: "true"},
	})
}

const enforceQuota = "enforceQuota"

// BeginsToEnforceQuotas reports whether that default is new for the servers.
func (es *Ensemble) BeginsToEnforceQuotas() bool {
	has := func(settings inventory.Config) bool {
		return cmp.Or(settings.Value(enforceQuota), settings.Value("zookeeper."+enforceQuota)) == "true"
	}
	return slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool { return has(es.withDefaults(v.Config)) && !has(v.Config) }) &&
		!slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool { return has(es.Found[v.Name].Conf.Settings) })
}

// leavesServerLogins reports whether the inventory leaves the logins between the servers to zkctl.
func (es *Ensemble) leavesServerLogins() bool {
	a := es.Hosts.Servers[0].Auth.Servers
	return !a.IsSet() && !a.IsOpen() && !slices.ContainsFunc(es.Hosts.Servers, inventory.Server.OwnServerLogins)
}

// wantsPassword reports whether the servers should have a generated password.
func (es *Ensemble) wantsPassword() bool { return es.leavesServerLogins() && !es.withoutDefaults() }

// HasGeneratedPassword reports whether a host has logins between the servers that no inventory names.
func (es *Ensemble) HasGeneratedPassword() bool {
	return es.leavesServerLogins() && !es.Migrations.Open && es.managesServerLogins()
}

// managesServerLogins reports whether zkctl has set up logins between the servers on a host.
func (es *Ensemble) managesServerLogins() bool {
	return slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool {
		return authplan.Managed(es.Found[v.Name].Conf.Settings).Is("quorum.auth.enableSasl", "true")
	})
}

// checkOwnLogins refuses to remove the servers' logins because of a setting that only means to adjust them.
func (es *Ensemble) checkOwnLogins() error {
	v := lists.First(es.Hosts.Servers, inventory.Server.OwnServerLogins)
	if v.Name == "" || v.Auth.Servers.IsOpen() || !es.managesServerLogins() {
		return nil
	}
	return &problem.Problem{Op: "change the logins of", On: v.Name, Err: errors.New("a key quorum.auth.* under config would remove the password of the servers"),
		Do: "remove that key; to set these logins up yourself, first install auth.servers.open: true without it"}
}

// keepsClientLogins reports whether the operator has a JAAS file for the clients, and none for the servers.
func keepsClientLogins(v inventory.Server) bool {
	return v.Config.Value(authplan.KeyJAAS) != "" && !v.OwnServerLogins()
}

// generate makes a generated password the goal, if the inventory leaves that to zkctl. A repair does not introduce one.
func (a *Logins) generate(es *Ensemble, how spec.Mode, ensembleID string) {
	installed := slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool { return es.Found[v.Name].Conf.File != "" })
	besideOld := how.TakesOver && len(es.Serving) > 0 // those servers have no password
	if a.Generated = es.HasGeneratedPassword() || es.wantsPassword() && !besideOld && (how.NewDefaults || !installed); !a.Generated {
		return
	}
	login := authplan.Login{User: authplan.ServerUser}
	if !how.NewPassword && (!how.NewDefaults || !es.dropsHost() && es.isGuarded()) {
		login.Password = a.installedPassword(es, ensembleID)
	}
	if login.Password == "" {
		es.Hosts.Fail(a.checkKnown(es))
		login.Password = es.Hosts.NewPassword()
	}
	a.Goal.Servers = authplan.Peering{Level: authplan.Required, Uses: login}
}

// isGuarded reports whether the hosts' password was generated. Otherwise an inventory has named it, and it exists elsewhere too.
func (es *Ensemble) isGuarded() (guarded bool) {
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		guarded = m.AnyExists(spec.AuthGuard(es.Found[v.Name].Current)) || guarded
	})
	return guarded
}

// checkKnown refuses a new password if servers serve whose own one no host has. They would refuse the first one that restarts.
func (a *Logins) checkKnown(es *Ensemble) error {
	serving := lists.Filter(spec.Names(es.Hosts.Servers), func(name string) bool { _, reached := a.Found[name]; return reached && es.Serving[name] })
	if len(es.Hosts.Servers) == 1 || len(serving) == 0 ||
		slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool { return es.Found[v.Name].Conf.File != "" && a.Found[v.Name].Readable }) {
		return nil
	}
	return &problem.Problem{Op: "read the password of", On: humanize.List(serving), Err: errors.New("no host has zoo.cfg and the JAAS file that it names"),
		Do: "put those files back; or run zkctl stop, and then zkctl install, which generates a new password"}
}

// dropsHost reports whether a server that serves lists a member which the inventory lacks, or has on a new machine. An installation
// does not reach the former host. With reconfigEnabled, that one stays a member.
func (es *Ensemble) dropsHost() bool {
	return slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool {
		return es.Serving[v.Name] && !spec.Reconfigures(v) && slices.ContainsFunc(es.Found[v.Name].Conf.Members, func(m config.Server) bool {
			o := lists.First(es.Hosts.Servers, func(o inventory.Server) bool { return int64(o.ID) == m.ID })
			return o.Name == "" || es.ListsElsewhere(v, o) && es.Found[o.Name].Conf.File == ""
		})
	})
}

// installedPassword returns the password that most servers accept, or "". Those that serve count more than all others. A retired
// password does not count, so an interrupted change goes on.
func (a *Logins) installedPassword(es *Ensemble, ensembleID string) (best string) {
	var passwords []string
	weights := make(map[string]int)
	for _, v := range es.Hosts.Servers {
		has := a.Found[v.Name].Setup.Servers
		for _, l := range []authplan.Login{has.Uses, has.Also} {
			if l.User == authplan.ServerUser && authplan.CheckPassword(l.Password) == nil {
				passwords = append(passwords, l.Password)
				weights[l.Password] += 1 + len(es.Hosts.Servers)*spec.Count(es.Serving[v.Name])
			}
		}
	}
	retired := es.Hosts.RetiredPasswords()
	for _, p := range passwords {
		if weights[p] > weights[best] && (len(retired) == 0 || !slices.Contains(retired, es.hash(ensembleID, risk.Password{User: gather.ServersAccount, Text: p}))) {
			best = p
		}
	}
	return best
}
