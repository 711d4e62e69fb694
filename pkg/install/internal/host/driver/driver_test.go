package driver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

// TestContract runs a server with each driver. The init system is simulated, and so is Apache's JVM.
func TestContract(t *testing.T) {
	program := ensemble.Binary(t)
	unit := func(z Zkctl) Driver { return Unit{Zkctl: z} }
	daemon := func(z Zkctl) Driver { return Daemon{z} }
	hasCronFile := func(s *system) bool { return s.files[CronFile(s.v.Service.Name)] != "" }
	for _, tc := range []struct {
		name   string
		driver func(Zkctl) Driver
		facts  transport.Facts
		atBoot func(*system) bool
	}{
		{"systemd", unit, transport.Facts{Systemd: true}, func(s *system) bool { return s.enabled }},
		{"init script", daemon, transport.Facts{Tools: map[string]string{"update-rc.d": "found"}}, func(s *system) bool { return s.enabled }},
		{"cron file", daemon, transport.Facts{CronDir: true}, hasCronFile},
		{"crontab", daemon, transport.Facts{UID: 1000, Tools: map[string]string{"crontab": "found"}}, func(s *system) bool { return s.crontab != "" }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newSystem(t, program)
			d := tc.driver(Zkctl{Host: Host{Conn: conn{transport.Local("zk1", nil), s}, Facts: tc.facts}, Server: s.v})
			for _, wanted := range []bool{true, false, true} {
				*s.v.Service.AtBoot = wanted
				s.converge(func(p Plan) { must(t, d.PlanService(p)) })
				if got := tc.atBoot(s); got != wanted {
					t.Errorf("it starts at boot: %v, want %v", got, wanted)
				}
			}
			for _, file := range append(slices.Collect(maps.Keys(s.files)), s.v.ConfigFile()) {
				if !slices.Contains(d.Files(), file) {
					t.Errorf("Files lacks %s", file)
				}
			}
			checkLife(t, s, d, life{managed: tc.facts.Systemd, config: s.v.ConfigFile(), dataDir: s.v.Paths.DataDir, log: LogFile(s.v),
				lines: [3]string{"t level=WARN a", "t level=ERROR b", "t level=INFO c"}})
			s.converge(d.PlanRemoval)
			if tc.atBoot(s) || len(s.files) > 0 {
				t.Errorf("after the removal it starts at boot: %v, and has %v", tc.atBoot(s), s.files)
			}
		})
	}
	t.Run("Apache", apacheContract)
}

// life has what differs between the servers in checkLife.
type life struct {
	managed              bool
	config, dataDir, log string
	lines                [3]string // of a log: a warning, an error and another message
}

// checkLife starts and stops a server.
func checkLife(t *testing.T, s *system, d Driver, l life) {
	ctx, cancel := context.WithTimeout(t.Context(), d.StartLimit())
	defer cancel()
	expect := func(when string, err error, runs bool) {
		t.Helper()
		p, lookErr := d.Process(ctx)
		if err != nil || lookErr != nil || (p.PID != 0) != runs || p.Managed != (runs && l.managed) || s.listens() != runs {
			t.Fatalf("%s: %+v, listens %v: %v", when, p, s.listens(), errors.Join(err, lookErr))
		}
	}
	t.Cleanup(func() { _ = d.Stop(context.Background()) })
	expect("at first", nil, false)
	if line := d.LastComplaint(ctx); line != "" {
		t.Errorf("without a log, it complains: %s", line)
	}
	expect("after a start", d.Start(ctx), true)
	expect("after a stop", d.Stop(ctx), false)
	expect("after a second stop", d.Stop(ctx), false)
	expect("after a second start", d.Start(ctx), true)
	must(t, os.Remove(filepath.Join(l.dataDir, "zookeeper_server.pid")))
	expect("without its pid file", nil, true)
	expect("after a stop without its pid file", d.Stop(ctx), false)

	must(t, os.WriteFile(l.log, []byte(strings.Join(l.lines[:], "\n")+"\n"), 0o644))
	if line := d.LastComplaint(ctx); line != l.lines[1] {
		t.Errorf("the last complaint is %q", line)
	}
	must(t, os.WriteFile(l.config, []byte("clientPort=none\n"), 0o644))
	if err := d.Start(ctx); err == nil || !strings.Contains(err.Error(), s.v.Name) || !strings.Contains(err.Error(), "clientPort") {
		t.Errorf("a start with an invalid zoo.cfg must name the server and the reason: %v", err)
	}
	expect("after a failed start", nil, false)
}

var must = testutil.Must

// system is this machine with a simulated init system for one server. It is also the [Plan], and keeps the files of /etc in
// memory.
type system struct {
	t *testing.T
	v inventory.Server

	planned []func(context.Context) error
	files   map[string]string
	crontab string
	enabled bool // the unit, or the init script

	main    *os.Process // of the unit; nil while it is stopped
	ended   chan error
	journal strings.Builder
}

