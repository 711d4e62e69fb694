package host

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/zkctl/zkctl/templates"
)

// A purgeSchedule finds the purge that zkctl install has scheduled for a server. The server reads the schedule itself, so
// it needs no setting, and a timer that an operator has disabled also disables the purge of a filling disk.
type purgeSchedule struct {
	config  string // the absolute path of zoo.cfg
	etc     string
	crontab func(context.Context) string
}

func newPurgeSchedule(config string) purgeSchedule {
	if abs, err := filepath.Abs(config); err == nil {
		config = abs
	}
	return purgeSchedule{config: config, etc: "/etc", crontab: func(ctx context.Context) string {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		out, _ := exec.CommandContext(ctx, "crontab", "-l").Output() // there may be no cron, or no crontab
		return string(out)
	}}
}

// keep returns the number of snapshots that the scheduled purge keeps, or 0 if there is none.
func (s purgeSchedule) keep(ctx context.Context) int {
	units := filepath.Join(s.etc, "systemd/system")
	timers, _ := filepath.Glob(filepath.Join(units, "timers.target.wants/*-purge.timer")) // the patterns are valid
	keep := 0
	for _, timer := range timers {
		unit := filepath.Join(units, strings.TrimSuffix(filepath.Base(timer), ".timer")+".service")
		keep = max(keep, templates.KeepOfPurge(execStart(unit), s.config))
	}
	jobs, _ := filepath.Glob(filepath.Join(s.etc, "cron.d/*-purge"))
	for _, file := range jobs {
		text, _ := os.ReadFile(file) // an unreadable schedule enables nothing
		keep = max(keep, s.keepOfCron(string(text)))
	}
	if keep == 0 {
		keep = s.keepOfCron(s.crontab(ctx))
	}
	return keep
}

func (s purgeSchedule) keepOfCron(text string) (keep int) {
	for line := range strings.Lines(text) {
		keep = max(keep, templates.KeepOfPurge(line, s.config))
	}
	return keep
}

// execStart returns the last ExecStart= line of a unit and its drop-in files, or "" if one of them cannot be read.
func execStart(unit string) (last string) {
	dropIns, _ := filepath.Glob(unit + ".d/*.conf")
	for _, file := range append([]string{unit}, dropIns...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return ""
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(strings.TrimSpace(line), "ExecStart=") {
				last = line
			}
		}
	}
	return last
}
