package shell

import (
	"context"
	"errors"
	"strings"

	acls "github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// failure is an error of a server in the words of zkCli.sh, for which scripts search.
type failure struct {
	text string
	err  error
}

func (f failure) Error() string { return f.text }
func (f failure) Unwrap() error { return f.err }

// explain returns the error of a request for a znode in the words of zkCli.sh.
func explain(err error, path string) error {
	path = plaintext.Of(path)
	if e, ok := errors.AsType[*client.InheritError](err); ok {
		return failure{"Insufficient permission: " + path + " (" + plaintext.Of(e.Error()) + "; " + acls.Remedy + ")", err}
	}
	for _, known := range []struct {
		err  error
		text string
	}{
		{client.ErrNoNode, "Node does not exist: " + path},
		{client.ErrNodeExists, "Node already exists: " + path},
		{client.ErrNotEmpty, "Node not empty: " + path},
		{client.ErrNoAuth, "Insufficient permission: " + path},
		{client.ErrBadVersion, "The node has another version: " + path},
		{client.ErrInvalidACL, "Acl is not valid: " + path},
		{client.ErrNoChildrenEphemeral, "Ephemerals cannot have children: " + path},
		{client.ErrQuotaExceeded, "Quota exceeded: " + path},
		{client.ErrSystem, "System error (zkctl status shows whether the leader is at its memory limit): " + path},
		{client.ErrNotReadOnly, "The server has no quorum and serves only reads; not changed: " + path},
		{client.ErrUnimplemented, "The server is too old for this, or does not allow it (as with compatibleWith, until zkctl migrate --finish): " + path},
	} {
		if errors.Is(err, known.err) {
			return failure{known.text, err}
		}
	}
	return err
}

// existing returns the path of a znode that a user has typed. A slash at its end is ignored.
func existing(typed string) (string, error) {
	path := typed
	if len(path) > 1 {
		path = strings.TrimSuffix(path, "/")
	}
	return path, checkPath(path)
}

func checkPath(path string) error {
	if err := client.CheckPath(path); err != nil {
		return command.Usagef("%s", strings.TrimPrefix(err.Error(), client.ErrBadArguments.Error()+": "))
	}
	return nil
}

// onPath makes the Run function of a command whose first argument is an existing znode, or the root if it is left out.
func onPath(run func(ctx context.Context, s *command.Session, a command.Args, path string) error) func(context.Context, *command.Session, command.Args) error {
	return func(ctx context.Context, s *command.Session, a command.Args) error {
		if len(a.Rest) == 0 {
			return run(ctx, s, a, "/")
		}
		path, err := existing(a.At(0))
		if err != nil {
			return err
		}
		return run(ctx, s, a, path)
	}
}
