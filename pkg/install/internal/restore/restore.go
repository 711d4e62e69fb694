// Package restore has the steps that replace the data of one server by a backup.
package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strconv"

	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Step is one change on the host of a server. It is idempotent.
type Step struct {
	What  string
	Apply func(context.Context) error
}

// A Backup is a file on this machine that zkctl server restore reads.
type Backup struct {
	File   string
	Size   int64  // of the file, in bytes
	SHA256 string // of the file; hex, lower case
}

// A Target is a server whose data are replaced. It has the paths that it uses on its host.
type Target struct {
	driver.Zkctl

	// Bring returns the path of this version of zkctl on the host. It copies the program to dir if the host lacks it.
	Bring func(ctx context.Context, dir string) (string, error)
}

// dir returns the directory to which the backup and the program are copied.
func (t Target) dir() string { return path.Join(t.Server.Paths.DataDir, ".zkctl-restore") }

// BackupFile returns the path of the backup's copy on the host.
func (t Target) BackupFile() string { return path.Join(t.dir(), "backup.tar.gz") }

// Clean removes the copies of the backup and the program.
func (t Target) Clean(ctx context.Context) error { return t.Host.Conn.RemoveAll(ctx, t.dir()) }

// Program returns the path of a zkctl on the host that can move data to a later epoch. Call it before the servers stop, because
// it may fail or take long. The next call is quick.
func (t Target) Program(ctx context.Context) (string, error) {
	h, v := t.Host, t.Server
	user, group := h.Owner(v)
	if err := h.Conn.MkdirAll(ctx, t.dir(), transport.FileMeta{Mode: 0o700, Owner: user, Group: group}); err != nil {
		return "", err
	}
	program, err := t.Bring(ctx, t.dir())
	if err != nil {
		return "", err
	}
	res, err := h.Conn.Run(ctx, transport.Command{Argv: h.As(v, []string{program, "server", "restore", "--help"}), Dir: "/", Reads: true})
	if err == nil && !bytes.Contains(res.Stdout, []byte("--epoch")) {
		err = errors.New("it is an older version, which cannot move the data to a later epoch")
	}
	if err != nil {
		return "", &problem.Problem{Op: "run " + program + " on", On: v.Name, Err: err, Do: "name this version of zkctl, built for that host, with --binary"}
	}
	return program, nil
}

// Copy returns the step that copies the backup to the host. The server may run meanwhile. progress gets the number of bytes sent.
func (t Target) Copy(b Backup, progress func(sent int64)) Step {
	return Step{What: "copy the backup to " + t.Server.Name, Apply: func(ctx context.Context) error {
		if _, err := t.Program(ctx); err != nil {
			return err
		}
		if sum, err := t.Host.Conn.SHA256(ctx, t.BackupFile()); err == nil && sum == b.SHA256 {
			return nil // an interrupted run has copied it
		}
		f, err := os.Open(b.File)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // it is only read
		user, group := t.Host.Owner(t.Server)
		return t.Host.Conn.Upload(ctx, t.BackupFile(), transport.Source{Reader: f, Size: b.Size}, transport.FileMeta{Mode: 0o600, Owner: user, Group: group}, progress)
	}}
}

// Replace returns the step that replaces the data of the stopped server by the copied backup. All servers must get the same
// number for their history, and the same epoch.
func (t Target) Replace(history uint64, epoch func(context.Context) (int64, error)) Step {
	v := t.Server
	what := fmt.Sprintf("restore the backup on %s; the present data move to %s", v.Name, path.Join(v.Paths.DataDir, "replaced-<time>"))
	return Step{What: what, Apply: func(ctx context.Context) error {
		program, err := t.Program(ctx)
		if err != nil {
			return err
		}
		next, err := epoch(ctx)
		if err != nil {
			return err
		}
		argv := []string{program, "server", "restore", "--config", v.ConfigFile(), "--history", strconv.FormatUint(history, 10),
			"--epoch", strconv.FormatInt(next, 10), "--expire-sessions", "--yes", t.BackupFile()}
		if _, err := t.Host.Conn.Run(ctx, transport.Command{Argv: t.Host.As(v, argv), Dir: "/"}); err != nil {
			return t.Failed("restore", err)
		}
		return t.Clean(ctx)
	}}
}
