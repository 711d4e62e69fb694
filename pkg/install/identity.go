package install

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// This file reads the facts for package gate: which servers of which ensembles a host has.

// idName is the file in a data directory that has the id of its ensemble. The mark beside it cannot have the id,
// because earlier releases compare the whole mark.
const idName = ".zkctl.ensemble"

// recordDir returns the directory of the machine's records, or "" if the user has no home directory.
func (m *machine) recordDir() string {
	sudo := m.servers[0].SSH.Sudo
	switch {
	case m.facts.UID == 0 && (!m.local || sudo != nil && *sudo):
		return hostrecord.SystemDir
	case path.IsAbs(m.facts.Home):
		return hostrecord.UserDir(m.facts.Home)
	}
	return ""
}

// readInstallations returns the servers in the records of a machine. It adds those that have no record, if a server of
// the inventory would use their files.
func (ad *admission) readInstallations(m *machine) []gate.Installation {
	var found []gate.Installation
	for _, e := range m.ensembles() {
		for _, v := range e.Servers {
			if v.Installed && v.LogDir == "" { // the record is older than this field
				at := inventory.Server{Paths: inventory.Paths{ConfDir: v.ConfDir}}
				m.try(func() { v.LogDir = m.record(at).logDir() }) // the files of another ensemble may be unreadable
			}
			if v.Service == "" && !slices.ContainsFunc(ad.hosts.serversOn(m), func(o inventory.Server) bool { return touches(o, v) }) {
				continue // it has nothing that a server of the inventory could take
			}
			in := gate.Installation{Server: v, Ensemble: e.Name, EnsembleID: e.ID, Revisions: e.Revisions}
			m.complete(&in)
			found = append(found, in)
		}
	}
	for _, v := range ad.hosts.serversOn(m) {
		more := m.unrecorded(v)
		for _, in := range more {
			if !slices.ContainsFunc(found, func(known gate.Installation) bool { return covers(known, in) }) {
				found = append(found, in)
			}
		}
	}
	return found
}

// touches reports whether a server would use a directory, the program or the client port of a recorded one.
func touches(v inventory.Server, o hostrecord.Server) bool {
	return o.ConfDir == v.Paths.ConfDir || o.LogDir == v.Paths.LogDir || o.Binary == v.Paths.Binary || usesPortOf(v, o) ||
		slices.ContainsFunc(o.DataDirs, func(d hostrecord.Dir) bool { return slices.Contains(datadir.Of(v), d.Path) })
}

func usesPortOf(v inventory.Server, o hostrecord.Server) bool {
	client, _ := v.ClientPort()
	return slices.Contains(o.Ports, client)
}

// covers reports whether known has everything that was found out about in.
func covers(known, in gate.Installation) bool {
	sameData := !slices.ContainsFunc(in.DataDirs, func(d hostrecord.Dir) bool {
		return !slices.ContainsFunc(known.DataDirs, func(o hostrecord.Dir) bool { return o.Path == d.Path })
	})
	return known.Ensemble == in.Ensemble && !known.Gone && sameData && (in.EnsembleID == "" || in.EnsembleID == known.EnsembleID) &&
		(!in.Installed || known.Installed && known.ConfDir == in.ConfDir && (in.Service == "" || in.Service == known.Service))
}

// complete adds what the files of an installation say today.
func (m *machine) complete(in *gate.Installation) {
	var conf hostConfig
	if in.Installed {
		conf = m.readHostConfig(path.Join(in.ConfDir, "zoo.cfg"))
	}
	for _, member := range conf.members {
		if len(member.Addresses) > 0 {
			a := member.Addresses[0]
			in.Members = append(in.Members, gate.Member{ID: int(member.ID), Address: gate.Address(a.Host, a.QuorumPort), Voter: member.Role != config.Observer})
		}
	}
	for i, d := range in.DataDirs {
		marked := m.anyExists(datadir.MarkFile(d.Path), path.Join(d.Path, "version-2"))
		if i == 0 && marked {
			in.Founding = m.anyExists(path.Join(d.Path, "initialize"))
		}
		if in.HasData = in.HasData || marked; marked || d.Mount == "" {
			continue
		}
		now := m.placeOf(d.Path)
		if now.mount != "" && now.mount != d.Mount {
			in.Unmounted = append(in.Unmounted, d)
		}
	}
	service := in.Service != "" && m.anyExists(serviceFiles(in.Service)...)
	in.NoConfig = conf.file == ""
	in.Gone = in.NoConfig && !in.HasData && !service && len(in.Unmounted) == 0
}

