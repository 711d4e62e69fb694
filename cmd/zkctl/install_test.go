package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/setup"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

// noTerminal runs zkctl without a terminal, as in a script, with the given home directory.
type noTerminal struct {
	t    *testing.T
	home string
}

// zkctl runs a command and returns its output. Its exit status must be want.
func (r noTerminal) zkctl(want int, args ...string) (stdout, stderr string) {
	r.t.Helper()
	var out, errOut bytes.Buffer
	if code := r.run(&out, &errOut, args...); code != want {
		r.t.Fatalf("zkctl %s: exit status %d, want %d\n%s\n%s", strings.Join(args, " "), code, want, &out, &errOut)
	}
	return out.String(), errOut.String()
}

func (r noTerminal) run(stdout, stderr io.Writer, args ...string) int {
	env := cmdutil.Environment{Stdout: stdout, Stderr: stderr, Build: cmdutil.Build{Version: "test"}, Getenv: func(key string) string {
		return map[string]string{"HOME": r.home, "NO_COLOR": "1"}[key]
	}}
	return run(context.Background(), append([]string{"zkctl"}, args...), env)
}

func match(t *testing.T, what, text string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			t.Errorf("%s: no match of %q in\n%s", what, p, text)
		}
	}
}

// realZkctl returns the path of the program to install. The test binary cannot run as a server.
var realZkctl = ensemble.Binary

// A mistake is a command line that fails, with a pattern for its message.
type mistake struct {
	args   string
	code   int
	stderr string
}

// writeLocal writes an inventory of three servers on this machine.
func writeLocal(t *testing.T, dir, name, config string) string {
	t.Helper()
	text := "name: shop\nconnection: local\npaths: {baseDir: '~/zkctl/{name}', binary: ~/zkctl/bin/zkctl}\nconfig:\n  clientPortAddress: 127.0.0.1\n  preAllocSize: 64\n" + config + "hosts:\n"
	for i := range 3 {
		ports := freeport.Many(t, 3)
		text += fmt.Sprintf("  - {name: zk%d, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}}\n", i+1, ports[0], ports[1], ports[2])
	}
	return testutil.WriteFile(t, filepath.Join(dir, name), text, 0o644)
}

