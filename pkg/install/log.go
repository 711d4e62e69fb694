package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
)

// A LogSource is where a server writes its messages.
type LogSource struct {
	File string // path of the current log file; "" if there is none. Rotated files are beside it
	Unit string // systemd unit, whose journal has what the server and systemd say when it crashes; may be ""
}

// LogOf returns where a server of the inventory writes its messages.
func LogOf(v inventory.Server) LogSource {
	if v.IsApache() {
		return LogSource{File: v.Apache.Log, Unit: v.Apache.Unit}
	}
	src := LogSource{File: driver.LogFile(v)}
	if v.Service.Name != "" && v.Service.Manager != inventory.ManagerBuiltin {
		src.Unit = v.Service.Name + ".service"
	}
	return src
}

// CheckLog returns an error if the log of a server is empty because Apache ZooKeeper runs there and writes its messages
// elsewhere.
func CheckLog(ctx context.Context, host transport.Host, v inventory.Server) error {
	src := LogOf(v)
	if src.File != "" {
		if part, err := ReadLog(ctx, host, v.Name, src, time.Time{}, 1); err != nil || len(part.Text) > 0 {
			return err
		}
	}
	if !v.IsApache() {
		return CheckAdopted(ctx, host, v)
	}
	why := "the inventory names neither a file nor a unit"
	switch {
	case src.File != "":
		why = src.File + " is missing or empty"
	case src.Unit != "":
		if text, err := ReadJournal(ctx, host, v.Name, src, time.Time{}, 1); err != nil || len(text) > 0 {
			return err
		}
		why = "the journal of " + src.Unit + " is empty"
	}
	return &problem.Problem{Op: "read the log of", On: v.Name, Err: errors.New(why), Do: "set apache.log in the inventory to the file that the server writes"}
}

// A LogPart is a piece of a server's log.
type LogPart struct {
	Text []byte
	Zone *time.Location // of times that have no zone, as in the log of Apache's servers
}

// searchPatience limits a search in large logs, which prints nothing before its end.
const searchPatience = 15 * time.Minute

// logScript prints the offset of the host's time zone, and then the last $3 lines that were logged since $2, in seconds
// of the Unix epoch, or the last ones if $2 is empty. $4 is the name of the current log file in the directory $1, and the
// remaining arguments are patterns for the names of the others. Lines without a time belong to the line before them.
const logScript = `date +%z
cd -- "$1" 2>/dev/null || { [ -e "$1" ] && exit 1; exit 0; }
epoch=$2 lines=$3 current=$4 from=; shift 4
if [ -n "$epoch" ]; then from=$(date -d "@$epoch" +%Y-%m-%dT%H:%M:%S 2>/dev/null); fi
IFS='
'
wanted() {
  [ -f "$1" ] || return 1
  [ -r "$1" ] || { echo "$1: permission denied" >&2; exit 1; }
  [ -z "$epoch" ] || [ "$(stat -c %Y -- "$1")" -ge "$epoch" ]
}
files=; for p in "$@"; do for f in $p; do
  if [ "$f" != "$current" ] && wanted "$f"; then files="$files$f
"; fi
done; done
set -f
[ -z "$files" ] || files=$(ls -1tr -- $files)
if wanted "$current"; then files="$files
$current"; fi
for f in $files; do case $f in *.gz) gzip -dc -- "$f" ;; *) cat -- "$f" ;; esac; done |
  { if [ -n "$from" ]; then awk -v from="$from" '{
    t = $0; sub(/^time=/, "", t); sub(/^([{]"time":"|[[])/, "", t); t = substr(t, 1, 10) "T" substr(t, 12, 8)
    if (t ~ /^[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:/) show = t >= from
  } show'; else cat; fi; } | tail -n "$lines"`

// Patterns returns the name of the log file, and patterns of the shell for the names of its rotated files. Beside zookeeper.log, these
// include the files of zkServer.sh and of Apache's logback.xml.
func (src LogSource) Patterns() []string {
	name := path.Base(src.File)
	stem := strings.TrimSuffix(name, path.Ext(name))
	out := []string{name, name + ".*", stem + "-[0-9]*" + path.Ext(name) + "*"}
	if name == "zookeeper.log" {
		out = append(out, "zookeeper-[!0-9]*.log*", "zookeeper*.out")
	}
	return out
}

