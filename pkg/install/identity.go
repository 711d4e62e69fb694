package install

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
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

// readRecords returns the records of the machine. A damaged one counts as missing, so that the next run writes it again.
func (ad *admission) readRecords(ctx context.Context, m *machine) ([]hostrecord.Ensemble, error) {
	if m.recordDir() == "" {
		return nil, nil
	}
	found, damaged, err := hostrecord.Read(ctx, m.host, m.recordDir())
	if errors.Is(err, fs.ErrPermission) && m.facts.UID != 0 { // the home directory is not the user's own
		return nil, nil
	}
	for _, file := range damaged {
		if !slices.Contains(m.damaged, file) {
			m.damaged = append(m.damaged, file)
			ad.events.report(Event{Phase: PhaseConnect, Host: m.name, Kind: Note, What: "warning: " + file + " is damaged and is ignored"})
		}
	}
	return found, err
}

// readInstallations returns the servers in the records of a machine. It adds those that have no record, if a server of
// the inventory would use their files.
func (ad *admission) readInstallations(ctx context.Context, m *machine) ([]gate.Installation, error) {
	records, err := ad.readRecords(ctx, m)
	if err != nil {
		return nil, err
	}
	var found []gate.Installation
	for _, e := range records {
		for _, v := range e.Servers {
			if v.Installed && v.LogDir == "" { // the record is older than this field
				rec, err := readRecord(ctx, m.host, inventory.Server{Paths: inventory.Paths{ConfDir: v.ConfDir}})
				if err == nil { // the files of another ensemble may be unreadable
					v.LogDir = rec.logDir()
				}
			}
			if v.Service == "" && !slices.ContainsFunc(ad.hosts.serversOn(m), func(o inventory.Server) bool { return touches(o, v) }) {
				continue // it has nothing that a server of the inventory could take
			}
			in := gate.Installation{Server: v, Ensemble: e.Name, EnsembleID: e.ID, Revisions: e.Revisions}
			if err := m.complete(ctx, &in); err != nil {
				return nil, err
			}
			found = append(found, in)
		}
	}
	for _, v := range ad.hosts.serversOn(m) {
		more, err := m.unrecorded(ctx, v)
		if err != nil {
			return nil, err
		}
		for _, in := range more {
			if !slices.ContainsFunc(found, func(known gate.Installation) bool { return covers(known, in) }) {
				found = append(found, in)
			}
		}
	}
	return found, nil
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
func (m *machine) complete(ctx context.Context, in *gate.Installation) error {
	var conf hostConfig
	if in.Installed {
		var err error
		if conf, err = m.readHostConfig(ctx, path.Join(in.ConfDir, "zoo.cfg")); err != nil {
			return err
		}
	}
	for _, member := range conf.members {
		if len(member.Addresses) > 0 {
			a := member.Addresses[0]
			in.Members = append(in.Members, gate.Member{ID: int(member.ID), Address: gate.Address(a.Host, a.QuorumPort), Voter: member.Role != config.Observer})
		}
	}
	for i, d := range in.DataDirs {
		marked, err := m.anyExists(ctx, datadir.MarkFile(d.Path), path.Join(d.Path, "version-2"))
		if err != nil {
			return err
		}
		if i == 0 && marked {
			if in.Founding, err = m.anyExists(ctx, path.Join(d.Path, "initialize")); err != nil {
				return err
			}
		}
		if in.HasData = in.HasData || marked; marked || d.Mount == "" {
			continue
		}
		now, err := m.placeOf(ctx, d.Path)
		if err != nil {
			return err
		}
		if now.mount != "" && now.mount != d.Mount {
			in.Unmounted = append(in.Unmounted, d)
		}
	}
	service, err := m.hasService(ctx, in.Service)
	in.NoConfig = conf.file == ""
	in.Gone = in.NoConfig && !in.HasData && !service && len(in.Unmounted) == 0
	return err
}

func (m *machine) anyExists(ctx context.Context, files ...string) (bool, error) {
	for _, file := range files {
		if info, err := hostfile.Stat(ctx, m.host, file); err != nil || info != nil {
			return info != nil, err
		}
	}
	return false, nil
}

// serviceFiles returns the files that start a server or its purge, of which a host has only some.
func serviceFiles(service string) []string {
	return []string{driver.UnitFile(service + ".service"), driver.InitFile(service), driver.CronFile(service), driver.UnitFile(service + "-purge.service"), driver.CronFile(service + "-purge")}
}

func (m *machine) hasService(ctx context.Context, service string) (bool, error) {
	if service == "" {
		return false, nil
	}
	return m.anyExists(ctx, serviceFiles(service)...)
}

// place describes where a path is, or would be created.
type place struct {
	mount    string // "" if unknown
	readOnly bool   // for this user
}

func (m *machine) placeOf(ctx context.Context, dir string) (place, error) {
	out, err := m.output(ctx, "/bin/sh", "-c", folders, "sh", dir)
	f := strings.Split(strings.TrimSuffix(out, "\n"), "\t")
	if err != nil || len(f) != 5 {
		return place{}, err
	}
	_, mount, _ := strings.Cut(f[3], "% ") // the last column of df may contain spaces
	return place{strings.TrimSpace(mount), f[2] != "yes"}, nil
}

// unrecorded returns the installations whose zoo.cfg, service or data directories a server would use, as their own files
// describe them.
func (m *machine) unrecorded(ctx context.Context, v inventory.Server) ([]gate.Installation, error) {
	ofService, err := m.configOfService(ctx, v.Service.Name)
	if err != nil {
		return nil, err
	}
	var found []gate.Installation
	for _, file := range slices.Compact([]string{v.ConfigFile(), cmp.Or(ofService, v.ConfigFile())}) {
		in, err := m.installationOf(ctx, file)
		if err != nil {
			return nil, err
		}
		if file == ofService {
			in.Service = v.Service.Name
		}
		found = append(found, in)
	}
	for _, dir := range datadir.Of(v) {
		mark, err := hostfile.Read(ctx, m.host, datadir.MarkFile(dir))
		if err != nil {
			return nil, err
		}
		if names := markNames.FindSubmatch(mark); names != nil {
			found = append(found, gate.Installation{Ensemble: string(names[1]), Server: hostrecord.Server{Name: string(names[2]), DataDirs: []hostrecord.Dir{{Path: dir}}}})
		}
	}
	found = slices.DeleteFunc(found, func(in gate.Installation) bool { return in.Ensemble == "" })
	for i := range found {
		if err := cmp.Or(m.complete(ctx, &found[i]), m.readNumbers(ctx, &found[i])); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// The names of the ensemble and the server in the mark of a data directory, and in the first line of zoo.cfg.
var (
	markNames   = regexp.MustCompile(`(?m)^ensemble=(.+)\nserver=(.+)$`)
	headerNames = regexp.MustCompile(`^# Written by zkctl for server (\S+) of ensemble (\S+)\.\r?\n`)
)

// installationOf returns the server that has a zoo.cfg. Its Ensemble is empty unless zkctl installed it.
func (m *machine) installationOf(ctx context.Context, file string) (in gate.Installation, err error) {
	text, err1 := hostfile.Read(ctx, m.host, file)
	conf, err2 := m.readHostConfig(ctx, file)
	rec, err3 := readRecord(ctx, m.host, inventory.Server{Paths: inventory.Paths{ConfDir: path.Dir(file)}})
	if err := cmp.Or(err1, err2, err3); err != nil || text == nil {
		return in, err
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
	return in, nil
}

// readNumbers reads the ids of the server and of the ensemble from the data directory of an installation.
func (m *machine) readNumbers(ctx context.Context, in *gate.Installation) error {
	if len(in.DataDirs) == 0 {
		return nil
	}
	server, err1 := hostfile.Read(ctx, m.host, path.Join(in.DataDirs[0].Path, "myid"))
	ensemble, err2 := hostfile.Read(ctx, m.host, path.Join(in.DataDirs[0].Path, idName))
	in.ID, _ = strconv.Atoi(strings.TrimSpace(string(server))) // readID reports an invalid one
	if id := strings.TrimSpace(string(ensemble)); hostrecord.IsID(id) {
		in.EnsembleID = id
	}
	return cmp.Or(err1, err2)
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
