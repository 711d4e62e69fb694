// Package setup plans the installation of servers, their starts and stops, their upgrade and their removal.
package setup

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/templates"
)

// Installation returns the job of [install.Session.Plan].
func Installation(how spec.Mode) ops.Job {
	return ops.Job{Steps: InstallSteps(), Asks: []safety.Kind{safety.Members}, Mode: how}
}

// InstallationWithout returns an installation that lacks some steps. It is not checked for a change of the members.
func InstallationWithout(how spec.Mode, names ...spec.Step) ops.Job {
	return ops.Job{Steps: slices.DeleteFunc(InstallSteps(), func(st ops.Step) bool { return slices.Contains(names, st.Name) }), Mode: how}
}

// Preview returns the installation that follows a recovery from the data of source. The recovery itself writes the zoo.cfg of
// the installed servers, and leaves all stopped.
func Preview(how spec.Mode, source string) ops.Job {
	j := InstallationWithout(how, spec.FoundingStep, spec.StepStart, spec.LaterStep)
	j.Asks, j.Complete = []safety.Kind{safety.Members}, func(_ plan.Inputs, p *plan.Plan) { p.Preview = true }
	j.Steps[slices.Index(j.Intent().Steps, spec.ConfigurationStep)].Plan = ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if p.State.Found[v.Name].Conf.File == "" {
			configuration(p, v)
		}
	})
	j.Steps = append(j.Steps, ops.Step{Name: spec.StepStart, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		p.AddStart(plan.Start{Server: v.Name, Empty: v.Name != source})
	})})
	return j
}

// InstallSteps returns the steps of an installation, in their order.
func InstallSteps() []ops.Step {
	return []ops.Step{
		{Name: spec.StepSetAside, Plan: ops.EachServer(givenUp)},
		{Name: spec.BinaryStep, Plan: Binary},
		{Name: spec.LabelStep, Plan: Label},
		{Name: spec.AccountStep, Plan: ops.EachServer(Account)},
		{Name: spec.DirectoriesStep, Plan: ops.EachServer(Directories)},
		{Name: "data", Plan: ops.EachServer(moveData)},
		{Name: spec.MigrationStep, Plan: ops.EachServer(migrationRecord)},
		{Name: spec.CertificateStep, Plan: ops.EachServer(secure.Certificate)},
		{Name: spec.AuthStep, Plan: ops.EachServer(secure.Logins)},
		{Name: spec.CopiesStep, Plan: ops.EachServer(renewCopies)},
		{Name: spec.OldServerStep, Plan: ops.EachServer(keepRetired)},
		{Name: spec.ConfigurationStep, Plan: ops.EachServer(configuration)},
		{Name: spec.IDStep, Plan: ops.EachServer(ID)},
		{Name: spec.StepSetAside, Plan: ops.EachServer(givenUpUninstalled)},
		{Name: spec.FoundingStep, Plan: ops.EachServer(initialize)},
		{Name: "profile", Plan: Profile},
		{Name: spec.ServiceStep, Plan: ops.EachServer(service.Service)},
		{Name: spec.ServiceStep, Plan: ops.EachServer(service.RemoveFormerCrontab)},
		{Name: spec.PurgeStep, Plan: ops.EachServer(service.Purge)},
		{Name: spec.BackupStep, Plan: ops.EachServer(service.Backup)},
		{Name: spec.SystemdStep, Plan: service.DaemonReload},
		{Name: "former name", Plan: ops.EachServer(formerName)},
		{Name: spec.TrialStep, Plan: ops.EachServer(service.Trial)},
		{Name: spec.StepStart, Plan: ops.EachServer(planStart)},
		{Name: spec.LaterStep, Plan: ops.EachServer(later)},
		{Name: "ACLs", Plan: secure.ACLs},
	}
}

// Account plans the system user and group that the server runs as.
func Account(p *ops.Planner, v inventory.Server) {
	user, group := p.Machine.Owner(v)
	if user == "" {
		return
	}
	hasUser, hasGroup := p.Machine.HasAccount(v)
	if !hasGroup && p.Find(plan.CreatesGroup, group) == nil {
		p.Add("", "create group "+group, action.Run(transport.Script("create the group", gather.AddGroupScript, group)...)).Is(plan.CreatesGroup, group)
	}
	if !hasUser && p.Find(plan.CreatesUser, user) == nil {
		p.Add("", "create user "+user, action.Run(transport.Script("create the user", gather.AddUserScript, user, group)...)).Is(plan.CreatesUser, user).Found = "the account " + user + " does not exist"
	}
}

