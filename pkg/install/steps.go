package install

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// configurationStep is the name of the step that writes zoo.cfg.
const configurationStep = "configuration"

// installSteps returns the steps of an installation, in their order.
func installSteps() []step {
	return []step{
		{stepSetAside, eachServer((*planner).givenUp)},
		{"binary", (*planner).binary},
		{"SELinux label", (*planner).label},
		{"account", eachServer((*planner).account)},
		{"directories", eachServer((*planner).directories)},
		{"data", eachServer((*planner).moveData)},
		{migrationStep, eachServer((*planner).migrationRecord)},
		{certificateStep, eachServer((*planner).certificate)},
		{authStep, eachServer((*planner).logins)},
		{configurationStep, eachServer((*planner).configuration)},
		{"id", eachServer((*planner).id)},
		{"new ensemble", eachServer((*planner).initialize)},
		{"profile", (*planner).profile},
		{"service", eachServer((*planner).service)},
		{"service", eachServer((*planner).removeFormerCrontab)},
		{"purge schedule", eachServer((*planner).purge)},
		{backupStep, eachServer((*planner).backup)},
		{"systemd", (*planner).daemonReload},
		{"former name", eachServer((*planner).formerName)},
		{"start", eachServer((*planner).start)},
		{laterStep, eachServer((*planner).later)},
		{"ACLs", (*planner).acls},
	}
}

// uninstallSteps returns the steps of a removal, in their order. Data is deleted only if deleteData is true.
func uninstallSteps(deleteData bool) []step {
	steps := []step{
		{"former name", eachServer((*planner).removeFormerName)},
		{"purge schedule", eachServer((*planner).removePurge)},
		{backupStep, eachServer((*planner).removeBackup)},
		{"stop", eachServer((*planner).stop)},
		{"service", eachServer((*planner).removeService)},
		{"systemd", (*planner).daemonReload},
	}
	if deleteData {
		steps = append(steps, step{"data", eachServer((*planner).removeData)}, step{migrationStep, eachServer((*planner).removeMigration)})
	}
	return append(steps,
		step{"configuration", eachServer((*planner).removeConfiguration)},
		step{"profile", (*planner).removeProfile},
		step{"binary", (*planner).removeBinary},
	)
}

// binary plans the installation of zkctl itself, once for each path. The previous version is kept.
func (p *planner) binary() {
	for _, dst := range p.m.programPaths() {
		installed := p.m.anyExists(dst)
		// While its digest is unknown, the program is taken to be the right one, so that nothing else is read for it.
		if installed && cmp.Or(p.m.sum(dst), p.m.executable(p.opts).SHA256) == p.m.executable(p.opts).SHA256 {
			p.meta("", dst, transport.FileMeta{Mode: 0o755})
			continue
		}
		r := p.uploaded(dst, installed)
		p.programs[dst] = r
		p.addProgram(r, doAll(doCall(r.bring), doCall(r.place)))
	}
}

// sweepScript removes temporary files that an interrupted run left beside its arguments.
const sweepScript = `for f; do rm -f "${f%/*}/.${f##*/}` + transport.TemporaryTag + `"*; done`

func (m *machine) sweep(ctx context.Context, files []string) error {
	return m.run(ctx, append([]string{"/bin/sh", "-c", sweepScript, "sh"}, files...)...)
}

// previous returns the path of the replaced binary.
func previous(binary string) string { return binary + ".previous" }

const keepScript = `cp -p "$1" "$2.tmp" && sync "$2.tmp" && mv -f "$2.tmp" "$2"`

// account plans the system user and group that the server runs as.
func (p *planner) account(v inventory.Server) {
	user, group := p.m.owner(v)
	if user == "" {
		return
	}
	hasUser, hasGroup := p.m.hasAccount(v)
	if !hasGroup && p.find(createsGroup, group) == nil {
		p.add("", "create group "+group, doRun(shell(addGroupScript, group)...)).is(createsGroup, group)
	}
	if !hasUser && p.find(createsUser, user) == nil {
		p.add("", "create user "+user, doRun(shell(addUserScript, user, group)...)).is(createsUser, user)
	}
}

