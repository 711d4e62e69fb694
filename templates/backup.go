package templates

import (
	"path"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/trial"
)

// MissedVariable tells zkctl server backup to make a backup only if one was missed. With a flag, the job would fail after a
// rollback to a release that does not know it.
const MissedVariable = "ZKCTL_BACKUP_MISSED"

const missed = MissedVariable + "=yes"

// Backup is the scheduled backup of one server.
type Backup struct {
	Name        string        // of the unit and the timer, without suffix, such as zkctl-zk1-backup
	Description string        // one line
	Binary      string        // absolute path of zkctl; no $, backslash or quote
	JobFile     string        // absolute path of the file that describes the backup
	User, Group string        // empty: root, or the owner of the crontab
	OnCalendar  string        // schedule for systemd (systemd.time(7))
	Cron        string        // schedule for cron, five fields
	Timeout     time.Duration // after which systemd ends a run
	LogFile     string        // absolute path for the output of runs by cron; the record of the backups is beside it
	MakesUp     bool          // cron also gets a line that makes up for a missed backup at boot

	Dir                 string // of the backups; may be empty
	DataDir, DataLogDir string // of the server; may be empty
	Systemd             int    // version of the host's systemd; 0 means a recent one
	Links               Links  // may be nil
}

// dirs returns the directories that the backup needs. It also writes to those of the data, to keep the purge away.
func (b Backup) dirs() []string {
	return lists.Unique(lists.Filter([]string{b.Dir, b.DataDir, b.DataLogDir, path.Dir(b.LogFile)}, func(dir string) bool { return dir != "" }))
}

// ExecStart returns the command of the backup.
func (b Backup) ExecStart() []string {
	return []string{b.Binary, "server", "backup", "--scheduled", "--job", b.JobFile}
}

// Service returns the unit file NAME.service.
func (b Backup) Service() ([]byte, error) { return b.service("") }

// MissedService returns the unit file NAME-missed.service, which runs at boot.
func (b Backup) MissedService() ([]byte, error) { return b.service(missed) }

func (b Backup) service(missed string) ([]byte, error) {
	if err := b.checks().err(); err != nil {
		return nil, err
	}
	return render("backup.service.tmpl", struct {
		Backup
		Sandbox       sandbox
		Trial, Missed string
	}{b, newSandbox(b.Systemd, b.Links, nil, b.dirs()), trial.EnvironmentFile(b.Name), missed})
}

// ServerDropIn returns a drop-in for the unit of the server that lets it write to Dir, or nil if the host's systemd cannot do that.
// The server also starts without the directory.
func (b Backup) ServerDropIn() []byte {
	if b.Systemd > 0 && b.Systemd < exceptionsSince || !utf8.ValidString(b.Dir) {
		return nil
	}
	return []byte(writtenBy + "# A server whose disk fills deletes its oldest backups.\n[Service]\nReadWritePaths=" + unitWord("-"+b.Dir) + "\n")
}

// Timer returns the unit file NAME.timer. It has no random delay, because the hosts take turns.
func (b Backup) Timer() ([]byte, error) {
	return timer{Description: b.Description, OnCalendar: b.OnCalendar, Accuracy: "1s", Service: b.Name + ".service"}.render(b.checks())
}

// CronFile returns a file for /etc/cron.d that runs the backup.
func (b Backup) CronFile() ([]byte, error) {
	return cronFile(b.User, b.cronLine)
}

// CrontabLine returns the backup as lines for the crontab of the server's user, without the last line ending.
func (b Backup) CrontabLine() (string, error) { return b.cronLine("") }

// RootCrontabLine returns those lines for root's crontab. The backup runs as User.
func (b Backup) RootCrontabLine() (string, error) {
	line, err := b.CrontabLine()
	if err != nil || b.User == "" || b.User == "root" {
		return line, err
	}
	command := func(variables string) string {
		return cronCommand(asAccount(b.User, variables+`exec "$0" server backup --scheduled --job "$1" >>"$2" 2>&1`, b.Binary, b.JobFile, b.LogFile))
	}
	return b.Cron + " " + command("") + b.atBoot(command(missed+" ")), nil
}

func (b Backup) cronLine(user string) (string, error) {
	line, err := b.checks().cronLine(b.Cron, user, shellCommand(b.ExecStart()), b.LogFile)
	if err != nil {
		return "", err
	}
	return line + b.atBoot(user+missed+" "+strings.TrimPrefix(line, b.Cron+" "+user)), nil
}

// atBoot returns the second line for cron after a line break, or "".
func (b Backup) atBoot(command string) string {
	if !b.MakesUp {
		return ""
	}
	return "\n@reboot " + command
}

func (b Backup) checks() *checks {
	c := &checks{what: "backup " + b.Name}
	c.word("name", b.Name)
	c.phrase("description", b.Description)
	c.program("binary", b.Binary)
	c.path("job file", b.JobFile)
	c.path("log file", b.LogFile)
	c.paths("directory", b.dirs())
	c.account("user", b.User)
	c.account("group", b.Group)
	if b.Timeout < time.Second {
		c.addf("the timeout must be at least 1s, not %s", b.Timeout)
	}
	return c
}
