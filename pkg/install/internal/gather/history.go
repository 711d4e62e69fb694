package gather

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A HistoryEntry is one line of changes.log, the file in which each host records who changed it. The file has one JSON
// object per line and lies in the directory of the server's log. Its format is stable: later versions only add fields.
type HistoryEntry struct {
	Time     time.Time `json:"time"` // UTC
	Run      string    `json:"run"`  // the same for all entries of a run, on all hosts
	Ensemble string    `json:"ensemble"`
	Host     string    `json:"host"` // the server, or the machine if the change concerns all its servers
	User     string    `json:"user"` // on the machine where zkctl ran
	From     string    `json:"from"` // that machine
	Version  string    `json:"version,omitempty"`
	Command  string    `json:"command,omitempty"` // without secrets
	Result   string    `json:"result"`
	Change   string    `json:"change,omitempty"`
	Kind     string    `json:"kind,omitempty"`   // of the change, such as write-file; not all have one
	Target   string    `json:"target,omitempty"` // the path or the name that Kind applies to
	Error    string    `json:"error,omitempty"`
}

// The values of [HistoryEntry].Kind that later runs look for.
const (
	WroteFile        = "write-file"
	InstalledProgram = "install-program"
	ReplacedProgram  = "replace-program"
)

// The values of [HistoryEntry].Result. A run has an entry HistoryBegin on each host that it changes, one entry for each
// change, and HistoryEnd. If the last one is missing, zkctl was killed or lost the connection.
const (
	HistoryBegin       = "begin"
	HistoryDone        = "done"
	HistoryFailed      = "failed"
	HistoryInterrupted = "interrupted"
	HistoryEnd         = "end"
)

// Environment returns the value of [install.RunOf] for commands that belong to this run.
func (e HistoryEntry) Environment() string { return strings.TrimSpace(string(Line(e))) }

// Line returns the entry as a line of changes.log.
func Line(e HistoryEntry) []byte {
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(e) // strings and times always have a JSON form
	return line.Bytes()
}

// isOf reports whether one of these commands has written the entry.
func (e HistoryEntry) isOf(commands ...string) bool {
	return slices.Contains(commands, Operation(e.Command))
}

// Operation returns the name of the command in a command line of zkctl.
func Operation(line string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(line, "zkctl "), " ")
	return name
}

// ReadHistory returns the last entries of a server's changes.log, oldest first. Lines that are not complete, as after a
// full disk, are skipped.
func ReadHistory(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]HistoryEntry, error) {
	text, err := changelog.Tail(ctx, host, v.Paths.LogDir, changelog.Name+".1", changelog.Name, last)
	if err != nil {
		return nil, &problem.Problem{Op: "read " + changelog.File(v) + " on", On: v.Name, Err: driver.LastWords(err)}
	}
	return parseHistory(text), nil
}

func parseHistory(text []byte) (out []HistoryEntry) {
	for line := range bytes.Lines(text) {
		var e HistoryEntry
		if json.Unmarshal(line, &e) != nil || e.Run == "" {
			continue
		}
		if e.Kind == "" {
			e.Kind, e.Target = kindInText(e.Change)
		}
		out = append(out, e)
	}
	return out
}

// kindInText returns the kind and the target of a change that a release up to 0.5 has logged, with only its text.
func kindInText(change string) (kind, target string) {
	verb, rest, _ := strings.Cut(change, " ")
	if !strings.HasPrefix(rest, "/") {
		return "", ""
	}
	program, _, _ := strings.Cut(rest, " ")
	switch end := strings.LastIndex(rest, " ("); {
	case verb == "write" && end > 0:
		return WroteFile, rest[:end]
	case verb == "install":
		return InstalledProgram, program
	case verb == "replace", verb == "downgrade":
		return ReplacedProgram, program
	}
	return "", ""
}

// RecentChanges returns the last entries of a server's changes.log. zkctl history reports one that cannot be read.
func (m *Machine) RecentChanges(v inventory.Server) []HistoryEntry {
	return Ask(m, "changes "+v.Name, func(ctx context.Context) ([]HistoryEntry, error) {
		entries, _ := ReadHistory(ctx, m.Host, v, 200)
		return entries, nil
	})
}

// RollbackOf returns the entry of a rollback, if that was the last run to replace a program. Otherwise it returns the zero entry.
func RollbackOf(log []HistoryEntry, program string) (last HistoryEntry) {
	for _, e := range log {
		if e.Result == HistoryDone && (e.Kind == InstalledProgram || e.Kind == ReplacedProgram) && e.Target == program {
			if last = e; !e.isOf("rollback") {
				last = HistoryEntry{}
			}
		}
	}
	return last
}

// UnfinishedRun returns the first entry of the last run if that was killed or interrupted, and is one of those that take
// several steps and need not make a revision. Otherwise it returns the zero entry.
func UnfinishedRun(log []HistoryEntry) (last HistoryEntry) {
	for _, e := range log {
		if e.Result == HistoryBegin && !e.isOf("purge", "server") && e.Time.After(last.Time) {
			last = e
		}
	}
	has := func(result string) bool {
		return slices.ContainsFunc(log, func(e HistoryEntry) bool {
			return e.Run == last.Run && e.Result == result && !e.Time.Before(last.Time) // a run may have several parts
		})
	}
	if !last.isOf("restore", "upgrade", "rollback", "restart", "tls", "install", "replace") || has(HistoryEnd) && !has(HistoryInterrupted) {
		return HistoryEntry{}
	}
	return last
}

// WasNamed reports whether the changes that were recorded on the host of a server include some under a former name, or
// its rename: with the name, the server may have got another directory for this record.
func (fl *Fleet) WasNamed(name, former string) bool {
	at := fl.Index(name)
	m := fl.MachineOf(name)
	if at < 0 || m == nil {
		return false
	}
	var record []byte
	err := m.Try(func() { record = m.Read(changelog.File(fl.Servers[at])) })
	return err == nil && slices.ContainsFunc(spec.SplitLines(string(record)), func(line string) bool {
		return strings.Contains(line, fmt.Sprintf(`"host":%q`, former)) || strings.Contains(line, " rename ") && strings.Contains(line, " "+former+" ")
	})
}

// History is [ReadHistory] as a fact.
func (m *Machine) History(v inventory.Server, last int) []HistoryEntry {
	return Ask(m, fmt.Sprint("history ", v.Name, last), func(ctx context.Context) ([]HistoryEntry, error) { return ReadHistory(ctx, m.Host, v, last) })
}