// Directories plans the server's directories, and marks those for data with the server's name.
func Directories(p *ops.Planner, v inventory.Server) {
	p.Directory(v, v.Paths.ConfDir, p.ConfMeta(v))
	for _, dir := range append([]string{v.Paths.LogDir}, datadir.Of(v)...) {
		p.Directory(v, dir, p.Machine.MetaFor(v, 0o750))
	}
	for _, dir := range datadir.Of(v) {
		markData(p, v, dir)
	}
	auditFolder(p, v)
	giveBack(p, v)
}

var serverFile = regexp.MustCompile(`^(version-2|myid|zookeeper_server\.pid|zookeeper\.log|zkctl\..*)$`).MatchString

// giveBack gives the server's account the files that it cannot use, as after a start by root. The account can write to these
// directories, so no link in them is followed.
func giveBack(p *ops.Planner, v inventory.Server) {
	h := p.State.Found[v.Name]
	user, group := p.Machine.Owner(v)
	if user == "" || h.Conf.File == "" || h.Apache || v.IsApache() {
		return
	}
	denied, _ := p.Machine.Denied(v)
	var entries []string
	for _, dir := range gather.OwnDirs(v) {
		if slices.Contains(denied, dir) { // the account could not look into it
			for _, e := range p.Machine.List(dir) {
				if e.Owner != user && serverFile(e.Name) {
					denied = append(denied, path.Join(dir, e.Name))
				}
			}
		}
		for _, file := range denied {
			if below, ok := strings.CutPrefix(file, dir+"/"); ok && !slices.Contains(gather.OwnDirs(v), file) {
				first, _, _ := strings.Cut(below, "/")
				entries = lists.Add(entries, path.Join(dir, first))
			}
		}
	}
	if len(entries) > 0 {
		p.Add(v.Name, fmt.Sprintf("give %s to %s:%s", strings.Join(entries, ", "), user, group), action.All(
			action.Run(append([]string{"chown", "-Rh", user + ":" + group}, entries...)...),
			action.Run(p.Machine.As(v, append([]string{"chmod", "-R", "u+rwX"}, entries...))...))).Is(plan.GivesMeta, entries[0])
	}
}

// markData plans a file in a data directory that names its server. A later run recognizes the data by it if the
// configuration is gone. Existing files of another owner are given to the server's account.
func markData(p *ops.Planner, v inventory.Server, dir string) {
	defer markLater(p, v, dir, len(p.Out.Changes))
	mark := datadir.MarkFile(dir)
	user, group := p.Machine.Owner(v)
	foreign := func(e transport.FileInfo) bool { return e.Owner != user && e.Name != path.Base(mark) }
	if p.File(v.Name, mark, datadir.Mark(v), transport.FileMeta{Mode: 0o644}) && user != "" && slices.ContainsFunc(p.Machine.List(dir), foreign) {
		p.Add(v.Name, fmt.Sprintf("give the files in %s to %s:%s", dir, user, group), action.Run("chown", "-RH", user+":"+group, dir))
	}
}

// configuration plans zoo.cfg.
func configuration(p *ops.Planner, v inventory.Server) {
	p.Rewritten[v.Name] = p.File(v.Name, v.ConfigFile(), serverVersion(p, v, p.ZooCfg(v, 0)), p.ConfigMeta(v))
}

// ID plans the file myid.
func ID(p *ops.Planner, v inventory.Server) {
	p.File(v.Name, path.Join(v.Paths.DataDir, "myid"), templates.MyID(v.ID), p.Machine.MetaFor(v, 0o644))
}

// Profile plans [spec.ProfileFile], unless it is that of another ensemble on the host.
func Profile(p *ops.Planner) {
	servers := lists.Filter(p.Machine.Servers, func(v inventory.Server) bool { return *v.Service.Profile })
	if len(servers) > 0 && !slices.ContainsFunc(p.Gate.Neighbours(p.Machine), func(in gate.Installation) bool { return profileNames(p, in.ConfDir) }) {
		writeProfile(p, servers[0].Paths.ConfDir, lists.Map(servers, func(v inventory.Server) string { return v.Paths.Binary })...)
	}
}

// profileNames reports whether the profile belongs to the server whose zoo.cfg is in a directory.
func profileNames(p *ops.Planner, confDir string) bool {
	return strings.Contains(string(p.Machine.Read(spec.ProfileFile)), confDir+"/zoo.cfg")
}

