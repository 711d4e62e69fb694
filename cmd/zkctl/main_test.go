package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	_ "time/tzdata" // for scripts that set TZ

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

// TestMain makes the test binary usable as zkctl in the scripts.
func TestMain(m *testing.M) {
	testscript.Main(withBinary{m}, map[string]func(){"zkctl": main, "lock-guard": main})
}

// withBinary removes the real program after the tests.
type withBinary struct{ m *testing.M }

func (w withBinary) Run() int { return ensemble.Main(w.m) }

// TestScripts runs the scripts in testdata/script, each in its own directory. In addition to the
// commands of testscript, there are:
//
//	exits CODE PROGRAM ARG...   run a program, which must end with this exit status
//	await CODE [-match REGEXP] PROGRAM ARG...
//	                            repeat that until the exit status and the output match
//	ports NAME...               set each variable to an unused port of 127.0.0.1
//	ensemble N [observer]       write z1.cfg to zN.cfg and hosts.yaml, and set $A1 (address of server 1), $P1 (its port) and so on, and $SERVERS; nothing is started
//	field PATH VALUE            standard output must be JSON with this value at the path (a /regexp/ must match)
//	capture NAME REGEXP         set a variable to the group of the first match in standard output
//	append FILE LINE            append a line to a file
//	write FILE LINE...          write a file with these lines
//	lock FILE                   hold the flock of a file until the script ends
//	installed HOST CONFIG       put zkctl and a zoo.cfg at the paths in hosts.yaml
//	aside NAME DIR              set a variable to the newest directory of replaced files in a data directory
//	create ADDRESS PATH...      create znodes as a client
//	has ADDRESS PATH...         the server must have these znodes, or with ! none of them
//	session ADDRESS [lock|wait|own|watch PATH]...
//	                            connect a client that holds a lock, waits for one, owns an ephemeral znode or watches one, until the script ends
//	flip FILE OFFSET            flip a bit of the byte at the offset
//	torn FILE                   write a log with a session, two znodes and an incomplete record
//	snapshots DIR N             create snapshot.1 to snapshot.N, each with a log, from the server's snapshot.0
//
// Servers that still run at the end of a script are stopped with their pid files.
func TestScripts(t *testing.T) { runScripts(t, "testdata/script") }

// TestScriptsWithTools runs the scripts that need other programs.
func TestScriptsWithTools(t *testing.T) {
	for program, pkg := range map[string]string{"zsh": "zsh", "fish": "fish", "groff": "groff-base"} {
		need.Program(t, program, pkg)
	}
	runScripts(t, "testdata/tools")
}

func runScripts(t *testing.T, dir string) {
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		UpdateScripts:       *golden.Update,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup:               setupScript,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits, "await": await, "field": field, "snapshots": snapshots,
			"append": appendLine, "write": writeLines, "lock": lockFile, "installed": installed, "torn": tornLog, "flip": flipBit,
			"create": createNodes, "has": hasNodes, "aside": newestAside, "session": keepSession,
			"capture": capture, "ports": setPorts, "ensemble": writeEnsemble,
		},
	})
}

func setupScript(env *testscript.Env) error {
	env.Setenv("HOME", env.WorkDir)
	env.Setenv("ZKCTL_INVENTORY", "")
	env.Setenv("ZOOCFG", "")
	env.Setenv("ZOOCFGDIR", "")
	env.Setenv("ZKCTL_ZOOCFG", "")
	work := env.WorkDir
	env.Defer(func() {
		if err := stopServers(work); err != nil {
			env.T().Log(err)
		}
	})
	return nil
}

// stopServers stops all servers with a pid file below dir.
func stopServers(dir string) error {
	var errs []error
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".pid" {
			return nil
		}
		if _, _, err := daemon.Stop(context.Background(), path, 10*time.Second); err != nil {
			errs = append(errs, fmt.Errorf("stop the server of %s: %w", path, err))
		}
		return nil
	})
	return errors.Join(errs...)
}

func takePort(ts *testscript.TestScript) int {
	ports, err := freeport.Take(1)
	ts.Check(err)
	return ports[0]
}

func setPorts(ts *testscript.TestScript, _ bool, names []string) {
	for _, name := range names {
		ts.Setenv(name, strconv.Itoa(takePort(ts)))
	}
}

func writeEnsemble(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[0])
	ts.Check(err)
	var members, hosts, servers []string
	client := make([]int, n)
	for i := range n {
		id, kind := i+1, "participant"
		if len(args) > 1 && i == n-1 {
			kind = args[1]
		}
		client[i] = takePort(ts)
		q, e := takePort(ts), takePort(ts)
		members = append(members, fmt.Sprintf("server.%d=127.0.0.1:%d:%d:%s", id, q, e, kind))
		address := fmt.Sprintf("127.0.0.1:%d", client[i])
		ts.Setenv(fmt.Sprintf("A%d", id), address)
		ts.Setenv(fmt.Sprintf("P%d", id), strconv.Itoa(client[i]))
		servers = append(servers, address)
		hosts = append(hosts, fmt.Sprintf("  - {name: zk%d, address: 127.0.0.1, role: %s, ports: {client: %d, quorum: %d, election: %d}}", id, kind, client[i], q, e))
	}
	ts.Setenv("SERVERS", strings.Join(servers, ","))
	for i := range n {
		dir := ts.MkAbs(fmt.Sprintf("d%d", i+1))
		ts.Check(os.MkdirAll(dir, 0o755))
		ts.Check(os.WriteFile(filepath.Join(dir, "myid"), []byte(strconv.Itoa(i+1)), 0o644))
		ts.Check(os.WriteFile(filepath.Join(dir, "initialize"), nil, 0o644)) // some scripts start without a server
		text := fmt.Sprintf("tickTime=500\ninitLimit=20\nsyncLimit=20\nfastFailover=false\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\n4lw.commands.whitelist=srvr,mntr,ruok,conf\n%s\n",
			dir, client[i], strings.Join(members, "\n"))
		if n == 1 {
			text = strings.Replace(text, members[0]+"\n", "", 1)
		}
		ts.Check(os.WriteFile(ts.MkAbs(fmt.Sprintf("z%d.cfg", i+1)), []byte(text), 0o644))
	}
	ts.Check(os.WriteFile(ts.MkAbs("hosts.yaml"), []byte("name: test\nconnection: local\npaths: {baseDir: '"+ts.MkAbs("zk")+"/{name}'}\nhosts:\n"+strings.Join(hosts, "\n")+"\n"), 0o644))
}

