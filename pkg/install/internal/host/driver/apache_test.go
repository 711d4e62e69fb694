package driver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "java" {
		_, _ = fmt.Fprintln(os.Stdout, "2026-01-02 03:04:05,678 - ERROR [main] -", serveAsJava(os.Args[len(os.Args)-1]))
		time.Sleep(500 * time.Millisecond) // a JVM takes this long to fail
		os.Exit(2)
	}
	os.Exit(ensemble.Main(m))
}

// serveAsJava stands in for Apache's server. It listens on the port in the first line of its configuration.
func serveAsJava(config string) error {
	text, err := os.ReadFile(config)
	if err != nil {
		return err
	}
	if slices.Contains(os.Args, "-Dhangs") {
		signal.Ignore(syscall.SIGTERM)
	}
	line := strings.TrimSpace(string(text))
	lis, err := net.Listen("tcp", "127.0.0.1:"+strings.TrimPrefix(line, "clientPort="))
	if err == nil {
		err = os.WriteFile(filepath.Join(filepath.Dir(config), "zookeeper_server.pid"), []byte(strconv.Itoa(os.Getpid())), 0o644)
	}
	for err == nil {
		var c net.Conn
		if c, err = lis.Accept(); err == nil {
			err = c.Close()
		}
	}
	return fmt.Errorf("%s: %w", line, err)
}

// newApache returns a system with the files of Apache's server, and the command that runs the server in the foreground.
func newApache(t *testing.T, flags ...string) (*system, []string) {
	s, dir := newSystem(t, "/nonexistent/zkctl"), t.TempDir()
	exe, err := os.Executable()
	must(t, err)
	must(t, errors.Join(os.Symlink(exe, dir+"/java"), os.Mkdir(dir+"/bin", 0o755)))
	must(t, os.WriteFile(dir+"/zoo.cfg", fmt.Appendf(nil, "clientPort=%d\n", s.v.Ports.Client), 0o644))
	s.v.Apache = inventory.Apache{Config: dir + "/zoo.cfg", DataDir: dir, Log: dir + "/zookeeper.out"}
	return s, slices.Concat([]string{dir + "/java"}, flags, []string{"org.apache.zookeeper.server.quorum.QuorumPeerMain", dir + "/bin/../zoo.cfg"})
}

// apacheContract is the part of TestContract for [Apache].
func apacheContract(t *testing.T) {
	for _, way := range []string{"generated unit", "script", "command in the foreground", "launch"} {
		t.Run(way, func(t *testing.T) {
			s, argv := newApache(t)
			old, local := &s.v.Apache, transport.Local("zk1", nil)
			d, command := Apache{Host: Host{Conn: local}}, transport.QuoteAll(argv...)+" >>"+transport.Quote(old.Log)
			switch way {
			case "generated unit":
				old.Unit, d.Host = "zookeeper.service", Host{Conn: &initUnit{Host: local, t: t, start: command + " 2>&1 &"}, Facts: transport.Facts{Systemd: true}}
			case "script":
				old.Start = command + " &"
			case "command in the foreground":
				old.Start = command
			case "launch":
				d.Launch = &Launch{Argv: append(argv[:len(argv)-1], "zoo.cfg"), Env: []string{"A=b c"}, WorkDir: old.DataDir}
			}
			d.Server = s.v
			must(t, errors.Join(d.Check(t.Context()), d.PlanService(s)))
			d.PlanRemoval(s)
			if len(s.planned) > 0 || !slices.Contains(d.Files(), old.Config) {
				t.Errorf("it plans %d changes, and has the files %v", len(s.planned), d.Files())
			}
			checkLife(t, s, d, life{managed: old.Unit != "", config: old.Config, dataDir: old.DataDir, log: old.Log,
				lines: [3]string{"[t] WARN a (c)", "t [myid:1] - ERROR [main] - b", "t - INFO  c"}})
		})
	}
}

// initUnit is a host with the unit of Debian 12. It stays active without its process, and its stop does not end that.
type initUnit struct {
	transport.Host
	t      *testing.T
	start  string
	active bool
	show   map[string]string // by "property unit"
}

func (u *initUnit) Run(ctx context.Context, cmd transport.Command) (res transport.Result, err error) {
	argv := cmd.Argv
	switch {
	case argv[0] != "systemctl":
		return u.Host.Run(ctx, cmd)
	case argv[1] == "show":
		value, ok := u.show[argv[3]+" "+argv[4]]
		if !ok && argv[3] == "LoadState" {
			value = "loaded"
		}
		res.Stdout = []byte(argv[3] + "=" + value + "\n")
	case argv[1] == "stop" && slices.Contains(argv, "--job-mode=ignore-dependencies"):
		u.active = false
	case argv[1] == "start" && !u.active:
		u.active, err = true, exec.Command("/bin/sh", "-c", u.start).Run()
	case argv[1] != "start" && argv[1] != "reset-failed":
		u.t.Errorf("unexpected, and may stop other units: %s", argv)
	}
	return res, err
}

func TestApacheIsKilledIfItHangs(t *testing.T) {
	s, argv := newApache(t, "-Dhangs")
	d := Apache{Host: Host{Conn: transport.Local("zk1", nil)}, Server: s.v, Launch: &Launch{Argv: argv}}
	must(t, d.Start(t.Context()))
	must(t, os.Remove(s.v.Apache.Config)) // as after a purge of the package
	must(t, d.Stop(t.Context()))
	if p, err := d.Process(t.Context()); err != nil || p.PID != 0 || s.listens() {
		t.Errorf("after the stop: %+v, listens %v: %v", p, s.listens(), err)
	}
}

func TestApacheReportsAFailedStartCommand(t *testing.T) {
	s, _ := newApache(t)
	s.v.Apache.Start = "echo no JAVA_HOME >&2; exit 3"
	err := Apache{Host: Host{Conn: transport.Local("zk1", nil)}, Server: s.v}.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), "no JAVA_HOME; exit status 3") {
		t.Errorf("got %v", err)
	}
}

func TestApacheNamesAMissingStartProgram(t *testing.T) {
	s, _ := newApache(t)
	d := Apache{Host: Host{Conn: transport.Local("zk1", nil)}, Server: s.v}
	for command, missing := range map[string]bool{
		"/bin/sh x": false, "A='b /nonexistent c' /bin/sh": false, "cd /tmp && bin/zk": false, "/nonexistent/$V/zk": false,
		"A='b c' D=e /nonexistent/zk start": true, "/nonexistent/zk": true,
	} {
		d.Server.Apache.Start = command
		if err := d.Check(t.Context()); (err != nil) != missing {
			t.Errorf("%s: %v", command, err)
		}
	}
	d.Server.Apache.Start = "cd / && /nonexistent/zk"
	if err := d.Start(t.Context()); !strings.Contains(problem.Remedy(err), "apache.start") {
		t.Errorf("%v: %s", err, problem.Remedy(err))
	}
}

func TestApacheCheck(t *testing.T) {
	for _, tc := range []struct {
		unit, want string
		show       map[string]string
	}{
		{"", "the inventory does not say how", nil},
		{"zk.service", "zk.service is masked", map[string]string{"LoadState zk.service": "masked"}},
		{"zk.service", "would stop b.service", map[string]string{"BoundBy zk.service": "a.service b.service", "ActiveState b.service": "active"}},
	} {
		d := Apache{Host: Host{Conn: &initUnit{t: t, show: tc.show}, Facts: transport.Facts{Systemd: true}}}
		d.Server.Apache.Unit = tc.unit
		if err := d.Check(t.Context()); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("got %v, want %q", err, tc.want)
		}
	}
}
