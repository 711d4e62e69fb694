package fourletter

import (
	"encoding/json"
	"time"
)

// A Backup is the state of the scheduled backups on the host of a server. The servers of zkctl tell it in envi, and a part
// of it in mntr.
type Backup struct {
	Good  time.Time `json:"good,omitzero"`   // of the newest verified file; zero if there is none
	File  string    `json:"file,omitempty"`  // its path
	Tried time.Time `json:"tried,omitzero"`  // when the last run began
	Error string    `json:"error,omitempty"` // why the last run that ended has failed, or its copy
	Busy  bool      `json:"busy,omitempty"`  // the last run has not ended, or it was killed
	// Deadline is the time from which the next backup is overdue.
	Deadline time.Time `json:"deadline"`
	Job      string    `json:"job,omitempty"` // the file that zkctl server backup reads
}

// backupKey is the key in envi. The value is a JSON object.
const backupKey = "zkctl.backup"

// The names of the metrics.
const (
	backupGood     = "backup_last_success_timestamp_seconds"
	backupDeadline = "backup_deadline_timestamp_seconds"
	backupFailed   = "backup_failed"
)

// Pair returns the state as a key and a value for the word envi.
func (b Backup) Pair() (key, value string) {
	text, _ := json.Marshal(b) // the times were read from JSON, or from a clock
	return backupKey, string(text)
}

// Gauges calls add for each metric.
func (b Backup) Gauges(add func(name string, value int64)) {
	var failed int64
	if b.Error != "" {
		failed = 1
	}
	add(backupGood, max(b.Good.Unix(), 0))
	add(backupDeadline, b.Deadline.Unix())
	add(backupFailed, failed)
}

// parseBackup parses a pair of the word envi; ok is false if it is not about backups.
func parseBackup(key, value string) (b Backup, ok bool) {
	ok = key == backupKey && json.Unmarshal([]byte(value), &b) == nil
	return b, ok
}

// backupOf returns what mntr says about backups, or nil.
func backupOf(a MntrAnswer) *Backup {
	deadline, ok := a.Int(backupDeadline)
	if !ok {
		return nil
	}
	b := &Backup{Deadline: time.Unix(deadline, 0).UTC()}
	if good, _ := a.Int(backupGood); good > 0 {
		b.Good = time.Unix(good, 0).UTC()
	}
	if failed, _ := a.Int(backupFailed); failed > 0 {
		b.Error = "the log of the backup has the reason"
	}
	return b
}