func newSystem(t *testing.T, program string) *system {
	dir, port := t.TempDir(), freeport.One(t)
	text := fmt.Sprintf("name: test\nconnection: local\npaths: {baseDir: %q, binary: %q}\nhosts: [{name: zk1, address: 127.0.0.1, ports: {client: %d}}]\n", dir, program, port)
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "test.yaml", Dir: dir, Text: []byte(text)})
	must(t, err)
	servers, err := inv.Resolve(nil)
	must(t, err)
	v := servers[0]
	v.Service.Manager, v.Service.AtBoot = inventory.ManagerAuto, new(true)
	for _, dir := range []string{v.Paths.ConfDir, v.Paths.DataDir, v.Paths.LogDir} {
		must(t, os.MkdirAll(dir, 0o755))
	}
	config := fmt.Sprintf("dataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n", v.Paths.DataDir, port)
	must(t, os.WriteFile(v.ConfigFile(), []byte(config), 0o644))
	return &system{t: t, v: v, files: make(map[string]string)}
}

func (s *system) listens() bool {
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", s.v.Ports.Client))
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// converge plans and makes changes. Planning must change nothing, and a second plan must be empty.
func (s *system) converge(plan func(Plan)) {
	s.t.Helper()
	enabled := s.enabled
	plan(s)
	if s.enabled != enabled || len(s.planned) == 0 {
		s.t.Fatalf("the plan has %d changes, and has changed the start at boot: %v", len(s.planned), s.enabled != enabled)
	}
	for _, apply := range s.planned {
		must(s.t, apply(s.t.Context()))
	}
	s.planned = nil
	plan(s)
	if len(s.planned) > 0 {
		s.t.Fatalf("a second plan has %d changes", len(s.planned))
	}
}

func (s *system) Add(_ string, apply func(context.Context) error) {
	s.planned = append(s.planned, apply)
}

func (s *system) Write(file string, data []byte, _ fs.FileMode) bool {
	changes := s.files[file] != string(data)
	if changes {
		s.Add(file, func(context.Context) error { s.files[file] = string(data); return nil })
	}
	return changes
}

func (s *system) Remove(r Removal) {
	remove := func(context.Context) error { delete(s.files, r.File); return nil }
	for _, apply := range []func(context.Context) error{r.Before, remove, r.After} {
		if s.files[r.File] != "" && apply != nil {
			s.Add(r.File, apply)
		}
	}
}

func (s *system) Try(Job) {}

func (s *system) Crontab(words []string, line string) {
	if text := WithLine(s.crontab, words, line); text != s.crontab {
		s.Add("crontab", func(context.Context) error { s.crontab = text; return nil })
	}
}

func (s *system) Output(argv ...string) string {
	out, err := Host{Conn: conn{transport.Local("here", nil), s}}.Output(s.t.Context(), argv...)
	must(s.t, err)
	return out
}

func (s *system) Run(argv ...string) {
	s.Add(argv[0], func(ctx context.Context) error {
		return Host{Conn: conn{transport.Local("here", nil), s}}.Run(ctx, argv...)
	})
}

// conn is the connection to a system. The commands of the init system do not reach this machine.
type conn struct {
	transport.Host
	s *system
}

func (c conn) Run(ctx context.Context, cmd transport.Command) (res transport.Result, err error) {
	s, out := c.s, ""
	switch argv := cmd.Argv; {
	case argv[0] == "systemctl":
		out, err = s.systemctl(argv[1])
	case slices.Contains(argv, JournalScript):
		out = s.journal.String()
	case argv[0] == "update-rc.d":
		s.enabled = argv[2] == "defaults"
	case slices.Contains(argv, LinkedScript):
		out = map[bool]string{true: "yes\n"}[s.enabled]
	default:
		return c.Host.Run(ctx, cmd)
	}
	return transport.Result{Stdout: []byte(out)}, err
}

func (s *system) systemctl(verb string) (string, error) {
	switch verb {
	case "enable", "disable":
		s.enabled = verb == "enable"
	case "is-enabled":
		return map[bool]string{true: "enabled\n", false: "disabled\n"}[s.enabled], nil
	case "show":
		if s.main == nil {
			return "MainPID=0\n", nil
		}
		return fmt.Sprintf("MainPID=%d\n", s.main.Pid), nil
	case "start":
		return "", s.startUnit()
	case "stop":
		if main := s.main; main != nil {
			s.main = nil
			return "", errors.Join(main.Signal(syscall.SIGTERM), <-s.ended)
		}
	default:
		s.t.Errorf("unexpected: systemctl %s", verb)
	}
	return "", nil
}

// startUnit runs the command in the unit, and waits until the server listens or ends.
func (s *system) startUnit() error {
	_, line, _ := strings.Cut(s.files[UnitFile(s.v.Service.Name+".service")], "\nExecStart=")
	line, _, _ = strings.Cut(line, "\n")
	cmd := exec.Command("/bin/sh", "-c", "exec "+line)
	cmd.Stderr = &s.journal
	if err := cmd.Start(); err != nil {
		return err
	}
	s.ended = make(chan error, 1)
	go func() { s.ended <- cmd.Wait() }()
	for tick := time.Tick(10 * time.Millisecond); !s.listens(); {
		select {
		case err := <-s.ended:
			return fmt.Errorf("the unit failed: %w", err)
		case <-tick:
		}
	}
	s.main = cmd.Process
	return nil
}
