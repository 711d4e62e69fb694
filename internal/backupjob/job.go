// Package backupjob has the files of the backup that zkctl install schedules on each host.
//
//	job.go       what to do, beside zoo.cfg; zkctl install writes it
//	record.go    what has happened, beside the logs; zkctl server backup writes it
//	schedule.go  when the next run is due
//
// The server and zkctl doctor read both files, to report the age of the last backup.
package backupjob

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// The names of the files in the directory of zoo.cfg. The command of backup.copy may have secrets, so it has a file of its own.
const (
	FileName = "zkctl-backup.json"
	CopyName = "zkctl-backup-copy.sh"
)

// DropInName is the name of the drop-in that lets the unit of a server delete backups.
const DropInName = "zkctl-backup.conf"

// FileVariable is the environment variable in which the copy command gets the path of the new backup.
const FileVariable = "ZKCTL_BACKUP_FILE"

// note marks the files that zkctl may remove.
const note = "Written by zkctl; zkctl install overwrites changes made here."

// A Job describes the backups of one server.
type Job struct {
	Note       string `json:"note"`
	Ensemble   string `json:"ensemble"`
	EnsembleID string `json:"ensembleId"`
	Server     string `json:"server"`
	ID         int    `json:"id"`     // of the server
	Config     string `json:"config"` // its zoo.cfg
	Record     string `json:"record"` // the path of the [Record]

	// These replace the relative paths in the zoo.cfg of Apache's server.
	DataDir    string `json:"dataDir,omitempty"`
	DataLogDir string `json:"dataLogDir,omitempty"`

	Cron        string   `json:"cron"` // the schedule in the host's time zone, as five fields of a crontab
	Stagger     Duration `json:"stagger"`
	Dir         string   `json:"dir"`
	Keep        int      `json:"keep"`
	KeepFor     Duration `json:"keepFor,omitempty"`
	CopyTimeout Duration `json:"copyTimeout,omitempty"` // 0 if there is no copy command
}

// A Duration is written as text, such as 2m0s.
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := time.ParseDuration(string(text))
	*d = Duration(v)
	return err
}

// Text returns the content of the file.
func (j Job) Text() []byte {
	j.Note = note
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false) // a script of zkctl doctor reads the path of the record
	_ = enc.Encode(j)        // strings and numbers always have a JSON form
	return text.Bytes()
}

// CopyScript returns the content of the file for a copy command. The script ends at the first command that fails.
func CopyScript(command string) []byte { return []byte("# " + note + "\nset -e\n" + command + "\n") }

// Parse parses the file of a job.
func Parse(text []byte) (j Job, err error) {
	if err := json.Unmarshal(textfile.Decode(text), &j); err != nil {
		return j, err
	}
	if _, err := parseCron(j.Cron); err != nil {
		return j, err
	}
	if !path.IsAbs(j.Config) || !path.IsAbs(j.Dir) || !path.IsAbs(j.Record) || j.Keep < 1 || j.ID < 1 || j.Ensemble == "" {
		return j, errors.New("ensemble, id, config, record, dir or keep is missing")
	}
	return j, nil
}

// Read reads the file of a job.
func Read(file string) (Job, error) {
	text, err := limit.ReadFile(file, limit.Settings)
	if err != nil {
		return Job{}, err
	}
	j, err := Parse(text)
	if err != nil {
		return j, fmt.Errorf("%s: %w", file, err)
	}
	return j, nil
}
