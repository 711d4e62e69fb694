package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// authStep is the name of the step that writes the files for logins. Only operations with this step read all secrets.
const authStep = "logins"

// An authVersion has the settings and the files of a server's logins in one stage: see [authplan.Version].
type authVersion struct {
	settings inventory.Config
	files    []authplan.File
	isNew    bool // the stage must write the files
}

// version returns the logins of a server in a stage, and false if they are not planned. a may be nil.
func (a *authPlan) version(v inventory.Server, stage int) (authVersion, bool) {
	if a == nil || len(a.versions[v.Name]) == 0 {
		return authVersion{}, false
	}
	all := a.versions[v.Name]
	ver := all[min(stage, len(all)-1)]
	ver.isNew = ver.isNew && stage < len(all)
	return ver, true
}

// authFiles returns the paths of the files in a server's directory for logins.
func (m *machine) authFiles(ctx context.Context, v inventory.Server) ([]string, error) {
	if info, err := hostfile.Stat(ctx, m.host, authDir(v)); err != nil || info == nil {
		return nil, err
	}
	entries, err := m.host.ReadDir(ctx, authDir(v))
	var files []string
	for _, e := range entries {
		files = append(files, path.Join(authDir(v), e.Name))
	}
	return files, err
}

// planVersions returns the logins of a server in each stage. A stage uses files that the host has by then, or a new version.
func (a *authPlan) planVersions(ctx context.Context, m *machine, v inventory.Server, conf hostConfig) ([]authVersion, error) {
	paths, err := m.authFiles(ctx, v)
	if err != nil {
		return nil, err
	}
	has := make(map[string][]byte)
	for _, file := range paths {
		if has[file], err = hostfile.Read(ctx, m.host, file); err != nil {
			return nil, err
		}
	}
	inUse, _ := conf.settings.Get(authplan.KeyJAAS)
	var known []authplan.Version // the one in use first
	last := 0
	for _, file := range append([]string{inUse}, paths...) {
		if ver, ok := authplan.VersionOf(file); ok && ver.Dir == authDir(v) {
			known, last = append(known, ver), max(last, ver.Number)
		}
	}
	var out []authVersion
	for _, stage := range a.stages {
		c, err := a.content(v, stage[v.Name])
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(known, func(ver authplan.Version) bool {
			return !slices.ContainsFunc(c.Files(ver), func(f authplan.File) bool { return !bytes.Equal(has[f.Path], f.Data) })
		})
		isNew := at < 0
		if isNew {
			last++
			at, known = len(known), append(known, authplan.Version{Dir: authDir(v), Number: last})
		}
		ver := authVersion{settings: c.Settings(known[at]), files: c.Files(known[at]), isNew: isNew}
		for _, f := range ver.files {
			has[f.Path] = f.Data
		}
		out = append(out, ver)
	}
	return out, nil
}

// content returns what the files of a server contain in a setup. While Kerberos is switched off, the server keeps the keytab
// that it has.
func (a *authPlan) content(v inventory.Server, setup authplan.Setup) (authplan.Content, error) {
	c := authplan.Content{Setup: setup, Clients: a.clients, Kerberos: a.kerberos[v.Name]}
	if c.Kerberos.Keytab == nil {
		c.Kerberos = a.found[v.Name].Kerberos
	}
	if c.NeedsKerberos() && c.Kerberos.Keytab == nil {
		return c, &problem.Problem{Op: "write the logins of", On: v.Name, Err: errors.New("the other servers still use Kerberos, and it has no keytab"),
			Do: "keep auth.kerberos in the inventory until zkctl install has changed auth.servers on all hosts"}
	}
	return c, nil
}

