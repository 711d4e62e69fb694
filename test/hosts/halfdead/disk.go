package halfdead

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
)

// keeper mounts a new file system in memory on $1, and passes each line of its input to fsfreeze. It thaws the file
// system when the input ends, so also if this process is killed.
const keeper = `set -e
PATH=$PATH:/usr/sbin:/sbin
mount -t tmpfs tmpfs "$1"
truncate -s 1G "$1/image"
mkfs.ext4 -q -E lazy_journal_init=1 "$1/image" >&2
mount -o loop,noatime,noinit_itable "$1/image" "$1"
trap '' PIPE TERM HUP
trap 'fsfreeze -u "$1" 2>/dev/null || :' EXIT
while echo && read -r flag; do fsfreeze "$flag" "$1"; done`

// A disk is a file system that can hang. It exists only in the mount namespace of its keeper.
type disk struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	errOut strings.Builder
	frozen bool
}

func newDisk(dir string) (*disk, error) {
	d := &disk{cmd: exec.Command("unshare", "--mount", "--propagation=slave", "sh", "-c", keeper, "keeper", dir)}
	d.cmd.Stderr, d.cmd.SysProcAttr = &d.errOut, &syscall.SysProcAttr{Setsid: true}
	out, err := d.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if d.in, err = d.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := d.cmd.Start(); err != nil {
		return nil, err
	}
	d.out = bufio.NewReader(out)
	return d, d.await()
}

// await waits until the keeper is ready for a line.
func (d *disk) await() error {
	if _, err := d.out.ReadByte(); err != nil {
		err = errors.Join(err, d.close())
		return fmt.Errorf("loop file system: %w: %s", err, &d.errOut)
	}
	return nil
}

func (d *disk) freeze(frozen bool) error {
	if d.frozen == frozen {
		return nil
	}
	d.frozen = frozen
	_, err := fmt.Fprintln(d.in, map[bool]string{true: "--freeze", false: "--unfreeze"}[frozen])
	return errors.Join(err, d.await())
}

// proc returns the keeper's directory in /proc.
func (d *disk) proc() string { return fmt.Sprint("/proc/", d.cmd.Process.Pid) }

// close thaws the file system. The kernel removes it with its last process.
func (d *disk) close() error { return errors.Join(d.in.Close(), d.cmd.Wait()) }
