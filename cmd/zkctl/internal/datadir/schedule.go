package datadir

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/templates"
)

// A PurgeSchedule finds the purge that zkctl install has scheduled for a server. The server reads the schedule itself, so
// it needs no setting, and a timer that an operator has disabled also disables the purge of a filling disk.
type PurgeSchedule struct {
	config  string // the absolute path of zoo.cfg
	etc     string
	crontab func(ctx context.Context, args ...string) string
}

// NewPurgeSchedule returns the schedule of the server with a zoo.cfg.
func NewPurgeSchedule(zooCfg string) PurgeSchedule {
	if abs, err := filepath.Abs(zooCfg); err == nil {
		zooCfg = abs
	}
	return PurgeSchedule{config: zooCfg, etc: "/etc", crontab: func(ctx context.Context, args ...string) string {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		out, _ := exec.CommandContext(ctx, "crontab", append(args, "-l")...).Output() // there may be no cron, or no crontab
		return string(out)
	}}
}

// A Retention is what a scheduled purge keeps. Keep is 0 if there is none.
type Retention struct {
	Keep    int
	KeepFor time.Duration
}

// Keep returns the number of snapshots that the scheduled purge keeps, or 0 if there is none.
func (s PurgeSchedule) Keep(ctx context.Context) int { return s.active(ctx).Keep }

// KeepFor returns the history that a purge keeps in addition.
func (s PurgeSchedule) KeepFor(ctx context.Context) time.Duration { return s.active(ctx).KeepFor }

func (s PurgeSchedule) active(ctx context.Context) Retention {
	found := search{fits: func(p templates.Purge) bool { return p.ConfigFile == s.config && p.DataDir == "" }}
	if found.files(s, "timers.target.wants/*-purge.timer"); found.Keep == 0 {
		found.cron(s.crontab(ctx))
	}
	return found.Retention
}

// OfData returns what the schedules of this host keep in a data directory, whichever zoo.cfg names it. A disabled timer counts.
func (s PurgeSchedule) OfData(ctx context.Context, dataDir string) Retention {
	found := search{fits: func(p templates.Purge) bool {
		if cfg, _, _ := config.Load(p.ConfigFile); cfg != nil { // Apache ZooKeeper accepts files with faults
			p.DataDir = cmp.Or(p.DataDir, cfg.DataDir)
		}
		return sameFile(p.DataDir, dataDir)
	}}
	if found.files(s, "*-purge.service"); found.Keep == 0 {
		found.cron(s.crontab(ctx))
	}
	if owner := ownerOf(dataDir); found.Keep == 0 && os.Geteuid() == 0 && owner != "" { // an installation without root
		found.cron(s.crontab(ctx, "-u", owner))
	}
	return found.Retention
}

func sameFile(a, b string) bool {
	first, err1 := os.Stat(a)
	second, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(first, second)
}

// ownerOf returns the name of the owner of a file, or "".
func ownerOf(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return ""
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		if u, err := user.LookupId(strconv.Itoa(int(st.Uid))); err == nil {
			return u.Username
		}
	}
	return ""
}

// A search has the most that the purges which fit keep.
type search struct {
	Retention
	fits func(templates.Purge) bool
}

func (f *search) add(command, text string) {
	if p := templates.ParsePurge(command); p.Keep > 0 && f.fits(p) {
		f.Retention = Retention{max(f.Keep, p.Keep), max(f.KeepFor, templates.KeepForOfPurge(text))}
	}
}

func (f *search) cron(text string) {
	for line := range strings.Lines(text) {
		f.add(line, line)
	}
}

// files reads the units whose names a pattern matches, the files for cron, and the note beside zoo.cfg.
func (f *search) files(s PurgeSchedule, pattern string) {
	units := filepath.Join(s.etc, "systemd/system")
	names, _ := filepath.Glob(filepath.Join(units, pattern)) // the patterns are valid
	for _, name := range names {
		f.add(readUnit(filepath.Join(units, strings.TrimSuffix(filepath.Base(name), filepath.Ext(name))+".service")))
	}
	jobs, _ := filepath.Glob(filepath.Join(s.etc, "cron.d/*-purge"))
	for _, file := range jobs {
		text, _ := limit.ReadFile(file, limit.Settings) // an unreadable schedule enables nothing
		f.cron(string(text))
	}
	target, _ := filepath.EvalSymlinks(s.config)
	for _, zooCfg := range []string{s.config, cmp.Or(target, s.config)} {
		if note, err := limit.ReadFile(filepath.Join(filepath.Dir(zooCfg), templates.PurgeNoteName), limit.Settings); err == nil && f.Retention == (Retention{}) {
			f.cron(string(note))
			f.KeepFor = templates.KeepForOfPurge(string(note))
		}
	}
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
