package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/internal/userfile"
	"github.com/zkctl/zkctl/pkg/configfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// newFile is a rendered file whose text has changed.
type newFile struct {
	*renderedFile
	mode  fs.FileMode
	isOwn bool // this run creates it, or has created it
	*userfile.Draft
}

// newMode returns the mode for a file that this run creates, or has created.
func (o *configRenderOptions) newMode(ctx context.Context, source *configfile.Source, f renderedFile) (fs.FileMode, error) {
	if o.mode != 0 {
		return o.mode, nil
	}
	ctx, cancel := context.WithTimeout(ctx, o.client.Targets.Timeout)
	defer cancel()
	if public, err := source.Public(ctx, f.template); err != nil || !public {
		return userfile.Masked(0o600), err
	}
	return userfile.Masked(0o644), nil
}

// update writes the files whose text has changed, if the check succeeds for all of them.
func (o *configRenderOptions) update(ctx context.Context, source *configfile.Source, texts [][]byte) error {
	var changed []newFile
	for i, f := range o.files {
		if f.name == "-" {
			if _, err := o.env.Stdout.Write(texts[i]); err != nil {
				return err
			}
			continue
		}
		same, mode, err := hasText(f.name, texts[i])
		isOwn := errors.Is(err, fs.ErrNotExist) || err == nil && f.chosen == mode
		if isOwn && !same { // a later text may show a protected znode
			if mode, err = o.newMode(ctx, source, f); err != nil {
				return target.ClientStatus(ctx, &problem.Problem{Op: "choose the mode of " + f.name, Err: err, Do: "try again, or name it with --mode"})
			}
		}
		if err != nil {
			return &problem.Problem{Op: "compare " + f.name, Err: err}
		}
		if same {
			continue
		}
		draft, err := userfile.New(f.name)
		if err == nil {
			defer draft.Discard()
			_, err = draft.Write(texts[i])
		}
		if err != nil {
			return &problem.Problem{Op: "write " + f.name, Err: err}
		}
		changed = append(changed, newFile{&o.files[i], mode, isOwn, draft})
	}
	for _, f := range changed {
		if o.check == "" {
			break
		}
		if err := o.command(ctx, []string{"sh", "-c", o.check}, []string{"NEW=" + f.Name(), "FILE=" + f.Target()}); err != nil {
			return &problem.Problem{Op: "check the new " + f.Target(), Err: err, Do: "the old file stays; correct the template or the znodes"}
		}
	}
	for _, f := range changed {
		if len(o.reload) > 0 {
			o.pending = true
			o.markDue(f.name)
		}
		if err := f.Commit(f.mode); err != nil {
			return &problem.Problem{Op: "write " + f.name, Err: err}
		}
		if f.isOwn {
			f.chosen = f.mode
		}
		fmt.Fprintf(o.env.Stderr, "wrote %s\n", ui.PlainText(f.name))
	}
	return nil
}

// checkTargets refuses a file that is also a template, or that two templates would write.
func checkTargets(files []renderedFile) error {
	whole := func(name string) string { // an error appears again when the file is written
		if abs, err := filepath.Abs(name); err == nil {
			name = abs
		}
		if target, err := userfile.Resolve(name); err == nil {
			return target
		}
		return name
	}
	for i, f := range files {
		if info, err := os.Stat(f.name); f.name == "-" || err == nil && !info.Mode().IsRegular() {
			continue
		}
		for j, other := range files {
			switch target := whole(f.name); {
			case target == whole(other.from):
				return cmdutil.Usagef("%s would overwrite the template %s; name another file", f.name, other.from)
			case j < i && other.name != "-" && target == whole(other.name):
				return cmdutil.Usagef("the templates %s and %s are both for the file %s", other.from, f.from, f.name)
			}
		}
	}
	return nil
}

// hasText reports whether a file has this text, and returns its mode.
func hasText(name string, text []byte) (bool, fs.FileMode, error) {
	info, err := os.Stat(name)
	switch {
	case err != nil:
		return false, 0, err
	case info.IsDir():
		return false, 0, syscall.EISDIR
	case !info.Mode().IsRegular() || info.Size() != int64(len(text)):
		return false, info.Mode().Perm(), nil
	}
	old, err := os.ReadFile(name)
	return bytes.Equal(old, text), info.Mode().Perm(), err
}

// dueMarks returns the names of the empty file that exists from before a file changes until the reload command has succeeded.
// The second name is for a file whose directory is not writable.
func dueMarks(name string) []string {
	whole, err := filepath.Abs(name)
	if err != nil {
		whole = name
	}
	return []string{
		filepath.Join(filepath.Dir(name), fmt.Sprintf(".%.50s.zkctl-reload", filepath.Base(name))),
		filepath.Join(os.TempDir(), fmt.Sprintf("zkctl-reload-%d-%.12x", os.Getuid(), sha256.Sum256([]byte(whole)))),
	}
}

func (o *configRenderOptions) markDue(name string) {
	var err error
	for _, mark := range dueMarks(name) {
		var f *os.File
		if f, err = os.OpenFile(mark, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
			err = f.Close()
		}
		if err == nil || errors.Is(err, fs.ErrExist) {
			return
		}
	}
	fmt.Fprintf(o.env.Stderr, "zkctl: warning: a later run will not repeat the command if it fails now: %v\n", err)
}

// reloadIfDue runs the reload command if it has not succeeded since a file changed, in this run or in an earlier one.
func (o *configRenderOptions) reloadIfDue(ctx context.Context) error {
	marks := lists.Flat(o.files, func(f renderedFile) []string { return dueMarks(f.name) })
	marks = slices.DeleteFunc(marks, func(mark string) bool {
		_, err := os.Lstat(mark)
		return err != nil
	})
	if len(o.reload) == 0 || !o.pending && len(marks) == 0 {
		return nil
	}
	if !o.pending {
		fmt.Fprintln(o.env.Stderr, "the command has not succeeded since the last change; running it again")
	}
	if err := o.command(ctx, o.reload, nil); err != nil {
		o.pending = true
		return fmt.Errorf("the files were written, but the command failed: %w", err)
	}
	o.pending = false
	for _, mark := range marks {
		if err := os.Remove(mark); err != nil && !errors.Is(err, fs.ErrNotExist) {
			fmt.Fprintf(o.env.Stderr, "zkctl: warning: the next run will repeat the command: %v\n", err)
		}
	}
	return nil
}

// slowCommand is the time after which a check or a reload command is first reported.
const slowCommand = 10 * time.Second

// command runs a command, whose output is that of zkctl. It reports one that takes long, but does not end it.
func (o *configRenderOptions) command(ctx context.Context, argv, environment []string) error {
	start := func(argv ...string) (*exec.Cmd, error) {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Env = append(os.Environ(), environment...)
		cmd.Stdout, cmd.Stderr = tty.Direct(o.env.Stderr), tty.Direct(o.env.Stderr)
		return cmd, cmd.Start()
	}
	cmd, err := start(argv...)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!
		cmd, err = start(append([]string{"/bin/sh", cmd.Path}, argv[1:]...)...)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", cmdutil.ShellWords(argv), err)
	}
	began, ended := time.Now(), make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for wait := slowCommand; ; wait = min(2*wait, 10*time.Minute) {
		select {
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("%s: %w", cmdutil.ShellWords(argv), err)
			}
			return nil
		case <-time.After(wait):
			fmt.Fprintf(o.env.Stderr, "zkctl: %s (process %d) is still running after %v; no file is updated until it ends\n",
				cmdutil.ShellWords(argv), cmd.Process.Pid, time.Since(began).Round(time.Second))
		}
	}
}