// accountScript prints whether user $1 and group $2 exist. The other scripts create them, with the tools of shadow-utils
// or else those of busybox.
const (
	accountScript = `id -u "$1" >/dev/null 2>&1 && echo user
grep -q "^$2:" /etc/group && echo group; getent group "$2" >/dev/null 2>&1 && echo group; :`
	addGroupScript = `grep -q "^$1:" /etc/group && exit 0
if command -v groupadd >/dev/null; then exec groupadd --system "$1"; fi; exec addgroup -S "$1"`
	addUserScript = `id -u "$1" >/dev/null 2>&1 && exit 0
shell=/bin/false; for s in /usr/sbin/nologin /sbin/nologin; do [ -x $s ] && shell=$s; done
if command -v useradd >/dev/null; then exec useradd --system --gid "$2" --home-dir /nonexistent --no-create-home --shell $shell --comment "ZooKeeper server (zkctl)" "$1"; fi
exec adduser -S -D -H -h /nonexistent -s $shell -G "$2" "$1"`
)

// directories plans the server's directories, and marks those for data with the server's name.
func (p *planner) directories(v inventory.Server) {
	p.directory(v, v.Paths.ConfDir, p.confMeta(v))
	for _, dir := range append([]string{v.Paths.LogDir}, datadir.Of(v)...) {
		p.directory(v, dir, p.m.metaFor(v, 0o750))
	}
	for _, dir := range datadir.Of(v) {
		p.markData(v, dir)
	}
	p.auditFolder(v)
}

// directory plans a directory with this mode and owner.
func (p *planner) directory(v inventory.Server, dir string, meta transport.FileMeta) {
	if info := p.m.stat(dir); info == nil || p.m.lockDirs.Has(dir) {
		p.add(v.Name, fmt.Sprintf("create directory %s (mode %04o%s)", dir, meta.Mode, ownedBy(meta)), doMakeDir(dir, meta)).is(createsDir, dir)
	} else if info.Target == "" { // a symbolic link was made by the administrator; do not change its target
		p.meta(v.Name, dir, meta)
	}
}

func ownedBy(meta transport.FileMeta) string {
	if meta.Owner == "" {
		return ""
	}
	return ", " + meta.Owner + ":" + meta.Group
}

// markData plans a file in a data directory that names its server. A later run recognizes the data by it if the
// configuration is gone. Existing files of another owner are given to the server's account.
func (p *planner) markData(v inventory.Server, dir string) {
	defer p.markLater(v, dir, len(p.out.Changes))
	mark := datadir.MarkFile(dir)
	user, group := p.m.owner(v)
	foreign := func(e transport.FileInfo) bool { return e.Owner != user && e.Name != path.Base(mark) }
	if p.file(v.Name, mark, datadir.Mark(v), transport.FileMeta{Mode: 0o644}) && user != "" && slices.ContainsFunc(p.m.list(dir), foreign) {
		p.add(v.Name, fmt.Sprintf("give the files in %s to %s:%s", dir, user, group), doRun("chown", "-RH", user+":"+group, dir))
	}
}

// configuration plans zoo.cfg.
func (p *planner) configuration(v inventory.Server) {
	p.rewritten[v.Name] = p.file(v.Name, v.ConfigFile(), p.serverVersion(v, p.zooCfg(v, 0)), p.configMeta(v))
}

// confMeta returns mode and owner of the directory of zoo.cfg.
func (p *planner) confMeta(v inventory.Server) transport.FileMeta {
	user, group := p.m.confOwner(v)
	return transport.FileMeta{Mode: 0o755, Owner: user, Group: group}
}

