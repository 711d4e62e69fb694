package observe

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install"
)

// A logEntry is one message of a server, with all its lines.
type logEntry struct {
	time   time.Time // zero for lines before the first time
	server string
	lines  []string
}

// parseLog splits a part of a log into messages. A line without a time belongs to the message before it, like the lines of
// a stack trace.
func parseLog(server string, part install.LogPart, at func(line string, zone *time.Location) (time.Time, bool)) []logEntry {
	var out []logEntry
	for line := range bytes.Lines(part.Text) {
		text := strings.TrimRight(string(line), "\r\n")
		t, begins := at(text, part.Zone)
		if begins || len(out) == 0 {
			out = append(out, logEntry{time: t, server: server})
		}
		last := &out[len(out)-1]
		last.lines = append(last.lines, text)
	}
	return out
}

// logTime matches the times in the logs of zkctl's servers, as text and as JSON, and of Apache's, also with Kafka's settings.
var logTime = regexp.MustCompile(`^(?:time=|\{"time":"|\[)?(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,9}))?(Z|[+-]\d\d:\d\d)?`)

// lineTime returns the time at the begin of a line. Apache's servers write it without a zone.
func lineTime(line string, zone *time.Location) (time.Time, bool) {
	m := logTime.FindStringSubmatch(line)
	if m == nil {
		return time.Time{}, false
	}
	text := m[1] + "T" + m[2] + "." + cmp.Or(m[3], "0")
	if m[4] != "" {
		t, err := time.Parse("2006-01-02T15:04:05.999999999Z07:00", text+m[4])
		return t, err == nil
	}
	t, err := time.ParseInLocation("2006-01-02T15:04:05.999999999", text, zone)
	return t, err == nil
}

// journalTime returns the time of a line in journalctl's format short-unix.
func journalTime(line string, _ *time.Location) (time.Time, bool) {
	first, _, _ := strings.Cut(line, " ")
	whole, part, ok := strings.Cut(first, ".")
	seconds, err1 := strconv.ParseInt(whole, 10, 64)
	micros, err2 := strconv.ParseInt(part, 10, 64)
	if !ok || len(part) != 6 || err1 != nil || err2 != nil {
		return time.Time{}, false
	}
	return time.Unix(seconds, micros*1000), true
}

// parseJournal is parseLog for a journal. The number at the begin of a line becomes a time as in the server's log.
func parseJournal(server string, text []byte) []logEntry {
	out := parseLog(server, install.LogPart{Text: text}, journalTime)
	for i := range out {
		if _, rest, ok := strings.Cut(out[i].lines[0], " "); ok && !out[i].time.IsZero() {
			out[i].lines[0] = "time=" + out[i].time.UTC().Format("2006-01-02T15:04:05.000Z") + " journal: " + rest
		}
	}
	return out
}

// mergeLogs sorts the messages of all servers by time. Messages of a server at the same time keep their order.
func mergeLogs(lists ...[]logEntry) []logEntry {
	out := slices.Concat(lists...)
	slices.SortStableFunc(out, func(a, b logEntry) int { return a.time.Compare(b.time) })
	return out
}