func TestInstallWithoutTerminal(t *testing.T) {
	need.Integration(t)
	r := noTerminal{t, t.TempDir()}
	exe, inv := realZkctl(t), writeLocal(t, r.home, "local.yaml", "")
	t.Cleanup(func() { r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--delete-data") })

	out, _ := r.zkctl(cmdutil.ExitOK, "plan", "-i", inv, "--binary", exe)
	match(t, "plan", out, `^[0-9]+ of [0-9]+ checks passed$`, `^zk1, zk2 and zk3$`, `^  create .*/{zk1,zk2,zk3}/conf/zoo.cfg \([0-9]+ lines\): clientPort=[0-9]+ on zk1, `, `/myid \(1 line\): 1 on zk1, 2 on zk2, 3 on zk3$`, `^  start each server$`, `^40 changes; --diff`)
	out, _ = r.zkctl(cmdutil.ExitOK, "plan", "-i", inv, "--binary", exe, "--diff")
	match(t, "plan --diff", out, `^  zk1: write .*/zk1/conf/zoo.cfg \(\+[0-9]+ -0 lines\)$`, `^      \+dataDir=`, `^  start server zk3$`, `^40 changes$`)
	if _, err := os.Stat(filepath.Join(r.home, "zkctl")); err == nil {
		t.Error("plan changed something")
	}
	_, errOut := r.zkctl(cmdutil.ExitFailed, "install", "-i", inv, "--binary", exe)
	match(t, "without --yes", errOut, `^zkctl: install: nothing was changed: there is no terminal to ask on$`, `^  try: add --yes`)

	out, errOut = r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes")
	match(t, "install", out, `^HOST +ADDRESS +ID +ROLE`, `^zk1 +127.0.0.1:[0-9]+ +1 +(leader|follower)`, `HEALTHY`)
	match(t, "progress", errOut, `^apply +zk2: made 12 changes$`, `^start +zk3: start server zk3$`, `^verify +every server serves$`)
	if strings.Contains(errOut, "myid") {
		t.Errorf("a line for each file without --verbose:\n%s", errOut)
	}
	if strings.Contains(out+errOut, "\x1b") {
		t.Error("escape sequences in a pipe")
	}
	out, _ = r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe)
	match(t, "second install", out, `^nothing to do$`, `HEALTHY`, `^Connect string: ([\d.]+:\d+,){2}[\d.]+:\d+$`, `: zkctl doctor -i \S+$`)
	out, _ = r.zkctl(cmdutil.ExitOK, "upgrade", "-i", inv, "--binary", exe)
	match(t, "upgrade", out, `^nothing to do: every host has zkctl [^ ]+`, `HEALTHY`)
	out, _ = r.zkctl(cmdutil.ExitOK, "rollback", "-i", inv, "--dry-run", "-o", "json")
	match(t, "rollback", out, `"installed": {`, `"changed": false`)
	r.planWithoutQuorum(exe, inv)
	r.withUnreachableHost(exe, inv)
	r.plansWithOutage(inv)
	r.withRefusedSetting(exe, inv)

	out, errOut = r.zkctl(cmdutil.ExitOK, "restart", "-i", inv, "--only", "zk2", "--yes")
	match(t, "restart", out+errOut, `^  restart server zk2 \(requested\)$`, `^start +zk2: serves as (follower|leader)$`)
	out, _ = r.zkctl(cmdutil.ExitOK, "stop", "-i", inv, "--only", "zk1", "--dry-run")
	match(t, "stop --dry-run", out, `^  stop server zk1$`)
	r.zkctl(cmdutil.ExitOK, "start", "-i", inv, "--yes")
	r.zkctl(cmdutil.ExitOK, "stop", "-i", inv, "--only", "zk1", "--yes")
	r.zkctl(cmdutil.ExitDegraded, "status", "-i", inv)
	out, _ = r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes", "-o", "json")
	var report setup.InstallReport
	if err := json.Unmarshal([]byte(out), &report); err != nil || !report.Changed || report.Status == nil || report.Status.Verdict != "healthy" ||
		len(report.Result.Hosts) != 1 || len(report.Result.Hosts[0].Done) != 1 {
		t.Errorf("as json: %v\n%s", err, out)
	}
	testLog(t, report.Log)
	r.resultComesLast(exe, inv)

	out, errOut = r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--verbose")
	match(t, "uninstall --verbose", errOut, `^apply +zk2: remove the configuration in `)
	match(t, "uninstall", out, `its data and logs are still there`)
	out, _ = r.zkctl(cmdutil.ExitOK, "history", "-i", inv)
	match(t, "history", out, `^2.* zkctl install -i \S+ --binary \S+ --yes$`, `zk3: start server zk3$`, ` zkctl restart -i \S+ --only zk2 --yes$`, ` zkctl uninstall -i \S+ (--yes --verbose|--verbose --yes)$`, `zk1: stop server zk1$`)
	if strings.Contains(out, "no end is recorded") || strings.Contains(out, "zkctl server") {
		t.Errorf("history has incomplete runs, or commands that were part of one:\n%s", out)
	}
	out, _ = r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv)
	match(t, "second uninstall", out, `^nothing to do$`)
	_, errOut = r.zkctl(cmdutil.ExitFailed, "start", "-i", inv)
	match(t, "start of nothing", errOut, `^zkctl: start zk1: it is not installed: `, `^  start zk3: it is not installed`, `^  try: zkctl install`)
}

// resultComesLast uninstalls a server with both outputs in one stream, and installs it again.
func (r noTerminal) resultComesLast(exe, inv string) {
	r.t.Helper()
	for format, result := range map[string]string{"table": ": uninstalled", "yaml": "changed: true"} {
		var both bytes.Buffer
		code := r.run(&both, &both, "uninstall", "-i", inv, "--only", "zk1", "--yes", "-o", format)
		before, after, found := strings.Cut(both.String(), result)
		if code != cmdutil.ExitOK || !found || !strings.Contains(before, "zk1: made ") || strings.Contains(after, "zk1: made ") {
			r.t.Errorf("uninstall -o %s: exit status %d, want the counted changes before %q:\n%s", format, code, result, &both)
		}
		r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes")
	}
}