// logins plans the directory for logins, and the files of the first stage. No server uses them before its zoo.cfg names them.
func (p *planner) logins(ctx context.Context, v inventory.Server) error {
	ver, _ := p.state.auth.version(v, 0)
	if p.state.auth == nil || !slices.ContainsFunc(p.state.auth.versions[v.Name], func(ver authVersion) bool { return len(ver.files) > 0 }) {
		return nil
	}
	if err := p.directory(ctx, v, authDir(v), p.privateMeta(v, 0o700)); err != nil {
		return err
	}
	p.out.Changes = append(p.out.Changes, p.loginChanges(v, ver)...)
	p.shareNewKeys(v)
	for _, f := range ver.files {
		info, err := p.stat(ctx, f.Path)
		if err != nil {
			return err
		}
		if info != nil && !ver.isNew {
			p.meta(v.Name, f.Path, *info, p.privateMeta(v, 0o600))
		}
	}
	return nil
}

// shareNewKeys plans to add new keys to the keytab that a server uses now, and reads at each login. The first server that
// restarts gets tickets for the new keys of the others, so all need them before that.
func (p *planner) shareNewKeys(v inventory.Server) {
	const header = "\x05\x02" // the entries follow it
	has, wanted := p.state.auth.found[v.Name], p.state.auth.kerberos[v.Name].Keytab
	entries, ok := bytes.CutPrefix(has.Kerberos.Keytab, []byte(header))
	if !ok || !bytes.HasPrefix(wanted, []byte(header)) || bytes.HasPrefix(has.Kerberos.Keytab, wanted) || path.Dir(has.Keytab) != authDir(v) {
		return
	}
	p.add(v.Name, "add the new keys to "+has.Keytab, func(ctx context.Context) error {
		return p.m.host.WriteFile(ctx, has.Keytab, slices.Concat(wanted, entries), p.privateMeta(v, 0o600))
	})
}

func (p *planner) privateMeta(v inventory.Server, mode fs.FileMode) transport.FileMeta {
	user, group := p.m.owner(v)
	return transport.FileMeta{Mode: mode, Owner: user, Group: group}
}

// loginChanges returns the changes that write the files of a version. They have no diff.
func (p *planner) loginChanges(v inventory.Server, ver authVersion) (out []Change) {
	if !ver.isNew {
		return nil
	}
	for _, f := range ver.files {
		out = append(out, Change{Server: v.Name, Step: authStep, What: fmt.Sprintf("write %s (%s)", f.Path, f.About),
			apply: func(ctx context.Context) error {
				return p.m.host.WriteFile(ctx, f.Path, f.Data, p.privateMeta(v, 0o600))
			}})
	}
	return out
}

// formerLogins returns the changes that remove the files for logins which a server does not use after the last stage.
func (p *planner) formerLogins(ctx context.Context, v inventory.Server) (out []Change, err error) {
	last, _ := p.state.auth.version(v, p.state.stages()-1)
	unused := func(file string) bool {
		return !slices.ContainsFunc(last.files, func(f authplan.File) bool { return f.Path == file })
	}
	for _, was := range append(p.m.inFormerConfDirs(v), p.m.installed(v), v) {
		dir := authDir(was)
		files, err := p.m.authFiles(ctx, was)
		if err != nil {
			return nil, err
		}
		for stage := range p.state.stages() {
			ver, _ := p.state.auth.version(v, stage)
			for _, f := range ver.files {
				if path.Dir(f.Path) == dir {
					files = append(files, f.Path)
				}
			}
		}
		change := Change{Server: v.Name, Step: authStep, What: "remove " + dir, apply: func(ctx context.Context) error { return p.m.host.RemoveAll(ctx, dir) }}
		if dir == authDir(v) && len(last.files) > 0 {
			change.What = "remove the former files in " + dir
			change.apply = func(ctx context.Context) error {
				files, err := p.m.authFiles(ctx, v)
				for _, file := range files {
					if unused(file) {
						err = errors.Join(err, p.m.host.RemoveAll(ctx, file))
					}
				}
				return err
			}
		}
		if slices.ContainsFunc(files, unused) && !slices.ContainsFunc(out, func(c Change) bool { return c.What == change.What }) {
			out = append(out, change)
		}
	}
	return out, nil
}

// lostLogins plans the files for logins of a server that has lost its zoo.cfg, beside which they were.
func (p *planner) lostLogins(ctx context.Context, v inventory.Server) error {
	if p.state.found[v.Name].conf.file != "" {
		return nil
	}
	return p.logins(ctx, v)
}
