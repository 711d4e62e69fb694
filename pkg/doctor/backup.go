package doctor

import (
	"cmp"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// backup returns the state of the scheduled backups of a server, or nil if none is known. The files on the host come first.
func (s Server) backup() *fourletter.Backup {
	if s.Host != nil && s.Host.Backup != nil {
		return s.Host.Backup
	}
	return s.Status.Backup
}

// backups: no host has made a backup in time, or one of them fails.
func backups(f Facts) []Finding {
	var out []Finding
	var newest, deadline time.Time
	var scheduled []Server
	for _, s := range f.Servers {
		b := s.backup()
		if b == nil {
			if h := s.Host; h != nil && (h.BackupWanted || f.fault(s, hostfact.Backup) != nil) && h.Denied == "" {
				out = append(out, Finding{Code: BackupFails, On: s.Name, What: "the inventory has a backup, but none is scheduled on this host",
					Advice: "install the inventory", Commands: commands("zkctl install " + f.Inventory)})
			}
			continue
		}
		scheduled, out = append(scheduled, s), append(out, f.backupUnit(s)...)
		if b.Good.After(newest) {
			newest = b.Good
		}
		if b.Deadline.After(deadline) {
			deadline = b.Deadline
		}
	}
	if len(scheduled) > 0 && f.At.After(deadline) {
		return append(out, f.backupOverdue(scheduled, newest, deadline))
	}
	for _, s := range scheduled {
		if b := s.backup(); (b.Error != "" || f.At.After(b.Deadline)) && f.backupUnit(s) == nil {
			found := Finding{Code: BackupFails, On: s.Name, What: backupTrouble(b), Since: b.Tried, Advice: backupAdvice(b), Commands: f.backupCommands(s)}
			if b.Error == "" {
				found.Since = b.Deadline
			}
			out = append(out, found)
		}
	}
	return out
}

// backupUnit reports what the record of the backups does not tell: a run that cannot write it, or that does not start, leaves no trace
// there. A backup by hand runs outside the unit, and proves nothing about it.
func (f Facts) backupUnit(s Server) []Finding {
	switch h := s.Host; {
	case h == nil:
	case h.BackupReadOnly != "":
		return []Finding{{Code: BackupFails, On: s.Name, What: "no scheduled backup can succeed: the sandbox of its unit makes " + h.BackupReadOnly + " read-only",
			Advice: "install the inventory, which corrects the unit", Commands: commands("zkctl install " + cmp.Or(f.Inventory, "-i hosts.yaml"))}}
	case f.fault(s, hostfact.Backup) != nil:
		return []Finding{f.ofFault(BackupFails, s, f.fault(s, hostfact.Backup))}
	case h.BackupFailedUnit != "" && s.backup().Error == "":
		return []Finding{{Code: BackupFails, On: s.Name, What: "the last run of " + h.BackupFailedUnit + " failed" + because(h.BackupUnitError),
			Advice:   "correct the file or the directory that its journal names, and start the unit again",
			Commands: []string{s.on("journalctl -n 20 -u %s", h.BackupFailedUnit), s.on("systemctl start %s", h.BackupFailedUnit)}}}
	}
	return nil
}

// because returns a message as the end of a sentence about a failure.
func because(message string) string {
	if message == "" {
		return ""
	}
	return ": " + brief(message)
}

func backupAdvice(b *fourletter.Backup) string {
	if b.Error != "" || b.Busy {
		return "check that its account can write to backup.dir, that there is space, and that backup.copy works. Then make a backup now; it shows more if it fails again"
	}
	return "make a backup now. If that works, the timer or cron does not start it"
}

func (f Facts) backupOverdue(scheduled []Server, newest, deadline time.Time) Finding {
	what := []string{"no scheduled backup has succeeded yet"}
	if !newest.IsZero() {
		what[0] = "the last good backup is " + humanize.Age(f.At.Sub(newest)) + " old"
	}
	try := scheduled[0]
	for _, s := range scheduled {
		what = append(what, s.Name+": "+backupTrouble(s.backup()))
		if !try.Serves() {
			try = s
		}
	}
	return Finding{Code: BackupOverdue, What: strings.Join(what, "; "), Since: deadline, Advice: backupAdvice(try.backup()), Commands: f.backupCommands(try)}
}

// backupTrouble says what is wrong with backups that fail or are late.
func backupTrouble(b *fourletter.Backup) string {
	switch {
	case b.Busy && b.Error == "":
		return "the last backup has not ended, or was killed"
	case b.Error != "":
		return b.Error
	}
	return "the backup did not start on schedule"
}

func (f Facts) backupCommands(s Server) []string {
	b, zkctl := s.backup(), s.zkctl()
	if s.Host != nil && s.Host.BackupBinary != "" {
		zkctl = s.Host.BackupBinary
	} else if s.Host != nil && s.Host.Apache {
		zkctl = Server{}.zkctl()
	}
	now := s.on("%s server backup", zkctl)
	if b.Job != "" {
		now = s.on("%s server backup --job %s", zkctl, b.Job)
	}
	if b.Error == "" && !b.Busy && f.operated(s) { // it enables the timer again
		return []string{now, "zkctl install " + f.Inventory}
	}
	return []string{now}
}
