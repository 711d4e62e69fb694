package trees

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func editCommand() command.Command {
	return command.Command{
		Name: "edit", Args: "PATH", Usage: "change the data of a znode with your editor",
		Help: "Starts the editor of $VISUAL or $EDITOR, or vi, and writes the data back if you changed it. If somebody else" +
			" changed the znode meanwhile, it is not written, and your text stays in a file. Only text can be edited. If " +
			"the data has no newline at the end, the one that editors add is left out.",
		Example: "edit /app/config",
		MinArgs: 1, MaxArgs: 1,
		Patient: true,
		Run:     onZnode(runEdit),
	}
}

func runEdit(ctx context.Context, s *command.Session, a command.Args, znode string) error {
	data, stat, err := s.Client.Get(ctx, znode)
	if err != nil {
		return err
	}
	if !isText(data) {
		return fmt.Errorf("the data of %s is not text, so an editor could damage it; get and set can read and write it with files", znode)
	}
	dir, err := os.MkdirTemp("", "zkctl-edit-")
	if err != nil {
		return err
	}
	keep := false
	defer func() {
		if !keep {
			_ = os.RemoveAll(dir)
		}
	}()
	// The name lets editors recognize the kind of text.
	name := "root"
	if znode != "/" {
		name = path.Base(fileName(path.Base(znode), false)) // a long name has several parts
	}
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, data, 0o600); err != nil {
		return err
	}
	failed := runEditor(s, file)
	edited, err := limit.ReadFile(file, limit.Data)
	if err != nil {
		return errors.Join(failed, err)
	}
	if !bytes.HasSuffix(data, []byte("\n")) {
		edited = bytes.TrimSuffix(edited, []byte("\n"))
	}
	if bytes.Equal(edited, data) {
		if failed == nil {
			fmt.Fprintf(s.Err, "%s was not changed\n", znode)
		}
		return failed
	}
	if failed == nil {
		failed = writeEdited(ctx, s, znode, edited, stat.Version)
	}
	if errors.Is(failed, client.ErrBadVersion) {
		failed = fmt.Errorf("%s was changed by somebody else while you edited it: %w", znode, failed)
	}
	if failed != nil {
		keep = true
		return fmt.Errorf("%w\nyour text is in %s", failed, file)
	}
	fmt.Fprintf(s.Err, "%s was changed\n", znode)
	return nil
}

// writeEdited writes the data if the znode still has the version. The session may have expired while the user was editing.
func writeEdited(ctx context.Context, s *command.Session, znode string, data []byte, version int32) error {
	ctx, cancel := soon(ctx)
	defer cancel()
	_, err := s.Client.Set(ctx, znode, data, version)
	if !errors.Is(err, client.ErrSessionExpired) || s.Open == nil {
		return err
	}
	c, err := s.Open(ctx, "")
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Set(ctx, znode, data, version)
	return err
}

// runEditor waits until the user has left the editor. It does not end the editor when the connection is lost; Ctrl-C reaches the
// editor itself.
func runEditor(s *command.Session, file string) error {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	// As git does: the variable may have options, which a shell splits.
	cmd := exec.Command("sh", "-c", editor+` "$@"`, editor, file)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = s.In, s.Out, tty.Direct(s.Err)
	if s.Terminal {
		// An editor needs the terminal itself, even if the session reads and writes it through something else.
		cmd.Stdin, cmd.Stdout, cmd.Stderr = orFile(s.In, os.Stdin), orFile(s.Out, os.Stdout), orFile(s.Err, os.Stderr)
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the editor %q: %w", editor, err)
	}
	return nil
}

// orFile returns v if it is a file, and otherwise f.
func orFile(v any, f *os.File) *os.File {
	if own, ok := v.(*os.File); ok {
		return own
	}
	return f
}
