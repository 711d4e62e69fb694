package install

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
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// earlier is ZooKeeper data on a host that does not belong to a server of the inventory. It comes from an installation
// by hand, from a package, or from zkctl with other paths.
type earlier struct {
	conf    hostConfig
	sources []string // where it was found
	runs    bool     // its server runs
	id      string   // "" without a myid file
	server  string   // the name of its server if that is of this ensemble, and the inventory does not have it
	zxid    int64
}

// search finds earlier installations with data on a machine. It skips directories that belong to servers of the
// inventory or to other ensembles of zkctl.
func (od *oldData) search(m *machine) []*earlier {
	var ours []string
	for _, v := range od.hosts.serversOn(m) {
		ours = slices.Concat(ours, datadir.Of(v), datadir.Of(m.installed(v)))
	}
	var found []*earlier
	for _, l := range m.leads() {
		conf := hostConfig{dataDir: l.Data, dataLogDir: l.Data}
		if l.Conf != "" && !mayRead(m, func() { conf = m.readHostConfig(l.Conf) }) || conf.dataDir == "" || slices.Contains(ours, conf.dataDir) {
			continue
		}
		at := slices.IndexFunc(found, func(e *earlier) bool { return slices.Contains(e.conf.dirs(), conf.dataDir) })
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
func (od *oldData) inspectEarlier(m *machine, conf hostConfig) *earlier {
	files := m.dataFiles(conf.dirs())
	if files.Data != safety.Held {
		return nil
	}
	mark := m.read(datadir.MarkFile(conf.dataDir))
	former := ""
	if mark != nil && !slices.ContainsFunc(od.hosts.servers, func(v inventory.Server) bool { return string(datadir.Mark(v)) == string(mark) }) {
		if former = nameIn(mark, od.hosts.servers[0]); former == "" {
			return nil
		}
	}
	id := m.read(path.Join(conf.dataDir, "myid"))
	zxid, logs := files.Zxid, path.Join(conf.dataLogDir, "version-2")
	if last := int64(0); m.try(func() { last = askFiles(m, "last zxid "+logs, oldinstall.LastZxid, logs) }) == nil {
		zxid = max(zxid, last)
	}
	return &earlier{conf: conf, server: former, id: strings.TrimSpace(string(id)), zxid: zxid}
}

// earlierData reports data that a host has in other directories than the inventory names, if the host's server would
// start empty. The user has to decide whether to use it. Servers on this machine that are not system services are
// ignored: they may run beside any other installation.
func (od *oldData) earlierData(m *machine) (out []Finding) {
	servers := od.hosts.serversOn(m)
	at := slices.IndexFunc(servers, func(v inventory.Server) bool {
		return od.state.found[v.Name].Data == safety.None && (!m.local || m.systemd(v))
	})
	if at < 0 {
		return nil
	}
	m.during("search for an earlier installation on", m.name, func() {
		for _, e := range od.search(m) {
			out, od.reported[m] = append(out, od.earlierFinding(servers[at], e)), append(od.reported[m], e.conf.dataDir)
		}
	})
	return out
}

// mayRead calls think, and reports false if the files belong to another user. An installation without root could not use them.
func mayRead(m *machine, think func()) bool {
	err := m.try(think)
	if errors.Is(err, fs.ErrPermission) && m.facts.UID != 0 {
		return false
	}
	return !m.fail(err)
}

func (od *oldData) earlierFinding(v inventory.Server, e *earlier) Finding {
	f := Finding{Host: v.Name, Check: "earlier data", Outcome: Fail, Detail: e.String()}
	if slices.ContainsFunc(od.opts.IgnoreData, func(dir string) bool { return path.Clean(dir) == e.conf.dataDir }) {
		f.Outcome, f.Detail = Warn, "ignored as requested: "+f.Detail
		return f
	}
	if e.server != "" { // if this is the same server, its ports are in use, so that an installation fails
		f.Outcome = Warn
		f.Remedy = fmt.Sprintf("if %[1]s is the new name of %[2]s, write %[2]s into the inventory again and run zkctl rename %[2]s %[1]s -i FILE, which moves the data; otherwise remove %[2]s with zkctl remove first", v.Name, quote.Word(e.server))
		return f
	}
	lines := fmt.Sprintf("paths: {dataDir: %s, dataLogDir: %s}", e.conf.dataDir, e.conf.dataLogDir)
	if e.id != "" {
		lines = "id: " + e.id + ", " + lines
	}
	stop := ""
	if e.runs {
		stop = " (stop that server first)"
	}
	f.Remedy = fmt.Sprintf("to use this data, add %[2]q to host %[1]s in the inventory and run with --take-over%[3]s; to start without it and leave it where it is, add --ignore-data %[4]s",
		v.Name, lines, stop, quote.Word(e.conf.dataDir))
	return f
}

// String describes the data.
func (e *earlier) String() string {
	state := "of a stopped server"
	if e.runs {
		state = "of a running server"
	}
	text := fmt.Sprintf("%s holds ZooKeeper data %s, up to zxid 0x%x", strings.Join(e.conf.dirs(), " and "), state, e.zxid)
	if e.id != "" {
		text += ", id " + e.id
	}
	var members []string
	for _, m := range e.conf.members {
		members = append(members, strconv.FormatInt(m.ID, 10)+"="+m.String())
	}
	if len(members) > 0 {
		text += ", members " + strings.Join(members, " ")
	}
	return text + " (found by " + strings.Join(e.sources, ", ") + ")"
}

// oldData checks the data and the installations on the hosts that zkctl did not make.
type oldData struct {
	inputs
	reported map[*machine][]string // data directories that the user already has to decide on
}
