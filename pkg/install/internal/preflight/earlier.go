package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// earlier is ZooKeeper data on a host that does not belong to a server of the inventory. It comes from an installation
// by hand, from a package, or from zkctl with other paths.
type earlier struct {
	conf    gather.Config
	sources []string // where it was found
	runs    bool     // its server runs
	id      string   // "" without a myid file
	server  string   // the name of its server if that is of this ensemble, and the inventory does not have it
	zxid    int64
}

// search finds earlier installations with data on a machine. It skips directories that belong to servers of the
// inventory or to other ensembles of zkctl.
func (od *oldData) search(m *gather.Machine) []*earlier {
	var ours []string
	for _, v := range od.Hosts.ServersOn(m) {
		ours = slices.Concat(ours, datadir.Of(v), datadir.Of(m.Installed(v)))
	}
	var found []*earlier
	for _, l := range m.Leads() {
		conf := gather.Config{DataDir: l.Data, DataLogDir: l.Data}
		if l.Conf != "" && !mayRead(m, func() { conf = m.ReadHostConfig(l.Conf) }) || conf.DataDir == "" || slices.Contains(ours, conf.DataDir) {
			continue
		}
		at := slices.IndexFunc(found, func(e *earlier) bool { return slices.Contains(e.conf.Dirs(), conf.DataDir) })
		if at >= 0 {
			if e := found[at]; !slices.Contains(e.sources, l.Source) {
				e.sources, e.runs = append(e.sources, l.Source), e.runs || l.Process
			}
			continue
		}
		var e *earlier
		if mayRead(m, func() { e = od.inspectEarlier(m, conf) }) && e != nil && (e.server == "" || l.Process) { // former servers only matter while they run
			e.sources, e.runs = []string{l.Source}, l.Process
			found = append(found, e)
		}
	}
	return found
}

// inspectEarlier reads the data directories of an installation. It returns nil if there is no data, or if it belongs to
// another ensemble of zkctl.
func (od *oldData) inspectEarlier(m *gather.Machine, conf gather.Config) *earlier {
	files := m.DataFiles(conf.Dirs())
	if files.Data != safety.Held {
		return nil
	}
	mark := m.Read(datadir.MarkFile(conf.DataDir))
	former := ""
	if mark != nil && !slices.ContainsFunc(od.Hosts.Servers, func(v inventory.Server) bool { return string(datadir.Mark(v)) == string(mark) }) {
		if former = spec.NameIn(mark, od.Hosts.Servers[0]); former == "" {
			return nil
		}
	}
	id := m.Read(path.Join(conf.DataDir, "myid"))
	zxid, logs := files.Zxid, path.Join(conf.DataLogDir, "version-2")
	if last := int64(0); m.Try(func() { last = gather.AskFiles(m, "last zxid "+logs, oldinstall.LastZxid, logs) }) == nil {
		zxid = max(zxid, last)
	}
	return &earlier{conf: conf, server: former, id: strings.TrimSpace(string(id)), zxid: zxid}
}

// earlierData reports data that a host has in other directories than the inventory names, if the host's server would
// start empty. The user has to decide whether to use it. Servers on this machine that are not system services are
// ignored: they may run beside any other installation.
func (od *oldData) earlierData(m *gather.Machine) (out []Finding) {
	servers := od.Hosts.ServersOn(m)
	at := slices.IndexFunc(servers, func(v inventory.Server) bool {
		return od.State.Found[v.Name].Data == safety.None && (!m.Local || m.Systemd(v))
	})
	if at < 0 {
		return nil
	}
	m.During("search for an earlier installation on", m.Name, func() {
		for _, e := range od.search(m) {
			out, od.reported[m] = append(out, od.earlierFinding(servers[at], e)), append(od.reported[m], e.conf.DataDir)
		}
	})
	return out
}

// mayRead calls think, and reports false if the files belong to another user. An installation without root could not use them.
func mayRead(m *gather.Machine, think func()) bool {
	err := m.Try(think)
	if errors.Is(err, fs.ErrPermission) && m.Facts.UID != 0 {
		return false
	}
	return !m.Fail(err)
}

