package shell

import (
	"context"
	"fmt"
	"io"
	"strings"

	acls "github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// ACL is the output of getAcl as JSON.
type ACL struct {
	Path string   `json:"path"`
	ACL  []string `json:"acl"` // scheme:id:permissions, as setAcl takes them
	Stat *Stat    `json:"stat"`
}

func aclCommands() []command.Command {
	return []command.Command{
		command.WithPast(command.Command{
			Name: "getAcl", Args: "PATH", Usage: "print the ACL of a znode", MinArgs: 1, MaxArgs: 1, Run: onPath(getACL), JSON: []any{ACL{}},
			Options: []command.Option{{Name: "s", Usage: "print the znode's metadata, too"}},
			Example: "getAcl /app",
		}, getDepth),
		{
			Name: "setAcl", Args: "PATH ACL", Usage: "replace the ACL of a znode", MinArgs: 2, MaxArgs: 2, Run: onPath(setACL), JSON: []any{Znode{}},
			Options: []command.Option{
				{Name: "s", Usage: "print the znode's metadata after it"},
				{Name: "v", Value: "VERSION", Usage: "only if the ACL has this version"},
				{Name: "R", Usage: "also for all znodes below it"},
			},
			Help: "An ACL is SCHEME:ID:PERMISSIONS, several are joined by commas. The permissions are c (create children), " +
				"d (delete children), r (read), w (write) and a (set the ACL). auth::cdrwa stands for your own identities.",
			Example: "setAcl /app world:anyone:r,auth::cdrwa",
		},
	}
}

// parseACL reads the ACL of a command line.
func parseACL(text string) ([]client.ACL, error) {
	list, err := acls.ParseTyped(text)
	if err != nil {
		return nil, command.Usagef("%w", err)
	}
	return list, nil
}

// typedACL is parseACL with the warnings of a session.
func typedACL(s *command.Session, text string) ([]client.ACL, error) {
	list, err := parseACL(text)
	if s.CheckACL != nil {
		s.CheckACL(list)
	}
	return list, err
}

func getACL(ctx context.Context, s *command.Session, a command.Args, path string) error {
	acl, stat, err := s.Client.ACL(ctx, path)
	if err != nil {
		return explain(err, path)
	}
	if s.JSON {
		return jsontext.Print(s.Out, ACL{Path: path, ACL: acls.Texts(acl), Stat: newStat(stat)})
	}
	var b strings.Builder
	for _, e := range acl {
		fmt.Fprintf(&b, "'%s,'%s\n: %s\n", shown(s, e.ID.Scheme), shown(s, e.ID.ID), acls.Letters(e.Perms))
	}
	if _, err := io.WriteString(s.Out, b.String()); err != nil || !a.Has("s") {
		return err
	}
	return printStat(s.Out, stat)
}

func setACL(ctx context.Context, s *command.Session, a command.Args, path string) error {
	acl, err := typedACL(s, a.At(1))
	if err != nil {
		return err
	}
	v, err := version(a, nil)
	if err != nil {
		return err
	}
	if a.Has("R") {
		if a.Has("v") || a.Has("s") || s.JSON {
			return command.Usagef("-R cannot be combined with -v, -s and JSON, which are for one znode")
		}
		return setACLs(ctx, s, path, acl)
	}
	stat, err := s.Client.SetACL(ctx, path, acl, v)
	if err != nil {
		return explain(err, path)
	}
	return printWritten(s, a, path, stat)
}

// setACLs replaces the ACLs of a tree. It lists the tree first, since the new ACL may not allow that.
func setACLs(ctx context.Context, s *command.Session, path string, acl []client.ACL) error {
	var paths []string
	err := walk(ctx, s.Client, path, func(path string) error {
		paths = append(paths, path)
		return nil
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make([]chan error, len(paths))
	asked := 0
	for i := range paths {
		for ; asked < min(i+lookahead, len(paths)); asked++ {
			answer, path := make(chan error, 1), paths[asked]
			answers[asked] = answer
			go func() {
				_, err := s.Client.SetACL(ctx, path, acl, client.AnyVersion)
				answer <- explain(err, path)
			}()
		}
		if err := <-answers[i]; err != nil {
			return fmt.Errorf("%w; %d of %d znodes have the new ACL, and perhaps some more", err, i, len(paths))
		}
	}
	return nil
}
