package vm

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	guestAddr = "10.77.0.100"
	patience  = 10 * time.Minute // the processor may be emulated
)

// EMULATE changes no case of the suite. It is therefore no variable in the table of suites, where it would keep a pass from being recorded.
var emulate = flag.Bool("vm.emulate", os.Getenv("EMULATE") == "1", "do not try KVM; nested in another virtual machine, it may start and never boot")

var eventually = testutil.Waiter{Limit: patience, Pause: 200 * time.Millisecond}

// A guest is a virtual machine.
type guest struct {
	ctl  *testbed.Controller
	args []string // of qemu

	qemu     *exec.Cmd     // nil while it is off
	ended    chan struct{} // closed when qemu has ended
	keyboard io.Writer
	console  string // file with the output since the power came on
}

// prologue begins process 1 of the initramfs.
const prologue = `#!/busybox sh
set -e
/busybox mkdir -p /bin /proc
/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for module in /*.ko; do insmod $module; done
`

// newGuest connects a guest to the switch of a controller. Its initramfs has busybox and files, and runs the script init.
func newGuest(t *testing.T, ctl *testbed.Controller, init, kernelArgs string, files map[string]string, qemuArgs ...string) *guest {
	t.Helper()
	testutil.Run(t, ctl.Command(t.Context(), "sh", "-ec", `ip tuntap add tap0 mode tap
ip link add br0 address "$(ip -br link show eth0 | awk '{print $3}')" type bridge
ip addr flush eth0
for port in eth0 tap0; do ip link set $port master br0 up; done
ip addr add "$0/24" dev br0
ip link set br0 up`, ctl.Addr.String()))
	files["init"] = prologue + init
	for _, file := range testutil.Glob(t, image(t)+"/initramfs/*", 2) {
		files[filepath.Base(file)] = string(testutil.ReadFile(t, file))
	}
	g := &guest{ctl: ctl, console: filepath.Join(t.TempDir(), "console"), args: append([]string{
		"qemu-system-x86_64", "-cpu", "Nehalem", "-nodefaults", "-display", "none", "-serial", "stdio",
		"-kernel", image(t) + "/kernel", "-initrd", testutil.TempFile(t, "initramfs", cpio(files)),
		"-append", "console=ttyS0 quiet mitigations=off no_timer_check cryptomgr.notests init_on_alloc=0 nokaslr " + kernelArgs,
		"-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile=",
		"-device", "virtio-rng-pci"}, qemuArgs...)}
	if !*emulate {
		g.args = append(g.args, "-accel", "kvm")
	}
	g.args = append(g.args, "-accel", "tcg")
	t.Cleanup(func() {
		if g.cutPower(); t.Failed() {
			text := g.output()
			t.Logf("the console:\n%s", text[max(0, len(text)-8000):])
		}
	})
	return g
}

// cpio returns an archive in the format newc, in which all files are executable.
func cpio(files map[string]string) string {
	var b bytes.Buffer
	for i, name := range append(slices.Sorted(maps.Keys(files)), "TRAILER!!!") {
		b.WriteString("070701")
		for _, field := range []int{i + 1, 0o100755, 0, 0, 1, 0, len(files[name]), 0, 0, 0, 0, len(name) + 1, 0} {
			fmt.Fprintf(&b, "%08x", field)
		}
		for _, part := range []string{name + "\x00", files[name]} {
			b.WriteString(part)
			b.Write(make([]byte, -b.Len()&3))
		}
	}
	return b.String()
}

// newBareGuest returns a guest without a root disk, on a switch of its own. It has /zkctl, runs a script, and then reads
// commands from the keyboard.
func newBareGuest(t *testing.T, script string, qemuArgs ...string) *guest {
	t.Helper()
	image(t)
	sw, err := testbed.NewSwitch(t.Context(), 1)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, sw.Close()) })
	init := "ip link set lo up\nip addr add " + guestAddr + "/24 dev eth0\nip link set eth0 up\n" + script + "\necho booted\nexec sh"
	files := map[string]string{"zkctl": string(testutil.ReadFile(t, cli.Binary(t)))}
	return newGuest(t, sw.Node(0), init, "", files, append(qemuArgs, "-m", "1024")...)
}

func (g *guest) powerOn(t *testing.T) {
	t.Helper()
	console, err := os.Create(g.console)
	testutil.Must(t, err)
	defer func() { _ = console.Close() }() // qemu has its own descriptor
	qemu := g.ctl.Command(context.Background(), g.args...)
	qemu.Stdout, qemu.Stderr, qemu.SysProcAttr = console, console, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	g.keyboard, err = qemu.StdinPipe()
	testutil.Must(t, err)
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // qemu is killed when this thread ends
		started <- qemu.Start()
		_ = qemu.Wait() // it is killed, or the console has its error
	}()
	testutil.Must(t, <-started)
	g.qemu, g.ended = qemu, ended
}

func (g *guest) cutPower() {
	if g.qemu != nil {
		_ = g.qemu.Process.Kill() // it may have ended by itself
		<-g.ended
		g.qemu = nil
	}
}

func (g *guest) output() string {
	text, _ := os.ReadFile(g.console) // there is none before the first boot
	return strings.ReplaceAll(string(text), "\r", "")
}

// await waits for a condition, and gives up if qemu, the kernel or a server has ended.
func (g *guest) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	eventually.Until(t, what, func() bool {
		select {
		case <-g.ended:
			t.Fatalf("waiting for %s: qemu has ended", what)
		default:
		}
		if end := fatal.FindString(g.output()); end != "" {
			t.Fatalf("waiting for %s: %s", what, end)
		}
		return holds()
	})
}

// awaitLine waits until the console shows a line.
func (g *guest) awaitLine(t *testing.T, line string) {
	t.Helper()
	g.await(t, "the line "+line, func() bool { return strings.Contains(g.output(), line+"\n") })
}

var fatal = regexp.MustCompile("Kernel panic.*|" + serverEnded)

// serverEnded is what the console of a bare guest shows when a server has ended.
const serverEnded = "a server has ended"

// serve is a function for the scripts of bare guests. It starts a server with the lines of zoo.cfg in its arguments.
const serve = `serve() {
	dir=$1; shift
	printf '%s\n' dataDir=$dir admin.enableServer=false '4lw.commands.whitelist=*' "$@" >/${dir##*/}.cfg
	{ /zkctl server start-foreground --config /${dir##*/}.cfg 2>&1 | grep -v INFO || :; echo ` + serverEnded + `; } &
}
`

// dial connects to the guest from the controller.
func (g *guest) dial(network, address string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return g.ctl.Dial(ctx, network, address)
}

// connect returns a client with a session at a port of the guest.
func (g *guest) connect(t *testing.T, client gozk.Client, port int) *zk.Conn {
	t.Helper()
	if client.Dialer == nil {
		client.Dialer = g.dial
	}
	conn := client.Dial(t, fmt.Sprint(guestAddr, ":", port))
	g.await(t, fmt.Sprint("a session at port ", port), func() bool { return conn.State() == zk.StateHasSession })
	return conn
}
