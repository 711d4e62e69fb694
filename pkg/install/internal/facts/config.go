package facts

import (
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/templates"
)

// ZooCfgAt returns the zoo.cfg of a server in a stage of the plan, before the server changes it.
func (es *Ensemble) ZooCfgAt(v inventory.Server, stage int) ([]byte, error) {
	if err := v.Need(); err != nil {
		return nil, err
	}
	cfg := templates.ZooCfg{
		Ensemble: v.Ensemble, Name: v.Name, DataDir: v.Paths.DataDir, ClientPort: spec.PlainPort(v),
		Observer: v.Role == inventory.Observer,
	}
	if v.Paths.DataLogDir != v.Paths.DataDir {
		cfg.DataLogDir = v.Paths.DataLogDir
	}
	cfg.Config = lists.Map(es.configAt(v, stage), func(c inventory.Setting) templates.Setting { return templates.Setting(c) })
	if es.Hosts.ListensOnAll(v) {
		cfg.Config = append(cfg.Config, templates.Setting{Key: spec.ListenOnAllKey, Value: "true"})
	}
	if len(es.Hosts.Servers) > 1 || spec.NeverStandalone(v) {
		cfg.Members = lists.Map(es.listedBy(v), func(o inventory.Server) templates.Member {
			return templates.Member{ID: o.ID, Host: o.Address, QuorumPort: o.Ports.Quorum, ElectionPort: o.Ports.Election, Observer: o.Role == inventory.Observer}
		})
	}
	return cfg.Render()
}

// PlanStages decides on the stages of an operation.
func (es *Ensemble) PlanStages(j spec.Intent, ensembleID string) {
	if es.PlanLevels(); j.SetsAside {
		es.ReadMembership() // without the lists that were given up
	}
	if j.Has(spec.BackupStep) && !j.Leaves() {
		es.FitJobs(j.Mode)
	}
	if es.Auth = nil; j.Has(spec.AuthStep) {
		es.Auth = es.planAuth(j.Mode, ensembleID)
	}
	if a := es.Auth; a != nil && es.Hosts.Sure() {
		a.Passwords = risk.Passwords(a.installedAccounts(), accounts(a.Clients, a.Goal.Servers))
		a.Hashes = make(map[risk.Password]string)
		for _, p := range slices.Concat(a.Passwords.Replaced, a.Passwords.Set, a.Passwords.Accepted) {
			a.Hashes[p] = es.hash(ensembleID, p)
		}
	}
}

// hash returns the text by which the hosts' records know a password.
func (es *Ensemble) hash(ensembleID string, p risk.Password) string {
	hash, err := record.Hash(ensembleID, "password of "+p.User, p.Text)
	es.Hosts.Fail(err)
	return hash
}

// Stages returns the number of stages in which servers restart. TLS and logins are switched in the same stages.
func (es *Ensemble) Stages() int {
	if es.Auth == nil {
		return max(1, len(es.Levels))
	}
	return max(len(es.Levels), len(es.Auth.Stages))
}

// configAt returns the settings of a server for a stage of the plan.
func (es *Ensemble) configAt(v inventory.Server, stage int) inventory.Config {
	settings := es.withDefaults(v.Config)
	if len(es.Levels) > 0 {
		settings = tlsplan.Config(settings, es.Found[v.Name].Conf.TLS, es.LevelAt(v, stage), es.Hosts.ManagedTLS())
	}
	return settings.With(es.authSettings(v, stage))
}

// ReasonsAt returns why a server restarts in a stage after the first one. It returns none if the server is left alone.
func (es *Ensemble) ReasonsAt(v inventory.Server, stage int) (why []string) {
	if level := es.LevelAt(v, stage); level != es.LevelAt(v, stage-1) {
		why = append(why, tlsplan.Reason(level, es.Hosts.ManagedTLS()))
	}
	if es.Auth != nil {
		why = append(why, authplan.Reasons(es.Auth.Stages.At(stage-1, v.Name), es.Auth.Stages.At(stage, v.Name))...)
	}
	return why
}

// RunningLevel returns the level with which a server runs, or with which it would start.
func (es *Ensemble) RunningLevel(v inventory.Server) tlsplan.Level {
	h := es.Found[v.Name]
	if h.Runs && es.Records[v.Name].Started != nil {
		return es.Records[v.Name].TLS
	}
	return h.Conf.TLS.Level
}

// PlanLevels sets the levels of the servers after this plan, and after each stage that follows it. If there is nothing to
// change, the current levels are the only ones. The levels are nil if zkctl does not manage TLS.
func (es *Ensemble) PlanLevels() {
	es.Levels = nil
	managed := es.Hosts.ManagedTLS()
	used := slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool {
		return es.Found[v.Name].UsesManaged() || es.RunningLevel(v) != tlsplan.Off && es.Records[v.Name].TLS != tlsplan.Off
	})
	if !managed && !used {
		return
	}
	var servers []tlsplan.Server
	for _, v := range es.Hosts.Servers {
		h := es.Found[v.Name]
		servers = append(servers, tlsplan.Server{Name: v.Name, Chosen: es.Hosts.Chosen(v), Installed: h.Conf.File != "", Runs: h.Runs, Level: es.RunningLevel(v)})
	}
	es.Levels = tlsplan.Plan(servers, managed, len(es.Hosts.Away) > 0)
}

