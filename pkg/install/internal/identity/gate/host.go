package gate

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// ErrClosed means that an operation tried to change a host without passing the gate. That is a bug in zkctl.
var ErrClosed = errors.New("the inventory was not checked against the hosts")

// A Host is a [transport.Host] that only reads until it is opened with a [Pass].
type Host struct {
	recall atomic.Pointer[transport.Recall]
	open   atomic.Bool
}

// Guard returns a Host for a connection. The caller must not keep the connection.
func Guard(conn transport.Host) *Host {
	h := &Host{}
	h.recall.Store(transport.NewRecall(conn))
	return h
}

func (h *Host) conn() *transport.Recall { return h.recall.Load() }

// Replace goes on with a new connection to the same machine, and closes the former one.
func (h *Host) Replace(conn transport.Host) {
	_ = h.recall.Swap(transport.NewRecall(conn)).Close() // it has usually ended
}

// Open allows changes if the gate issued the pass, and forbids them otherwise.
func (h *Host) Open(p Pass) { h.open.Store(p.valid) }

// Share returns a Host on the same connection that is not open. Closing it does nothing.
func (h *Host) Share() *Host { return Guard(transport.Shared(h.conn())) }

// Connect opens a TCP connection from the host.
func (h *Host) Connect(ctx context.Context, address string) (net.Conn, error) {
	return transport.Connect(ctx, h.conn(), address)
}

// RunLock runs a command on the ensemble's lock files, or one that tries whether they can be written. A run takes them before
// it is admitted, so that the records cannot change after the gate has read them.
func (h *Host) RunLock(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	cmd.Brief = true
	return h.conn().Host.Run(ctx, cmd) // not through Recall, which would forget what it knows
}

// Fence calls [transport.Fence] for the connection.
func (h *Host) Fence(file, token string) { transport.Fence(h.conn(), file, token) }

// RemoveLockDir removes an empty directory that was created for a lock file.
func (h *Host) RemoveLockDir(ctx context.Context, dir string) error { return h.conn().Remove(ctx, dir) }

// change calls do if the host is open.
func (h *Host) change(do func() error) error {
	if !h.open.Load() {
		return &problem.Problem{Op: "change", On: h.Name(), Err: ErrClosed, Do: "this is a bug in zkctl; please report it"}
	}
	return do()
}

// Run implements [transport.Host].
func (h *Host) Run(ctx context.Context, cmd transport.Command) (res transport.Result, err error) {
	if cmd.Reads {
		return h.conn().Run(ctx, cmd)
	}
	err = h.change(func() error {
		res, err = h.conn().Run(ctx, cmd)
		return err
	})
	return res, err
}

// WriteFile implements [transport.Host].
func (h *Host) WriteFile(ctx context.Context, path string, data []byte, meta transport.FileMeta) error {
	return h.change(func() error { return h.conn().WriteFile(ctx, path, data, meta) })
}

// Upload implements [transport.Host].
func (h *Host) Upload(ctx context.Context, path string, src transport.Source, meta transport.FileMeta, progress func(int64)) error {
	return h.change(func() error { return h.conn().Upload(ctx, path, src, meta, progress) })
}

// SetMeta implements [transport.Host].
func (h *Host) SetMeta(ctx context.Context, path string, meta transport.FileMeta) error {
	return h.change(func() error { return h.conn().SetMeta(ctx, path, meta) })
}

// MkdirAll implements [transport.Host].
func (h *Host) MkdirAll(ctx context.Context, path string, meta transport.FileMeta) error {
	return h.change(func() error { return h.conn().MkdirAll(ctx, path, meta) })
}

// Remove implements [transport.Host].
func (h *Host) Remove(ctx context.Context, path string) error {
	return h.change(func() error { return h.conn().Remove(ctx, path) })
}

// RemoveAll implements [transport.Host].
func (h *Host) RemoveAll(ctx context.Context, path string) error {
	return h.change(func() error { return h.conn().RemoveAll(ctx, path) })
}

// Rename implements [transport.Host].
func (h *Host) Rename(ctx context.Context, oldPath, newPath string) error {
	return h.change(func() error { return h.conn().Rename(ctx, oldPath, newPath) })
}

// Symlink implements [transport.Host].
func (h *Host) Symlink(ctx context.Context, target, path string) error {
	return h.change(func() error { return h.conn().Symlink(ctx, target, path) })
}

// Root implements [transport.Host].
func (h *Host) Root(ctx context.Context) (root transport.Host, err error) {
	err = h.change(func() error {
		root, err = h.conn().Root(ctx)
		return err
	})
	return root, err
}
