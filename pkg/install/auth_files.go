package install

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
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
func (m *machine) authFiles(v inventory.Server) []string {
	var files []string
	for _, e := range m.list(authDir(v)) {
		files = append(files, path.Join(authDir(v), e.Name))
	}
	return files
}

// planVersions returns the logins of a server in each stage. A stage uses files that the host has by then, or a new version.
func (a *authPlan) planVersions(m *machine, v inventory.Server, conf hostConfig) []authVersion {
	paths := m.authFiles(v)
	has := make(map[string][]byte)
	for _, file := range paths {
		has[file] = m.read(file)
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
		m.fail(err)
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
	return out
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
func (p *planner) logins(v inventory.Server) {
	ver, _ := p.state.auth.version(v, 0)
	if p.state.auth == nil || !slices.ContainsFunc(p.state.auth.versions[v.Name], func(ver authVersion) bool { return len(ver.files) > 0 }) {
		return
	}
	p.directory(v, authDir(v), p.m.metaFor(v, 0o700))
	p.out.Changes = append(p.out.Changes, p.loginChanges(v, ver)...)
	p.shareNewKeys(v)
	for _, f := range ver.files {
		if !ver.isNew {
			p.meta(v.Name, f.Path, p.m.metaFor(v, 0o600))
		}
	}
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
	p.add(v.Name, "add the new keys to "+has.Keytab, doWrite(has.Keytab, slices.Concat(wanted, entries), p.m.metaFor(v, 0o600)))
}

// loginChanges returns the changes that write the files of a version. They have no diff.
func (p *planner) loginChanges(v inventory.Server, ver authVersion) (out []Change) {
	if !ver.isNew {
		return nil
	}
	for _, f := range ver.files {
		out = append(out, Change{Server: v.Name, Step: authStep, What: fmt.Sprintf("write %s (%s)", f.Path, f.About), apply: doWrite(f.Path, f.Data, p.m.metaFor(v, 0o600))})
	}
	return out
}

// formerLogins returns the changes that remove the files for logins which a server does not use after the last stage.
func (p *planner) formerLogins(v inventory.Server) (out []Change) {
	last, _ := p.state.auth.version(v, p.state.stages()-1)
	unused := func(file string) bool {
		return !slices.ContainsFunc(last.files, func(f authplan.File) bool { return f.Path == file })
	}
	for _, was := range append(p.m.inFormerConfDirs(v), p.m.installed(v), v) {
		dir := authDir(was)
		files := p.m.authFiles(was)
		for stage := range p.state.stages() {
			ver, _ := p.state.auth.version(v, stage)
			for _, f := range ver.files {
				if path.Dir(f.Path) == dir {
					files = append(files, f.Path)
				}
			}
		}
		change := Change{Server: v.Name, Step: authStep, What: "remove " + dir, apply: doRemoveAll(dir)}
		if dir == authDir(v) && len(last.files) > 0 {
			change.What = "remove the former files in " + dir
			change.apply = doAfresh(func(m *machine) applier {
				var removals []applier
				for _, file := range m.authFiles(v) {
					if unused(file) {
						removals = append(removals, doRemoveAll(file))
					}
				}
				return doAll(removals...)
			})
		}
		if slices.ContainsFunc(files, unused) && !slices.ContainsFunc(out, func(c Change) bool { return c.What == change.What }) {
			out = append(out, change)
		}
	}
	return out
}

// lostLogins plans the files for logins of a server that has lost its zoo.cfg, beside which they were.
func (p *planner) lostLogins(v inventory.Server) {
	if p.state.found[v.Name].conf.file != "" {
		return
	}
	p.logins(v)
}