// plansWithOutage checks that a plan starts with a warning if it ends the quorum, and only then.
func (r noTerminal) plansWithOutage(inv string) {
	r.t.Helper()
	for command, when := range map[string]string{
		"stop": "after", "stop --only zk2 --only zk3": "after", "uninstall": "after", "restart --at-once": "during",
		"stop --only zk2": "", "restart": "", "restart --at-once --only zk2": "",
	} {
		out, _ := r.zkctl(cmdutil.ExitOK, append(strings.Fields(command), "-i", inv, "--dry-run")...)
		if warns := strings.HasPrefix(out, "\ncareful, the ensemble does not serve "+when); warns != (when != "") {
			r.t.Errorf("%s, outage %q:\n%s", command, when, out)
		}
	}
}

// withRefusedSetting installs a setting that both the checks and the plan refuse.
func (r noTerminal) withRefusedSetting(exe, inv string) {
	r.t.Helper()
	text := testutil.ReadFile(r.t, inv)
	bad := filepath.Join(r.home, "bad.yaml")
	text = bytes.Replace(text, []byte("config:\n"), []byte("config:\n  DigestAuthenticationProvider.digestAlg: nope\n"), 1)
	testutil.Must(r.t, os.WriteFile(bad, text, 0o644))
	out, errOut := r.zkctl(cmdutil.ExitFailed, "install", "-i", bad, "--binary", exe, "--yes")
	if n := strings.Count(out+errOut, `"nope" is none of`); n != 3 {
		r.t.Errorf("the failures of 3 servers are printed %d times:\n%s", n, out+errOut)
	}
}

// withUnreachableHost runs commands for an ensemble in which the host of zk3 refuses connections.
func (r noTerminal) withUnreachableHost(exe, inv string) {
	r.t.Helper()
	text := testutil.ReadFile(r.t, inv)
	away := filepath.Join(r.home, "away.yaml")
	text = bytes.ReplaceAll(text, []byte("~"), []byte(r.home)) // paths on other hosts must be absolute
	text = bytes.Replace(text, []byte("{name: zk3,"), []byte("{name: zk3, connection: ssh, ssh: {port: 1},"), 1)
	testutil.Must(r.t, os.WriteFile(away, text, 0o644))
	_, errOut := r.zkctl(cmdutil.ExitFailed, "install", "-i", away, "--binary", exe, "--yes")
	match(r.t, "install", errOut, `^connect +zk3: connect: FAILED`, `^  try: to go on without zk3, .* add --only zk1 --only zk2$`)
	if n := strings.Count(errOut, "refused"); n != 1 {
		r.t.Errorf("the failure is printed %d times:\n%s", n, errOut)
	}
	_, errOut = r.zkctl(cmdutil.ExitDegraded, "install", "-i", away, "--binary", exe, "--only", "zk1")
	match(r.t, "install --only", errOut, `^connect +zk3: .*refused`, `^zk3 could not be reached`)
	out, errOut := r.zkctl(cmdutil.ExitDegraded, "start", "-i", away)
	match(r.t, "start", out+errOut, `^nothing to do$`, `^zk3 could not be reached`, `HEALTHY`)
}

// planWithoutQuorum runs zkctl plan for an installed ensemble while two of the three servers hang.
// There is nothing to change, but the plan must report that the ensemble does not serve.
func (r noTerminal) planWithoutQuorum(exe, inv string) {
	r.t.Helper()
	signal := func(s syscall.Signal) {
		for _, name := range []string{"zk2", "zk3"} {
			text, err := os.ReadFile(filepath.Join(r.home, "zkctl", name, "zkdata", "zookeeper_server.pid"))
			pid, err2 := strconv.Atoi(strings.TrimSpace(string(text)))
			testutil.Must(r.t, errors.Join(err, err2))
			testutil.Must(r.t, syscall.Kill(pid, s))
		}
	}
	awaitStatus := func(want int) {
		r.t.Helper()
		testutil.Waiter{Limit: 2 * time.Minute}.NoError(r.t, "zkctl status", func() error {
			if code := r.run(io.Discard, io.Discard, "status", "-i", inv); code != want {
				return fmt.Errorf("it exits with %d, not %d", code, want)
			}
			return nil
		})
	}
	signal(syscall.SIGSTOP)
	defer awaitStatus(cmdutil.ExitOK)
	defer signal(syscall.SIGCONT)
	awaitStatus(cmdutil.ExitNotServing)
	out, _ := r.zkctl(cmdutil.ExitNotServing, "plan", "-i", inv, "--binary", exe)
	match(r.t, "plan without a quorum", out, `^the hosts are as the inventory says, but the ensemble does not serve$`, `^  zk1 logged last: .*level=`, `NOT SERVING`)
	if strings.Contains(out, "nothing to do") {
		r.t.Errorf("there is said to be nothing to do:\n%s", out)
	}
}

