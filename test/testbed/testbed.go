package testbed

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A Flavour is the kind of process 1 on a host.
type Flavour string

// These are the flavours of hosts.
const (
	Systemd Flavour = "systemd" // systemd, as on a Debian server
	Plain   Flavour = "plain"   // a script: rc2.d, rc.local and cron, without systemd
)

// Options configure [New]. The zero value is one plain host.
type Options struct {
	Hosts   int     // 1..MaxHosts; 0 is 1
	Flavour Flavour // of all hosts; empty is Plain
	System  System  // of all hosts; empty is that of From, or Machine. The harness chooses with [Options.SystemFor]

	// Dir is the folder in which the testbed creates its own folder; empty is
	// /var/tmp. It must not be below /run.
	Dir string
	// DiskSize is the size of a host's disk in bytes; 0 is 2 GiB. The machine's
	// disk space is used only as the host's disk fills.
	DiskSize int64
	// BootTimeout is how long a host may take to boot; 0 is 60 s.
	BootTimeout time.Duration
	// Prepare is a shell script that changes the disk with which all hosts start.
	// It runs once, with that disk as its root and without /proc and /dev.
	Prepare string
	// From has the disks with which the hosts start; nil gives them new ones. The
	// other options must be those of the testbed that was saved.
	From *Saved
	// NoSync makes fsync return at once on the hosts, which saves CPU time. No
	// fault can tell: data that a killed host wrote survives in any case.
	NoSync bool
	// Share gives all hosts the same directory /shared. It is a bind mount, since not every kernel has NFS.
	Share bool
	// Spare is how many of the last hosts stay off until [Host.Boot].
	Spare int
	// Log receives the testbed's log; nil disables it.
	Log *slog.Logger
}

