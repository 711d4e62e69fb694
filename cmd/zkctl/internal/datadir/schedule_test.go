package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/templates"
)

// TestPurgeSchedule reads the files that install writes, also after an operator has changed them.
func TestPurgeSchedule(t *testing.T) {
	for config, keepFor := range map[string]time.Duration{"/etc/zkctl/zoo.cfg": 0, "/etc/zk/zoo.cfg": 48 * time.Hour, "/srv/a b/100%/$x/zoo.cfg": 90 * time.Minute} {
		job := templates.Purge{
			Name: "zkctl-zk1-purge", Description: "purge", Binary: "/bin/zkctl", ConfigFile: config, Keep: 7, User: "zk",
			OnCalendar: "daily", Cron: "0 0 * * *", LogFile: "/var/log/purge.log", KeepFor: keepFor,
		}
		service, err1 := job.Service()
		cron, err2 := job.CronFile()
		line, err3 := job.CrontabLine()
		testutil.Must(t, errors.Join(err1, err2, err3))
		const unit, enabled = "systemd/system/zkctl-zk1-purge.service", "systemd/system/timers.target.wants/zkctl-zk1-purge.timer"
		for name, tt := range map[string]struct {
			files   map[string]string
			crontab string
			keep    int
		}{
			"nothing":        {},
			"timer":          {files: map[string]string{unit: string(service), enabled: ""}, keep: 7},
			"disabled timer": {files: map[string]string{unit: string(service)}},
			"other command":  {files: map[string]string{unit: string(service), enabled: "", unit + ".d/a.conf": "ExecStart=\nExecStart=/bin/true\n"}},
			"cron.d":         {files: map[string]string{"cron.d/zkctl-zk1-purge": string(cron)}, keep: 7},
			"crontab":        {crontab: "MAILTO=\n" + line + "\n", keep: 7},
			"comment":        {crontab: "#" + line + "\n"},
		} {
			s := PurgeSchedule{config: config, etc: t.TempDir(), crontab: func(context.Context, ...string) string { return tt.crontab }}
			for file, text := range tt.files {
				file = filepath.Join(s.etc, file)
				testutil.Must(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)))
			}
			if got := s.Keep(t.Context()); got != tt.keep {
				t.Errorf("%s, %s: %d, want %d", config, name, got, tt.keep)
			}
			if got := s.KeepFor(t.Context()); got != keepFor*time.Duration(min(tt.keep, 1)) {
				t.Errorf("%s, %s: keeps the history of %v", config, name, got)
			}
			if s.config = "/other" + config; s.Keep(t.Context()) != 0 {
				t.Errorf("%s, %s: the purge of another server counts", config, name)
			}
		}
	}
}

// A purge by hand finds the schedule by the data directory, and the server finds the note where it cannot read a schedule.
func TestPurgeScheduleOfData(t *testing.T) {
	home := t.TempDir()
	config := testutil.WriteFile(t, filepath.Join(home, "zoo.cfg"), "dataDir="+home+"\nclientPort=1\n", 0o644)
	job := templates.Purge{Name: "a-purge", Description: "purge", Binary: "/bin/zkctl", ConfigFile: config, Keep: 7, KeepFor: time.Hour}
	service, err := job.Service()
	s := PurgeSchedule{config: "/a/copy.cfg", etc: t.TempDir(), crontab: func(context.Context, ...string) string { return "" }}
	testutil.Must(t, errors.Join(err, os.MkdirAll(filepath.Join(s.etc, "systemd/system"), 0o755)))
	testutil.WriteFile(t, filepath.Join(s.etc, "systemd/system/a-purge.service"), string(service), 0o644)
	if own, other := s.OfData(t.Context(), home+"/."), s.OfData(t.Context(), t.TempDir()); own != (Retention{7, time.Hour}) || other != (Retention{}) {
		t.Errorf("with a disabled timer: %v, and for other data: %v", own, other)
	}

	s.config, s.etc = config, t.TempDir()
	for _, job.Keep = range []int{7, 0} { // in root's crontab, and with autopurge
		testutil.WriteFile(t, filepath.Join(home, templates.PurgeNoteName), string(job.Note()), 0o644)
		if want := (Retention{job.Keep, time.Hour}); s.active(t.Context()) != want || s.OfData(t.Context(), home) != want {
			t.Errorf("the note gives %v, want %v", s.active(t.Context()), want)
		}
	}
}
