package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Members is the output of config and reconfig as JSON.
type Members struct {
	Version string   `json:"version"` // of the list, in hexadecimal
	Members []string `json:"members"` // lines such as server.1=zk1:2888:3888:participant;0.0.0.0:2181
	Connect string   `json:"connect"` // the connect string for clients
	Stat    *Stat    `json:"stat"`    // of the znode with the list
}

func ensembleCommands() []command.Command {
	stat := command.Option{Name: "s", Usage: "print the znode's metadata, too"}
	return []command.Command{
		{
			Name: "config", Usage: "print the members of the ensemble", Run: config, JSON: []any{Members{}, Event{}},
			Options: []command.Option{stat, {Name: "c", Usage: "print only version and connect string"}, {Name: "w", Usage: "report the next change; zkctl znode waits for it"}},
			Example: "config -c",
		},
		{
			Name: "reconfig", Usage: "change the members of the ensemble", Run: reconfig, JSON: []any{Members{}},
			Options: []command.Option{
				stat,
				{Name: "v", Value: "VERSION", Usage: "only if the list has this version, in hexadecimal"},
				{Name: "add", Value: "SERVER,...", Usage: "add or change servers"},
				{Name: "remove", Value: "ID,...", Usage: "remove servers"},
				{Name: "members", Value: "SERVER,...", Usage: "replace the whole list"},
				{Name: "file", Value: "FILE", Usage: "replace the whole list by the one in a file"},
			},
			Help:    "A SERVER is server.4=zk4:2888:3888;2181. It needs reconfigEnabled=true and write permission on /zookeeper/config. zkctl reconfig does this for an inventory, with checks.",
			Example: "reconfig --remove 3",
		},
		{
			Name: "sync", Args: "[PATH]", Usage: "wait until this server has all earlier writes", MaxArgs: 1,
			Run: onPath(func(ctx context.Context, s *command.Session, _ command.Args, path string) error {
				if err := s.Client.Sync(ctx, path); err != nil {
					return explain(err, path)
				}
				_, err := fmt.Fprintln(s.Out, "Sync is OK")
				return err
			}),
			Example: "sync /",
		},
		{
			Name: "whoami", Usage: "print your identities, as ACLs see them",
			Run: func(ctx context.Context, s *command.Session, _ command.Args) error {
				ids, err := s.Client.WhoAmI(ctx)
				if errors.Is(err, client.ErrUnimplemented) {
					return fmt.Errorf("servers before 3.7 cannot tell: %w", err)
				}
				if err != nil {
					return err
				}
				if s.JSON {
					out := identities{Identities: []identity{}}
					for _, id := range ids {
						out.Identities = append(out.Identities, identity{Scheme: id.Scheme, ID: id.ID})
					}
					return jsontext.Print(s.Out, out)
				}
				fmt.Fprintln(s.Out, "Auth scheme: User")
				for _, id := range ids {
					fmt.Fprintf(s.Out, "%s: %s\n", shown(s, id.Scheme), shown(s, id.ID))
				}
				return nil
			},
			Example: "whoami",
			JSON:    []any{identities{}},
		},
	}
}

// identities is the output of whoami as JSON.
type identities struct {
	Identities []identity `json:"identities"`
}

type identity struct {
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
}

const membersPath = "/zookeeper/config"

func config(ctx context.Context, s *command.Session, a command.Args) error {
	var text string
	var stat client.Stat
	var err error
	if a.Has("w") {
		var data []byte
		var w *client.Watch
		if data, stat, w, err = s.Client.GetW(ctx, membersPath); err == nil {
			text = string(data)
			defer s.Watch(membersPath, w)
		}
	} else {
		text, stat, err = s.Client.Members(ctx)
	}
	if errors.Is(err, client.ErrNoNode) {
		return fmt.Errorf("the servers have no list of members: they are older than 3.5: %w", err)
	}
	if err != nil {
		return explain(err, membersPath)
	}
	return printMembers(s, a, text, stat)
}

func printMembers(s *command.Session, a command.Args, list string, stat client.Stat) error {
	m := Members{Members: []string{}}
	var addresses []string
	for line := range strings.Lines(list) {
		line = strings.TrimSpace(line)
		if version, ok := strings.CutPrefix(line, "version="); ok {
			m.Version = version
		} else if line != "" {
			m.Members = append(m.Members, line)
			addresses = append(addresses, clientAddress(line))
		}
	}
	m.Connect = strings.Join(addresses, ",")
	switch {
	case s.JSON:
		m.Stat = newStat(stat)
		return jsontext.Print(s.Out, m)
	case a.Has("c"):
		fmt.Fprintf(s.Out, "%s %s\n", m.Version, m.Connect)
	default:
		fmt.Fprintln(s.Out, text(s, list))
	}
	if a.Has("s") {
		return printStat(s.Out, stat)
	}
	return nil
}

// clientAddress returns the address for clients in a line such as server.1=zk1:2888:3888:participant;2181.
func clientAddress(line string) string {
	_, value, _ := strings.Cut(line, "=")
	server, address, _ := strings.Cut(value, ";")
	if host, port, err := net.SplitHostPort(address); err == nil {
		return net.JoinHostPort(host, port)
	}
	host, _, _ := strings.Cut(server, ":")
	if end := strings.IndexByte(server, ']'); strings.HasPrefix(server, "[") && end > 0 {
		host = server[1:end]
	}
	return net.JoinHostPort(host, address)
}

func reconfig(ctx context.Context, s *command.Session, a command.Args) error {
	change := client.Reconfig{Joining: a.Options["add"], Leaving: a.Options["remove"], Members: a.Options["members"], ConfigID: -1}
	if file, ok := a.Options["file"]; ok {
		if a.Has("members") {
			return command.Usagef("--members and --file exclude each other")
		}
		data, err := input.Data.Read(file, limit.Settings)
		if err != nil {
			return fmt.Errorf("read the members: %w", err)
		}
		var lines []string
		for line := range strings.Lines(string(textfile.Decode(data))) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "server.") {
				lines = append(lines, line)
			}
		}
		if len(lines) == 0 {
			return fmt.Errorf("%s has no lines that begin with server", file)
		}
		change.Members = strings.Join(lines, ",")
	}
	switch whole, part := change.Members != "", change.Joining != "" || change.Leaving != ""; {
	case whole && part:
		return command.Usagef("--add and --remove change the list, --members and --file replace it: choose one")
	case !whole && !part:
		return command.Usagef("reconfig needs a change: --add, --remove, --members or --file")
	}
	if text, ok := a.Options["v"]; ok {
		n, err := strconv.ParseInt(strings.TrimPrefix(text, "0x"), 16, 64)
		if err != nil {
			return command.Usagef("-v %s: not a version in hexadecimal, as config prints it", text)
		}
		change.ConfigID = n
	}
	members, stat, err := s.Client.Reconfig(ctx, change)
	switch {
	case errors.Is(err, client.ErrReconfigDisabled):
		return failure{"Reconfig is disabled: the servers need reconfigEnabled=true", err}
	case err != nil:
		return explain(err, membersPath)
	}
	if !s.JSON {
		if _, err := io.WriteString(s.Out, "Committed new configuration:\n"); err != nil {
			return err
		}
	}
	return printMembers(s, a, members, stat)
}