// LevelAt returns the level of a server in a stage of the plan. After the last stage for TLS it stays the same.
func (es *Ensemble) LevelAt(v inventory.Server, stage int) tlsplan.Level {
	if len(es.Levels) == 0 {
		return tlsplan.Off
	}
	return es.Levels[min(stage, len(es.Levels)-1)][v.Name]
}

// Membership holds the member lists that servers with reconfigEnabled keep on their hosts. After the first election the
// servers use these instead of the lists in zoo.cfg. Only the reconfig operation changes them.
type Membership struct {
	Files map[string]gather.DynamicFile // by server name; without servers that were never in an ensemble
	List  config.Membership             // the newest list
	From  string                        // the server that has it; "" if there is no list
}

// ReadMembership reads the member lists on all connected machines.
func (es *Ensemble) ReadMembership() {
	found := Membership{Files: make(map[string]gather.DynamicFile)}
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		if !spec.Reconfigures(v) || es.Found[v.Name].GivenUp {
			return
		}
		if file, list := m.Membership(v); file.Path != "" {
			if found.Files[v.Name] = file; found.From == "" || list.Version > found.List.Version {
				found.List, found.From = list, v.Name
			}
		}
	})
	es.Members = found
}

// listedBy returns the servers of the inventory that the zoo.cfg of v lists. A server that is not yet in the
// ensemble lists itself and the members, but no other new servers. New servers could otherwise elect a leader without
// any member.
func (es *Ensemble) listedBy(v inventory.Server) []inventory.Server {
	return lists.Filter(es.Hosts.Servers, func(o inventory.Server) bool {
		_, member := es.Members.List.Server(int64(o.ID))
		return member || o.ID == v.ID || !spec.Reconfigures(v) || es.Members.From == ""
	})
}

// AwaitsReconfig reports whether the ensemble keeps its own member list, and that list lacks the server.
func (es *Ensemble) AwaitsReconfig(v inventory.Server) bool {
	_, member := es.Members.List.Server(int64(v.ID))
	return spec.Reconfigures(v) && es.Members.From != "" && !member
}

// migrations has the hosts' records of a migration from Apache ZooKeeper.
type migrations struct {
	Plain   []inventory.Server // as the inventory has them
	Records migrate.Records
	At      map[string]string // the directory of each record
	Open    bool              // Apache's servers run, or may return
	Err     error             // of records that could not be read; only operations that write a zoo.cfg need them
}

// ReadMigrations reads the records of the servers, and gives them the settings that these add.
func (es *Ensemble) ReadMigrations() {
	found := migrations{Plain: es.Migrations.Plain, Records: make(migrate.Records), At: make(map[string]string)}
	read := func(m *gather.Machine, v inventory.Server) {
		places := append([]inventory.Server{v}, m.InFormerConfDirs(v)...)
		if was, ok := m.Renamed[v.Name]; ok {
			places = append(places, was)
		}
		for _, at := range places {
			if r := gather.AskFiles(m, "migration "+at.Paths.ConfDir, migrate.Read, at); r.Phase != "" {
				found.Records[v.Name], found.At[v.Name] = r, at.Paths.ConfDir
				return
			}
		}
	}
	found.Err = es.Hosts.Try(func() { es.Hosts.EachReached(read) })
	es.Migrations = found
	es.ApplyMigrations(found.Records)
}

// ApplyMigrations gives the servers of the session the settings of these records.
func (es *Ensemble) ApplyMigrations(records migrate.Records) {
	fl := es.Hosts
	fl.Servers = records.Apply(es.Migrations.Plain)
	es.Migrations.Open = slices.ContainsFunc(fl.Servers, func(v inventory.Server) bool { return v.Apache.IsSet() }) &&
		!slices.ContainsFunc(fl.Servers, func(v inventory.Server) bool { return records[v.Name].Phase == migrate.Finished })
	for _, m := range fl.Connected() {
		for i, v := range m.Servers {
			m.Servers[i] = fl.Servers[fl.Index(v.Name)]
		}
	}
}

// HadApache reports whether a server belongs to an ensemble that comes from Apache ZooKeeper.
func (es *Ensemble) HadApache(v inventory.Server) bool {
	return v.Apache.IsSet() || es.Migrations.Records.Of(v.Name, es.Migrations.Plain).Phase != ""
}

// Inherits reports whether an added server gets a file from a migrated one.
func (es *Ensemble) Inherits(v inventory.Server, file string) bool {
	r := es.Migrations.Records.Of(v.Name, es.Migrations.Plain)
	return es.Migrations.At[v.Name] == "" && r.Logins != "" && r.Paths[r.Logins] == file
}
