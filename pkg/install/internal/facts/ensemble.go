// Package facts combines what package gather has read into the state of the ensemble, and derives the stages and the zoo.cfg of each
// server from it. It reaches no host.
package facts

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Ensemble is what was last read on the hosts, and what follows from it. Each plan reads it again. The changes of a
// plan use the newest state, because the plan may have been made again under the locks.
type Ensemble struct {
	RestartsForUsers bool // see spec.Options.CloseConnections

	Hosts   *gather.Fleet
	Own     map[string]int           // ids in the servers' myid files, by name
	Claims  []serverid.Claim         // ids that servers list for each other
	Records map[string]gather.Record // by server name
	Members Membership               // of servers with reconfigEnabled
	Found   map[string]gather.Server // by server name; without servers on hosts that are not connected
	Servers []safety.Server          // all of the inventory, as package safety sees them
	Busy    bool                     // a server had another connection than that of the last check
	Serving map[string]bool          // servers that served at the last check, by name
	IsNew   bool                     // the ensemble has never had data
	Levels  tlsplan.Stages           // see planLevels
	Auth    *Logins                  // nil if the plan changes no logins: see planAuth

	Migrations migrations
}

// NewRecord returns the record of a server that is started with these files.
func (es *Ensemble) NewRecord(v inventory.Server, started map[string]string) gather.Record {
	return gather.Record{Note: "Written by zkctl: what the server was started with.", Ensemble: v.Ensemble, Server: v.Name, Started: started, Alone: es.Hosts.GrowsByRestart(v),
		Former: serverid.Former(es.Records[v.Name].Former, es.Found[v.Name].Conf.Members, es.Hosts.Servers), Changes: changelog.File(v), Program: v.Paths.Binary,
		Clients: spec.ClientBook(es.Hosts.Servers), Names: spec.NamesByID(es.Hosts.Servers)}
}

// HasDropped reports whether a server has taken an id out of its member list.
func (es *Ensemble) HasDropped(server string, id int) bool {
	return es.Records[server].Former[strconv.Itoa(id)] != ""
}

// WithoutGivenUp lets a plan treat servers as stopped and empty if they return with the history from before a recovery. It
// returns a note on that. If the plan cannot set all their data aside, it changes nothing, and package check refuses the plan.
func (es *Ensemble) WithoutGivenUp(facts []safety.Server) (notes []string) {
	kept, old := risk.Displacing(facts, es.HasDropped)
	unfit := slices.ContainsFunc(es.Hosts.Servers, func(v inventory.Server) bool {
		h := es.Found[v.Name]
		return slices.Contains(old, v.Name) && (!es.Hosts.Chosen(v) || h.Apache || h.Conf.File == "" && h.Runs || h.Current.Paths != v.Paths)
	})
	if unfit || !kept.Serves {
		return nil
	}
	for i, f := range facts {
		if !slices.Contains(old, f.Name) {
			continue
		}
		h := es.Found[f.Name]
		es.Found[f.Name] = gather.Server{Files: datadir.Files{Data: safety.None}, Conf: h.Conf, Current: h.Current, GivenUp: true}
		facts[i] = safety.Server{Name: f.Name, ID: f.ID, Role: f.Role, Reached: true, Data: safety.None, Started: f.Started, Members: f.Members, Votes: f.Votes}
		delete(es.Serving, f.Name)
		notes = append(notes, fmt.Sprintf("the data of %s were given up, and it copies those of %s: writes that only it has are no longer served", f.Name, kept.Name))
	}
	return notes
}

// ReadIDs reads the ids on the hosts: each server's own id, and those that it lists for others.
func (es *Ensemble) ReadIDs() {
	es.Own, es.Records, es.Claims = make(map[string]int), make(map[string]gather.Record), nil
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		if len(m.InFormerConfDirs(v)) > 0 { // its files have not moved yet
			_, v = m.InstalledAs(v)
		}
		if id := m.OwnID(v); id != 0 {
			es.Own[v.Name] = id
		}
		conf := m.ReadHostConfig(v.ConfigFile())
		es.Records[v.Name] = m.Record(v)
		es.Claims = append(es.Claims, serverid.Claims(v.Name, conf.File, conf.Members, es.Records[v.Name].Former)...)
	})
	slices.SortStableFunc(es.Claims, func(a, b serverid.Claim) int { return spec.Count(a.Former) - spec.Count(b.Former) }) // current lists count first
}

// compareRestored identifies the data of servers that may have been restored from the same backup. These have
// snapshots with the same names and sizes, no log, and were never in an ensemble with these data. The snapshots of other
// servers are not read, since they can be large.
func (es *Ensemble) compareRestored() {
	count := make(map[string]int)
	for _, h := range es.Found {
		count[h.Sizes] += spec.Count(h.StandaloneData && h.Snapshots != nil)
	}
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		if h := es.Found[v.Name]; h.StandaloneData && h.Snapshots != nil && count[h.Sizes] > 1 {
			h.Restored = h.Sizes
			for _, file := range h.Snapshots {
				h.Restored += m.Sum(file) + "\n"
			}
			es.Found[v.Name] = h
		}
	})
}

