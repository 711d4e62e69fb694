package testbed

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// Root returns a path under which this process sees the files of the host, with
// its mounts and its /proc. Reading them starts no process on the host. The path
// is valid until the host reboots. Absolute symbolic links below it lead to the
// machine's own files.
func (h *Host) Root() (string, error) {
	pid := h.process1()
	if pid == 0 {
		return "", fmt.Errorf("%s: %w", h.Name, ErrOff)
	}
	return fmt.Sprintf("/proc/%d/root", pid), nil
}

// Erase powers the host off and gives it the disk of a new host, with a new
// machine ID. It keeps its name, address and host key.
func (h *Host) Erase(ctx context.Context) error {
	id, err := randomUUID()
	if err != nil {
		return err
	}
	if err := h.Kill(ctx); err != nil {
		return err
	}
	return h.takeDisk(ctx, h.tb.path("golden.img"), strings.ReplaceAll(id, "-", ""))
}

// CloneTo powers another host off and gives it a copy of this host's disk, like
// a snapshot of a virtual machine. The clone has the machine ID of this host, and
// keeps its own name, address and host key. If this host is on, it is paused
// during the copy.
func (h *Host) CloneTo(ctx context.Context, clone *Host) (err error) {
	if clone == h {
		return fmt.Errorf("clone %s: it cannot be its own clone", h.Name)
	}
	if err := clone.Kill(ctx); err != nil {
		return err
	}
	if h.On() {
		if err := h.Pause(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, h.Resume(context.WithoutCancel(ctx))) }()
		if err := h.flush(); err != nil {
			return fmt.Errorf("clone %s: %w", h.Name, err)
		}
	}
	return clone.takeDisk(ctx, h.image(), h.machineID)
}

// Snapshot powers the host off and keeps a copy of its disk in the place of an
// earlier one. revert powers the host off and puts that copy back.
func (h *Host) Snapshot(ctx context.Context) (revert func(context.Context) error, err error) {
	if err := h.Kill(ctx); err != nil {
		return nil, err
	}
	image, id := h.image()+".snapshot", h.machineID
	return func(ctx context.Context) error {
		if err := h.Kill(ctx); err != nil {
			return err
		}
		return h.takeDisk(ctx, image, id)
	}, copyImage(ctx, h.image(), image)
}

// flush writes the changed files of a running host to its disk image.
func (h *Host) flush() error {
	dir := h.mounted.Load()
	if dir == nil {
		return ErrOff
	}
	return unix.Syncfs(int(dir.Fd()))
}

// takeDisk replaces the disk of a host that is off by a copy of an image.
func (h *Host) takeDisk(ctx context.Context, image, machineID string) error {
	h.machineID, h.personal = machineID, false
	return copyImage(ctx, image, h.image())
}

func copyImage(ctx context.Context, from, to string) error {
	return run(command(ctx, "cp", "--sparse=always", "--reflink=auto", "--remove-destination", from, to))
}
