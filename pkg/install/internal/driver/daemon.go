package driver

import (
	"context"
	"strings"
	"time"

	"github.com/zkctl/zkctl/templates"
)

// Daemon is the [Driver] of a server of zkctl without systemd. The server runs in the background, and an init script or cron
// starts it at boot.
type Daemon struct{ Zkctl }

// Start implements [Driver].
func (d Daemon) Start(ctx context.Context) error {
	return d.Failed("start", d.Command(ctx, "start", "--log-file", LogFile(d.Server)))
}

// StartLimit implements [Driver]. It is --wait of `zkctl server start`.
func (Daemon) StartLimit() time.Duration { return 2 * time.Minute }

// Stop implements [Driver].
func (d Daemon) Stop(ctx context.Context) error { return d.stopProcess(ctx) }

// PlanService implements [Driver].
func (d Daemon) PlanService(ctx context.Context, p Plan) error {
	v := d.Server
	if !*v.Service.AtBoot {
		return d.removeBootHook(ctx, p)
	}
	boot := templates.Boot{
		Name: v.Service.Name, Description: d.description(),
		Binary: v.Paths.Binary, ConfigFile: v.ConfigFile(), LogFile: LogFile(v), User: v.Service.User, MaxOpenFiles: v.Service.MaxOpenFiles,
	}
	switch d.Host.BootHook() {
	case HookInit:
		text, err := boot.InitScript()
		if err != nil {
			return err
		}
		if _, err := p.Write(ctx, InitFile(boot.Name), text, 0o755); err != nil {
			return err
		}
		return d.linkInit(ctx, p, boot.Name)
	case HookCron:
		text, err := boot.CronFile()
		if err != nil {
			return err
		}
		_, err = p.Write(ctx, CronFile(boot.Name), text, 0o644)
		return err
	case HookCrontab:
		line, err := d.Host.CrontabLine(v, boot)
		if err != nil {
			return err
		}
		return p.Crontab(ctx, BootWords(v), line)
	}
	return nil // preflight reports it
}

// LinkedScript prints yes if the init script $1 starts at boot.
const LinkedScript = `for f in /etc/rc?.d/S??"$1"; do [ -e "$f" ] && echo yes && break; done; :`

// linkInit plans the links of an init script in the run levels.
func (d Daemon) linkInit(ctx context.Context, p Plan, name string) error {
	out, err := d.Host.Output(ctx, "/bin/sh", "-c", LinkedScript, "sh", name)
	if err != nil || strings.TrimSpace(out) == "yes" {
		return err
	}
	p.Add("update-rc.d "+name+" defaults", func(ctx context.Context) error {
		return d.Host.Run(ctx, "update-rc.d", name, "defaults")
	})
	return nil
}
