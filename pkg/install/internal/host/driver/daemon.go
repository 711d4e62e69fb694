package driver

import (
	"context"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// Daemon is the [Driver] of a server of zkctl without systemd. The server runs in the background, and an init script or cron
// starts it at boot.
type Daemon struct{ Zkctl }

// Start implements [Driver].
func (d Daemon) Start(ctx context.Context) error {
	logout, err := d.Host.Logout(ctx)
	if err != nil {
		return err
	}
	start := d.command("start", "--log-file", LogFile(d.Server))
	start.Argv = logout.Outlasting(start.Argv) // the server's account may be unable to leave the session
	_, err = d.Host.Conn.Run(ctx, start)
	return d.Failed("start", err)
}

// StartLimit implements [Driver]. It is --wait of `zkctl server start`.
func (Daemon) StartLimit() time.Duration { return 2 * time.Minute }

// Stop implements [Driver].
func (d Daemon) Stop(ctx context.Context) error { return d.stopProcess(ctx) }

// PlanService implements [Driver].
func (d Daemon) PlanService(p Plan) error {
	v := d.Server
	if !*v.Service.AtBoot {
		d.removeBootHook(p)
		return nil
	}
	boot := templates.Boot{
		Name: v.Service.Name, Description: d.description(),
		Binary: v.Paths.Binary, ConfigFile: v.ConfigFile(), LogFile: LogFile(v), User: v.Service.User, MaxOpenFiles: v.Service.MaxOpenFiles,
	}
	job := Job{What: "the start at boot", Server: v, Hook: d.Host.BootHook(), Command: transport.QuoteAll(InitFile(boot.Name), "start")}
	switch job.Hook {
	case HookInit:
		p.Try(job)
		text, err := boot.InitScript()
		p.Write(InitFile(boot.Name), text, 0o755)
		if strings.TrimSpace(p.Output(transport.Script("look for the links of the init script", LinkedScript, boot.Name)...)) != "yes" {
			p.Run("update-rc.d", boot.Name, "defaults")
		}
		return err
	case HookCron:
		text, err := boot.CronFile()
		p.Write(CronFile(boot.Name), text, 0o644)
		line, _ := boot.CrontabLine() // it has the same faults
		job.Command = CronCommand(line)
		p.Try(job)
		return err
	case HookCrontab:
		line, err := d.Host.CrontabLine(v, boot)
		p.Crontab(BootWords(v), line)
		job.Command = CronCommand(line)
		p.Try(job)
		return err
	}
	return nil // preflight reports it
}

// LinkedScript prints yes if the init script $1 starts at boot.
const LinkedScript = `for f in /etc/rc?.d/S??"$1"; do [ -e "$f" ] && echo yes && break; done; :`