// ReadHosts reads the state of every server of the inventory, chosen or not. Servers on hosts without a connection are
// left out.
func (es *Ensemble) ReadHosts() {
	es.Found, es.Records = make(map[string]gather.Server), make(map[string]gather.Record)
	es.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
		var h gather.Server
		m.During("read the data of", v.Name, func() { h = m.ReadServer(v) })
		es.Found[v.Name], es.Records[v.Name] = h, m.Record(h.Current)
	})
	for name, h := range es.Found {
		h.Standalone = es.standalone(name)
		if rec := es.Records[name]; h.Count == 0 && rec.Started != nil && !rec.Alone && !h.Standalone {
			h.StandaloneData = false // a member that has lost its snapshots has lost its epochs with them
		}
		es.Found[name] = h
	}
	es.compareRestored()
}

// standalone reports whether a server last ran alone, and new servers have to wait for its restart. Its zoo.cfg may list
// them already, after an interrupted run.
func (es *Ensemble) standalone(name string) bool {
	switch h := es.Found[name]; {
	case h.Conf.File != "" && len(h.Conf.Members) == 0:
		return true
	case !es.Records[name].Alone:
		return false
	case h.Origin.History == 0 || h.Origin.Alone:
		return true
	case h.Origin.Voters == 1: // new servers follow the only member of an ensemble while it runs, and copy its data
		return !h.Runs && !slices.ContainsFunc(es.Hosts.Servers, func(o inventory.Server) bool {
			return o.Name != name && es.Found[o.Name].Origin == h.Origin
		})
	}
	return false // it has served with others after a start that zkctl did not record, as at a reboot
}

// NewEnsemble finds out whether the ensemble is new. If so, the chosen voters without data count as founders.
func (es *Ensemble) NewEnsemble(facts []safety.Server) {
	es.IsNew = safety.Check(facts, safety.Step{Kind: safety.Found}).Safe()
	for i := range facts {
		if es.IsNew && facts[i].Data == safety.None && es.Hosts.Chosen(es.Hosts.Servers[i]) && facts[i].Role != inventory.Observer {
			facts[i].Founding = true
		}
	}
}

// Votes returns the groups and weights of a server that serves, or else of one that is installed, or else of the inventory.
func (es *Ensemble) Votes() majority.Votes {
	settings := es.Hosts.Servers[0].Config
	for _, v := range es.Hosts.Servers {
		if conf := es.Found[v.Name].Conf; conf.File != "" && (es.Serving[v.Name] || len(es.Serving) == 0) {
			settings = conf.Settings
		}
	}
	return majority.VotesOf(settings)
}

// ListensElsewhere reports whether the zoo.cfg on the host of a server has other ports or addresses for clients than the
// inventory. The server uses them until its turn.
func (es *Ensemble) ListensElsewhere(v inventory.Server) bool {
	h := es.Found[v.Name]
	if !h.Runs || h.Conf.File == "" {
		return false
	}
	key, _ := spec.ClientBinding(v)
	port, _ := v.ClientPort()
	return h.Conf.Settings.Value(key) != v.Config.Value(key) || h.Conf.Settings.Value(strings.TrimSuffix(key, "Address")) != strconv.Itoa(port)
}

// ListsElsewhere reports whether the member list of server v has another address for server o than the inventory.
func (es *Ensemble) ListsElsewhere(v, o inventory.Server) bool {
	return slices.ContainsFunc(serverid.Claims("", "", es.Found[v.Name].Conf.Members, nil), func(c serverid.Claim) bool { return c.ID == o.ID && !c.IsFor(o) })
}

// AllInstalled fails if a host other than the given one is not installed yet.
func (es *Ensemble) AllInstalled(except string) error {
	missing := lists.Filter(spec.Names(es.Hosts.Servers), func(name string) bool {
		h, reached := es.Found[name]
		return reached && h.Conf.File == "" && name != except
	})
	if len(missing) == 0 {
		return nil
	}
	return &problem.Problem{Op: "change the hosts", Err: errors.New("not installed yet: " + strings.Join(missing, ", ")), Do: "run zkctl install first"}
}

// DescribesHosts reports whether the hosts have the members of the inventory, and its choice of managed TLS. An upgrade
// does not record another inventory, because it does not apply it.
func (es *Ensemble) DescribesHosts() bool {
	for _, h := range es.Found {
		if h.Conf.File == "" || h.UsesManaged() != es.Hosts.Servers[0].TLS.ByZkctl() || max(len(h.Conf.Members), 1) != len(es.Hosts.Servers) {
			return false
		}
		if slices.ContainsFunc(serverid.Claims("", h.Conf.File, h.Conf.Members, nil), func(c serverid.Claim) bool { return !slices.ContainsFunc(es.Hosts.Servers, c.IsFor) }) {
			return false
		}
	}
	return true
}

// MayFound reports whether an empty server may vote. This is so in a new ensemble. If a host cannot be reached, it is
// unknown whether the ensemble is new. Then the servers keep the right to vote if none of the others has started since
// it was given to them.
func (es *Ensemble) MayFound(v inventory.Server) bool {
	if es.IsNew || len(es.Hosts.Away) == 0 {
		return es.IsNew
	}
	for _, o := range es.Hosts.Servers {
		if h, ok := es.Found[o.Name]; ok && (h.Data != safety.None || !h.MayFound && o.Role != inventory.Observer) {
			return false
		}
	}
	return es.Found[v.Name].MayFound && len(es.Serving) == 0
}
