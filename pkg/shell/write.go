package shell

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// Created is the output of create as JSON.
type Created struct {
	Path string `json:"path"` // with the number of a sequential znode
}

func writeCommands() []command.Command {
	input := []command.Option{
		{Name: "b", Usage: "the data is given in base64"},
		{Name: "from", Value: "FILE", Usage: "take the data from FILE, or from stdin with -"},
	}
	version := command.Option{Name: "v", Value: "VERSION", Usage: "only if the znode has this version"}
	all := command.Command{
		Name: "deleteall", Aliases: []string{"rmr"}, Args: "PATH", Usage: "delete a znode and all znodes below it", MinArgs: 1, MaxArgs: 1, Run: onPath(deleteAll),
		Options: []command.Option{
			{Name: "b", Value: "N", Usage: "znodes in one transaction (default 1000)"},
			{Name: "yes", Usage: "do not ask"},
		},
		Help: "It asks first if PATH is /, or if there are ephemeral znodes, whose sessions may rely on them. " +
			"/zookeeper stays, because it belongs to the servers. For a large tree, it reports its progress on standard error.",
		Example: "deleteall /app/old",
	}
	return []command.Command{
		{
			Name: "create", Args: "PATH [DATA [ACL]]", Usage: "create a znode", MinArgs: 1, MaxArgs: 3, Run: create, JSON: []any{Created{}},
			Options: append([]command.Option{
				{Name: "s", Usage: "sequential: the server appends a number"},
				{Name: "e", Usage: "ephemeral: it is deleted when the session ends"},
				{Name: "c", Usage: "container: it is deleted after its last child"},
				{Name: "t", Value: "TIME", Usage: "delete it if unchanged so long; ms without a unit"},
				{Name: "p", Usage: "create missing parents, too"},
			}, input...),
			Help: "An ACL is SCHEME:ID:PERMISSIONS, such as world:anyone:r. Several are joined by commas. " +
				"The time of -t is in milliseconds, or has a unit as in 1h.",
			Example: `create /app/config "a=1 b=2" world:anyone:r`,
		},
		{
			Name: "set", Args: "PATH DATA [VERSION]", Usage: "replace the data of a znode", MinArgs: 1, MaxArgs: 3, Run: onPath(set), JSON: []any{Znode{}},
			Options: append([]command.Option{{Name: "s", Usage: "print the znode's metadata after it"}, version}, input...),
			Help:    "Data with spaces needs quotes.",
			Example: `set /app/config "a=1 b=3"`,
		},
		{
			Name: "delete", Args: "PATH [VERSION]", Usage: "delete a znode without children", MinArgs: 1, MaxArgs: 2, Run: onPath(remove),
			Options: []command.Option{version},
			Example: "delete /app/config",
		},
		all,
	}
}

// dataOf returns the data for a znode: the argument after the path, or with --from the content of a file. rest are the
// arguments after it.
func dataOf(ctx context.Context, s *command.Session, a command.Args) (data []byte, rest []string, err error) {
	rest = a.Rest[1:]
	file, fromFile := a.Options["from"]
	switch {
	case fromFile && file != "-":
		data, err = input.Data.Read(file, limit.Data)
	case fromFile && s.In == nil:
		return nil, nil, command.Usagef("--from -: standard input has the commands; name a file")
	case fromFile:
		var in io.Reader
		if in, err = input.Data.From(s.In); err == nil {
			data, err = parallel.Await(ctx, func() ([]byte, error) { return limit.Read("standard input", in, limit.Data) })
		}
	case len(rest) > 0:
		data, rest = []byte(rest[0]), rest[1:]
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the data: %w", err)
	}
	if a.Has("b") && data != nil {
		text := strings.Join(strings.Fields(string(data)), "")
		if data, err = base64.StdEncoding.DecodeString(text); err != nil {
			return nil, nil, command.Usagef("the data is not in base64: %w", err)
		}
	}
	return data, rest, nil
}

// version returns the version of -v, or the one after the other arguments as in version 3.4.
func version(a command.Args, rest []string) (int32, error) {
	text, given := a.Options["v"]
	switch {
	case given && len(rest) > 0:
		return 0, command.Usagef("%q after the other arguments: data with spaces needs quotes", rest[0])
	case !given && len(rest) == 0:
		return client.AnyVersion, nil
	case !given:
		text = rest[0]
	}
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err == nil && n >= -1:
		return int32(n), nil
	case given:
		return 0, command.Usagef("-v %s: not a version, a number such as 3", text)
	}
	return 0, command.Usagef("%q after the data: only a version can follow it; data with spaces needs quotes", text)
}

