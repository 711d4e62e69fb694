package testbed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A Host is one machine of a [Testbed]. Its methods are safe for concurrent
// use, but the result of concurrent calls that change a host's power is
// undefined.
type Host struct {
	Name string     // h1, h2, …; also the host name
	Addr netip.Addr // reachable from the controller and the other hosts

	tb        *Testbed
	index     int
	dir       string
	key       keyPair // host key of sshd
	machineID string
	personal  bool // its disk has been personalised; keepRunning owns it while the host is on

	mounted atomic.Pointer[os.File]      // a folder of the mounted disk, below the overlay; nil if the host is off
	thaw    atomic.Pointer[func() error] // nil unless that disk is frozen

	mu    sync.Mutex
	power *powerOn // nil before the first boot
}

// A powerOn is the time from a boot to the next power-off, including all
// reboots.
type powerOn struct {
	off  chan struct{} // closed when the host is off
	stop context.Context
	halt context.CancelFunc // prevents further reboots

	mu    sync.Mutex
	boots int
	err   error
}

// ErrOff is returned if a host is off but must be on.
var ErrOff = errors.New("the host is off")

func (h *Host) image() string       { return filepath.Join(h.dir, "disk.img") }
func (h *Host) consolePath() string { return filepath.Join(h.dir, "console.log") }
func (h *Host) cgroup() cgroup      { return cgroup(filepath.Join(h.tb.record.Cgroup, h.Name)) }

// Boot powers the host on with its existing disk, and waits until it has
// started everything and sshd listens. If the host is already on, Boot only
// waits.
func (h *Host) Boot(ctx context.Context) error {
	h.mu.Lock()
	p := h.power
	if p == nil || p.isOff() {
		p = &powerOn{off: make(chan struct{})}
		p.stop, p.halt = context.WithCancel(context.Background())
		h.power = p
		go h.keepRunning(p)
	}
	h.mu.Unlock()
	return h.waitReady(ctx, p)
}

// On reports whether the host has power, which is the case while it boots, runs
// or shuts down.
func (h *Host) On() bool {
	p := h.current()
	return p != nil && !p.isOff()
}

func (h *Host) current() *powerOn {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.power
}

func (p *powerOn) isOff() bool {
	select {
	case <-p.off:
		return true
	default:
		return false
	}
}

func (p *powerOn) booted(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.boots++
	p.err = err
}

func (p *powerOn) state() (boots int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.boots, p.err
}

// keepRunning boots the host, and boots it again after each reboot, until it is
// powered off.
func (h *Host) keepRunning(p *powerOn) {
	defer close(p.off)
	defer p.halt()
	for p.stop.Err() == nil {
		again, err := h.cycle(p)
		if err != nil {
			p.mu.Lock()
			p.err = err
			p.mu.Unlock()
			h.tb.log.Error("host ended", "host", h.Name, "err", err)
		}
		if !again || err != nil {
			return
		}
	}
}

// cycle runs one boot until process 1 ends. It removes everything that it
// created, except for the disk.
func (h *Host) cycle(p *powerOn) (again bool, err error) {
	ctx := context.Background() // cleaning up must not be interrupted
	console, err := os.OpenFile(h.consolePath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return false, err
	}
	defer console.Close()
	ns, err := newNetns()
	if err != nil {
		return false, err
	}
	group := h.cgroup()
	defer func() {
		err = errors.Join(err, group.kill(ctx), h.tb.net.unplugForGood(ctx, h.index), ns.close(),
			group.remove(ctx), waitLoopsGone(ctx, h.image()))
	}()
	if err := errors.Join(group.make(), h.tb.net.plug(ctx, h.index, ns)); err != nil {
		return false, err
	}
	p.booted(nil)
	h.tb.log.Debug("host boots", "host", h.Name)
	return h.runInit(p.stop, ns, group, console)
}

