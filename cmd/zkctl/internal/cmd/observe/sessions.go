package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// SessionsReport is what sessions prints with -o json and -o yaml.
type SessionsReport struct {
	Sessions []sessionReport `json:"sessions"`
	// Missing are the servers that did not tell their clients. A session without an address may be
	// connected to one of them.
	Missing []missingReport `json:"missing"`
	Hidden  int64           `json:"hidden"` // ephemerals that the login may not read; they are in no session
}

// sessionReport is one session.
type sessionReport struct {
	Session    string       `json:"session"`
	Connected  *bool        `json:"connected"`         // null if not known
	Address    string       `json:"address,omitempty"` // ip:port of the client
	Server     string       `json:"server,omitempty"`
	Since      *time.Time   `json:"since,omitempty"` // when the client connected
	TimeoutMS  *int64       `json:"timeout_ms"`
	Ephemerals []string     `json:"ephemerals"`
	Locks      []lockReport `json:"locks"` // their znodes are also in ephemerals
}

// lockReport is a lock that a session holds or waits for.
type lockReport struct {
	Path   string `json:"path"`  // of the lock
	Znode  string `json:"znode"` // of the session, below the lock
	Holds  bool   `json:"holds"`
	Ahead  int    `json:"ahead"` // requests that must end before it gets the lock
	Shared bool   `json:"shared"`
}

type sessionsOptions struct {
	usageOptions
	path string
	id   string
	kill killOptions
}

// SessionsCommand returns zkctl sessions.
func SessionsCommand(env cmdutil.Environment) *cli.Command {
	o := &sessionsOptions{usageOptions: usageOptions{env: env}}
	sorts := []string{"ephemerals", "locks", "since", "address", "session"}
	return &cli.Command{
		Name: "sessions", Usage: "show who holds which locks and ephemeral znodes",
		Description: sortsHelp(sorts),
		Flags: append(append(o.flags(sorts), o.kill.flags()...),
			&cli.StringFlag{Name: "path", Usage: "`ZNODE` who owns the locks and ephemerals there", Destination: &o.path},
			&cli.StringFlag{Name: "session", Usage: "`ID` only this session (0x...), with all its znodes", Destination: &o.id}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdutil.Usagef("sessions takes no argument; --path %s shows who owns the znodes there", shellquote.Word(c.Args().First()))
			}
			return o.run(c.Context)
		},
	}
}

func (o *sessionsOptions) run(ctx context.Context) error {
	match, err := o.fromFilter()
	if err != nil {
		return err
	}
	id, err := parseSession(o.id)
	if err != nil {
		return err
	}
	if err := errors.Join(checkPath("--path", o.path), o.checkKill()); err != nil {
		return err
	}
	o.path = o.targets.Whole(o.path)
	servers, err := o.servers(ctx)
	if err != nil {
		return err
	}
	list, hidden, missing, dumps := clients.SessionsAndHidden(ctx, servers)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if len(dumps) > 0 { // no server told the ephemerals
		return o.explain(append(missing, dumps...))
	}
	defer o.noteHidden(hidden, "ephemeral", "ephemerals")
	list = slices.DeleteFunc(list, func(s clients.Session) bool {
		return o.id != "" && s.ID != id || o.from != "" && (s.Client == nil || !match(s.Client.Address)) || o.path != "" && !owns(s, o.path)
	})
	complete := len(missing) == 0 && (!slices.ContainsFunc(list, func(s clients.Session) bool { return s.Client == nil }) || wholeEnsemble(ctx, servers))
	if o.kill.whom != "" {
		if _, err := o.doomed(slices.Clone(list)); err != nil && len(missing) > 0 { // it may be on one of these
			return errors.Join(err, o.explain(missing))
		}
		return o.close(ctx, servers, list, complete)
	}
	slices.SortStableFunc(list, sessionOrder(o.sort))
	rows := shown(&o.usageOptions, list)
	report := SessionsReport{Sessions: []sessionReport{}, Missing: missingReports(missing), Hidden: hidden}
	for _, s := range rows {
		report.Sessions = append(report.Sessions, reportSession(s, complete))
	}
	return o.finish(ctx, missing, func(to ui.Screen) error {
		return o.output.Print(o.env.Stdout, report, func(w io.Writer) error {
			switch {
			case len(list) == 0 && !complete && (o.path == "" || o.from != ""): // every server knows all ephemerals
				return none(w, "sessions", missing)
			case len(list) == 0 && o.path != "" && hidden > 0:
				_, err := fmt.Fprintf(w, "unknown: no visible ephemeral znode or lock is at %s\n", ui.PlainText(o.path))
				return err
			case len(list) == 0 && o.path != "":
				_, err := fmt.Fprintf(w, "nobody has an ephemeral znode or a lock at %s\n", ui.PlainText(o.path))
				return err
			case len(list) == 0:
				_, err := fmt.Fprintln(w, "no sessions")
				return err
			case o.path != "" || o.id != "":
				return writeOwners(w, to, owners(rows, o.path), complete)
			}
			return o.writeTable(w, to, sessionTable(to, rows, complete), len(list))
		})
	})
}

