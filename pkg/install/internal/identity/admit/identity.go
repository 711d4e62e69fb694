package admit

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// touches reports whether a server would use a directory, the program or the client port of a recorded one.
func touches(v inventory.Server, o record.Server) bool {
	return o.ConfDir == v.Paths.ConfDir || o.LogDir == v.Paths.LogDir || o.Binary == v.Paths.Binary || spec.UsesPortOf(v, o) ||
		slices.ContainsFunc(o.DataDirs, func(d record.Dir) bool { return slices.Contains(datadir.Of(v), d.Path) })
}

// covers reports whether known has everything that was found out about in.
func covers(known, in gate.Installation) bool {
	sameData := !slices.ContainsFunc(in.Dirs(), func(dir string) bool { return !slices.Contains(known.Dirs(), dir) })
	return known.Ensemble == in.Ensemble && !known.Gone && sameData && (in.EnsembleID == "" || in.EnsembleID == known.EnsembleID) &&
		(!in.Installed || known.Installed && known.ConfDir == in.ConfDir && (in.Service == "" || in.Service == known.Service))
}

// complete adds what the files of an installation say today.
func complete(m *gather.Machine, in *gate.Installation) {
	var conf gather.Config
	if in.Installed {
		conf = m.ReadHostConfig(path.Join(in.ConfDir, "zoo.cfg"))
	}
	for _, member := range conf.Members {
		if len(member.Addresses) > 0 {
			a := member.Addresses[0]
			in.Members = append(in.Members, gate.Member{ID: int(member.ID), Address: serverid.Address(a.Host, a.QuorumPort), Voter: member.Role != config.Observer})
		}
	}
	for i, d := range in.DataDirs {
		marked := m.AnyExists(datadir.MarkFile(d.Path), path.Join(d.Path, "version-2"))
		if i == 0 && marked {
			in.Founding = m.AnyExists(path.Join(d.Path, "initialize"))
		}
		if !marked {
			in.Emptied = append(in.Emptied, d.Path)
		}
		if in.HasData = in.HasData || marked; marked || d.Mount == "" {
			continue
		}
		now := m.PlaceOf(d.Path)
		if now.Mount != "" && now.Mount != d.Mount {
			in.Unmounted = append(in.Unmounted, d)
		}
	}
	service := in.Service != "" && m.AnyExists(spec.ServiceFiles(in.Service)...)
	in.NoConfig = conf.File == ""
	in.Gone = in.NoConfig && !in.HasData && !service && len(in.Unmounted) == 0
}

// unrecorded returns the installations whose zoo.cfg, service or data directories a server would use, as their own files
// describe them.
func unrecorded(m *gather.Machine, v inventory.Server) []gate.Installation {
	ofService := m.ConfigOfService(v.Service.Name)
	var found []gate.Installation
	for _, file := range slices.Compact([]string{v.ConfigFile(), cmp.Or(ofService, v.ConfigFile())}) {
		in := InstallationOf(m, file)
		if file == ofService {
			in.Service = v.Service.Name
		}
		found = append(found, in)
	}
	for _, dir := range datadir.Of(v) {
		mark := m.Read(datadir.MarkFile(dir))
		if names := markNames.FindSubmatch(mark); names != nil {
			found = append(found, gate.Installation{Ensemble: string(names[1]), Server: record.Server{Name: string(names[2]), DataDirs: []record.Dir{{Path: dir}}}})
		}
	}
	found = slices.DeleteFunc(found, func(in gate.Installation) bool { return in.Ensemble == "" })
	for i := range found {
		complete(m, &found[i])
		readNumbers(m, &found[i])
	}
	return found
}

// The names of the ensemble and the server in the mark of a data directory, and in the first line of zoo.cfg.
var (
	markNames   = regexp.MustCompile(`(?m)^ensemble=(.+)\nserver=(.+)$`)
	headerNames = regexp.MustCompile(`^# Written by zkctl for server (\S+) of ensemble (\S+)\.\r?\n`)
)

// InstallationOf returns the server that has a zoo.cfg. Its Ensemble is empty unless zkctl installed it.
func InstallationOf(m *gather.Machine, file string) (in gate.Installation) {
	text := m.Read(file)
	conf := m.ReadHostConfig(file)
	rec := m.Record(inventory.Server{Paths: inventory.Paths{ConfDir: path.Dir(file)}})
	if text == nil {
		return in
	}
	in.Ensemble, in.Name, in.Installed, in.ConfDir = rec.Ensemble, rec.Server, true, path.Dir(file)
	in.LogDir = rec.LogDir()
	if names := headerNames.FindSubmatch(text); names != nil {
		in.Name, in.Ensemble = string(names[1]), string(names[2])
	}
	in.DataDirs = lists.Map(conf.Dirs(), func(dir string) record.Dir { return record.Dir{Path: dir} })
	if port, err := strconv.Atoi(conf.Settings.Value("clientPort")); err == nil {
		in.Ports = append(in.Ports, port)
	}
	for _, member := range conf.Members {
		for _, a := range member.Addresses {
			in.Ports = append(in.Ports, a.QuorumPort, a.ElectionPort)
		}
	}
	return in
}