// status runs a program and returns its exit status.
func status(ts *testscript.TestScript, args []string) int {
	err := ts.Exec(args[0], args[1:]...)
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.ExitCode()
	}
	ts.Fatalf("%v", err)
	return -1
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARG...")
	}
	if got := status(ts, args[1:]); strconv.Itoa(got) != args[0] {
		ts.Fatalf("%s: exit status %d, not %s\n%s%s", strings.Join(args[1:], " "), got, args[0], ts.ReadFile("stdout"), ts.ReadFile("stderr"))
	}
}

func await(ts *testscript.TestScript, _ bool, args []string) {
	code, args := args[0], args[1:]
	shown := regexp.MustCompile("")
	if args[0] == "-match" {
		shown, args = regexp.MustCompile("(?m)"+args[1]), args[2:]
	}
	deadline := time.NewTimer(time.Minute)
	defer deadline.Stop()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for strconv.Itoa(status(ts, args)) != code || !shown.MatchString(ts.ReadFile("stdout")) {
		select {
		case <-deadline.C:
			ts.Fatalf("%s: never exit status %s and %q\n%s%s", strings.Join(args, " "), code, shown, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
		case <-again.C:
		}
	}
}

func field(ts *testscript.TestScript, neg bool, args []string) {
	var value any
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &value))
	for _, step := range strings.Split(args[0], ".") {
		switch v := value.(type) {
		case map[string]any:
			sub, ok := v[step]
			if !ok {
				ts.Fatalf("%s: no field %s", args[0], step)
			}
			value = sub
		case []any:
			i, err := strconv.Atoi(step)
			if step == "count" {
				value = len(v)
			} else if err != nil || i >= len(v) {
				ts.Fatalf("%s: no element %s of %d", args[0], step, len(v))
			} else {
				value = v[i]
			}
		default:
			ts.Fatalf("%s: nothing below %v", args[0], v)
		}
	}
	got, want := fmt.Sprint(value), args[1]
	same := got == want
	if r, ok := strings.CutPrefix(want, "/"); ok && strings.HasSuffix(r, "/") {
		same = regexp.MustCompile(strings.TrimSuffix(r, "/")).MatchString(got)
	}
	if same == neg {
		ts.Fatalf("%s: %q, and %q was asked for", args[0], got, want)
	}
}

func snapshots(ts *testscript.TestScript, _ bool, args []string) {
	dir := filepath.Join(ts.MkAbs(args[0]), "version-2")
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	names, err := filepath.Glob(filepath.Join(dir, "snapshot.*"))
	ts.Check(err)
	slices.Sort(names)
	text, err := os.ReadFile(names[0])
	ts.Check(err)
	for i := range n {
		ts.Check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("snapshot.%x", i+1)), text, 0o644))
		ts.Check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("log.%x", i+1)), make([]byte, 8192), 0o644))
	}
}

func capture(ts *testscript.TestScript, _ bool, args []string) {
	m := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if m == nil {
		ts.Fatalf("no match for %s", args[1])
	}
	ts.Setenv(args[0], m[1])
}

func appendLine(ts *testscript.TestScript, _ bool, args []string) {
	f, err := os.OpenFile(ts.MkAbs(args[0]), os.O_APPEND|os.O_WRONLY, 0)
	ts.Check(err)
	_, err = fmt.Fprintln(f, args[1])
	ts.Check(errors.Join(err, f.Close()))
}

func writeLines(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Join(args[1:], "\n")+"\n"), 0o644))
}

func lockFile(ts *testscript.TestScript, _ bool, args []string) {
	f, err := os.OpenFile(ts.MkAbs(args[0]), os.O_CREATE|os.O_RDWR, 0o644)
	ts.Check(err)
	ts.Defer(func() { f.Close() })
	ts.Check(f.Truncate(0))
	_, err = f.WriteAt([]byte("a test\n"), 0)
	ts.Check(err)
	ts.Check(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
}

func installed(ts *testscript.TestScript, _ bool, args []string) {
	base := filepath.Join(ts.MkAbs("zk"), args[0])
	ts.Check(os.MkdirAll(filepath.Join(base, "bin"), 0o755))
	ts.Check(os.MkdirAll(filepath.Join(base, "conf"), 0o755))
	zkctl, err := exec.LookPath("zkctl")
	ts.Check(err)
	ts.Check(os.Symlink(zkctl, filepath.Join(base, "bin", "zkctl")))
	text, err := os.ReadFile(ts.MkAbs(args[1]))
	ts.Check(err)
	ts.Check(os.WriteFile(filepath.Join(base, "conf", "zoo.cfg"), text, 0o644))
}