// serviceFiles returns the files that start a server or its purge, of which a host has only some.
func serviceFiles(service string) []string {
	return []string{driver.UnitFile(service + ".service"), driver.InitFile(service), driver.CronFile(service), driver.UnitFile(service + "-purge.service"), driver.CronFile(service + "-purge")}
}

// unrecorded returns the installations whose zoo.cfg, service or data directories a server would use, as their own files
// describe them.
func (m *machine) unrecorded(v inventory.Server) []gate.Installation {
	ofService := m.configOfService(v.Service.Name)
	var found []gate.Installation
	for _, file := range slices.Compact([]string{v.ConfigFile(), cmp.Or(ofService, v.ConfigFile())}) {
		in := m.installationOf(file)
		if file == ofService {
			in.Service = v.Service.Name
		}
		found = append(found, in)
	}
	for _, dir := range datadir.Of(v) {
		mark := m.read(datadir.MarkFile(dir))
		if names := markNames.FindSubmatch(mark); names != nil {
			found = append(found, gate.Installation{Ensemble: string(names[1]), Server: hostrecord.Server{Name: string(names[2]), DataDirs: []hostrecord.Dir{{Path: dir}}}})
		}
	}
	found = slices.DeleteFunc(found, func(in gate.Installation) bool { return in.Ensemble == "" })
	for i := range found {
		m.complete(&found[i])
		m.readNumbers(&found[i])
	}
	return found
}

// The names of the ensemble and the server in the mark of a data directory, and in the first line of zoo.cfg.
var (
	markNames   = regexp.MustCompile(`(?m)^ensemble=(.+)\nserver=(.+)$`)
	headerNames = regexp.MustCompile(`^# Written by zkctl for server (\S+) of ensemble (\S+)\.\r?\n`)
)

// installationOf returns the server that has a zoo.cfg. Its Ensemble is empty unless zkctl installed it.
func (m *machine) installationOf(file string) (in gate.Installation) {
	text := m.read(file)
	conf := m.readHostConfig(file)
	rec := m.record(inventory.Server{Paths: inventory.Paths{ConfDir: path.Dir(file)}})
	if text == nil {
		return in
	}
	in.Ensemble, in.Name, in.Installed, in.ConfDir = rec.Ensemble, rec.Server, true, path.Dir(file)
	in.LogDir = rec.logDir()
	if names := headerNames.FindSubmatch(text); names != nil {
		in.Name, in.Ensemble = string(names[1]), string(names[2])
	}
	for _, dir := range conf.dirs() {
		in.DataDirs = append(in.DataDirs, hostrecord.Dir{Path: dir})
	}
	props, _ := config.ParseProperties(text) // invalid lines do not matter for this key
	for _, p := range props {
		if port, err := strconv.Atoi(strings.TrimSpace(p.Value)); err == nil && strings.TrimSpace(p.Key) == "clientPort" {
			in.Ports = append(in.Ports, port)
		}
	}
	for _, member := range conf.members {
		for _, a := range member.Addresses {
			in.Ports = append(in.Ports, a.QuorumPort, a.ElectionPort)
		}
	}
	return in
}

// readNumbers reads the ids of the server and of the ensemble from the data directory of an installation.
func (m *machine) readNumbers(in *gate.Installation) {
	if len(in.DataDirs) == 0 {
		return
	}
	server := m.read(path.Join(in.DataDirs[0].Path, "myid"))
	ensemble := m.read(path.Join(in.DataDirs[0].Path, idName))
	in.ID, _ = strconv.Atoi(strings.TrimSpace(string(server))) // myID reports an invalid one
	if id := strings.TrimSpace(string(ensemble)); hostrecord.IsID(id) {
		in.EnsembleID = id
	}
}

// AsInstalled returns a server with the name that its service has on its host. That is not the inventory's default if
// another ensemble on the host had it first. It also has the engine of its host, and the copies of files that a migration has
// made. What cannot be read stays as it is.
func AsInstalled(ctx context.Context, host transport.Host, v inventory.Server) inventory.Server {
	if apache, err := hasApache(ctx, driver.Host{Conn: host}, v); err == nil && apache != v.IsApache() {
		v.Engine = engineOf(apache)
	}
	v.Config = withCopies(ctx, host, v)
	records, _, _ := hostrecord.Read(ctx, host, hostrecord.SystemDir)
	for _, e := range records {
		for _, o := range e.Servers {
			if e.Name == v.Ensemble && o.Installed && o.Qualified && o.ConfDir == v.Paths.ConfDir {
				v.Service.Name = o.Service
			}
		}
	}
	return v
}
