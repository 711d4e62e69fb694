package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// Listing is the output of ls as JSON.
type Listing struct {
	Path     string   `json:"path"`
	Children []string `json:"children"` // their names; with -R the paths of all znodes below Path
	Stat     *Stat    `json:"stat,omitempty"`

	At *command.Earlier `json:"at,omitempty"` // with --at and --backup
}

// descendants is the output of getAllChildrenNumber as JSON.
type descendants struct {
	Path  string `json:"path"`
	Count int64  `json:"count"`
}

// Znode is the output of get, stat and set as JSON.
type Znode struct {
	Path string `json:"path"`
	// Text is the data if it is UTF-8, and Data otherwise, in base64. Both are absent if the znode has no data, and from stat
	// and set.
	Text *string `json:"text,omitempty"`
	Data []byte  `json:"data,omitempty"`
	Stat *Stat   `json:"stat"`

	At *command.Earlier `json:"at,omitempty"` // with --at and --backup
}

func readCommands() []command.Command {
	watch := command.Option{Name: "w", Usage: "report the next change; zkctl znode waits for it"}
	stat := command.Option{Name: "s", Usage: "print the znode's metadata, too"}
	return []command.Command{
		command.WithPast(command.Command{
			Name: "ls", Aliases: []string{"list"}, Args: "PATH", Usage: "list the children of a znode", MinArgs: 1, MaxArgs: 2, Run: ls, JSON: []any{Listing{}, Event{}},
			Options: []command.Option{stat, watch, {Name: "R", Usage: "list all znodes below it, one path per line"}},
			Example: "ls -R /app",
		}, statDepth),
		{
			Name: "ls2", Args: "PATH", Usage: "list children with the metadata, like ls -s", MinArgs: 1, MaxArgs: 2, JSON: []any{Listing{}, Event{}},
			Run: func(ctx context.Context, s *command.Session, a command.Args) error {
				a.Options["s"] = ""
				return ls(ctx, s, a)
			},
			Example: "ls2 /app",
		},
		command.WithPast(command.Command{
			Name: "get", Args: "PATH", Usage: "print the data of a znode", MinArgs: 1, MaxArgs: 2, Run: get, JSON: []any{Znode{}, Event{}},
			Options: append([]command.Option{stat, watch}, valueOptions()...),
			Help: "On a terminal, characters that are not printable are shown by their number, and gzip is unpacked. " +
				"In a file or pipe, binary data is written unchanged, and text is followed by a newline, as in zkCli.sh.",
			Example: "get --indent /app/config",
		}, getDepth),
		command.WithPast(command.Command{
			Name: "stat", Args: "PATH", Usage: "print the metadata of a znode", MinArgs: 1, MaxArgs: 2, Run: stats, JSON: []any{Znode{}, Event{}},
			Options: []command.Option{watch},
			Example: "stat /app/config",
		}, statDepth),
		{
			Name: "getAllChildrenNumber", Args: "PATH", Usage: "count the znodes below a znode", MinArgs: 1, MaxArgs: 1,
			Run: onPath(func(ctx context.Context, s *command.Session, _ command.Args, path string) error {
				n, err := s.Client.AllChildrenNumber(ctx, path)
				if err != nil {
					return explain(err, path)
				}
				if s.JSON {
					return jsontext.Print(s.Out, descendants{Path: path, Count: int64(n)})
				}
				_, err = fmt.Fprintln(s.Out, n)
				return err
			}),
			Example: "getAllChildrenNumber /app",
			JSON:    []any{descendants{}},
		},
	}
}

// watched returns the path of a command, and whether it should set a watch: with -w, or with "watch" after the path as in
// version 3.4.
func watched(a command.Args) (path string, watch bool, err error) {
	if path, err = existing(a.At(0)); err != nil {
		return "", false, err
	}
	switch old := a.At(1); {
	case len(a.Rest) < 2, strings.EqualFold(old, "watch"), strings.EqualFold(old, "true"), old == "1":
		return path, a.Has("w") || len(a.Rest) > 1, nil
	default:
		return "", false, command.Usagef("%q after the path: only the word watch can follow it", old)
	}
}

