package server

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
			s := purgeSchedule{config: config, etc: t.TempDir(), crontab: func(context.Context) string { return tt.crontab }}
			for file, text := range tt.files {
				file = filepath.Join(s.etc, file)
				testutil.Must(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)))
			}
			if got := s.keep(t.Context()); got != tt.keep {
				t.Errorf("%s, %s: %d, want %d", config, name, got, tt.keep)
			}
			if got := s.keepFor(t.Context()); got != keepFor*time.Duration(min(tt.keep, 1)) {
				t.Errorf("%s, %s: keeps the history of %v", config, name, got)
			}
			if s.config = "/other" + config; s.keep(t.Context()) != 0 {
				t.Errorf("%s, %s: the purge of another server counts", config, name)
			}
		}
	}
}