func set(ctx context.Context, s *command.Session, a command.Args, path string) error {
	data, rest, err := dataOf(ctx, s, a)
	if err != nil {
		return err
	}
	if len(a.Rest) == 1 && !a.Has("from") {
		return command.Usagef(`set needs the data after the path; "" is empty data`)
	}
	v, err := version(a, rest)
	if err != nil {
		return err
	}
	stat, err := s.Client.Set(ctx, path, data, v)
	if err != nil {
		return explain(err, path)
	}
	return printWritten(s, a, path, stat)
}

// printWritten prints the metadata after a write, if that was asked for.
func printWritten(s *command.Session, a command.Args, path string, stat client.Stat) error {
	switch {
	case s.JSON:
		return jsontext.Print(s.Out, Znode{Path: path, Stat: newStat(stat)})
	case a.Has("s"):
		return printStat(s.Out, stat)
	}
	return nil
}

func create(ctx context.Context, s *command.Session, a command.Args) error {
	path := a.At(0)
	options, err := createOptions(a)
	if err != nil {
		return err
	}
	if last := path; a.Has("s") && strings.HasSuffix(last, "/") {
		err = checkPath(last + "0") // the server appends the whole name
	} else {
		err = checkPath(last)
	}
	if err != nil {
		return err
	}
	if err := limit.CheckPath(path); err != nil {
		return command.Usagef("%w", err)
	}
	data, rest, err := dataOf(ctx, s, a)
	if err != nil {
		return err
	}
	if len(rest) > 1 {
		return command.Usagef("%q after the ACL: data with spaces needs quotes", rest[1])
	}
	if len(rest) > 0 {
		acl, err := typedACL(s, rest[0])
		if err != nil {
			return err
		}
		options = append(options, client.WithACL(acl...))
	}
	if a.Has("p") {
		if err := createParents(ctx, s.Client, path); err != nil {
			return err
		}
	}
	made, err := s.Client.Create(ctx, path, data, options...)
	if errors.Is(err, client.ErrNoNode) {
		return failure{explain(err, path).Error() + " (its parent is missing: create that first, or add -p)", err}
	}
	if err != nil {
		return explain(err, path)
	}
	if s.JSON {
		return jsontext.Print(s.Out, Created{made})
	}
	_, err = fmt.Fprintln(s.Out, "Created "+shown(s, made))
	return err
}

func createOptions(a command.Args) ([]client.CreateOption, error) {
	mode := client.Persistent
	if a.Has("s") {
		mode |= client.Sequential
	}
	if a.Has("e") {
		mode |= client.Ephemeral
	}
	if a.Has("c") {
		if mode != client.Persistent || a.Has("t") {
			return nil, command.Usagef("-c cannot be combined with -s, -e or -t")
		}
		mode = client.Container
	}
	options := []client.CreateOption{mode}
	if text, ok := a.Options["t"]; ok {
		ttl, err := humanize.ParseDuration(text)
		if ms, notNumber := strconv.ParseInt(text, 10, 40); notNumber == nil {
			ttl, err = time.Duration(ms)*time.Millisecond, nil
		}
		switch {
		case a.Has("e"):
			return nil, command.Usagef("-t cannot be combined with -e: an ephemeral znode ends with its session")
		case err != nil || ttl < time.Millisecond:
			return nil, command.Usagef("-t %s: not a time of at least 1 ms, such as 60000 or 1h", text)
		}
		options = append(options, client.TTL(ttl))
	}
	return options, nil
}

func createParents(ctx context.Context, c *client.Client, path string, options ...client.CreateOption) error {
	for i := 1; i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if _, err := c.Create(ctx, path[:i], nil, options...); err != nil && !errors.Is(err, client.ErrNodeExists) {
			if _, there := c.Stat(ctx, path[:i]); there == nil {
				continue // for example without permission above it
			}
			return explain(err, path[:i])
		}
	}
	return nil
}

func remove(ctx context.Context, s *command.Session, a command.Args, path string) error {
	v, err := version(a, a.Rest[1:])
	if err != nil {
		return err
	}
	return explain(s.Client.Delete(ctx, path, v), path)
}