// ReadLog returns what a server logged since a time of the host's clock, or its last lines if from is zero; at most lines
// lines. The result may begin up to an hour earlier, because times in a log can repeat when the clocks change.
func ReadLog(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) (LogPart, error) {
	epoch := ""
	if !from.IsZero() {
		epoch = strconv.FormatInt(from.Add(-time.Hour).Unix(), 10)
	}
	argv := append(transport.Script("read the log", logScript, path.Dir(src.File), epoch, strconv.Itoa(lines)), src.Patterns()...)
	res, err := host.Run(ctx, transport.Command{Argv: argv, Reads: true, Patience: searchPatience})
	if err != nil {
		return LogPart{}, &problem.Problem{Op: "read " + src.File + " on", On: name, Err: driver.LastWords(err), Do: readable(err)}
	}
	first, text, _ := bytes.Cut(res.Stdout, []byte("\n"))
	return LogPart{Text: text, Zone: zone(string(first))}, nil
}

// zone parses an offset like +0130; it is UTC if there is none.
func zone(offset string) *time.Location {
	t, err := time.Parse("-0700", strings.TrimSpace(offset))
	if err != nil {
		return time.UTC
	}
	return t.Location()
}

// ReadJournal returns what systemd and a server that crashed wrote to the journal, in journalctl's format short-unix. If the
// server has a log file, a journal that cannot be read is empty.
func ReadJournal(ctx context.Context, host transport.Host, name string, src LogSource, from time.Time, lines int) ([]byte, error) {
	args := []string{"-u", src.Unit, "-n", strconv.Itoa(lines)}
	if !from.IsZero() {
		args = append(args, "--since", "@"+strconv.FormatInt(from.Unix(), 10))
	}
	text, err := journal(ctx, host, true, args...)
	if exit := new(transport.ExitError); err != nil && (src.File == "" || !errors.As(err, &exit)) {
		return nil, &problem.Problem{Op: "read the journal of " + src.Unit + " on", On: name, Err: driver.LastWords(err)}
	}
	return text, nil
}

// A LogTail reads what is appended to a log file, or to the journal of a server without one.
type LogTail struct {
	unit   string // "" unless it reads the journal
	cursor string // of the last entry that was read; "" at first, and "-" if there was none
	file   string
	inode  string
	offset int64
}

// tailScript prints the inode and the size of the file $1, and what follows after offset $3 in the file with inode $2. If
// that file was rotated, its end is followed by the whole new one. $2 is empty at first: then there is no text.
const tailScript = `cd -- "$(dirname -- "$1")" || exit 1
f=$(basename -- "$1"); [ -f "$f" ] || { echo "- 0"; exit 0; }
i=$(stat -c %i -- "$f") || exit 1
echo "$i $(wc -c <"$f")"
[ -n "$2" ] || exit 0
if [ "$i" = "$2" ]; then tail -c "+$(($3+1))" -- "$f"; exit; fi
for o in *; do if [ "$2" != - ] && [ "$(stat -c %i -- "$o")" = "$2" ]; then tail -c "+$(($3+1))" -- "$o"; fi; done
echo "rotated from $2"; cat -- "$f"`

// NewLogTail returns a LogTail that begins at the end of the file at the first call of Next.
func NewLogTail(src LogSource) *LogTail {
	if src.File == "" {
		return &LogTail{unit: src.Unit}
	}
	return &LogTail{file: src.File}
}

// Journal reports whether Next returns lines of the journal, as [ReadJournal] does.
func (l *LogTail) Journal() bool { return l.unit != "" }

// nextOfJournal is Next for a journal.
func (l *LogTail) nextOfJournal(ctx context.Context, host transport.Host, name string) ([]byte, error) {
	argv, first := []string{"--show-cursor", "-u", l.unit}, l.cursor == ""
	if first {
		argv = append(argv, "-n", "1")
	} else if l.cursor != "-" {
		argv = append(argv, "--after-cursor", l.cursor)
	}
	out, err := journal(ctx, host, false, argv...)
	if err != nil {
		return nil, &problem.Problem{Op: "follow the journal of " + l.unit + " on", On: name, Err: driver.LastWords(err)}
	}
	var text []byte
	l.cursor = cmp.Or(l.cursor, "-")
	for line := range bytes.Lines(out) {
		if cursor, ok := bytes.CutPrefix(line, []byte("-- cursor: ")); ok {
			l.cursor = string(bytes.TrimSpace(cursor))
		} else if !first {
			text = append(text, line...)
		}
	}
	return text, nil
}