func (o *Options) complete() error {
	if o.Hosts == 0 {
		o.Hosts = 1
	}
	if o.Hosts < 1 || o.Hosts > MaxHosts {
		return fmt.Errorf("%d hosts: want 1 to %d", o.Hosts, MaxHosts)
	}
	if o.From != nil && len(o.From.machineIDs) != o.Hosts {
		return fmt.Errorf("%d hosts: the saved testbed has %d", o.Hosts, len(o.From.machineIDs))
	}
	if o.From != nil {
		o.System = o.From.system
	}
	o.System = cmp.Or(o.System, Machine)
	if o.Flavour == "" {
		o.Flavour = Plain
	}
	if o.Flavour != Plain && o.Flavour != Systemd {
		return fmt.Errorf("flavour %q: want %s or %s", o.Flavour, Systemd, Plain)
	}
	if o.Dir == "" {
		o.Dir = "/var/tmp"
	}
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	if strings.HasPrefix(dir+"/", "/run/") || strings.ContainsAny(dir, ":,") {
		return fmt.Errorf("folder %s: must not be below /run nor contain ':' or ','", dir)
	}
	o.Dir = dir
	if o.DiskSize == 0 {
		o.DiskSize = 2 << 30
	}
	if o.BootTimeout == 0 {
		o.BootTimeout = time.Minute
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// A Testbed is a set of hosts on one switch. Its methods are safe for
// concurrent use.
type Testbed struct {
	opts   Options
	lower  string // the root of the system, which is below the disks of the hosts
	log    *slog.Logger
	record *record
	key    keyPair // key of the users
	net    *network
	ctl    *Controller
	hosts  []*Host
	faults atomic.Int64

	closing sync.Once
	closed  error
}

// New creates a testbed, boots the hosts concurrently, and returns when they
// are ready. It first removes the remains of testbeds whose process has
// died. [Testbed.Close] removes the testbed; if New fails, it removes
// everything itself.
func New(ctx context.Context, opts Options) (*Testbed, error) {
	if err := opts.complete(); err != nil {
		return nil, fmt.Errorf("testbed: %w", err)
	}
	if err := Check(); err != nil {
		return nil, err
	}
	lower, err := opts.System.root()
	if err != nil {
		return nil, fmt.Errorf("testbed: %w", err)
	}
	tb := &Testbed{opts: opts, lower: lower, log: opts.Log}
	if err := tb.make(ctx); err != nil {
		return nil, fmt.Errorf("testbed: %w", errors.Join(err, tb.Close()))
	}
	err = tb.each(func(h *Host) error {
		if h.index > opts.Hosts-opts.Spare {
			return nil
		}
		return h.Boot(ctx)
	})
	if err != nil {
		return nil, fmt.Errorf("testbed: %w", errors.Join(err, tb.Close()))
	}
	return tb, nil
}

// make creates everything except running hosts.
func (tb *Testbed) make(ctx context.Context) (err error) {
	cgroups, err := cgroupRoot()
	if err != nil {
		return err
	}
	tb.record, err = register(ctx, func(id string) (string, string) {
		return filepath.Join(tb.opts.Dir, fmt.Sprintf("zkctl-testbed-%s-%d", id, os.Getpid())),
			filepath.Join(cgroups, cgroupName(id))
	})
	if err != nil {
		return err
	}
	if err := os.Mkdir(tb.record.Dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(tb.path(markerFile), []byte(tb.record.ID), 0o644); err != nil {
		return err
	}
	if tb.net, err = newNetwork(ctx, tb.opts.Hosts+1); err != nil {
		return err
	}
	if err := tb.makeController(ctx); err != nil {
		return err
	}
	if from := tb.opts.From; from != nil {
		tb.key, err = from.key, copyImage(ctx, from.image("golden"), tb.path("golden.img"))
	} else if tb.key, err = newKeyPair("testbed"); err == nil {
		err = tb.makeGoldenDisk(ctx)
	}
	if err != nil {
		return err
	}
	for i := 1; i <= tb.opts.Hosts; i++ {
		if err := tb.makeHost(ctx, i); err != nil {
			return err
		}
	}
	return tb.writeSSHFiles()
}

func (tb *Testbed) makeController(ctx context.Context) error {
	ns, err := newNetns()
	if err != nil {
		return err
	}
	tb.ctl = &Controller{Name: ControllerName, Addr: address(0), ns: ns, hosts: map[string]netip.Addr{}}
	return tb.net.plug(ctx, 0, ns)
}

func (tb *Testbed) makeHost(ctx context.Context, index int) error {
	h := &Host{Name: fmt.Sprintf("h%d", index), Addr: address(index), tb: tb, index: index}
	h.dir = tb.path(h.Name)
	if err := os.Mkdir(h.dir, 0o755); err != nil {
		return err
	}
	var err error
	if h.key, err = newKeyPair("root@" + h.Name); err != nil {
		return err
	}
	if from := tb.opts.From; from != nil {
		err = h.takeDisk(ctx, from.image(h.Name), from.machineIDs[index-1])
	} else {
		err = h.Erase(ctx)
	}
	if err != nil {
		return err
	}
	tb.hosts = append(tb.hosts, h)
	tb.ctl.hosts[h.Name] = h.Addr
	return nil
}

// randomUUID returns a random (version 4) UUID.
func randomUUID() (string, error) {
	var b [16]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", err
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	s := hex.EncodeToString(b[:])
	return strings.Join([]string{s[:8], s[8:12], s[12:16], s[16:20], s[20:]}, "-"), nil
}

// each runs f for all hosts concurrently and joins their errors in order.
func (tb *Testbed) each(f func(*Host) error) error {
	errs := make([]error, len(tb.hosts))
	var wg sync.WaitGroup
	for i, h := range tb.hosts {
		wg.Go(func() { errs[i] = f(h) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// closeTimeout limits how long [Testbed.Close] waits for the kernel.
const closeTimeout = time.Minute

// Close powers off every host and removes everything that was created:
// processes, mounts, loop devices, cgroups, namespaces and the folder. Further
// calls return the same error.
func (tb *Testbed) Close() error {
	tb.closing.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		tb.closed = tb.remove(ctx)
	})
	return tb.closed
}

func (tb *Testbed) remove(ctx context.Context) error {
	if tb.record == nil {
		return nil
	}
	errs := []error{tb.each(func(h *Host) error { return h.Kill(ctx) })}
	if tb.net != nil {
		errs = append(errs, tb.net.close(ctx))
	}
	if tb.ctl != nil {
		errs = append(errs, tb.ctl.ns.close())
	}
	errs = append(errs, tb.record.sweep(ctx))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove testbed %s: %w", tb.record.ID, err) // the record stays, so the next New tries again
	}
	return tb.record.unregister()
}

func (tb *Testbed) path(name string) string { return filepath.Join(tb.record.Dir, name) }

// Hosts returns all hosts, h1 first.
func (tb *Testbed) Hosts() []*Host { return append([]*Host(nil), tb.hosts...) }

// Host returns a host by its index, which is 0 for h1.
func (tb *Testbed) Host(i int) *Host { return tb.hosts[i] }

// System returns the system of the hosts.
func (tb *Testbed) System() System { return tb.opts.System }

// Controller returns the machine from which the hosts are managed.
func (tb *Testbed) Controller() *Controller { return tb.ctl }

// Faults returns how often a host, a disk or a link was made to fail.
func (tb *Testbed) Faults() int64 { return tb.faults.Load() }

// CountFault counts a fault that the testbed cannot see, such as a killed process.
func (tb *Testbed) CountFault() { tb.faults.Add(1) }

// Home returns a folder that can serve as a user's home on the controller. Its
// .ssh holds the files below.
func (tb *Testbed) Home() string { return tb.path("home") }

// KeyFile returns the path of the private key that all users of all hosts
// accept.
func (tb *Testbed) KeyFile() string { return filepath.Join(tb.Home(), ".ssh/id_ed25519") }

// KnownHosts returns the path of a file with the host keys of exactly these
// hosts, by name and address.
func (tb *Testbed) KnownHosts() string { return filepath.Join(tb.Home(), ".ssh/known_hosts") }

// SSHConfig returns the path of a configuration for ssh -F that has the names
// of the hosts.
func (tb *Testbed) SSHConfig() string { return filepath.Join(tb.Home(), ".ssh/config") }

// SSH prepares an ssh command from the controller to a host. Without words, it
// opens a login shell.
func (tb *Testbed) SSH(ctx context.Context, user string, h *Host, words ...string) *exec.Cmd {
	return tb.ctl.Command(ctx, append([]string{"ssh", "-F", tb.SSHConfig(), "-l", user, h.Name}, words...)...)
}

// Cut drops every frame between two nodes, each the name of a host or
// [ControllerName]. The cut persists across reboots until [Testbed.Heal].
func (tb *Testbed) Cut(ctx context.Context, a, b string) error {
	tb.CountFault()
	l, err := tb.link(a, b)
	if err != nil {
		return err
	}
	return tb.net.cut(ctx, l, l.back())
}

// CutOneWay drops every frame from one node to another; the other direction
// works.
func (tb *Testbed) CutOneWay(ctx context.Context, from, to string) error {
	tb.CountFault()
	l, err := tb.link(from, to)
	if err != nil {
		return err
	}
	return tb.net.cut(ctx, l)
}

// Heal reverts all network faults: cuts, delays, losses and unplugged cables.
func (tb *Testbed) Heal(ctx context.Context) error {
	return tb.net.heal(ctx, func(link) bool { return true }, true)
}

// HealBetween reverts the cuts, delays and losses between two nodes.
func (tb *Testbed) HealBetween(ctx context.Context, a, b string) error {
	l, err := tb.link(a, b)
	if err != nil {
		return err
	}
	return tb.net.heal(ctx, func(m link) bool { return m == l || m == l.back() }, false)
}

func (tb *Testbed) link(a, b string) (link, error) {
	from, err := tb.index(a)
	if err != nil {
		return link{}, err
	}
	to, err := tb.index(b)
	if err != nil {
		return link{}, err
	}
	if from == to {
		return link{}, fmt.Errorf("testbed: a link needs two ends, not %s twice", a)
	}
	return link{from, to}, nil
}

func (tb *Testbed) index(name string) (int, error) {
	if name == ControllerName {
		return 0, nil
	}
	for _, h := range tb.hosts {
		if h.Name == name {
			return h.index, nil
		}
	}
	return 0, fmt.Errorf("testbed: there is no %q: want h1 to h%d or %s", name, len(tb.hosts), ControllerName)
}
