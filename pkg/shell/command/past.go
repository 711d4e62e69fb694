package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/internal/treeconn"
)

// A History gives one command the snapshots and logs on the hosts. It connects to them when it is first used.
type History interface {
	Source() past.Source
	// Clients returns a function that says what is known about the client of a session.
	Clients(ctx context.Context) (func(session past.Zxid) Origin, error)
	// Flags returns the flags that select the same znodes in another command of zkctl znode.
	Flags() []string
	// Close ends the connections.
	Close() error
}

// An Origin is the client of a session. Fields are empty if they are not known.
type Origin struct {
	Address string `json:"address,omitempty"` // with the port, unless it is from the audit log
	Login   string `json:"login,omitempty"`
	Server  string `json:"server,omitempty"` // at which the session began
}

// Earlier says which earlier state a command has read, for programs.
type Earlier struct {
	Zxid string    `json:"zxid"`
	Time time.Time `json:"time,omitzero"` // of that transaction
	From string    `json:"from"`          // the server, or the backup
}

// PastOptions returns the options that select an earlier state.
func PastOptions() []Option {
	return []Option{
		{Name: "at", Value: "POINT", Usage: "state at 10m (ago), 14:05, a date or a zxid", Past: true},
		{Name: "backup", Value: "FILE", Usage: "state in this backup, which may be HOST:FILE", Past: true},
	}
}

// InPast reports whether one of [PastOptions] was given.
func (a Args) InPast() bool { return a.Has("at") || a.Has("backup") }

// Point returns the value of an option that is a time or a zxid. It is zero if the option was not given.
func (a Args) Point(option string) (past.Point, error) {
	if !a.Has(option) {
		return past.Point{}, nil
	}
	p, err := past.ParsePoint(a.Options[option], time.Now(), time.Local) //nolint:gosmopolitan // a person has typed it
	if err != nil {
		return p, Usagef("--%s: %w", option, err)
	}
	return p, nil
}

// Point is [Args.Point]. It tells the user that a number without a unit is a zxid, since a time may have been meant.
func (s *Session) Point(a Args, option string) (past.Point, error) {
	p, err := a.Point(option)
	text := strings.TrimSpace(a.Options[option])
	if err != nil || !p.ByZxid || p.Zxid == 0 || strings.ContainsAny(text, "xX") {
		return p, err
	}
	forms := "an age is written as 10m, and a time as 14:05"
	for _, t := range []time.Time{time.Unix(int64(p.Zxid), 0), time.UnixMilli(int64(p.Zxid))} {
		if age := time.Since(t); age >= 0 && age < 365*24*time.Hour {
			forms += "; for that Unix time write " + t.UTC().Format(time.RFC3339Nano)
		}
	}
	fmt.Fprintf(s.Err, "--%s %s is read as the zxid %v; %s\n", option, text, p.Zxid, forms)
	return p, nil
}

// root returns the chroot, or "".
func (s *Session) root() string {
	if s.Client != nil {
		return s.Client.Chroot()
	}
	return strings.TrimRight(s.Chroot, "/")
}

// Whole returns a path as the servers know it.
func (s *Session) Whole(path string) string { return zpath.Below(s.root(), path) }

// Own is the reverse of Whole.
func (s *Session) Own(whole string) string { return zpath.Within(s.root(), whole) }

// Hosts returns the history on the hosts.
func (s *Session) Hosts() (past.Source, error) {
	if s.History == nil {
		return nil, Usagef("the history on the hosts is not available here")
	}
	return s.History.Source(), nil
}

// TreeAt reads a subtree in the state that [PastOptions] select, and tells the user which one that is. The paths in the
// tree are those of [Session.Whole].
func (s *Session) TreeAt(ctx context.Context, a Args, path string) (*past.Tree, error) {
	return s.levelsAt(ctx, a, path, past.AllLevels)
}

