package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// freezer freezes the file system of its file 3. It thaws that when its input ends, so also if this process is killed.
const freezer = `PATH=$PATH:/usr/sbin:/sbin
trap '' PIPE TERM HUP INT
fsfreeze --freeze /proc/self/fd/3 || exit
echo; read -r _; fsfreeze --unfreeze /proc/self/fd/3`

// FreezeDisk makes every write to the host's disk wait, until [Host.ThawDisk] or [Host.Kill]. No signal ends a process that waits.
func (h *Host) FreezeDisk() error {
	h.tb.CountFault()
	dir := h.mounted.Load()
	if dir == nil {
		return fmt.Errorf("freeze the disk of %s: %w", h.Name, ErrOff)
	}
	cmd := exec.Command("sh", "-c", freezer)
	cmd.ExtraFiles, cmd.Stderr, cmd.SysProcAttr = []*os.File{dir}, os.Stderr, &syscall.SysProcAttr{Setsid: true}
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	thaw := func() error { return errors.Join(in.Close(), cmd.Wait()) }
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("freeze the disk of %s: %w", h.Name, errors.Join(err, thaw()))
	}
	h.thaw.Store(&thaw)
	return nil
}

// ThawDisk ends the effect of [Host.FreezeDisk], if there is one.
func (h *Host) ThawDisk() error {
	if thaw := h.thaw.Swap(nil); thaw != nil {
		return (*thaw)()
	}
	return nil
}

// MakeReadOnly mounts directories read-only until the host boots again. Files that are open can still be written.
func (h *Host) MakeReadOnly(ctx context.Context, dirs ...string) error {
	h.tb.CountFault()
	const script = `for d; do [ ! -d "$d" ] || { mount --bind "$d" "$d" && mount -o remount,bind,ro "$d"; } || exit; done`
	_, err := h.Exec(ctx, append([]string{"/bin/sh", "-c", script, "remount"}, dirs...)...)
	return err
}