// waitReady waits until process 1 has started everything, sshd listens and the
// link is up, unless it is unplugged. No process enters the host for these checks.
func (h *Host) waitReady(ctx context.Context, p *powerOn) error {
	ctx, cancel := context.WithTimeoutCause(ctx, h.tb.opts.BootTimeout,
		fmt.Errorf("not ready after %v", h.tb.opts.BootTimeout))
	defer cancel()
	err := poll(ctx, func() (bool, error) {
		if p.isOff() {
			_, err := p.state()
			return false, errors.Join(ErrOff, err)
		}
		pid := h.process1()
		if pid == 0 {
			return false, nil
		}
		if _, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/booted", pid)); err != nil {
			return false, nil // not yet
		}
		return hasSSH(pid) && h.tb.net.connected(ctx, h.index), nil
	})
	if err != nil {
		return fmt.Errorf("boot %s: %w; its console says: %s", h.Name, err, lastLines(h.Logs(), 8))
	}
	return nil
}

// sshdListens matches the socket of sshd in the tables of /proc/net.
var sshdListens = regexp.MustCompile(`:0016 0+:0000 0A `)

// hasSSH reports whether sshd listens in the network of a process. It does not connect, because sshd penalises an address
// whose connections end without a login.
func hasSSH(pid int) bool {
	return slices.ContainsFunc([]string{"tcp", "tcp6"}, func(table string) bool {
		sockets, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // the host may just have ended
		return sshdListens.Match(sockets)
	})
}

// Kill cuts the host's power: its link goes down, then all its processes end at
// once. Data that was written without fsync survives, because the host uses the
// machine's kernel. If the host is already off, Kill does nothing.
func (h *Host) Kill(ctx context.Context) error {
	h.tb.CountFault()
	p := h.current()
	if p == nil {
		return nil
	}
	p.halt()
	if err := errors.Join(h.tb.net.powerOff(ctx, h.index), h.ThawDisk()); err != nil {
		return fmt.Errorf("kill %s: %w", h.Name, err)
	}
	err := poll(ctx, func() (bool, error) { // a host that has just started to boot may not have its first process yet
		if p.isOff() {
			return true, nil
		}
		err := h.cgroup().set("cgroup.kill", "1")
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ENODEV) {
			err = nil
		}
		return false, err
	})
	if err != nil {
		return fmt.Errorf("kill %s: %w", h.Name, err)
	}
	return nil
}

// Reboot reboots the host cleanly and waits until it is ready again.
func (h *Host) Reboot(ctx context.Context) error {
	h.tb.CountFault()
	p := h.current()
	if p == nil || p.isOff() {
		return fmt.Errorf("reboot %s: %w", h.Name, ErrOff)
	}
	before, _ := p.state()
	argv := []string{"reboot"}
	if h.tb.opts.Flavour == Systemd {
		argv = []string{"systemctl", "--no-block", "reboot"}
	}
	_, asked := h.Exec(ctx, argv...) // the reboot may end this command
	ctx, cancel := context.WithTimeout(ctx, h.tb.opts.BootTimeout)
	defer cancel()
	err := poll(ctx, func() (bool, error) {
		now, _ := p.state()
		if p.isOff() {
			return false, ErrOff
		}
		return now > before, nil
	})
	if err != nil {
		return fmt.Errorf("reboot %s: %w", h.Name, errors.Join(err, asked))
	}
	return h.waitReady(ctx, p)
}

// Pause freezes all processes of the host. Its kernel still acknowledges
// packets, so call [Host.Unplug] too for a host that seems dead.
func (h *Host) Pause(ctx context.Context) error {
	h.tb.CountFault()
	return h.freeze(ctx, true)
}

// Resume continues a paused host.
func (h *Host) Resume(ctx context.Context) error { return h.freeze(ctx, false) }

func (h *Host) freeze(ctx context.Context, frozen bool) error {
	if !h.On() {
		return fmt.Errorf("pause or resume %s: %w", h.Name, ErrOff)
	}
	if err := h.cgroup().freeze(ctx, frozen); err != nil {
		return fmt.Errorf("pause or resume %s: %w", h.Name, err)
	}
	return nil
}

// Unplug unplugs the host's network cable. It stays unplugged across reboots,
// until [Host.Plug] or [Testbed.Heal].
func (h *Host) Unplug(ctx context.Context) error {
	h.tb.CountFault()
	return h.tb.net.cable(ctx, h.index, false)
}

