package server

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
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

// A retention is what a scheduled purge keeps. keep is 0 if there is none.
type retention struct {
	keep    int
	keepFor time.Duration
}

// keep returns the number of snapshots that the scheduled purge keeps, or 0 if there is none.
func (s purgeSchedule) keep(ctx context.Context) int { return s.read(ctx).keep }

// keepFor returns the history that the scheduled purge keeps in addition.
func (s purgeSchedule) keepFor(ctx context.Context) time.Duration { return s.read(ctx).keepFor }

func (s purgeSchedule) read(ctx context.Context) (r retention) {
	add := func(command, text string) {
		if keep := templates.KeepOfPurge(command, s.config); keep > 0 {
			r = retention{max(r.keep, keep), max(r.keepFor, templates.KeepForOfPurge(text))}
		}
	}
	addCron := func(text string) {
		for line := range strings.Lines(text) {
			add(line, line)
		}
	}
	units := filepath.Join(s.etc, "systemd/system")
	timers, _ := filepath.Glob(filepath.Join(units, "timers.target.wants/*-purge.timer")) // the patterns are valid
	for _, timer := range timers {
		add(readUnit(filepath.Join(units, strings.TrimSuffix(filepath.Base(timer), ".timer")+".service")))
	}
	jobs, _ := filepath.Glob(filepath.Join(s.etc, "cron.d/*-purge"))
	for _, file := range jobs {
		text, _ := limit.ReadFile(file, limit.Settings) // an unreadable schedule enables nothing
		addCron(string(text))
	}
	if r.keep == 0 {
		addCron(s.crontab(ctx))
	}
	return r
}

// readUnit returns the last ExecStart= line and the text of a unit with its drop-in files. Both are "" if one of the files
// cannot be read.
func readUnit(unit string) (execStart, all string) {
	dropIns, _ := filepath.Glob(unit + ".d/*.conf")
	for _, file := range append([]string{unit}, dropIns...) {
		text, err := limit.ReadFile(file, limit.Settings)
		if err != nil {
			return "", ""
		}
		all += string(text) + "\n"
	}
	for line := range strings.Lines(all) {
		if strings.HasPrefix(strings.TrimSpace(line), "ExecStart=") {
			execStart = line
		}
	}
	return execStart, all
}
