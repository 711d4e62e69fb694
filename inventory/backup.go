package inventory

import (
	"cmp"
	"strings"
	"time"
)

// backupFileVariable is set on the host for the command of backup.copy, so the inventory does not expand it there.
const backupFileVariable = "ZKCTL_BACKUP_FILE"

// copyKey is the key of the command that copies a backup. It may have secrets.
const copyKey = "backup.copy"

// IsEnabled reports whether backups are scheduled for a resolved [Server].
func (b Backup) IsEnabled() bool { return b.Dir != "" }

// backup completes the section backup of a server, and notes its choices. The result is zero if no backups are scheduled.
func (s *resolver) backup(i int, b Backup, server *Server) Backup {
	switch {
	case b.Enabled != nil && !*b.Enabled:
		if server.getsDefaults() && (s.inv.Backup.Dir == "" || s.inv.Hosts[i].Backup.Enabled == nil) { // else a host only leaves the ensemble's schedule
			server.Choices.Backup = TurnedOff
		}
		return Backup{}
	case b.Dir == "" && s.inv.places.at(hostPath(i)+".backup.dir", "backup.dir") != nil: // its variable is not set
		return Backup{}
	case b == Backup{} && !server.getsDefaults():
		return Backup{}
	case b == Backup{}:
		server.Choices.Backup = ByDefault
	}
	b.Dir, b.KeepFor = s.backupDir(i, b.Dir, server), max(b.KeepFor, 0)
	if b.Copy = strings.TrimSpace(b.Copy); b.Copy != "" {
		b.CopyTimeout = cmp.Or(b.CopyTimeout, Duration(30*time.Minute))
	} else if b.CopyTimeout != 0 && s.inv.places.at(hostPath(i)+"."+copyKey, copyKey) == nil {
		s.r.fault(s.at(i, "backup.copyTimeout"), "add the command as copy, or remove this key", "backup.copyTimeout has no effect without backup.copy")
	}
	b.Enabled, b.Schedule, b.Keep, b.Stagger = new(true), cmp.Or(b.Schedule, "daily"), cmp.Or(b.Keep, 7), cmp.Or(b.Stagger, Duration(2*time.Minute))
	return b
}

// backupDir returns the absolute path of backup.dir, or its default.
func (s *resolver) backupDir(i int, dir string, server *Server) string {
	if dir == "" {
		server.Choices.BackupDir = ByDefault
		return cmp.Or(server.DefaultBackupDirs()...)
	}
	at := s.at(i, "backup.dir", "backup")
	dir = s.path(at, "backup.dir", s.placeholders(at, dir, *server), *server)
	if data := server.dataDirAround(dir); data != "" {
		s.r.fault(at, "choose a directory outside of it, on another disk if possible", "backup.dir cannot be in the data directory %s", data)
	}
	return dir
}

// hideCopy keeps messages from quoting the lines of backup.copy in the tree of one file.
func hideCopy(root *node) {
	sections := []*node{root.get("backup")}
	if hosts := root.get("hosts"); hosts != nil {
		for _, h := range hosts.items {
			sections = append(sections, h.get("backup"))
		}
	}
	for _, section := range sections {
		if n := section.get("copy"); n != nil {
			for line := range strings.Count(n.text, "\n") + 1 {
				n.src.hidden = append(n.src.hidden, n.line+line)
			}
		}
	}
}