// Next returns the complete lines that were appended since the last call.
func (l *LogTail) Next(ctx context.Context, host transport.Host, name string) ([]byte, error) {
	switch {
	case l.Journal():
		return l.nextOfJournal(ctx, host, name)
	case l.file == "":
		return nil, nil
	}
	res, err := host.Run(ctx, transport.Command{Argv: transport.Script("follow the log", tailScript, l.file, l.inode, strconv.FormatInt(l.offset, 10))})
	if err != nil {
		return nil, &problem.Problem{Op: "follow " + l.file + " on", On: name, Err: driver.LastWords(err)}
	}
	head, text, _ := bytes.Cut(res.Stdout, []byte("\n"))
	var inode string
	var size int64
	if _, err := fmt.Sscan(string(head), &inode, &size); err != nil {
		return nil, &problem.Problem{Op: "follow " + l.file + " on", On: name, Err: fmt.Errorf("unexpected answer %q", head)}
	}
	switch {
	case l.inode == "":
		l.inode, l.offset = inode, size
		return nil, nil
	case inode == l.inode && size < l.offset: // truncated, as by zkServer.sh at a start
		l.offset = 0
		return nil, nil
	}
	var former []byte // the end of a file that was rotated
	mark := "\nrotated from " + l.inode + "\n"
	if at := bytes.Index(res.Stdout[len(head):], []byte(mark)); inode != l.inode && at >= 0 {
		former, text = text[:at], text[at+len(mark)-1:]
		l.inode, l.offset = inode, 0
	}
	text = text[:bytes.LastIndexByte(text, '\n')+1] // the rest comes next time
	l.offset += int64(len(text))
	return slices.Concat(former, text), nil
}

// journalScript runs journalctl with its arguments. A host without systemd has no journal.
const journalScript = hostfact.Journal + `journal "$@"`

// journal returns entries of a host's journal in the format short-unix. systemd 219 lacks that format, so there it converts
// short-iso, which has whole seconds.
func journal(ctx context.Context, host transport.Host, reads bool, args ...string) ([]byte, error) {
	run := func(format string) (transport.Result, error) {
		return host.Run(ctx, transport.Command{Argv: append(transport.Script("read the journal", journalScript, "-o", format), args...), Reads: reads, Patience: searchPatience})
	}
	res, err := run("short-unix")
	if exit, ok := errors.AsType[*transport.ExitError](err); !ok || !bytes.Contains(exit.Stderr, []byte("short-unix")) {
		return res.Stdout, err
	}
	res, err = run("short-iso")
	var text []byte
	for line := range bytes.Lines(res.Stdout) {
		first, rest, _ := bytes.Cut(line, []byte(" "))
		if t, err := time.Parse("2006-01-02T15:04:05-0700", string(first)); err == nil {
			line = fmt.Appendf(nil, "%d.000000 %s", t.Unix(), rest)
		}
		text = append(text, line...)
	}
	return text, err
}

// ReadEvents returns the last events in a server's record, oldest first. Apache's servers have no record.
func ReadEvents(ctx context.Context, host transport.Host, v inventory.Server, last int) ([]serverevents.Event, error) {
	text, err := changelog.Tail(ctx, host, v.Paths.DataDir, serverevents.OldName, serverevents.FileName, last)
	if err != nil {
		return nil, &problem.Problem{Op: "read the events in " + v.Paths.DataDir + " on", On: v.Name, Err: driver.LastWords(err), Do: readable(err)}
	}
	return serverevents.Parse(text), nil
}

// readable returns the remedy if a command may not read a file.
func readable(err error) string {
	if strings.Contains(driver.LastWords(err).Error(), "ermission denied") {
		return "run zkctl as root or as the server's account; for a host reached over SSH, set ssh.user or ssh.sudo in the inventory"
	}
	return ""
}