// statDepth is the [command.Depth] of a command that shows the stat or the children of a znode.
func statDepth(s *command.Session, a command.Args) (int, error) {
	switch _, watch, err := watched(a); {
	case err != nil:
		return 0, err
	case watch:
		return 0, command.Usagef("an earlier state does not change: leave out the watch, or --at and --backup")
	case a.Has("R"):
		return command.Subtree(s, a)
	}
	return 1, nil
}

// getDepth is the [command.Depth] of a command that shows the stat only with -s and as JSON.
func getDepth(s *command.Session, a command.Args) (int, error) {
	depth, err := statDepth(s, a)
	if !a.Has("s") && !s.JSON {
		depth = 0
	}
	return depth, err
}

func ls(ctx context.Context, s *command.Session, a command.Args) error {
	path, watch, err := watched(a)
	if err != nil {
		return err
	}
	if a.Has("R") {
		return lsTree(ctx, s, path, watch)
	}
	var names []string
	var stat client.Stat
	if watch {
		var w *client.Watch
		if names, stat, w, err = s.Client.ChildrenW(ctx, path); err == nil {
			defer s.Watch(path, w)
		}
	} else {
		names, stat, err = s.Client.Children(ctx, path)
	}
	if err != nil {
		return explain(err, path)
	}
	slices.Sort(names)
	if s.JSON {
		out := Listing{Path: path, Children: slices.Concat([]string{}, names), At: s.At}
		if a.Has("s") {
			out.Stat = newStat(stat)
		}
		return jsontext.Print(s.Out, out)
	}
	if _, err := fmt.Fprintln(s.Out, list(s, names)); err != nil || !a.Has("s") {
		return err
	}
	return printStat(s.Out, stat)
}

// lsTree prints the paths of a tree in the order of zkCli.sh.
func lsTree(ctx context.Context, s *command.Session, path string, watch bool) error {
	if watch {
		return command.Usagef("-R and -w exclude each other")
	}
	found := []string{} // only for JSON
	err := walk(ctx, s.Client, path, func(path string) error {
		if s.JSON {
			found = append(found, path)
			return nil
		}
		_, err := fmt.Fprintln(s.Out, shown(s, path))
		return err
	})
	if err != nil || !s.JSON {
		return err
	}
	return jsontext.Print(s.Out, Listing{Path: path, Children: found[1:], At: s.At})
}

func get(ctx context.Context, s *command.Session, a command.Args) error {
	path, watch, err := watched(a)
	if err != nil {
		return err
	}
	if s.JSON && formats(a) > 0 {
		return command.Usagef("-o json has a format of its own: leave out -b, -x, --indent and --raw")
	}
	var data []byte
	var stat client.Stat
	if watch {
		var w *client.Watch
		if data, stat, w, err = s.Client.GetW(ctx, path); err == nil {
			defer s.Watch(path, w)
		}
	} else {
		data, stat, err = s.Client.Get(ctx, path)
	}
	if err != nil {
		return explain(err, path)
	}
	if s.JSON {
		if data, err = unpack(s, a, data, false); err != nil {
			return err
		}
		out := Znode{Path: path, Stat: newStat(stat), At: s.At}
		if text := string(data); data != nil && utf8.Valid(data) {
			out.Text = &text
		} else {
			out.Data = data
		}
		return jsontext.Print(s.Out, out)
	}
	if err := printValue(s, a, data); err != nil || !a.Has("s") {
		return err
	}
	return printStat(s.Out, stat)
}

func stats(ctx context.Context, s *command.Session, a command.Args) error {
	path, watch, err := watched(a)
	if err != nil {
		return err
	}
	var stat client.Stat
	if watch {
		var w *client.Watch
		if stat, w, err = s.Client.StatW(ctx, path); w != nil && (err == nil || errors.Is(err, client.ErrNoNode)) {
			defer s.Watch(path, w)
		}
	} else {
		stat, err = s.Client.Stat(ctx, path)
	}
	if err != nil {
		return explain(err, path)
	}
	if s.JSON {
		return jsontext.Print(s.Out, Znode{Path: path, Stat: newStat(stat), At: s.At})
	}
	return printStat(s.Out, stat)
}