// configMeta returns mode and owner of zoo.cfg. Other users cannot read it if it contains a secret, or says where one is.
func (p *planner) configMeta(v inventory.Server) transport.FileMeta {
	user, group := p.m.confOwner(v)
	if slices.ContainsFunc(v.Config, func(c inventory.Setting) bool {
		return secret.In(c.Key, c.Value) || strings.HasSuffix(c.Key, ".passwordPath")
	}) {
		_, group = p.m.owner(v)
		return transport.FileMeta{Mode: 0o640, Owner: user, Group: group}
	}
	return transport.FileMeta{Mode: 0o644, Owner: user, Group: group}
}

// zooCfgAt returns the zoo.cfg of a server in a stage of the plan, before the server changes it.
func (es *ensembleState) zooCfgAt(v inventory.Server, stage int) ([]byte, error) {
	if err := v.Need(); err != nil {
		return nil, err
	}
	cfg := templates.ZooCfg{
		Ensemble: v.Ensemble, Name: v.Name, DataDir: v.Paths.DataDir, ClientPort: plainPort(v),
		Observer: v.Role == inventory.Observer,
	}
	if v.Paths.DataLogDir != v.Paths.DataDir {
		cfg.DataLogDir = v.Paths.DataLogDir
	}
	for _, c := range es.configAt(v, stage) {
		cfg.Config = append(cfg.Config, templates.Setting(c))
	}
	if es.hosts.listensOnAll(v) {
		cfg.Config = append(cfg.Config, templates.Setting{Key: listenOnAllKey, Value: "true"})
	}
	if len(es.hosts.servers) > 1 || neverStandalone(v) {
		for _, o := range es.hosts.servers {
			if !es.lists(v, o) {
				continue
			}
			cfg.Members = append(cfg.Members, templates.Member{ID: o.ID, Host: o.Address,
				QuorumPort: o.Ports.Quorum, ElectionPort: o.Ports.Election, Observer: o.Role == inventory.Observer})
		}
	}
	return cfg.Render()
}

// id plans the file myid.
func (p *planner) id(v inventory.Server) {
	p.file(v.Name, path.Join(v.Paths.DataDir, "myid"), templates.MyID(v.ID), p.m.metaFor(v, 0o644))
}

// profileFile sets PATH and ZooKeeper's variables for every user of a host.
const profileFile = "/etc/profile.d/zkctl.sh"

// profile plans that file, unless it is that of another ensemble on the host.
func (p *planner) profile() {
	var servers []inventory.Paths
	for _, v := range p.m.servers {
		if *v.Service.Profile {
			servers = append(servers, v.Paths)
		}
	}
	if len(servers) == 0 {
		return
	}
	text := p.m.read(profileFile)
	for _, in := range p.gate.neighbours(p.m) {
		if strings.Contains(string(text), in.ConfDir+"/zoo.cfg") {
			return
		}
	}
	p.writeProfile(servers)
}

// writeProfile plans a profile with the programs of the servers, and the zoo.cfg of the first one.
func (p *planner) writeProfile(servers []inventory.Paths) {
	// Apache's scripts join ZOOCFG to ZOOCFGDIR. The path in Config shows to which ensemble the file belongs.
	profile := templates.Profile{Config: path.Join(servers[0].ConfDir, "zoo.cfg"), Environment: []templates.Variable{
		{Name: "ZOOCFGDIR", Value: servers[0].ConfDir}, {Name: "ZOOCFG", Value: "zoo.cfg"},
	}}
	if slices.ContainsFunc(p.m.servers, p.state.hadApache) { // its zkServer.sh would start the old program on zkctl's data
		profile.Environment = []templates.Variable{{Name: "ZKCTL_ZOOCFG", Value: profile.Config}}
	}
	for _, paths := range servers {
		if dir := path.Dir(paths.Binary); !slices.Contains(profile.Dirs, dir) {
			profile.Dirs = append(profile.Dirs, dir)
		}
	}
	p.render("", profileFile, profile.Render)
}

// purgeName returns the name of the purge's unit, timer and cron file.
func purgeName(v inventory.Server) string { return v.Service.Name + "-purge" }
