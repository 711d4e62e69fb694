package install

import (
	"bytes"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// formerFiles holds what a server had before its turn: the files that it starts with, and how it starts at boot.
type formerFiles struct {
	m       *machine
	files   []keptFile
	enabled map[string]bool // by name of a unit
	crontab []crontabLine
}

// keptFile is a file or directory as it was.
type keptFile struct {
	path     string
	info     *transport.FileInfo // nil if it did not exist
	data     []byte
	onlyMeta bool // the content is not kept
}

// crontabLine is the line with these words in the login user's crontab, or "" if there was none.
type crontabLine struct {
	words []string
	line  string
}

// keepFiles reads all that a turn may change of a server, under its present and its new name.
func (m *machine) keepFiles(ctx context.Context, v inventory.Server) (*formerFiles, error) {
	f := &formerFiles{m: m, enabled: make(map[string]bool)}
	names := []inventory.Server{v}
	if was, ok := m.renamed[v.Name]; ok {
		was.Paths = m.installed(v).Paths
		names = append(names, was)
	}
	var paths []string
	for _, o := range names {
		paths = append(paths, o.ConfigFile(), recordFile(o), initFile(o.Service.Name), cronFile(o.Service.Name), cronFile(purgeName(o)))
		for _, dir := range datadir.Of(o) {
			paths = append(paths, markFile(dir))
		}
		for _, unit := range unitsOf(o) {
			paths = append(paths, unitFile(unit))
		}
	}
	for _, was := range m.inFormerConfDirs(v) {
		paths = append(paths, was.ConfigFile(), recordFile(was))
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	m.host.Refresh(ctx, paths...)
	defer m.host.Forget()
	metas := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Join(v.Paths.DataDir, "myid"), v.ManagedTLSDir(), storeOf(v))
	for i, p := range slices.Concat(paths, metas) {
		file, err := m.keepFile(ctx, p, i >= len(paths))
		if err != nil {
			return nil, err
		}
		f.files = append(f.files, file)
		if unit := path.Base(p); path.Dir(p) == unitDir && file.info != nil && m.facts.Systemd {
			state, err := m.output(ctx, "systemctl", "is-enabled", unit)
			if err != nil {
				return nil, err
			}
			f.enabled[unit] = strings.TrimSpace(state) == "enabled"
		}
	}
	return f, f.keepCrontab(ctx, append(names, m.installed(v)))
}

// unitsOf returns the names of the systemd units of a server.
func unitsOf(v inventory.Server) []string {
	return []string{v.Service.Name + ".service", purgeName(v) + ".service", purgeName(v) + ".timer"}
}

func (m *machine) keepFile(ctx context.Context, p string, onlyMeta bool) (f keptFile, err error) {
	f = keptFile{path: p, onlyMeta: onlyMeta}
	if f.info, err = hostfile.Stat(ctx, m.host, p); err != nil || f.info == nil || onlyMeta {
		return f, err
	}
	f.data, err = hostfile.Read(ctx, m.host, p)
	return f, err
}

func (f *formerFiles) keepCrontab(ctx context.Context, servers []inventory.Server) error {
	if f.m.facts.Tools["crontab"] == "" {
		return nil
	}
	text, err := f.m.output(ctx, "crontab", "-l")
	for _, v := range servers {
		for _, words := range [][]string{bootWords(v), purgeWords(v)} {
			kept := crontabLine{words: words}
			for _, line := range splitLines(text) {
				if withLine(line, words, "") == "" {
					kept.line = line
				}
			}
			f.crontab = append(f.crontab, kept)
		}
	}
	return err
}

// restore undoes all changes since keepFiles.
func (f *formerFiles) restore(ctx context.Context) error {
	var units []string // that changed
	for _, was := range f.files {
		now, err := f.m.keepFile(ctx, was.path, was.onlyMeta)
		if err != nil {
			return err
		}
		if was.same(now) {
			continue
		}
		if err := f.restoreFile(ctx, was); err != nil {
			return err
		}
		if path.Dir(was.path) == unitDir && f.m.facts.Systemd {
			units = append(units, path.Base(was.path))
		}
	}
	if err := f.restoreUnits(ctx, units); err != nil {
		return err
	}
	return f.restoreCrontab(ctx)
}

// same reports whether there is nothing to restore of a file.
func (f keptFile) same(now keptFile) bool {
	if f.info == nil || now.info == nil {
		return f.onlyMeta || f.info == now.info
	}
	return bytes.Equal(f.data, now.data) && (f.info.Target != "" || f.meta() == now.meta())
}

func (f keptFile) meta() transport.FileMeta {
	if f.info.Target != "" { // the mode of a symbolic link says nothing about its file
		return transport.FileMeta{Mode: 0o644}
	}
	return transport.FileMeta{Mode: f.info.Mode.Perm(), Owner: f.info.Owner, Group: f.info.Group}
}

func (f *formerFiles) restoreFile(ctx context.Context, was keptFile) (err error) {
	m, dir, name := f.m, path.Dir(was.path), path.Base(was.path)
	links := "defaults"
	switch {
	case was.onlyMeta:
		return m.host.SetMeta(ctx, was.path, was.meta())
	case was.info != nil:
		err = m.host.WriteFile(ctx, was.path, was.data, was.meta())
	default:
		if links = "remove"; dir == unitDir && m.facts.Systemd {
			err = m.disable(ctx, name)
		}
		if err == nil {
			err = hostfile.Remove(ctx, m.host, was.path)
		}
	}
	if err == nil && dir == initDir && m.facts.Tools["update-rc.d"] != "" {
		err = m.run(ctx, "update-rc.d", name, links)
	}
	return err
}

// restoreUnits lets systemd read the changed units, and enables those that were enabled.
func (f *formerFiles) restoreUnits(ctx context.Context, changed []string) error {
	if len(changed) > 0 {
		if err := f.m.run(ctx, "systemctl", "daemon-reload"); err != nil {
			return err
		}
	}
	for unit, enabled := range f.enabled {
		state, err := f.m.output(ctx, "systemctl", "is-enabled", unit)
		if err == nil && enabled != (strings.TrimSpace(state) == "enabled") {
			err = f.m.run(ctx, "systemctl", map[bool]string{true: "enable", false: "disable"}[enabled], unit)
		}
		if err == nil && enabled && path.Ext(unit) == ".timer" && slices.Contains(changed, unit) {
			err = f.m.run(ctx, "systemctl", "restart", unit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreCrontab restores only the lines of the server, because other servers share the crontab.
func (f *formerFiles) restoreCrontab(ctx context.Context) error {
	if len(f.crontab) == 0 {
		return nil
	}
	now, err := f.m.output(ctx, "crontab", "-l")
	text := now
	for _, kept := range f.crontab {
		text = withLine(text, kept.words, kept.line)
	}
	if err != nil || text == now {
		return err
	}
	_, err = f.m.host.Run(ctx, transport.Command{Argv: []string{"crontab", "-"}, Stdin: strings.NewReader(text)})
	return err
}

// keepMemberFile calls write, which may write a zoo.cfg that was planned or kept a while ago. A server with reconfigEnabled
// may have got a newer member list since, so zoo.cfg must still name the file of that list afterwards.
func (m *machine) keepMemberFile(ctx context.Context, v inventory.Server, write func() error) error {
	if !reconfigures(v) {
		return write()
	}
	newest, _, _ := m.membership(ctx, v) // a list that cannot be read is not kept
	if err := write(); err != nil || newest.path == "" {
		return err
	}
	now, err := m.keepFile(ctx, v.ConfigFile(), false)
	if name, _ := config.DynamicFile(now.data); err != nil || name == "" || name == newest.path {
		return err
	}
	return m.host.WriteFile(ctx, now.path, config.NameDynamicFile(now.data, newest.path, newest.clients), now.meta())
}
