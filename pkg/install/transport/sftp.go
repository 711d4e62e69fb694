package transport

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"

	"github.com/pkg/sftp"
)

// sftpFrom is the size in bytes from which files are sent over sftp. sftp sends many blocks at the same time, which is
// faster on connections with a high latency. But it needs a few more round trips than a script that reads its standard
// input.
const sftpFrom = 1 << 20

// upload writes f.temp over sftp, in a session of its own. If the host's sftp server refuses anything, shellStore uses
// its script instead: the server may be read-only or deny some requests, and it does not report a full disk.
func (c *connection) upload(ctx context.Context, f newFile) error {
	if f.size < sftpFrom || c.noSFTP.Load() {
		return errNoUpload
	}
	p, err := c.begin(ctx, request{"subsystem", "sftp"}, ordinary)
	if err == nil {
		defer p.hangup()
		silent, clock := newStopwatch(context.Background(), briefPatience)
		defer clock.close()
		context.AfterFunc(silent, p.hangup)
		err = sendBySFTP(ctx, p, f, clock)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case c.broken() != nil:
		return &fs.PathError{Op: "write", Path: f.path, Err: c.failure(err)}
	}
	c.noSFTP.Store(true)
	return fmt.Errorf("%w: %w", errNoUpload, err)
}

func sendBySFTP(ctx context.Context, p *process, f newFile, clock *stopwatch) error {
	client, err := sftp.NewClientPipe(p.stdout, p.stdin, sftp.UseConcurrentWrites(true))
	if err != nil {
		return err
	}
	defer func() { go func() { _ = client.Close() }() }() // it waits a round trip for the end of the session
	out, err := client.OpenFile(f.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { out.Close() })()
	if err = out.Chmod(0o600); err == nil {
		_, err = out.ReadFromWithConcurrency(clock.watch(f.open()), 64)
	}
	if err = cmp.Or(err, out.Close()); err != nil {
		_ = client.Remove(f.temp) // the script removes it as well before it writes
	}
	return err
}
