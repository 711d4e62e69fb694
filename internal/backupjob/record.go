package backupjob

import (
	"encoding/json"
	"os"
	"strings"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Grace is the time that a run has, from its turn, before its backup is overdue.
const Grace = time.Hour

// A Record says how the runs of a job went.
type Record struct {
	Cron  string    `json:"cron"`           // the schedule of the last run
	Delay Duration  `json:"delay"`          // of this host's turn after the scheduled time
	First time.Time `json:"first,omitzero"` // when the first run began
	Tried time.Time `json:"tried,omitzero"` // when the last one began
	Busy  bool      `json:"busy,omitempty"` // it has not ended
	// Error is the reason why the last run that ended has failed. Everybody can ask the server for it, so it has no
	// output of the copy command.
	Error string    `json:"error,omitempty"`
	Good  time.Time `json:"good,omitzero"` // of the newest verified file
	File  string    `json:"file,omitempty"`
}

// recordPrefix begins the names of the record, of the files beside it, and of the log of runs by cron.
const recordPrefix = "backup."

// LogName is the name of the file to which cron writes the output of a run.
const LogName = recordPrefix + "log"

// RecordName returns the name of the record. Several ensembles may have their logs in one directory.
func RecordName(ensembleID string) string { return recordPrefix + ensembleID + ".json" }

// LockOf returns the file that a run locks.
func LockOf(record string) string { return record + ".lock" }

// IsOwn reports whether a run creates a file with this name beside the logs.
func IsOwn(name string) bool {
	return strings.HasPrefix(name, LogName) || strings.HasPrefix(name, recordPrefix) && strings.Contains(name, ".json")
}

// ParseRecord parses a record. A missing or damaged one is empty, as before the first run.
func ParseRecord(text []byte) (r Record) {
	if json.Unmarshal(text, &r) != nil {
		return Record{}
	}
	return r
}

// Text returns the content of the file.
func (r Record) Text() []byte {
	text, _ := json.Marshal(r) // the times were read from JSON, or from a clock
	return append(text, '\n')
}

// ReadRecord reads the record of the job.
func (j Job) ReadRecord() Record {
	text, _ := os.ReadFile(j.Record)
	return ParseRecord(text)
}

// WriteRecord replaces the record of the job. The caller holds the lock.
func (j Job) WriteRecord(r Record) error {
	temporary := j.Record + ".new"
	if err := os.WriteFile(temporary, r.Text(), 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, j.Record)
}

// due returns the first scheduled time that has no good backup. ok is false if the job is not from [Parse].
func (j Job) due(written time.Time, r Record) (due time.Time, ok bool) {
	since := r.Good
	if since.IsZero() && !r.First.IsZero() {
		since = r.First.Add(-time.Duration(r.Delay) - time.Minute) // that run was due too
	}
	if since.IsZero() || r.Cron != j.Cron && written.After(since) { // a new schedule has not missed earlier runs
		since = written
	}
	return Next(j.Cron, since.In(written.Location()))
}

// Missed reports whether a scheduled time has passed without a good backup, or the last run has not ended. written is as for
// [Job.State].
func (j Job) Missed(written time.Time, r Record, now time.Time) bool {
	due, ok := j.due(written, r)
	return r.Busy || ok && !now.Before(due) || r.Good.IsZero() && !r.First.IsZero()
}

// State combines a job from [Parse] with its record. written is the time of the job's file, in the zone of its host.
func (j Job) State(file string, written time.Time, r Record) *fourletter.Backup {
	due, ok := j.due(written, r)
	if !ok {
		return nil
	}
	deadline := due.Add(time.Duration(r.Delay) + Grace)
	return &fourletter.Backup{Good: r.Good, File: r.File, Tried: r.Tried, Error: r.Error, Busy: r.Busy, Deadline: deadline.UTC(), Job: file}
}

// ReadState returns the state of the job in a file on this host, or nil if there is none.
func ReadState(file string) *fourletter.Backup {
	info, err := os.Stat(file)
	if err != nil {
		return nil
	}
	j, err := Read(file)
	if err != nil {
		return Unreadable(file, info.ModTime(), err)
	}
	return j.State(file, info.ModTime(), j.ReadRecord())
}

// Unreadable returns the state of a job whose file cannot be used.
func Unreadable(file string, written time.Time, err error) *fourletter.Backup {
	return &fourletter.Backup{Error: "the job cannot be read: " + err.Error(), Deadline: written.Add(Grace).UTC(), Job: file}
}
