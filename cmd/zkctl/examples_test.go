package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

// onlyParsed returns patterns for the examples that cannot run against a local ensemble, and the reasons.
func onlyParsed() map[string]string {
	return map[string]string{
		"adopt":               "it needs Apache's servers, on SSH hosts",
		"migrate":             "it needs Apache's servers",
		"inventory pull":      "it needs an SSH host",
		"replace .*--address": "it needs another SSH host",
		"restart .*--reboot":  "it would patch and reboot this machine",
	}
}

// TestExamples runs the examples that --help prints. It fails if one is left over.
func TestExamples(t *testing.T) {
	need.Integration(t)
	e := newExamples(t)
	for pattern, reason := range onlyParsed() {
		for _, line := range e.take(pattern) {
			t.Logf("only parsed, because %s: %s", reason, line)
			line, _, _ = strings.Cut(quoted.ReplaceAllString(line, "QUOTED"), " > ")
			if r := typeLine(t, true, "", strings.Fields(line)[1:]...); r.parsed == nil {
				t.Errorf("%s: %s", line, r.output)
			}
		}
	}
	e.withoutServers()
	e.install()
	e.useZnodes()
	e.observe()
	e.standalone()
	e.onOneHost()
	e.repair()
	e.change()
	for _, line := range e.left {
		t.Errorf("no test runs the example %s", line)
	}
}

