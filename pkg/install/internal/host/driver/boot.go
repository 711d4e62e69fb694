package driver

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// UnitDir is the directory of the units that zkctl writes.
const UnitDir = "/etc/systemd/system"

const (
	initDir = "/etc/init.d"
	cronDir = "/etc/cron.d"
)

// A Hook is the way in which a server without systemd starts at boot.
type Hook string

// The hooks.
const (
	HookNone    Hook = ""
	HookInit    Hook = "init script"
	HookCron    Hook = "file of /etc/cron.d"
	HookCrontab Hook = "crontab"
)

// BootHook returns the hook to use on the host, or HookNone if there is none.
func (h Host) BootHook() Hook {
	if h.Facts.UID == 0 && h.Facts.Tools["update-rc.d"] != "" {
		return HookInit
	}
	return h.CronHook()
}

// CronHook returns where jobs for cron are written, or HookNone if there is no cron.
func (h Host) CronHook() Hook {
	switch {
	case h.Facts.UID == 0 && h.Facts.CronDir:
		return HookCron
	case h.Facts.Tools["crontab"] != "":
		return HookCrontab
	}
	return HookNone
}

// UnitFile returns the path of a systemd unit.
func UnitFile(name string) string { return path.Join(UnitDir, name) }

// InitFile returns the path of an init script.
func InitFile(name string) string { return path.Join(initDir, name) }

// CronFile returns the path of a file for cron. cron ignores names with a dot.
func CronFile(name string) string { return path.Join(cronDir, strings.ReplaceAll(name, ".", "-")) }

// HomeScript prints yes if the home directory of the account $1 exists.
const HomeScript = `[ -d "$({ getent passwd "$1" || grep "^$1:" /etc/passwd; } 2>/dev/null | cut -d: -f6)" ] && echo yes; :`

var propertyName = regexp.MustCompile(`(?m)^\w+=`)

// Show returns the values of a unit's properties, which are separated by commas.
func (h Host) Show(ctx context.Context, unit, properties string) (string, error) {
	out, err := h.Output(ctx, "systemctl", "show", "-p", properties, unit) // --value needs systemd 230
	return strings.TrimSpace(propertyName.ReplaceAllString(out, "")), err
}

// Disable stops a unit and disables its start at boot. It is not an error if the unit does not exist. It does not use
// `systemctl disable --now`, which needs systemd 220.
func (h Host) Disable(ctx context.Context, unit string) error {
	for _, step := range []struct{ verb, ask, undone string }{{"stop", "is-active", "active"}, {"disable", "is-enabled", "enabled"}} {
		failed := h.Run(ctx, "systemctl", step.verb, unit)
		if failed == nil {
			continue
		}
		state, err := h.Output(ctx, "systemctl", step.ask, unit)
		if err != nil || strings.TrimSpace(state) == step.undone {
			return failed
		}
	}
	return nil
}

// UnitRemoval returns the removal of a unit, which is stopped and disabled first.
func (h Host) UnitRemoval(unit string) Removal {
	return Removal{File: UnitFile(unit), First: "systemctl stop and disable " + unit, Before: func(ctx context.Context) error { return h.Disable(ctx, unit) }}
}

// CrontabLine returns the line for the login user's crontab that runs a job as the server's account.
func (h Host) CrontabLine(v inventory.Server, job interface {
	CrontabLine() (string, error)
	RootCrontabLine() (string, error)
}) (string, error) {
	if user, _ := h.Owner(v); user != "" {
		return job.RootCrontabLine()
	}
	return job.CrontabLine()
}

// BootWords returns the words that identify the line in a user's crontab that starts a server.
func BootWords(v inventory.Server) []string {
	return []string{" server start ", transport.Quote(v.ConfigFile())}
}

// WithLine replaces the lines of text that contain all words with line.
func WithLine(text string, words []string, line string) (out string) {
	if line != "" {
		line += "\n"
	}
	for l := range strings.Lines(text) {
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(l, w) }) {
			out += strings.TrimSuffix(l, "\n") + "\n"
		} else {
			out, line = out+line, ""
		}
	}
	return out + line
}