// Plug plugs the network cable in again.
func (h *Host) Plug(ctx context.Context) error { return h.tb.net.cable(ctx, h.index, true) }

// Exec runs a command on the host as root, without using the network, and
// returns its standard output. It does not wait for daemons that the command
// starts. If the command fails, the error wraps an [exec.ExitError] and
// contains the command's standard error.
func (h *Host) Exec(ctx context.Context, argv ...string) (string, error) {
	return h.ExecInput(ctx, nil, argv...)
}

// process1 returns the ID that the host's process 1 has on this machine, or 0
// if the host is off.
func (h *Host) process1() int {
	levels := 1
	if h.tb.opts.Flavour == Systemd { // it runs in the PID namespace of systemd-nspawn
		levels = 2
	}
	return h.cgroup().leader(levels)
}

// ExecInput is like [Host.Exec], but passes in as standard input; nil is empty
// input.
func (h *Host) ExecInput(ctx context.Context, in io.Reader, argv ...string) (string, error) {
	fail := func(err error) error { return fmt.Errorf("%s: %s: %w", h.Name, strings.Join(argv, " "), err) }
	if len(argv) == 0 {
		return "", fail(errors.New("no command"))
	}
	pid := h.process1()
	if pid == 0 {
		return "", fail(ErrOff)
	}
	group := h.cgroup() + "/exec"
	if h.tb.opts.Flavour == Systemd { // systemd 257 refuses some requests from outside the cgroup that nspawn has given it
		group = h.cgroup() + "/payload/exec"
	}
	if err := group.make(); err != nil {
		return "", fail(err)
	}
	folder, err := os.Open(string(group))
	if err != nil {
		return "", fail(err)
	}
	defer folder.Close()
	var out, errOut bytes.Buffer
	err = onThread(func() error {
		if err := enterProcess(pid); err != nil {
			return err
		}
		program, err := lookPath(argv[0]) // on the host, as its root is the root of this thread
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, program, argv[1:]...)
		cmd.Dir, cmd.Env = "/", []string{"PATH=" + systemPath, "HOME=/root", "USER=root", "LOGNAME=root", "TERM=linux"}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out, &errOut
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(folder.Fd()), Setsid: true}
		cmd.WaitDelay = time.Second // a daemon that the command started may keep its output open
		err = cmd.Run()
		if errors.Is(err, exec.ErrWaitDelay) {
			return nil
		}
		return err
	})
	if err != nil {
		// A script may have redirected its errors. Their end must come first in a report, because long reports are cut.
		if text := cmp.Or(lastLines(errOut.String(), 5), lastLines(out.String(), 12)); text != "" {
			err = fmt.Errorf("%w: %s", err, text)
		}
		return out.String(), fail(err)
	}
	return out.String(), nil
}

// fillFile is the name of the file that FillDisk creates.
const fillFile = ".testbed-fill"

// FillDisk uses all free space of the file system that holds dir, a folder on
// the host.
func (h *Host) FillDisk(ctx context.Context, dir string) error {
	h.tb.CountFault()
	const script = `cd "$1" || exit 1
fallocate -l "$(df -B1 --output=avail . | tail -n 1)" "$2" 2>/dev/null
dd if=/dev/zero bs=4k >>"$2" 2>/dev/null
free=$(df -B1 --output=avail . | tail -n 1); [ "$free" -lt 65536 ] || { echo "$free bytes are still free" >&2; exit 1; }`
	_, err := h.Exec(ctx, "/bin/sh", "-c", script, "fill", dir, fillFile)
	return err
}

// FreeDisk frees the space that [Host.FillDisk] used.
func (h *Host) FreeDisk(ctx context.Context, dir string) error {
	_, err := h.Exec(ctx, "rm", "-f", filepath.Join(dir, fillFile))
	return err
}

// Logs returns the host's console output from all boots.
func (h *Host) Logs() string {
	b, err := os.ReadFile(h.consolePath())
	if err != nil {
		return "(no console: " + strconv.Quote(err.Error()) + ")"
	}
	return string(b)
}