func (e *examples) withoutServers() {
	e.run("init", "inventory check", "inventory schema", "version", "man", "completion bash")
	e.sh(`zkctl inventory check staging.yaml && zkctl inventory check prod.yaml`)
	testutil.EditFile(e.t, e.home+"/hosts.yaml", strings.NewReplacer("\nconfig:\n",
		"\nconfig:\n  metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n").Replace)
	e.run("inventory targets")
	e.sh("rm hosts.yaml staging.yaml prod.yaml") // nothing may connect to their addresses
	for shell, first := range map[string]string{"zsh": "autoload compinit; compinit -u; ", "fish": ""} {
		for _, line := range e.take("completion " + shell) {
			e.sh(fmt.Sprintf("%s -c '%s%s'", need.Program(e.t, shell, shell), first, line))
		}
	}
	e.sh("mkdir tls")
	e.run("server new-key")
	need.Program(e.t, "openssl", "openssl")
	e.sh(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -keyout ca.key -out ca.pem &&
		openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -set_serial 1 -out certificate.pem`)
	e.run("server new-certificate")
}

const exampleInventory = `name: shop
connection: local
paths: {baseDir: '~/{name}', binary: '~/{name}/zkctl'}
config: {clientPortAddress: 127.0.0.1, preAllocSize: 64, reconfigEnabled: true}
auth: {superUser: admin, users: [{name: admin, password: {file: password}}]}
hosts:
`

func (e *examples) install() {
	text := exampleInventory
	for id := 1; id <= 3; id++ {
		p := freeport.Many(e.t, 5)
		text += fmt.Sprintf("  - name: zk%d\n    id: %[1]d\n    address: 127.0.0.1\n    ports:\n      client: %d\n      #secureClient: %d\n      quorum: %d\n      election: %d\n"+
			"    config: {admin.serverPort: %d}\n", id, p[0], p[1], p[2], p[3], p[4])
		e.replace(fmt.Sprintf("zk%d:2181", id), fmt.Sprint("127.0.0.1:", p[0]))
	}
	e.write("hosts.yaml", text)
	e.write("password", "only-for-this-test\n")
	e.replace("/etc/zkctl", "zk1/conf")
	e.replace("/var/lib/zkctl", "zk1")
	e.exits(3, "plan .*--exit-code")
	e.run("plan", "install")
}

func (e *examples) useZnodes() {
	for _, script := range []string{"report.sh", "scheduler.sh", "reload.sh"} {
		e.write(script, "#!/bin/sh\necho $0 ran\n")
	}
	e.write("serve.sh", "#!/bin/sh\nzkctl members /services/web --wait-for 1\n")
	e.write("nginx.conf.tmpl", `{{get "/app/config"}}`)
	e.write("commands.txt", "ls /\n")
	e.sh("mkdir backups conf.d && echo a=2 | tee app.conf > conf.d/a")
	e.run("znode create", "backup -i", "backup verify", "backup list backups", "config set", "config render --once")
	e.until("config render", "reload.sh ran")
	e.run("znode (set|edit|export)", "znode (cp|diff|import|mv|setquota)", "znode listquota", "znode delquota",
		"znode (config|du|find|get|getAcl|getAllChildrenNumber|ls|ls2|stat|sync|tree|whoami)")
	e.replace("--at 10m", "--at "+e.find(`mZxid = (\w+)`, "zkctl znode stat /app/config"))                                         // the ensemble is younger
	e.sh("zkctl znode create -p /locks/report && zkctl znode create -p /leaders/scheduler && zkctl znode create -p /services/web") // containers could vanish
	e.run("znode (delete|deleteall|log|restore)", "shell", "lock", "elect", "register", "members")
	e.until("znode watch", "/app/config", "zkctl znode set /app/config new")
	e.run("znode setAcl")
}

func (e *examples) observe() {
	e.sh("mkdir ensembles && cp hosts.yaml password ensembles")
	e.exits(3, "status .*--may-stop") // all servers are on one machine
	e.run("status", "leader", "top .*--batch", "clients", "sessions", "watches", "ping", "4lw", "events", "logs .*--grep", "history", "support-bundle", "bench", "purge")
	e.exits(3, "doctor .*--security")
	for _, line := range e.take("doctor") {
		e.sh(line + " || [ $? = 3 ]") // the findings depend on the machine
	}
	e.until("logs", "zk1")
	e.until("web", "http://127.0.0.1")
	for _, line := range e.take("top") { // it needs a terminal
		e.interrupt(fmt.Sprintf("%s -qfc 'stty cols 120 rows 40; exec %s' /dev/null", need.Program(e.t, "script", "bsdutils"), line), "follower")
	}
}

func (e *examples) standalone() {
	e.write("zoo.cfg", fmt.Sprintf("dataDir=%s/zkdata\nclientPort=%d\nclientPortAddress=127.0.0.1\npreAllocSize=64\nadmin.enableServer=false\n", e.home, freeport.One(e.t)))
	e.until("server start-foreground --temporary", "127.0.0.1:")
	e.until("server start-foreground", "serving clients")
	e.run("server print-cmd", "server start", "server restart")
	e.sh("zkctl znode create /a --servers 127.0.0.1:" + e.find(`clientPort=(\d+)`, "cat zoo.cfg"))
	e.run("server stop", "txnlog cut")
	e.replace("NAME", e.find(`(cut-\S+)`, "zkctl server replaced -c zoo.cfg"))
	e.run("server replaced", "server restore")
	e.sh("rm zoo.cfg")
}

// onOneHost runs the examples for the host of zk1.
func (e *examples) onOneHost() {
	e.sh("mkdir out scheduled")
	e.run("server (status|config|check|log-level|reload)", "txnlog", "snapshot (create|dump|verify|stats)")
	e.exits(3, "snapshot diff")

	// An installation with a backup section would change the crontab of this machine.
	job, err := json.Marshal(backupjob.Job{
		Ensemble: "shop", EnsembleID: e.find(`"ensembleId": "(\S+)"`, "zkctl plan -o json"), Server: "zk1", ID: 1, Config: e.home + "/zk1/conf/zoo.cfg",
		Record: e.home + "/record", Cron: "0 0 * * *", Dir: e.home + "/scheduled", Keep: 1,
	})
	testutil.Must(e.t, err)
	e.write("zk1/conf/"+backupjob.FileName, string(job))
	e.sh("cp hosts.yaml installed.yaml && echo 'backup: {dir: ~/scheduled}' >> hosts.yaml")
	e.run("server backup", "backup list")
	e.sh("mv installed.yaml hosts.yaml && rm zk1/conf/" + backupjob.FileName)
	e.sh("zkctl leader move zk1 -i hosts.yaml -y")
	e.run("server hand-over")
}

func (e *examples) repair() {
	e.run("stop .*--only", "start .*--only", "restart", "restore")
	e.sh("zkctl stop -i hosts.yaml -y --only zk1")
	e.run("server rejoin", "start", "stop", "server force-new-ensemble")
	e.sh("for zk in zk2 zk3; do zkctl server rejoin --force --yes -c $zk/conf/zoo.cfg || exit; done; zkctl start -i hosts.yaml")
	e.sh("zkctl stop -i hosts.yaml -y --only zk2,zk3 && rm -r zk[23]/zkdata*/version-2")
	e.run("recover")
	e.sh("zkctl stop -i hosts.yaml -y --only zk3 && rm -r zk3/zkdata*")
	e.run("replace")
}

func (e *examples) change() {
	e.sh("cp bin/zkctl zkctl-new && echo >> zkctl-new")
	e.run("upgrade", "rollback")
	e.sh("sed -i 's/#secureClient/secureClient/' hosts.yaml")
	e.run("tls enable", "tls rotate", "tls status")
	e.sh("sed -i /secureClient/d hosts.yaml")
	e.run("tls disable", "znode reconfig", "reconfig", "rename", "remove", "uninstall")
}

// examples runs the examples of the help in bash, in a home directory of their own.
type examples struct {
	t      *testing.T
	home   string
	left   []string          // the examples that have not run yet, in the order of the help
	answer map[string]string // " --yes" for the examples of commands that would ask on a terminal
	local  []string          // pairs of a text in the examples, and what the test has in its place
}

func newExamples(t *testing.T) *examples {
	e := &examples{t: t, home: t.TempDir(), answer: make(map[string]string)}
	asks := regexp.MustCompile(`--yes +do not ask`)
	eachCommand(func(name string, _ *cli.Command) {
		_, section, _ := strings.Cut(helpOf(t, name), "\nExamples:\n")
		for line := range strings.Lines(section) {
			if line != "\n" && !strings.HasPrefix(line, "  ") {
				break
			}
			if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
				continue
			}
			if !slices.Contains(e.left, line) {
				e.left = append(e.left, line)
			}
			if asks.MatchString(section) && !strings.Contains(line, "--yes") {
				e.answer[line] = " --yes"
			}
		}
	})
	testutil.Must(t, os.Mkdir(e.home+"/bin", 0o755))
	testutil.Must(t, os.Symlink(realZkctl(t), e.home+"/bin/zkctl"))
	t.Cleanup(func() { testutil.Must(t, stopServers(e.home)) })
	return e
}

func (e *examples) write(name, text string) {
	testutil.WriteFile(e.t, filepath.Join(e.home, name), text, 0o700)
}

// replace makes later examples use a local address, path or value.
func (e *examples) replace(shown, local string) { e.local = append(e.local, shown, local) }

// take removes the examples in which a pattern follows "zkctl", and returns them.
func (e *examples) take(pattern string) (lines []string) {
	e.t.Helper()
	matches := regexp.MustCompile(`zkctl ` + pattern + `([ )]|$)`).MatchString
	for _, line := range e.left {
		if matches(line) {
			lines = append(lines, strings.NewReplacer(e.local...).Replace(line)+e.answer[line])
		}
	}
	if e.left = slices.DeleteFunc(e.left, matches); lines == nil {
		e.t.Fatalf("no example is left for zkctl %s", pattern)
	}
	return lines
}

// notLocal matches the addresses and paths of the examples that do not belong to the test.
var notLocal = regexp.MustCompile(`\b10\.\d+\.\d+\.|\w@\w|:2181\b|--servers [a-z]| /etc/| /var/|--reboot`)

func (e *examples) command(line string) *exec.Cmd {
	e.t.Helper()
	if notLocal.MatchString(line) && !strings.HasPrefix(line, "zkctl init ") {
		e.t.Fatalf("the example would reach outside the test: %s", line)
	}
	cmd := exec.CommandContext(e.t.Context(), "bash", "-c", line)
	cmd.Dir, cmd.Env = e.home, []string{"HOME=" + e.home, "PATH=" + e.home + "/bin:" + os.Getenv("PATH"), "EDITOR=true", "TERM=xterm"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // no question may go to the terminal of go test
	return cmd
}

// expect runs a line, which must end with an exit status.
func (e *examples) expect(status int, line string) string {
	e.t.Helper()
	cmd, began := e.command(line), time.Now()
	out, err := cmd.CombinedOutput()
	e.t.Logf("%.1fs: %s", time.Since(began).Seconds(), line)
	if cmd.ProcessState.ExitCode() != status {
		e.t.Fatalf("%s: %v, want exit status %d\n%s", line, err, status, out)
	}
	return string(out)
}

func (e *examples) sh(line string) {
	e.t.Helper()
	e.expect(0, line)
}

// find returns the group of a pattern in the output of a line.
func (e *examples) find(pattern, line string) string {
	e.t.Helper()
	out := e.expect(0, line)
	m := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if m == nil {
		e.t.Fatalf("%s: no match of %s in\n%s", line, pattern, out)
	}
	return m[1]
}

// run runs the examples of each pattern, which must succeed.
func (e *examples) run(patterns ...string) {
	e.t.Helper()
	for _, pattern := range patterns {
		e.exits(0, pattern)
	}
}

func (e *examples) exits(status int, pattern string) {
	e.t.Helper()
	for _, line := range e.take(pattern) {
		e.expect(status, line)
	}
}

// until runs examples that do not end by themselves. See interrupt.
func (e *examples) until(pattern, text string, meanwhile ...string) {
	e.t.Helper()
	for _, line := range e.take(pattern) {
		e.interrupt(line, text, meanwhile...)
	}
}

// interrupt runs a line until it has printed a text, and repeats other lines meanwhile.
func (e *examples) interrupt(line, text string, meanwhile ...string) {
	e.t.Helper()
	out, err := os.Create(e.home + "/output")
	testutil.Must(e.t, err)
	defer func() { testutil.Must(e.t, out.Close()) }()
	cmd := e.command("exec " + line)
	cmd.Stdout, cmd.Stderr = out, out
	_, err = cmd.StdinPipe() // the input stays open
	testutil.Must(e.t, err)
	testutil.Must(e.t, cmd.Start())
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // some commands die from the signal
		e.t.Logf("%s:\n%.500q", line, testutil.ReadFile(e.t, out.Name()))
	}()
	ensemble.Eventually(e.t, line+" prints "+text, func() bool {
		for _, other := range meanwhile {
			e.sh(other)
		}
		return strings.Contains(string(testutil.ReadFile(e.t, out.Name())), text)
	})
}
