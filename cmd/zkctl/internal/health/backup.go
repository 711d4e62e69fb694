package health

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// backupReport is the newest scheduled backup that a server reports.
type backupReport struct {
	Time   time.Time `json:"time"`
	Server string    `json:"server"`
	File   string    `json:"file"` // on the host of that server; "" if envi is not in its whitelist
}

// lastBackup returns the newest good backup, or nil.
func (s *Survey) lastBackup() (last *backupReport) {
	for i, m := range s.Members {
		if b := m.Backup; b != nil && !b.Good.IsZero() && (last == nil || b.Good.After(last.Time)) {
			last = &backupReport{Time: b.Good, Server: s.Targets[i].Name, File: b.File}
		}
	}
	return last
}

// writeLastBackup prints the age of the last good backup, if backups are scheduled.
func (s *Survey) writeLastBackup(w io.Writer) {
	reported := slices.ContainsFunc(s.Members, func(m fourletter.Member) bool { return m.Backup != nil })
	switch last := s.lastBackup(); {
	case last != nil:
		fmt.Fprintf(w, "  last backup: %s: %s\n", ago(last.Time), ui.Printable(ui.OneLine(strings.TrimSuffix(last.Server+":"+last.File, ":"))))
	case reported:
		fmt.Fprintln(w, "  last backup: none yet")
	case slices.ContainsFunc(s.Targets, func(t target.Target) bool { return t.Server != nil && t.Server.WithoutDefaults().Backup.IsEnabled() }):
		fmt.Fprintln(w, "  last backup: no server reports one; zkctl doctor reads the hosts")
	}
}