// readNumbers reads the ids of the server and of the ensemble from the data directory of an installation.
func readNumbers(m *gather.Machine, in *gate.Installation) {
	if len(in.DataDirs) == 0 {
		return
	}
	server := m.Read(path.Join(in.DataDirs[0].Path, "myid"))
	ensemble := m.Read(path.Join(in.DataDirs[0].Path, spec.IDName))
	in.ID, _ = strconv.Atoi(strings.TrimSpace(string(server))) // MyID reports an invalid one
	if id := strings.TrimSpace(string(ensemble)); record.IsID(id) {
		in.EnsembleID = id
	}
}

// readInstallations returns the servers in the records of a machine. It adds those that have no record, if a server of
// the inventory would use their files.
func (ad *Admission) readInstallations(m *gather.Machine) []gate.Installation {
	var found []gate.Installation
	for _, e := range m.Ensembles() {
		for _, v := range e.Servers {
			if v.Installed && v.LogDir == "" { // the record is older than this field
				at := inventory.Server{Paths: inventory.Paths{ConfDir: v.ConfDir}}
				_ = m.Try(func() { v.LogDir = m.Record(at).LogDir() }) // the files of another ensemble may be unreadable
			}
			if v.Service == "" && !slices.ContainsFunc(ad.Hosts.ServersOn(m), func(o inventory.Server) bool { return touches(o, v) }) {
				continue // it has nothing that a server of the inventory could take
			}
			in := gate.Installation{Server: v, Ensemble: e.Name, EnsembleID: e.ID, Revisions: e.Revisions}
			complete(m, &in)
			found = append(found, in)
		}
	}
	for _, v := range ad.Hosts.ServersOn(m) {
		for _, in := range unrecorded(m, v) {
			if !slices.ContainsFunc(found, func(known gate.Installation) bool { return covers(known, in) }) {
				found = append(found, in)
			}
		}
	}
	return found
}

// Unfinished describes a run that has not reached its end: see the fields of [install.Verdict].
type Unfinished struct {
	Text, Command, RecoversFrom string
	SameInventory               bool
}

// FindUnfinished finds the run that has left its marks on the hosts.
func (ad *Admission) FindUnfinished() (u Unfinished) {
	last := lists.Last(ad.Identity.Revisions, func(record.Revision) bool { return true })
	revises := last.Number > 0 && !last.Done
	if revises {
		u.Text, u.Command = fmt.Sprintf("%q by %s (revision %d)", last.Command, last.Author, last.Number), last.Command
	} else if run := ad.UnfinishedRun(); run.Run != "" {
		u.Text, u.Command = fmt.Sprintf("%q by %s@%s", run.Command, run.User, run.From), run.Command
	}
	u.SameInventory = u.Text != "" && last.Number > 0 && ad.isInventory(last)
	recovers := revises && !u.SameInventory && strings.HasPrefix(last.Command, "zkctl recover")
	for _, m := range ad.Hosts.Reached() {
		for _, v := range m.Servers {
			marked := m.AnyExists(recovery.SourceMark(m.Installed(v)))
			if marked || recovers && len(m.Own[v.Name]) > 0 && len(m.Own[v.Name][0].Members) <= 1 {
				u.RecoversFrom = v.Name
			}
		}
	}
	return u
}

// UnfinishedRun is [gather.UnfinishedRun] for the logs of all hosts that were reached.
func (ad *Admission) UnfinishedRun() gather.HistoryEntry {
	return gather.UnfinishedRun(lists.Flat(ad.Hosts.Reached(), func(m *gather.Machine) []gather.HistoryEntry { return lists.Flat(m.Servers, m.RecentChanges) }))
}

// MissingData describes the servers whose file system is missing. If no server has data, it describes all that had some.
func (ad *Admission) MissingData() map[string]string {
	missing, emptied := make(map[string]string), make(map[string]string)
	held := len(ad.Hosts.Reached()) < len(ad.Hosts.Connected()) // the data may be on the others
	for _, m := range ad.Hosts.Reached() {
		for _, v := range m.Servers {
			if v.IsApache() {
				held = true
				continue
			}
			_, current := m.InstalledAs(v)
			files := m.DataFiles(datadir.Of(current))
			process := m.Process(current)
			if held = held || files.Data != safety.None || process.PID != 0; process.PID != 0 {
				continue // it has the data in memory, and reports that itself
			}
			if text := ad.MissingMount(v.Name); text != "" {
				missing[v.Name], emptied[v.Name] = text, text
			} else if ad.Identity.Started(v.Name) {
				emptied[v.Name] = "the server has run before, but " + current.Paths.DataDir + " has no data now"
			}
		}
	}
	if held {
		return missing
	}
	return emptied
}