// writeProfile plans a profile with these programs, and the zoo.cfg in a directory.
func writeProfile(p *ops.Planner, confDir string, programs ...string) {
	// Apache's scripts join ZOOCFG to ZOOCFGDIR. The path in Config shows to which ensemble the file belongs.
	profile := templates.Profile{Config: path.Join(confDir, "zoo.cfg"), Environment: []templates.Variable{
		{Name: "ZOOCFGDIR", Value: confDir}, {Name: "ZOOCFG", Value: "zoo.cfg"},
	}}
	if slices.ContainsFunc(p.Machine.Servers, p.State.HadApache) { // its zkServer.sh would start the old program on zkctl's data
		profile.Environment = []templates.Variable{{Name: "ZKCTL_ZOOCFG", Value: profile.Config}}
	}
	profile.Dirs = lists.Unique(lists.Map(programs, path.Dir))
	p.Render("", spec.ProfileFile, profile.Render)
}

// auditFolder creates the directory of the audit log if it is missing. An existing one is the administrator's and is
// not changed.
func auditFolder(p *ops.Planner, v inventory.Server) {
	file := spec.AuditFile(v)
	if dir := path.Dir(file); file != "" && !slices.Contains(append(datadir.Of(v), v.Paths.LogDir, v.Paths.ConfDir), dir) && !p.Machine.AnyExists(dir) {
		p.Directory(v, dir, p.Machine.MetaFor(v, 0o750))
	}
}

// founds reports whether a server without data gets a vote at its next start.
func founds(p *ops.Planner, v inventory.Server) bool {
	return p.State.Found[v.Name].Data == safety.None && p.State.MayFound(v) && v.Role != inventory.Observer
}

// initialize plans the file initialize: it is created if the ensemble is new, and removed otherwise.
func initialize(p *ops.Planner, v inventory.Server) {
	h, file := p.State.Found[v.Name], spec.InitializeFile(v)
	switch {
	case h.Data != safety.None || founds(p, v) == h.MayFound: // a server that has data removes the file itself
	case founds(p, v):
		p.Out.Files = append(p.Out.Files, file)
		p.Add(v.Name, fmt.Sprintf("create %s: the ensemble is new", file), action.Write(file, nil, p.Machine.MetaFor(v, 0o644)))
	default:
		p.Add(v.Name, fmt.Sprintf("remove %s: the ensemble is not new", file), action.Remove(file))
	}
}

// givenUp plans the stop of such a server, and sets its data aside.
func givenUp(p *ops.Planner, v inventory.Server) {
	if h := p.State.Found[v.Name]; h.GivenUp && h.Conf.File != "" {
		Stop(p, v)
		SetAside(p, v)
	}
}

// givenUpUninstalled sets the data of a removed server aside. That needs its program and its zoo.cfg.
func givenUpUninstalled(p *ops.Planner, v inventory.Server) {
	if h := p.State.Found[v.Name]; h.GivenUp && h.Conf.File == "" {
		SetAside(p, v)
	}
}

// SetAside plans that a stopped server gives up whatever it has in version-2.
func SetAside(p *ops.Planner, v inventory.Server) {
	p.Add(v.Name, fmt.Sprintf("set the data of %s aside in %s", v.Name, path.Join(v.Paths.DataDir, "damaged-<time>")),
		action.ServerCommand(v, "set aside the data of", "rejoin", "--force", "--yes", "--wait", "100ms")).Risk = spec.RiskLoss
}

// serverVersion returns zoo.cfg as the server changes it after the start, when it has a member list of its own. A
// stopped server that was removed from its list gets the original text, like a new server.
func serverVersion(p *ops.Planner, v inventory.Server, text []byte) []byte {
	f, ok := p.State.Members.Files[v.Name]
	if !ok || !f.Listed && p.Machine.Process(v).PID == 0 {
		return text
	}
	return config.NameDynamicFile(text, f.Path, f.Clients)
}

// startedOnHost returns [spec.StartedWith] for the zoo.cfg on the host. The server may have moved the client port from there
// to its member list. If the file differs from the planned one only in this, the planned one is used.
func startedOnHost(p *ops.Planner, v inventory.Server, text []byte) []byte {
	if !spec.Reconfigures(v) {
		return text
	}
	f, _ := p.Machine.Membership(v)
	wanted := p.ZooCfg(v, 0)
	if bytes.Equal(config.NameDynamicFile(wanted, f.Path, f.Clients), text) {
		text = wanted
	}
	return spec.StartedWith(v, text)
}
