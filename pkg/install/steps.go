package install

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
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
func (p *planner) binary(ctx context.Context) error {
	var done []string
	for _, v := range p.m.servers {
		dst := v.Paths.Binary
		if slices.Contains(done, dst) {
			continue
		}
		done = append(done, dst)
		if err := p.oneBinary(ctx, dst); err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) oneBinary(ctx context.Context, dst string) error {
	info, err := p.stat(ctx, dst)
	if err != nil {
		return err
	}
	if info != nil {
		sum, err := p.m.host.SHA256(ctx, dst)
		if err != nil {
			return err
		}
		if sum == p.opts.binaryFor(p.m).SHA256 {
			p.meta("", dst, *info, transport.FileMeta{Mode: 0o755})
			return nil
		}
	}
	r, err := p.uploaded(ctx, dst, info != nil)
	if err != nil {
		return err
	}
	if info != nil {
		p.replaced = append(p.replaced, dst)
	}
	p.programs[dst] = r
	p.out.files = append(p.out.files, dst, staged(dst))
	p.add("", r.what, func(ctx context.Context) error {
		if err := r.bring(ctx); err != nil {
			return err
		}
		return r.place(ctx)
	})
	return nil
}

// sweepScript removes temporary files that an interrupted run left beside its arguments.
const sweepScript = `for f; do rm -f "${f%/*}/.${f##*/}` + transport.TemporaryTag + `"*; done`

func (m *machine) sweep(ctx context.Context, files []string) error {
	return m.run(ctx, append([]string{"/bin/sh", "-c", sweepScript, "sh"}, files...)...)
}

// previous returns the path of the replaced binary.
func previous(binary string) string { return binary + ".previous" }

const keepScript = `cp -p "$1" "$2.tmp" && sync "$2.tmp" && mv -f "$2.tmp" "$2"`

// keepPrevious copies the binary. The original stays in place until the new one replaces it.
func (m *machine) keepPrevious(ctx context.Context, binary string) error {
	return m.run(ctx, "/bin/sh", "-c", keepScript, "sh", binary, previous(binary))
}

// account plans the system user and group that the server runs as.
func (p *planner) account(ctx context.Context, v inventory.Server) error {
	user, group := p.m.owner(v)
	if user == "" {
		return nil
	}
	out, err := p.m.output(ctx, "/bin/sh", "-c", accountScript, "sh", user, group)
	if err != nil {
		return err
	}
	have := strings.Fields(out)
	if !slices.Contains(have, "group") && !p.planned("create group "+group) {
		p.add("", "create group "+group, func(ctx context.Context) error {
			return p.m.run(ctx, "/bin/sh", "-c", addGroupScript, "sh", group)
		})
	}
	if !slices.Contains(have, "user") && !p.planned("create user "+user) {
		p.add("", "create user "+user, func(ctx context.Context) error {
			return p.m.run(ctx, "/bin/sh", "-c", addUserScript, "sh", user, group)
		})
	}
	return nil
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

// planned reports whether the plan already has a change with that text.
func (p *planner) planned(what string) bool {
	return slices.ContainsFunc(p.out.Changes, func(c Change) bool { return c.What == what })
}

// directories plans the server's directories, and marks those for data with the server's name.
func (p *planner) directories(ctx context.Context, v inventory.Server) error {
	user, group := p.m.owner(v)
	data := transport.FileMeta{Mode: 0o750, Owner: user, Group: group}
	wanted := []struct {
		dir  string
		meta transport.FileMeta
	}{{v.Paths.ConfDir, p.confMeta(v)}, {v.Paths.LogDir, data}}
	for _, d := range datadir.Of(v) {
		wanted = append(wanted, struct {
			dir  string
			meta transport.FileMeta
		}{d, data})
	}
	for _, w := range wanted {
		if err := p.directory(ctx, v, w.dir, w.meta); err != nil {
			return err
		}
	}
	for _, d := range datadir.Of(v) {
		if err := p.markData(ctx, v, d); err != nil {
			return err
		}
	}
	return p.auditFolder(ctx, v)
}

func (p *planner) directory(ctx context.Context, v inventory.Server, dir string, meta transport.FileMeta) error {
	info, err := p.stat(ctx, dir)
	if err != nil {
		return err
	}
	if p.m.lockDirs.Has(dir) {
		info = nil
	}
	if info != nil && info.Target != "" { // a symbolic link was made by the administrator; do not change its target
		return nil
	}
	if info != nil {
		p.meta(v.Name, dir, *info, meta)
		return nil
	}
	p.add(v.Name, fmt.Sprintf("create directory %s (mode %04o%s)", dir, meta.Mode, ownedBy(meta)), func(ctx context.Context) error {
		if err := p.m.host.MkdirAll(ctx, dir, meta); err != nil {
			return err
		}
		delete(p.m.lockDirs, dir)
		return p.m.host.SetMeta(ctx, dir, meta) // the lock may have created it in the meantime
	})
	return nil
}

func ownedBy(meta transport.FileMeta) string {
	if meta.Owner == "" {
		return ""
	}
	return ", " + meta.Owner + ":" + meta.Group
}

// markData plans a file in a data directory that names its server. A later run recognizes the data by it if the
// configuration is gone. Existing files of another owner are given to the server's account.
func (p *planner) markData(ctx context.Context, v inventory.Server, dir string) error {
	mark := datadir.MarkFile(dir)
	defer p.markLater(v, dir, len(p.out.Changes))
	changes, err := p.file(ctx, v.Name, mark, datadir.Mark(v), transport.FileMeta{Mode: 0o644})
	if err != nil || !changes {
		return err
	}
	user, group := p.m.owner(v)
	entries, err := p.m.host.ReadDir(ctx, dir)
	if err != nil || user == "" {
		return nil // the directory does not exist yet, or the login user is the server's account
	}
	foreign := slices.ContainsFunc(entries, func(e transport.FileInfo) bool { return e.Owner != user && e.Name != path.Base(mark) })
	if foreign {
		p.add(v.Name, fmt.Sprintf("give the files in %s to %s:%s", dir, user, group), func(ctx context.Context) error {
			return p.m.run(ctx, "chown", "-RH", user+":"+group, dir)
		})
	}
	return nil
}

// configuration plans zoo.cfg.
func (p *planner) configuration(ctx context.Context, v inventory.Server) error {
	text, err := p.state.zooCfg(v)
	if err != nil {
		return err
	}
	if text, err = p.serverVersion(ctx, v, text); err != nil {
		return err
	}
	p.rewritten[v.Name], err = p.file(ctx, v.Name, v.ConfigFile(), text, p.configMeta(v))
	return err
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

// zooCfg returns the zoo.cfg of a server before the server changes it.
func (es *ensembleState) zooCfg(v inventory.Server) ([]byte, error) { return es.zooCfgAt(v, 0) }

// zooCfgAt is zooCfg for a stage of the plan: see [planner.later].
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
func (p *planner) id(ctx context.Context, v inventory.Server) error {
	user, group := p.m.owner(v)
	_, err := p.file(ctx, v.Name, path.Join(v.Paths.DataDir, "myid"), templates.MyID(v.ID),
		transport.FileMeta{Mode: 0o644, Owner: user, Group: group})
	return err
}

// profileFile sets PATH and ZooKeeper's variables for every user of a host.
const profileFile = "/etc/profile.d/zkctl.sh"

// profile plans that file, unless it is that of another ensemble on the host.
func (p *planner) profile(ctx context.Context) error {
	var servers []inventory.Paths
	for _, v := range p.m.servers {
		if *v.Service.Profile {
			servers = append(servers, v.Paths)
		}
	}
	if len(servers) == 0 {
		return nil
	}
	text, err := hostfile.Read(ctx, p.m.host, profileFile)
	if err != nil {
		return err
	}
	for _, in := range p.gate.neighbours(p.m) {
		if strings.Contains(string(text), in.ConfDir+"/zoo.cfg") {
			return nil
		}
	}
	return p.writeProfile(ctx, servers)
}

// writeProfile plans a profile with the programs of the servers, and the zoo.cfg of the first one.
func (p *planner) writeProfile(ctx context.Context, servers []inventory.Paths) error {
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
	text, err := profile.Render()
	if err != nil {
		return err
	}
	_, err = p.file(ctx, "", profileFile, text, transport.FileMeta{Mode: 0o644})
	return err
}

// purgeName returns the name of the purge's unit, timer and cron file.
func purgeName(v inventory.Server) string { return v.Service.Name + "-purge" }

func (m *machine) purgeJob(v inventory.Server) (templates.Purge, error) {
	calendar, err1 := v.Purge.Schedule.OnCalendar()
	cron, err2 := v.Purge.Schedule.Cron()
	if err := cmp.Or(err1, err2); err != nil {
		return templates.Purge{}, err
	}
	return templates.Purge{
		Name: purgeName(v), Description: "Purge of ZooKeeper server " + v.Name + " (zkctl)",
		Binary: v.Paths.Binary, ConfigFile: ConfigOf(v), Keep: v.Purge.Keep, User: v.Service.User, Group: v.Service.Group,
		Writable: slices.Compact(append(datadir.Of(v), v.Paths.LogDir)), OnCalendar: calendar, Cron: cron, RandomDelay: time.Duration(v.Purge.RandomDelay),
		LogFile: path.Join(v.Paths.LogDir, "purge.log"), KeepFor: time.Duration(v.Purge.KeepFor),
	}, nil
}