// parseSession reads the id of a session, in hexadecimal with or without 0x.
func parseSession(id string) (fourletter.SessionID, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(id)), "0x"), 16, 64)
	if err != nil && id != "" {
		return 0, cmdutil.Usagef("--session %s: an id like 0x100000fe64a0001", id)
	}
	return fourletter.SessionID(n), nil
}

// checkPath checks a znode's path, which may be empty.
func checkPath(what, p string) error {
	if p != "" && (p[0] != '/' || p != "/" && path.Clean(p) != p) {
		return cmdutil.Usagef("%s %s: the path of a znode, like /locks/orders", what, p)
	}
	return nil
}

func owns(s clients.Session, znode string) bool {
	return slices.ContainsFunc(s.Ephemerals, func(p string) bool { return zpath.Inside(p, znode) })
}

func sessionOrder(by string) func(a, b clients.Session) int {
	address := func(s clients.Session) string {
		if s.Client == nil {
			return "~" // after all addresses
		}
		return s.Client.Address
	}
	since := func(s clients.Session) time.Time {
		if s.Client == nil {
			return time.Now()
		}
		return s.Client.Session.Established
	}
	return func(a, b clients.Session) int {
		switch by {
		case "locks":
			return most(len(a.Requests), len(b.Requests))
		case "since":
			return since(a).Compare(since(b))
		case "address":
			return strings.Compare(address(a), address(b))
		case "session":
			return 0 // the list is in this order
		}
		return most(len(a.Ephemerals), len(b.Ephemerals))
	}
}

func reportSession(s clients.Session, complete bool) sessionReport {
	r := sessionReport{Session: s.ID.String(), Ephemerals: append([]string{}, s.Ephemerals...), Locks: []lockReport{}}
	if s.Client != nil || complete {
		r.Connected = new(s.Client != nil)
	}
	if c := s.Client; c != nil {
		r.Address, r.Server, r.Since = c.Address, c.Server, new(c.Session.Established.UTC())
	}
	if s.Timeout > 0 {
		r.TimeoutMS = new(s.Timeout.Milliseconds())
	}
	for _, q := range s.Requests {
		r.Locks = append(r.Locks, lockReport{Path: q.Lock, Znode: q.Node, Holds: q.Holds(), Ahead: q.Ahead, Shared: q.Shared})
	}
	return r
}

func sessionTable(to ui.Screen, list []clients.Session, complete bool) *ui.Table {
	t := &ui.Table{Columns: []ui.Column{
		{Title: "SESSION"}, {Title: "CLIENT"}, {Title: "SERVER", Drop: 1}, {Title: "SINCE", Right: true, Drop: 2}, {Title: "TIMEOUT", Right: true, Drop: 3},
		{Title: "EPHEM", Right: true}, {Title: "LOCKS"},
	}}
	for _, s := range list {
		address, server, since, timeout := whereabouts(s, complete)
		t.Add(ui.ToneNone, s.ID.String(), address, server, since, timeout, strconv.Itoa(len(s.Ephemerals)), lockSummary(to, s))
	}
	return t
}

// whereabouts describes the client of a session.
func whereabouts(s clients.Session, complete bool) (address, server, since, timeout string) {
	if s.Timeout > 0 {
		timeout = humanize.Age(s.Timeout)
	}
	switch c := s.Client; {
	case c != nil:
		return ui.PlainText(c.Address), c.Server, ui.Age(c.Session.Established), timeout
	case complete:
		return "disconnected", "", "", timeout
	}
	return "", "", "", timeout
}

// lockSummary names the lock of a session, or counts its locks.
func lockSummary(to ui.Screen, s clients.Session) string {
	held := s.Held()
	waits := len(s.Requests) - held
	switch {
	case len(s.Requests) == 1 && held == 1:
		return "holds " + shortPath(to, 57, s.Requests[0].Lock)
	case len(s.Requests) == 1:
		return "awaits " + shortPath(to, 57, s.Requests[0].Lock)
	case held > 0 && waits > 0:
		return fmt.Sprintf("holds %d, awaits %d", held, waits)
	case held > 0:
		return fmt.Sprintf("holds %d", held)
	case waits > 0:
		return fmt.Sprintf("awaits %d", waits)
	}
	return ""
}
