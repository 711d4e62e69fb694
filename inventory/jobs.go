package inventory

import (
	"path"
	"slices"
	"strings"
	"time"
)

// This file has the defaults of the scheduled jobs: a daily backup, and a purge that keeps two days of history.

const (
	defaultKeepFor   = Age(48 * time.Hour)
	defaultBackupDir = "/var/backups/zkctl"
)

// A Choice tells how a setting with a default came about.
type Choice int

// The choices.
const (
	AsWritten Choice = iota // the file has the value, or the server gets no default
	ByDefault
	TurnedOff // the file declines the default
)

// Choices tells which settings of a server's jobs are defaults. Not every host can have them, and only the host knows.
type Choices struct {
	KeepFor   Choice // of the purge
	Backup    Choice // the whole section
	BackupDir Choice
	NoBackup  string // why the host cannot have the default backup; the installer sets it
}

// getsDefaults reports whether a server is on a host, and has no way back to Apache ZooKeeper to keep open.
func (s Server) getsDefaults() bool { return s.Connection == ConnectSSH && !s.Apache.IsSet() }

// WithoutDefaults returns the server with only those jobs and that history which its file asks for.
func (s Server) WithoutDefaults() Server {
	if s.Choices.KeepFor == ByDefault {
		s.Purge.KeepFor = 0
	}
	if s.Choices.Backup == ByDefault {
		s.Backup = Backup{}
	}
	return s
}

// DefaultBackupDirs returns the directories for the backups of a server without backup.dir, the best first. The last one is
// beside the server's data, for a host on which it cannot write to the other.
func (s Server) DefaultBackupDirs() []string {
	dirs := []string{defaultBackupDir, s.Paths.DataDir + "-backups"}
	if s.Paths.BaseDir != "" {
		dirs[0] = path.Join(s.Paths.BaseDir, "backups")
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return s.dataDirAround(dir) != "" })
}

// dataDirAround returns the data directory of a server that is dir or contains it, or "".
func (s Server) dataDirAround(dir string) string {
	for _, data := range []string{s.Paths.DataDir, s.Paths.DataLogDir, s.Apache.DataDir, s.Apache.DataLogDir} {
		if data != "" && (dir == data || strings.HasPrefix(dir, data+"/")) {
			return data
		}
	}
	return ""
}

// keepFor completes purge.keepFor.
func (s *Server) keepFor() {
	switch {
	case s.Purge.KeepFor == NoAge:
		s.Purge.KeepFor, s.Choices.KeepFor = 0, TurnedOff
	case s.Purge.KeepFor == 0 && s.getsDefaults():
		s.Purge.KeepFor, s.Choices.KeepFor = defaultKeepFor, ByDefault
	}
}
