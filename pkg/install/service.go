package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	unitDir = "/etc/systemd/system"
	initDir = "/etc/init.d"
	cronDir = "/etc/cron.d"
)

// systemd reports whether systemd manages the server.
func (m *machine) systemd(v inventory.Server) bool {
	return v.Service.Manager == inventory.ManagerSystemd || v.Service.Manager == inventory.ManagerAuto && m.facts.Systemd
}

// hook is the way in which a server without systemd starts at boot.
type hook string

const (
	hookNone    hook = ""
	hookInit    hook = "init script"
	hookCron    hook = "file of /etc/cron.d"
	hookCrontab hook = "crontab"
)

// bootHookOf returns the hook to use on the host, or hookNone if there is none.
func (m *machine) bootHookOf() hook {
	switch {
	case m.facts.UID == 0 && m.facts.Tools["update-rc.d"] != "":
		return hookInit
	default:
		return m.cronHook()
	}
}

// cronHook returns where jobs for cron are written, or hookNone if there is no cron.
func (m *machine) cronHook() hook {
	switch {
	case m.facts.UID == 0 && m.facts.CronDir:
		return hookCron
	case m.facts.Tools["crontab"] != "":
		return hookCrontab
	}
	return hookNone
}

func unitFile(name string) string { return path.Join(unitDir, name) }
func initFile(name string) string { return path.Join(initDir, name) }

// cronFile returns the path of a file for cron. cron ignores names with a dot.
func cronFile(name string) string { return path.Join(cronDir, strings.ReplaceAll(name, ".", "-")) }

// service plans the systemd unit of a server, or its boot hook if the host has no systemd.
func (p *planner) service(ctx context.Context, v inventory.Server) error {
	if p.m.systemd(v) {
		return p.unit(ctx, v)
	}
	if !*v.Service.AtBoot {
		return p.removeBootHook(ctx, v)
	}
	boot := p.m.bootHook(v)
	switch p.m.bootHookOf() {
	case hookInit:
		text, err := boot.InitScript()
		if err != nil {
			return err
		}
		if _, err := p.file(ctx, v.Name, initFile(boot.Name), text, transport.FileMeta{Mode: 0o755}); err != nil {
			return err
		}
		return p.linkInit(ctx, v, boot.Name)
	case hookCron:
		text, err := boot.CronFile()
		if err != nil {
			return err
		}
		_, err = p.file(ctx, v.Name, cronFile(boot.Name), text, transport.FileMeta{Mode: 0o644})
		return err
	case hookCrontab:
		line, err := p.crontabLine(v, boot)
		if err != nil {
			return err
		}
		return p.crontab(ctx, v, bootWords(v), line)
	}
	return nil // preflight reports it
}

// unit plans the systemd unit, and enables or disables its start at boot.
func (p *planner) unit(ctx context.Context, v inventory.Server) error {
	text, err := p.m.serviceUnit(v)
	if err != nil {
		return err
	}
	name := v.Service.Name + ".service"
	p.units[v.Name] = string(text)
	changes, err := p.file(ctx, v.Name, unitFile(name), text, transport.FileMeta{Mode: 0o644})
	if err != nil {
		return err
	}
	p.reload = p.reload || changes
	state, err := p.m.output(ctx, "systemctl", "is-enabled", name)
	if err != nil {
		return err
	}
	enabled := strings.TrimSpace(state) == "enabled"
	verb := map[bool]string{true: "enable", false: "disable"}[*v.Service.AtBoot]
	if enabled == *v.Service.AtBoot || !*v.Service.AtBoot && changes && !enabled {
		return nil
	}
	p.add(v.Name, "systemctl "+verb+" "+name, func(ctx context.Context) error {
		return p.m.run(ctx, "systemctl", verb, name)
	})
	return nil
}

const linkedScript = `for f in /etc/rc?.d/S??"$1"; do [ -e "$f" ] && echo yes && break; done; :`

// linkInit plans the links of an init script in the run levels.
func (p *planner) linkInit(ctx context.Context, v inventory.Server, name string) error {
	out, err := p.m.output(ctx, "/bin/sh", "-c", linkedScript, "sh", name)
	if err != nil || strings.TrimSpace(out) == "yes" {
		return err
	}
	p.add(v.Name, "update-rc.d "+name+" defaults", func(ctx context.Context) error {
		return p.m.run(ctx, "update-rc.d", name, "defaults")
	})
	return nil
}

// purge plans the schedule of the purge: a systemd timer, or a line for cron.
func (p *planner) purge(ctx context.Context, v inventory.Server) error {
	if !*v.Purge.Enabled {
		return p.removePurge(ctx, v)
	}
	job, err := p.m.purgeJob(v)
	if err != nil {
		return err
	}
	if p.m.systemd(v) {
		return p.timer(ctx, v)
	}
	switch p.m.cronHook() {
	case hookCron:
		text, err := job.CronFile()
		if err != nil {
			return err
		}
		_, err = p.file(ctx, v.Name, cronFile(job.Name), text, transport.FileMeta{Mode: 0o644})
		return err
	case hookCrontab:
		line, err := p.crontabLine(v, job)
		if err := cmp.Or(err, p.chownPurgeFiles(ctx, v)); err != nil {
			return err
		}
		return p.crontab(ctx, v, purgeWords(v), line)
	}
	return nil // preflight reports it
}

