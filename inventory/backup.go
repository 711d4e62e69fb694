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

// backup completes the section backup of a server. The result is zero if no backups are scheduled.
func (s *resolver) backup(i int, b Backup, server Server) Backup {
	if b == (Backup{}) || b.Enabled != nil && !*b.Enabled {
		return Backup{}
	}
	at := s.at(i, "backup.dir", "backup")
	if b.Dir == "" {
		if s.inv.places.at(hostPath(i)+".backup.dir", "backup.dir") == nil { // else its variable is not set
			s.r.fault(at, "add a directory on the hosts, such as dir: /var/backups/zkctl", "backup has no dir")
		}
		return Backup{}
	}
	b.Dir = s.path(at, "backup.dir", s.placeholders(at, b.Dir, server), server)
	for _, dir := range []string{server.Paths.DataDir, server.Paths.DataLogDir, server.Apache.DataDir, server.Apache.DataLogDir} {
		if dir != "" && (b.Dir == dir || strings.HasPrefix(b.Dir, dir+"/")) {
			s.r.fault(at, "choose a directory outside of it, on another disk if possible", "backup.dir cannot be in the data directory %s", dir)
			break
		}
	}
	if b.Copy = strings.TrimSpace(b.Copy); b.Copy != "" {
		b.CopyTimeout = cmp.Or(b.CopyTimeout, Duration(30*time.Minute))
	} else if b.CopyTimeout != 0 && s.inv.places.at(hostPath(i)+"."+copyKey, copyKey) == nil {
		s.r.fault(s.at(i, "backup.copyTimeout"), "add the command as copy, or remove this key", "backup.copyTimeout has no effect without backup.copy")
	}
	b.Enabled, b.Schedule, b.Keep, b.Stagger = new(true), cmp.Or(b.Schedule, "daily"), cmp.Or(b.Keep, 7), cmp.Or(b.Stagger, Duration(2*time.Minute))
	return b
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
