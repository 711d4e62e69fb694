package hostread

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/doctor"
)

// logEnd is what the end of a log says about a server.
type logEnd struct {
	failure string    // the last failure after which it neither served nor stopped in order
	at      time.Time // when that happened first; zero if unknown
	seeks   string    // the voters that it does not reach
	serves  bool      // zkctl's server was not stopped after it began to serve
}

// endOf reads the end of a log, of zkctl's server or of Apache's. Java writes the time of the zone without naming it.
func endOf(text string, zone *time.Location) logEnd {
	var e logEnd
	var last time.Time
	java := false // the previous lines are an error of Java, and its exception follows
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		fields := logfmt(line)
		if at, ok := timeOf(line, fields, zone); ok {
			last = at
		}
		if m := javaLine.FindStringSubmatch(line); m != nil {
			java = m[2] == "ERROR"
		}
		said, failed := failure(line, fields)
		switch {
		case orderly(line, fields):
			e = logEnd{serves: fields["msg"] == serving}
		case fields["msg"] == "no leader is found":
			e.seeks = fields["not reached"]
		case java && exception.MatchString(line) && e.failure != "":
			e.failure = strings.TrimPrefix(line, "Caused by: ") // says more than the line before it
		case java && strings.HasPrefix(e.failure, "java.io.EOFException") && strings.Contains(line, "FileTxnIterator.inStreamCreated("):
			e.failure = emptyLog
		case failed:
			if said != e.failure {
				e.at = last
			}
			e.failure = said
		}
	}
	return e
}

// timeOf returns the time of a line.
func timeOf(line string, fields map[string]string, zone *time.Location) (time.Time, bool) {
	if m := javaLine.FindStringSubmatch(line); m != nil {
		at, err := time.ParseInLocation(time.DateTime, m[1], zone)
		return at, err == nil
	}
	at, err := time.Parse(time.RFC3339Nano, fields["time"])
	return at, err == nil
}

// slowSyncs counts the warnings about slow syncs since a time, and returns the longest sync.
func slowSyncs(text string, zone *time.Location, since time.Time) (n int, longest time.Duration) {
	for line := range strings.Lines(text) {
		fields := logfmt(line)
		took := ""
		if m := javaSync.FindStringSubmatch(line); m != nil {
			took = m[1]
		} else if strings.HasPrefix(fields["msg"], "syncing the transaction log was slow") {
			took = fields["took"]
		}
		d, err := time.ParseDuration(took)
		if at, ok := timeOf(line, fields, zone); err == nil && ok && at.After(since) {
			n, longest = n+1, max(longest, d)
		}
	}
	return n, longest
}

var (
	javaSync  = regexp.MustCompile(`fsync-ing the write ahead log .* took (\d+ms)`)
	javaLine  = regexp.MustCompile(`^\[?(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)\S* .*?\b(ERROR|WARN|INFO|DEBUG)\b`)
	exception = regexp.MustCompile(`^(Caused by: )?[a-z]+(\.[A-Za-z0-9_$]+)+(Exception|Error)\b`)
	pair      = regexp.MustCompile(`("(?:[^"\\]|\\.)*"|[^\s="]+)=("(?:[^"\\]|\\.)*"|\S*)`)
)

// logfmt returns the keys and values of a line of zkctl's log.
func logfmt(line string) map[string]string {
	if !strings.HasPrefix(line, "time=") {
		return nil
	}
	out := make(map[string]string)
	for _, m := range pair.FindAllStringSubmatch(line, -1) {
		out[unquote(m[1])] = unquote(m[2])
	}
	return out
}

func unquote(s string) string {
	if plain, err := strconv.Unquote(s); err == nil {
		return plain
	}
	return s
}

// emptyLog explains an exception of Apache's server that has no message.
const emptyLog = "a transaction log is empty, which a full disk can cause"

// serving is the message with which zkctl's server begins to serve.
const serving = "serving clients"

// orderly reports whether the line says that the server serves, or that it was stopped.
func orderly(line string, fields map[string]string) bool {
	switch fields["msg"] {
	case serving:
		return true
	case "stopped":
		return fields["level"] == "INFO"
	}
	return strings.HasPrefix(line, "Started ") || strings.Contains(line, " ELECTION TOOK ")
}

// failure returns the text of a failure.
func failure(line string, fields map[string]string) (text string, ok bool) {
	switch {
	case fields["level"] == "ERROR":
		text = fields["msg"]
		if err := fields["err"]; err != "" {
			text = err
		}
	case strings.HasPrefix(line, "zkctl: ") && !strings.HasPrefix(line, "zkctl: warning"):
		text = strings.TrimPrefix(line, "zkctl: ")
	case strings.HasPrefix(line, "panic: "), strings.HasPrefix(line, "fatal error: "),
		strings.HasPrefix(line, `Exception in thread "main" `), strings.HasPrefix(line, "Error: Could not "): // a JVM that does not start
		text = line
	case strings.Contains(line, "Exiting JVM with code"): // the reason is in the lines before
		return "", false
	case javaLine.MatchString(line) && strings.Contains(line, " ERROR "):
		_, text, _ = strings.Cut(line, " ERROR ")
		if _, after, ok := strings.Cut(text, "] - "); ok {
			text = after
		}
	default:
		return "", false
	}
	return strings.Join(strings.Fields(strings.TrimPrefix(text, "start: ")), " "), true
}

// Messages about damaged data and about a lack of memory, of zkctl's servers and of Apache's.
var (
	damage = regexp.MustCompile(`(?i)can be read: |corrupt|last good zxid|Unable to load database on disk|CRC check failed|No snapshot found, but there are log entries|Unreasonable length` +
		`|epoch, \w+,? is (older than the last zxid|less than the current epoch)|Found .* in .*/(current|accepted)Epoch|has invalid magic number|` + emptyLog)
	noMemory = regexp.MustCompile(`OutOfMemoryError|out of memory|cannot allocate memory|failed to reserve page summary memory`)
)

// causeOf returns the finding that the message about a failure stands for, or "".
func causeOf(failure string) doctor.Code {
	switch {
	case damage.MatchString(failure):
		return doctor.DataCorrupt
	case noMemory.MatchString(failure):
		return doctor.OutOfMemory
	}
	return ""
}
