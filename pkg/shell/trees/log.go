package trees

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func logCommand() command.Command {
	return command.Command{
		Name: "log", Args: "PATH", Usage: "show who changed a znode or a tree, and when",
		Help: "Reads the committed changes from the snapshots and logs on the hosts, oldest first. It needs the same access " +
			"to the hosts as zkctl backup, and ACLs do not apply. The znode need not exist any more.\n\n" +
			"Many deletes or creates in a row by one session are one line. The output ends with commands " +
			"that undo the largest deletes, with one example each for a set and a setAcl. The client is known if it is still connected, or if an audit log names it.\n\n" +
			"If the files do not reach back to --since, it shows the changes that they have, warns, and exits with status 3.",
		Example: "log -R --since 2h /app",
		JSON:    []any{logEntry{}},
		Options: []command.Option{
			{Name: "R", Usage: "include all znodes below it"},
			{Name: "diff", Usage: "show how the data changed"},
			{Name: "all", Usage: "show one line for each change"},
			{Name: "since", Value: "POINT", Usage: "begin at 2h (ago), 14:05, a date or a zxid", Past: true},
			{Name: "until", Value: "POINT", Usage: "end there (default now)", Past: true},
		},
		MinArgs: 1, MaxArgs: 1,
		Patient: true, HostsOnly: true,
		Offline: func(command.Args) bool { return true },
		Run:     onZnode(runLog),
	}
}

// A logEntry is a change, for programs.
type logEntry struct {
	Time    time.Time       `json:"time"`
	Zxid    string          `json:"zxid"`
	Op      string          `json:"op"` // create, delete, setData or setACL
	Path    string          `json:"path"`
	Session string          `json:"session,omitempty"` // absent for a change by the servers
	Client  *command.Origin `json:"client,omitempty"`
	Cause   string          `json:"cause,omitempty"` // of a delete that no client asked for: session-ended or expired
	Multi   bool            `json:"multi,omitempty"`
	Old     *logValue       `json:"old,omitempty"`
	New     *logValue       `json:"new,omitempty"`
}

// A logValue is a znode before or after a change.
type logValue struct {
	side
	Kind    string `json:"kind"`
	Version int32  `json:"version"`
	// With --diff, Text is the data if that is text, and Data otherwise, in base64.
	Text *string `json:"text,omitempty"`
	Data []byte  `json:"data,omitempty"`
}

func kindName(k tree.Kind) string {
	return [...]string{tree.Persistent: "persistent", tree.Ephemeral: "ephemeral", tree.Container: "container", tree.TTL: "ttl"}[k]
}

func logValueOf(z *past.Znode, withData bool) *logValue {
	if z == nil {
		return nil
	}
	v := &logValue{side: *sideOf(&entry{data: z.Data, acl: z.ACL}), Kind: kindName(z.Kind), Version: z.Stat.Version}
	switch {
	case !withData || z.Data == nil:
	case isText(z.Data):
		v.Text = new(string(z.Data))
	default:
		v.Data = z.Data
	}
	return v
}

// The causes of deletes that no client has asked for.
const (
	sessionEnded = "session-ended"
	expired      = "expired" // an empty container, or a znode with a TTL
)

func causeOf(c past.Change) string {
	switch c.Type {
	case proto.OpCloseSession:
		return sessionEnded
	case proto.OpDeleteContainer:
		return expired
	default:
		return ""
	}
}

func logEntryOf(c past.Change, who command.Origin, withData bool) logEntry {
	e := logEntry{
		Time: c.Time.UTC(), Zxid: c.Zxid.String(), Op: string(c.Op), Path: c.Path, Cause: causeOf(c), Multi: c.InMulti,
		Old: logValueOf(c.Old, withData), New: logValueOf(c.New, withData),
	}
	if c.Session != 0 {
		e.Session = sessionText(int64(c.Session))
		if who != (command.Origin{}) {
			e.Client = &who
		}
	}
	return e
}