func (s *Session) levelsAt(ctx context.Context, a Args, path string, depth int) (*past.Tree, error) {
	at, err := s.Point(a, "at")
	if err != nil {
		return nil, err
	}
	var src past.Source
	switch file, given := a.Options["backup"]; {
	case !given:
		src, err = s.Hosts()
	case file == "":
		err = Usagef("--backup: name a file of zkctl backup")
	default:
		if hosts, ok := s.History.(fetcher); ok {
			var remove func()
			if file, remove, err = hosts.FetchBackup(ctx, file); err == nil {
				defer remove()
			}
		}
		src = past.Backup(file)
	}
	if err != nil {
		return nil, err
	}
	t, err := past.LevelsAt(ctx, src, s.Whole(path), depth, at)
	if err != nil {
		return nil, err
	}
	t.From = cmp.Or(a.Options["backup"], t.From)
	s.Warn(t.Notes)
	asked := ""
	if !at.Time.IsZero() {
		asked = " at " + Clock(at.Time) + ","
	}
	fmt.Fprintf(s.Err, "state%s after %s, from %s\n", asked, Describe(t.State), plaintext.Of(t.From))
	return t, nil
}

// Warn prints the notes of a state.
func (s *Session) Warn(notes []string) {
	for _, note := range notes {
		fmt.Fprintln(s.Err, "warning: "+plaintext.Of(note))
	}
}

// Clock formats a time with the zone of this machine. --at accepts the text.
func Clock(t time.Time) string { return humanize.Zoned(t.Local(), time.DateTime+".999") }

// A fetcher is a [History] that can read backups on the hosts.
type fetcher interface {
	// FetchBackup returns a file on this machine for a name, which may be HOST:FILE.
	FetchBackup(ctx context.Context, name string) (file string, remove func(), err error)
}

// Describe names the last transaction of a state.
func Describe(s past.State) string {
	switch {
	case s.Zxid == 0:
		return "zxid 0x0 (no transaction yet)"
	case s.Time.IsZero():
		return "zxid " + s.Zxid.String()
	}
	return fmt.Sprintf("zxid %v (%s)", s.Zxid, Clock(s.Time))
}

// Earlier returns a session like s whose client reads a znode and depth levels below it, in the state that [PastOptions]
// select. The caller closes that client.
func (s *Session) Earlier(ctx context.Context, a Args, path string, depth int) (*Session, error) {
	t, err := s.levelsAt(ctx, a, path, depth)
	if err != nil {
		return nil, err
	}
	then := *s
	then.At = &Earlier{Zxid: t.Zxid.String(), Time: t.Time.UTC(), From: t.From}
	then.Client, err = treeconn.Open(ctx, treeconn.Tree{
		Zxid: int64(t.Zxid), Children: t.Children,
		Find: func(path string) (treeconn.Znode, bool) {
			z, ok := t.Get(path)
			return treeconn.Znode{Data: z.Data, ACL: z.ACL, Stat: z.Stat}, ok
		},
	}, s.root())
	return &then, err
}

// A Depth returns how many levels below its znode a command reads, or [past.AllLevels]. The stat of a znode needs the
// level below it.
type Depth func(s *Session, a Args) (int, error)

// Subtree is the [Depth] of a command that reads everything below its znode.
func Subtree(*Session, Args) (int, error) { return past.AllLevels, nil }

// WithPast adds [PastOptions] to a command that only reads, and whose first argument is a znode.
func WithPast(c Command, depth Depth) Command {
	run := c.Run
	c.Options, c.Offline = append(c.Options, PastOptions()...), Args.InPast
	c.Run = func(ctx context.Context, s *Session, a Args) error {
		if !a.InPast() {
			return run(ctx, s, a)
		}
		levels, err := depth(s, a)
		if err != nil {
			return err
		}
		path := a.At(0)
		if len(path) > 1 {
			path = strings.TrimSuffix(path, "/")
		}
		if err := client.CheckPath(path); err != nil {
			return Usagef("%s", strings.TrimPrefix(err.Error(), client.ErrBadArguments.Error()+": "))
		}
		then, err := s.Earlier(ctx, a, path, levels)
		if err != nil {
			return err
		}
		err = run(ctx, then, a)
		return errors.Join(err, then.Client.Close())
	}
	return c
}