func (od *oldData) earlierFinding(v inventory.Server, e *earlier) Finding {
	f := Finding{Host: v.Name, Check: "earlier data", Outcome: Fail, Detail: e.String()}
	if slices.ContainsFunc(od.Opts.IgnoreData, func(dir string) bool { return path.Clean(dir) == e.conf.DataDir }) {
		f.Outcome, f.Detail = Warn, "ignored as requested: "+f.Detail
		return f
	}
	if e.server != "" { // if this is the same server, its ports are in use, so that an installation fails
		f.Outcome = Warn
		f.Remedy = fmt.Sprintf("if %[1]s is the new name of %[2]s, write %[2]s into the inventory again and run zkctl rename %[2]s %[1]s -i FILE, which moves the data; otherwise remove %[2]s with zkctl remove first", v.Name, quote.Word(e.server))
		return f
	}
	lines := fmt.Sprintf("paths: {dataDir: %s, dataLogDir: %s}", e.conf.DataDir, e.conf.DataLogDir)
	if e.id != "" {
		lines = "id: " + e.id + ", " + lines
	}
	stop := ""
	if e.runs {
		stop = " (stop that server first)"
	}
	f.Remedy = fmt.Sprintf("to use this data, add %[2]q to host %[1]s in the inventory and run with --take-over%[3]s; to start without it and leave it where it is, add --ignore-data %[4]s",
		v.Name, lines, stop, quote.Word(e.conf.DataDir))
	return f
}

// String describes the data.
func (e *earlier) String() string {
	state := "of a stopped server"
	if e.runs {
		state = "of a running server"
	}
	text := fmt.Sprintf("%s holds ZooKeeper data %s, up to zxid 0x%x", strings.Join(e.conf.Dirs(), " and "), state, e.zxid)
	if e.id != "" {
		text += ", id " + e.id
	}
	var members []string
	for _, m := range e.conf.Members {
		members = append(members, strconv.FormatInt(m.ID, 10)+"="+m.String())
	}
	if len(members) > 0 {
		text += ", members " + strings.Join(members, " ")
	}
	return text + " (found by " + strings.Join(e.sources, ", ") + ")"
}

// oldData checks the data and the installations on the hosts that zkctl did not make.
type oldData struct {
	plan.Inputs
	reported map[*gather.Machine][]string // data directories that the user already has to decide on
}

// takeOvers compares the inventory with each installation that a server of the machine would take over.
func (od *oldData) takeOvers(m *gather.Machine) (out []Finding) {
	for _, v := range m.Servers {
		m.During("read the old installation on", v.Name, func() { out = append(out, od.takeOver(m, v)...) })
	}
	return out
}

func (od *oldData) takeOver(m *gather.Machine, v inventory.Server) []Finding {
	if !od.takesOver(m, v) {
		return nil
	}
	found := od.State.Found[v.Name]
	host := gather.Ask(m, "old installation "+v.Name, oldinstall.Reader{Host: m.On(), Server: v, Servers: od.Hosts.Servers, Config: found.Conf.File, Runs: found.Runs}.Read)
	host.Names, host.Own = m.ResolveOld(od.Hosts.Servers, host)
	text := od.ZooCfg(v, 0)
	wanted := takeover.Wanted{Server: v, Servers: od.Hosts.Servers, ZooCfg: text, Ignored: slices.Concat(od.Opts.IgnoreData, od.reported[m])}
	wanted.OthersEmpty = !slices.ContainsFunc(od.Hosts.Servers, func(o inventory.Server) bool {
		return o.Name != v.Name && od.State.Found[o.Name].Data != safety.None
	})
	var out []Finding
	for _, d := range takeover.Compare(host, wanted) {
		f := Finding{Host: v.Name, Check: "old installation", Outcome: Warn, Detail: d.What, Remedy: d.Do}
		if d.Refuse {
			f.Outcome = Fail
		}
		out = append(out, f)
	}
	if len(out) == 0 {
		out = append(out, Finding{Host: v.Name, Check: "old installation", Outcome: Pass, Detail: "the inventory matches it"})
	}
	return out
}

// takesOver reports whether a server would start in the place of one that zkctl did not install. This does not depend
// on spec.Options.TakeOver alone, so that a plan without it shows all that is wrong at once.
func (od *oldData) takesOver(m *gather.Machine, v inventory.Server) bool {
	h := od.State.Found[v.Name]
	installed := false
	if h.Conf.File != "" {
		text := m.Read(h.Conf.File)
		if installed = hostfile.WrittenByZkctl(text); !installed {
			return true
		}
	}
	for _, dir := range datadir.Of(v) {
		if installed && slices.Contains(h.Conf.Dirs(), dir) {
			continue
		}
		if !m.AnyExists(datadir.MarkFile(dir)) && m.AnyExists(path.Join(dir, "version-2")) {
			return true
		}
	}
	return od.Opts.TakeOver && !installed
}