// logRange returns the values of --since and --until.
func logRange(s *command.Session, a command.Args) (since, until past.Point, err error) {
	if since, err = s.Point(a, "since"); err == nil {
		until, err = s.Point(a, "until")
	}
	if err == nil && (!until.Time.IsZero() && since.Time.After(until.Time) || until.ByZxid && since.Zxid > until.Zxid) {
		err = command.Usagef("--since %s is after --until %s", a.Options["since"], a.Options["until"])
	}
	return since, until, err
}

func runLog(ctx context.Context, s *command.Session, a command.Args, root string) error {
	since, until, err := logRange(s, a)
	if err != nil {
		return err
	}
	hosts, err := s.Hosts()
	if err != nil {
		return err
	}
	origin, err := s.History.Clients(ctx)
	if err != nil {
		return err
	}
	out := newPrinter(s)
	defer out.Flush()
	table := &logTable{out: out, origin: origin, all: a.Has("all"), diff: a.Has("diff"), hidden: s.JSON}
	read, err := past.KeptChanges(ctx, hosts, s.Whole(root), a.Has("R"), since, until, func(c past.Change) error {
		c.Path = s.Own(c.Path)
		if err := table.add(c); err != nil || !s.JSON || c.Op == past.NotEmpty {
			return err
		}
		return out.list.add(logEntryOf(c, origin(c.Session), a.Has("diff")))
	})
	if ended := table.end(); err == nil { // what was read before a failure is right
		err = ended
	}
	if err := out.end(err); err != nil {
		return err
	}
	reportRange(s, a, root, read, cutAt(since, read), table.changes)
	advice := io.Writer(out)
	if s.JSON {
		advice = s.Err
	}
	table.advise(advice, a, s.History.Flags(), cutAt(since, read))
	if err := out.Flush(); err != nil || read.Short == nil {
		return err
	}
	lack := fmt.Sprintf("do not reach back to %v", since)
	if since.IsZero() {
		lack = "have a gap"
	}
	// The earliest state is that after its zxid, so the first change that can be shown is the next one.
	s.Warn([]string{fmt.Sprintf("the snapshots and logs on the hosts %s, so earlier changes are missing: "+
		"the earliest possible time is %s (--since %v); %s", lack, read.Short.EarliestTime(), read.Since.Zxid+1, read.Short.Advice())})
	return command.Incomplete
}

// A cutoff is the time before which changes are not shown. It is zero if all are.
type cutoff struct {
	time    time.Time
	byFiles bool // they begin there; otherwise --since does
}

func cutAt(since past.Point, read past.Range) cutoff {
	switch {
	case read.Since.Zxid == 0:
		return cutoff{}
	case since.IsZero() || read.Short != nil:
		return cutoff{read.Since.Time, true}
	case since.ByZxid:
		return cutoff{time: read.Since.Time}
	}
	return cutoff{time: since.Time}
}

// reportRange says which part of the history was read.
func reportRange(s *command.Session, a command.Args, root string, read past.Range, cut cutoff, changes int) {
	s.Warn(read.Until.Notes)
	what := "1 change"
	switch {
	case changes == 0 && !a.Has("R"):
		what = "no changes of " + plaintext.Of(root) + " itself (-R includes the znodes below it)"
	case changes == 0:
		what = "no changes at or below " + plaintext.Of(root)
	case changes > 1:
		what = fmt.Sprintf("%d changes", changes)
	}
	start := "after " + command.Describe(read.Since)
	if read.Since.Zxid == 0 {
		start = "from the beginning"
	}
	unknown := ""
	if cut.byFiles {
		unknown = "; there may have been earlier ones, which the files do not have"
	}
	fmt.Fprintf(s.Err, "%s %s up to %s, from %s%s\n", what, start, command.Describe(read.Until), plaintext.Of(read.Until.From), unknown)
}