func testLog(t *testing.T, file string) {
	t.Helper()
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("log: %v %v", info, err)
	}
	text := testutil.ReadFile(t, file)
	match(t, "log", string(text), `msg="start server zk1" phase=start kind=done host=zk1`)
}

func TestSetupMistakes(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	inv := writeLocal(t, r.home, "local.yaml", "")
	bad := testutil.WriteFile(t, filepath.Join(r.home, "bad.yaml"), "hosts:\n  - {name: zk1, adress: 10.0.0.1}\n", 0o644)
	for _, tc := range []mistake{
		{"install", cmdutil.ExitUsage, `which hosts\? name an inventory with -i`},
		{"install -i " + inv + " extra", cmdutil.ExitUsage, "install takes no argument"},
		{"upgrade -i " + inv + " extra", cmdutil.ExitUsage, "upgrade takes no argument"},
		{"rollback -i " + inv, cmdutil.ExitFailed, `replace zkctl on this machine: it is not installed: .*/bin/zkctl does not exist`},
		{"install -i " + inv + " --parallel 0", cmdutil.ExitUsage, "--parallel 0: at least 1"},
		{"install -i " + inv + " --only zk9", cmdutil.ExitFailed, `the inventory has no host "zk9"`},
		{"install -i " + inv + " --only zk1,zk9", cmdutil.ExitFailed, `the inventory has no host "zk9"`},
		{"restart -i " + inv + " --dryrun", cmdutil.ExitUsage, `not defined: -dryrun; did you mean --dry-run\? \(see zkctl restart --help\)`},
		{"install -i " + inv + " --binary " + bad, cmdutil.ExitFailed, "it is not a Linux executable"},
		{"install -i " + bad, cmdutil.ExitFailed, `bad.yaml:2:17: unknown key "adress"`},
		{"install -i " + r.home + "/none.yaml", cmdutil.ExitFailed, "none.yaml: no such file"},
		{"inventory check -i " + bad, cmdutil.ExitFailed, `did you mean address\?`},
		{"inventory schema x", cmdutil.ExitUsage, "takes no argument"},
		{"init http://x", cmdutil.ExitUsage, "is a URL"},
		{"init -f " + inv, cmdutil.ExitFailed, "the file exists"},
		{"uninstall -i " + inv + " -o xml", cmdutil.ExitUsage, "one of table, json, yaml"},
	} {
		out, errOut := r.zkctl(tc.code, strings.Fields(tc.args)...)
		match(t, tc.args, errOut, tc.stderr)
		if out != "" {
			t.Errorf("%s: on standard output: %s", tc.args, out)
		}
	}
}

func TestInitAndCheck(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	file := filepath.Join(r.home, "hosts.yaml")
	_, errOut := r.zkctl(cmdutil.ExitOK, "init", "-f", file, "10.1.1.1", "10.1.1.2")
	match(t, "init", errOut, `^wrote .*hosts.yaml; edit it, then: zkctl install -i `)
	out, errOut := r.zkctl(cmdutil.ExitOK, "inventory", "check", file)
	match(t, "check", out, `^zk1 +1 +participant +10.1.1.1 +2181 +2888 +3888`, `the inventory is valid$`)
	match(t, "check warns", errOut, `warning: .*even|warning: .*2 participants|warning: .*survive`)
	out, _ = r.zkctl(cmdutil.ExitOK, "inventory", "check", file, "-o", "json")
	var report setup.CheckReport
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Servers) != 2 || len(report.Warnings) == 0 {
		t.Errorf("%v %s", err, out)
	}
	out, _ = r.zkctl(cmdutil.ExitOK, "init", "10.1.1.1,10.1.1.2", "10.1.1.3") // as --servers takes them
	match(t, "init with commas", out, `^    address: 10.1.1.1$`, `^    address: 10.1.1.2$`, `^    address: 10.1.1.3$`)
	out, _ = r.zkctl(cmdutil.ExitOK, "inventory", "schema")
	if !json.Valid([]byte(out)) {
		t.Error("the schema is no JSON")
	}
}