func (p *planner) timer(ctx context.Context, v inventory.Server) error {
	job, err := p.m.purgeJob(v)
	if err != nil {
		return err
	}
	service, err1 := job.Service()
	timer, err2 := job.Timer()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	name := job.Name + ".timer"
	changes1, err1 := p.file(ctx, v.Name, unitFile(job.Name+".service"), service, transport.FileMeta{Mode: 0o644})
	changes2, err2 := p.file(ctx, v.Name, unitFile(name), timer, transport.FileMeta{Mode: 0o644})
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	p.reload = p.reload || changes1 || changes2
	out, err := p.m.output(ctx, "systemctl", "show", "-p", "ActiveState", "-p", "UnitFileState", name)
	if err != nil {
		return err
	}
	if !changes2 && strings.Contains(out, "ActiveState=active") && strings.Contains(out, "UnitFileState=enabled") {
		return nil
	}
	p.add(v.Name, "systemctl enable and restart "+name, func(ctx context.Context) error {
		return errors.Join(p.m.run(ctx, "systemctl", "daemon-reload"), p.m.run(ctx, "systemctl", "enable", name), p.m.run(ctx, "systemctl", "restart", name))
	})
	return nil
}

// reloadUnits is the name of the change that lets systemd read the units again.
const reloadUnits = "systemctl daemon-reload"

// daemonReload plans a daemon-reload if units changed, in this run or in an interrupted one.
func (p *planner) daemonReload(ctx context.Context) error {
	if !p.m.facts.Systemd {
		return nil
	}
	for _, v := range p.m.servers {
		if !p.m.systemd(v) || p.reload {
			continue
		}
		out, err := p.m.output(ctx, "systemctl", "show", "-p", "NeedDaemonReload", v.Service.Name+".service")
		if err != nil {
			return err
		}
		p.reload = strings.Contains(out, "NeedDaemonReload=yes")
	}
	if p.reload {
		p.add("", reloadUnits, func(ctx context.Context) error { return p.m.run(ctx, "systemctl", "daemon-reload") })
	}
	return nil
}

// bootWords and purgeWords return the words that identify zkctl's lines in a user's crontab.
func bootWords(v inventory.Server) []string {
	return []string{" server start ", transport.Quote(v.ConfigFile())}
}

func purgeWords(v inventory.Server) []string {
	return []string{" purge ", transport.Quote(v.ConfigFile())}
}

// removeFormerCrontab plans the removal of the lines for a zoo.cfg that the server leaves.
func (p *planner) removeFormerCrontab(ctx context.Context, v inventory.Server) error {
	var errs []error
	for _, was := range p.m.inFormerConfDirs(v) {
		errs = append(errs, p.crontab(ctx, v, bootWords(was), ""), p.crontab(ctx, v, purgeWords(was), ""))
	}
	return errors.Join(errs...)
}

// crontab plans the login user's crontab, in which line becomes the only one with all these words. If line is empty,
// such lines are removed.
func (p *planner) crontab(ctx context.Context, v inventory.Server, words []string, line string) error {
	if p.m.facts.Tools["crontab"] == "" {
		return nil
	}
	before, err := p.m.output(ctx, "crontab", "-l")
	if err != nil {
		return err
	}
	if after := withLine(before, words, line); after == before {
		return nil
	}
	diff, added, removed := unifiedDiff("crontab of "+p.m.facts.User, before, withLine(before, words, line))
	p.add(v.Name, "change the crontab of "+fmt.Sprintf("%s (+%d -%d lines)", p.m.facts.User, added, removed), func(ctx context.Context) error {
		now, err := p.m.output(ctx, "crontab", "-l") // it may have changed since for another server on the host
		if err != nil {
			return err
		}
		_, err = p.m.host.Run(ctx, transport.Command{Argv: []string{"crontab", "-"}, Stdin: strings.NewReader(withLine(now, words, line))})
		return err
	})
	p.out.Changes[len(p.out.Changes)-1].Diff = diff
	return nil
}

// withLine replaces the lines of text that contain all words with line.
func withLine(text string, words []string, line string) string {
	var out []string
	found := false
	for _, l := range splitLines(text) {
		ours := !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(l, w) })
		switch {
		case ours && line != "" && !found:
			out = append(out, line)
			found = true
		case !ours:
			out = append(out, l)
		}
	}
	if !found && line != "" {
		out = append(out, line)
	}
	if len(out) == 0 {
		return ""
	}
	return strings.Join(out, "\n") + "\n"
}
