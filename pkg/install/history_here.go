package install

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
)

// PartOfRun is an environment variable that is set for zkctl commands that a run starts on the hosts.
const PartOfRun = driver.PartOfRun

// RunOf is an environment variable for a zkctl command on a host that records its change itself. It has the fields of
// the entry that describe the run, as [HistoryEntry.Environment] returns them.
const RunOf = "ZKCTL_RUN_OF"

// NewRun returns the fields of an entry that describe a run.
func NewRun(o Owner, version, command string) HistoryEntry {
	return HistoryEntry{Run: rand.Text()[:8], User: o.User, From: o.Host, Version: version, Command: command}
}

// Environment returns the value of [RunOf] for commands that belong to this run.
func (e HistoryEntry) Environment() string { return strings.TrimSpace(string(e.line())) }

// RunFrom returns the run that [RunOf] describes, or other if value is not valid.
func RunFrom(value string, other HistoryEntry) HistoryEntry {
	var e HistoryEntry
	if json.Unmarshal([]byte(value), &e) != nil || e.Run == "" {
		return other
	}
	return HistoryEntry{Run: e.Run, User: e.User, From: e.From, Version: e.Version, Command: e.Command}
}

// RecordHere adds an entry to the changes.log of a server on this machine. confDir is the directory of its zoo.cfg.
// Servers that zkctl install did not start have no such file, and RecordHere does nothing. The entry describes its run
// as [NewRun] does.
func RecordHere(confDir string, e HistoryEntry) error {
	text, err := os.ReadFile(filepath.Join(confDir, "zkctl.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var rec record
	if err != nil || json.Unmarshal(text, &rec) != nil || rec.Changes == "" {
		return err
	}
	e.Time, e.Ensemble, e.Host = time.Now().UTC().Truncate(time.Millisecond), rec.Ensemble, rec.Server
	if e.Run == "" {
		e.Run = rand.Text()[:8]
	}
	f, err := changelog.Open(rec.Changes)
	if err != nil {
		return err
	}
	_, err = f.Write(e.line())
	return errors.Join(err, f.Close())
}

// line returns the entry as a line of changes.log.
func (e HistoryEntry) line() []byte {
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(e) // strings and times always have a JSON form
	return line.Bytes()
}
