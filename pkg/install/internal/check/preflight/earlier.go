package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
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
func (i *inspector) search() []*earlier {
	var ours []string
	for _, v := range i.Hosts.ServersOn(i.m) {
		ours = slices.Concat(ours, datadir.Of(v), datadir.Of(i.m.Installed(v)))
	}
	var found []*earlier
	for _, l := range i.m.Leads() {
		conf := gather.Config{DataDir: l.Data, DataLogDir: l.Data}
		if l.Conf != "" && !i.mayRead(func() { conf = i.m.ReadHostConfig(l.Conf) }) || conf.DataDir == "" || slices.Contains(ours, conf.DataDir) {
			continue
		}
		if e := lists.First(found, func(e *earlier) bool { return slices.Contains(e.conf.Dirs(), conf.DataDir) }); e != nil {
			if !slices.Contains(e.sources, l.Source) {
				e.sources, e.runs = append(e.sources, l.Source), e.runs || l.Process
			}
			continue
		}
		var e *earlier
		if i.mayRead(func() { e = i.inspectEarlier(conf) }) && e != nil && (e.server == "" || l.Process) { // former servers only matter while they run
			e.sources, e.runs = []string{l.Source}, l.Process
			found = append(found, e)
		}
	}
	return found
}

// inspectEarlier reads the data directories of an installation. It returns nil if there is no data, or if it belongs to
// another ensemble of zkctl.
func (i *inspector) inspectEarlier(conf gather.Config) *earlier {
	files := i.m.DataFiles(conf.Dirs())
	if files.Data != safety.Held {
		return nil
	}
	mark := i.m.Read(datadir.MarkFile(conf.DataDir))
	former := ""
	if mark != nil && !slices.ContainsFunc(i.Hosts.Servers, func(v inventory.Server) bool { return string(datadir.Mark(v)) == string(mark) }) {
		if former = spec.NameIn(mark, i.Hosts.Servers[0]); former == "" {
			return nil
		}
	}
	id := i.m.Read(path.Join(conf.DataDir, "myid"))
	zxid, logs := files.Zxid, path.Join(conf.DataLogDir, "version-2")
	if last := int64(0); i.m.Try(func() { last = gather.AskFiles(i.m, "last zxid "+logs, discover.LastZxid, logs) }) == nil {
		zxid = max(zxid, last)
	}
	return &earlier{conf: conf, server: former, id: strings.TrimSpace(string(id)), zxid: zxid}
}

// earlierData reports data that a host has in other directories than the inventory names, if the host's server would
// start empty. The user has to decide whether to use it. Servers on this machine that are not system services are
// ignored: they may run beside any other installation. It returns the data directories that it has reported.
func (i *inspector) earlierData() (reported []string) {
	servers := i.Hosts.ServersOn(i.m)
	at := slices.IndexFunc(servers, func(v inventory.Server) bool {
		return i.State.Found[v.Name].Data == safety.None && (!i.m.Local || i.m.Systemd(v))
	})
	if at < 0 {
		return nil
	}
	i.m.During("search for an earlier installation on", i.m.Name, func() {
		for _, e := range i.search() {
			i.out, reported = append(i.out, i.earlierFinding(servers[at], e)), append(reported, e.conf.DataDir)
		}
	})
	return reported
}

// mayRead calls think, and reports false if the files belong to another user. An installation without root could not use them.
func (i *inspector) mayRead(think func()) bool {
	err := i.m.Try(think)
	if errors.Is(err, fs.ErrPermission) && i.m.Facts.UID != 0 {
		return false
	}
	return !i.m.Fail(err)
}

func (i *inspector) earlierFinding(v inventory.Server, e *earlier) Finding {
	f := Finding{Host: v.Name, Check: "earlier data", Outcome: Fail, Detail: e.String()}
	if slices.ContainsFunc(i.Opts.IgnoreData, func(dir string) bool { return path.Clean(dir) == e.conf.DataDir }) {
		f.Outcome, f.Detail = Warn, "ignored as requested: "+f.Detail
		return f
	}
	if e.server != "" { // if this is the same server, its ports are in use, so that an installation fails
		f.Outcome = Warn
		f.Remedy = fmt.Sprintf("if %[1]s is the new name of %[2]s, write %[2]s into the inventory again and run zkctl rename %[2]s %[1]s -i FILE, which moves the data; otherwise remove %[2]s with zkctl remove first", v.Name, shellquote.Word(e.server))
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
		v.Name, lines, stop, shellquote.Word(e.conf.DataDir))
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
	members := lists.Map(e.conf.Members, func(s config.Server) string { return fmt.Sprintf("%d=%s", s.ID, s) })
	if len(members) > 0 {
		text += ", members " + strings.Join(members, " ")
	}
	return text + " (found by " + strings.Join(e.sources, ", ") + ")"
}

// takeOver compares the inventory with the installation that a server would take over. reported is the result of earlierData.
func (i *inspector) takeOver(v inventory.Server, reported []string) {
	if i.check = "old installation"; !i.takesOver(v) {
		return
	}
	found := i.State.Found[v.Name]
	host := gather.Ask(i.m, "old installation "+v.Name, discover.Reader{Host: i.m.On(), Server: v, Servers: i.Hosts.Servers, Config: found.Conf.File, Runs: found.Runs}.Read)
	host.Names, host.Own = i.m.ResolveOld(i.Hosts.Servers, host)
	wanted := compare.Wanted{Server: v, Servers: i.Hosts.Servers, ZooCfg: i.ZooCfg(v, 0), Ignored: slices.Concat(i.Opts.IgnoreData, reported)}
	wanted.OthersEmpty = !slices.ContainsFunc(i.Hosts.Servers, func(o inventory.Server) bool {
		return o.Name != v.Name && i.State.Found[o.Name].Data != safety.None
	})
	differences := compare.Compare(host, wanted)
	for _, d := range differences {
		outcome := Warn
		if d.Refuse {
			outcome = Fail
		}
		i.find(v.Name, outcome, d.Do, "%s", d.What)
	}
	if len(differences) == 0 {
		i.pass(v.Name, "the inventory matches it")
	}
}

// takesOver reports whether a server would start in the place of one that zkctl did not install. This does not depend
// on spec.Options.TakeOver alone, so that a plan without it shows all that is wrong at once.
func (i *inspector) takesOver(v inventory.Server) bool {
	h := i.State.Found[v.Name]
	installed := h.Conf.File != ""
	if installed && !hostfile.WrittenByZkctl(i.m.Read(h.Conf.File)) {
		return true
	}
	for _, dir := range datadir.Of(v) {
		if installed && slices.Contains(h.Conf.Dirs(), dir) {
			continue
		}
		if !i.m.AnyExists(datadir.MarkFile(dir)) && i.m.AnyExists(path.Join(dir, "version-2")) {
			return true
		}
	}
	return i.Opts.TakeOver && !installed
}
