package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/daemon"
)

// Apache is the [Driver] of a server of Apache ZooKeeper, which Server.Apache describes. It ignores Server.Engine. It never
// changes how the server starts at boot, and leaves the units running that require the server's.
type Apache struct {
	Host   Host
	Server inventory.Server
	Launch *Launch // starts a server that has neither a unit nor a start command; may be nil

	Watched bool // another program may start the server as soon as it is down
}

// A Launch is the command with which a server was running. It may contain secrets.
type Launch struct {
	Argv, Env    []string
	WorkDir      string
	MaxOpenFiles int // 0 for the limit in the inventory
}

// AsApache returns a server with the account and the data directories of Apache ZooKeeper in the place of zkctl's.
func AsApache(v inventory.Server) inventory.Server {
	a := v.Apache
	v.Engine, v.Service.User, v.Service.Group = inventory.EngineApache, a.User, a.Group
	v.Paths.DataDir, v.Paths.DataLogDir = a.DataDir, cmp.Or(a.DataLogDir, a.DataDir)
	return v
}

// LogPlace says where the server that the inventory names as the engine writes its messages.
func LogPlace(v inventory.Server) string {
	switch a := v.Apache; {
	case !v.IsApache():
		return LogFile(v)
	case a.Log == "" && a.Unit != "":
		return "journalctl -u " + shellquote.Word(a.Unit)
	}
	return cmp.Or(v.Apache.Log, "the log of Apache ZooKeeper")
}

// findApache defines the function server, which prints the id of the JVM that runs a server with the configuration file $1.
// The file may be gone. The pattern has brackets so that it does not match this script. The function listens succeeds if
// the process $pid listens on $port, which is in hex.
const findApache = `config=$1
server() {
  for p in $(grep -lsaE 'org[.]apache[.]zookeeper[.]server[.](quorum[.]QuorumPeer|ZooKeeperServer)Main' /proc/[0-9]*/cmdline); do
    p=${p%/cmdline}; words=$(tr '\0' '\n' <"$p/cmdline")
    case $(printf '%s\n' "$words" | head -n 1) in java|*/java) ;; *) continue ;; esac
    [ "$p/root" -ef / ] || [ ! -e "$p/root" ] || continue
    f=$(printf '%s\n' "$words" | tail -n 1)
    case $f in /*) ;; *) f=$p/cwd/$f ;; esac
    if [ "$f" -ef "$config" ] || [ "$(readlink -m "$f" || echo "$f")" = "$(readlink -m "$config" || echo "$config")" ]; then echo "${p#/proc/}"; return; fi
  done
} 2>/dev/null
runs() { grep -qsE '^State:[[:space:]]+[^ZX[:space:]]' /proc/"$1"/task/*/status; }
pause() { sleep "$1" 2>/dev/null || sleep 1; }
listens() {
  for i in $(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v p=":$port\$" '$4 == "0A" && $2 ~ p {print $10}'); do
    fds=$(ls -l "/proc/$pid/fd" 2>/dev/null) || [ -n "$fds" ] || { runs "$pid"; return; }
    case $fds in *"socket:[$i]"*) return 0 ;; esac
  done
  return 1
}
`

// ApacheStateScript prints the process id of the server with the configuration file $1 and the port $2. If the file is blocked, a
// process may be about to refuse it, so it counts only if it opens the port or lasts.
const ApacheStateScript = findApache + `port=$2 pid=$(server) n=0
while [ -n "$pid" ] && [ $n -lt 300 ] && grep -qsF ` + blockValue + ` "$config" && ! listens; do
  runs "$pid" || pid=; n=$((n+1)); pause 0.1
done
echo $pid`

// stopApache ends the server, and kills it after a second: it has synced all that it acknowledged, and the others wait until
// its sockets close. Then it removes the pid file $2, because zkServer.sh refuses to start if another process gets that id.
const stopApache = findApache + `pid=$(server)
if [ -n "$pid" ]; then
  kill "$pid" || ! runs "$pid" || exit 1
  { pause 1; ! runs "$pid" || kill -9 "$pid"; } >/dev/null 2>&1 &
  n=0; while runs "$pid"; do
    n=$((n+1)); [ $n -lt 3000 ] || { echo "process $pid does not end" >&2; exit 1; }; pause 0.02
  done
  kill $! 2>/dev/null
fi
rm -f "$2" 2>/dev/null; :`

// awaitApache waits until the server listens on the port $2, which is in hex. If there are further arguments, it first runs
// them in a session of their own, with its standard input. It keeps only the beginning of their output, for its error.
// A watcher may start a second process meanwhile, and either may get the port.
const awaitApache = findApache + `port=$2 said=/dev/null; shift 2
if [ $# -gt 0 ]; then
  said=$(mktemp) || said=/dev/null
  [ "$said" = /dev/null ] || trap 'rm -f "$said"' EXIT
  text=$(cat)
  printf '%s\n' "$text" | $(command -v setsid || echo nohup) /bin/sh -c \
    '{ "$@" 3>&- || echo "exit status $?"; } 2>&1 | { dd bs=1 count=8192 >&3; cat; }' sh "$@" 3>"$said" >/dev/null 2>&1 &
fi
fail() { { tail -n 3 "$said"; echo "$1"; } >&2; exit 1; }
n=0; until pid=$(server); [ -n "$pid" ]; do
  ! grep -q '^exit status [0-9]*$' "$said" || fail "the start command failed"
  n=$((n+1)); [ $n -lt 150 ] || fail "no server runs with $config"; pause 0.1
done
n=0; until listens; do
  runs "$pid" || { pause 0.1; pid=$(server); n=$((n+1)); [ -n "$pid" ] && [ $n -lt 3 ] || fail "the server ended"; }; pause 0.1
done`

// Process implements [Driver]. It leaves out Argv, which may have secrets.
func (a Apache) Process(ctx context.Context) (Process, error) {
	out, err := a.Host.Output(ctx, transport.Script("find the process of Apache ZooKeeper", ApacheStateScript, a.Server.Apache.Config, a.port())...)
	pid, _ := strconv.Atoi(strings.TrimSpace(out)) // 0 if it prints nothing
	return Process{PID: pid, Managed: pid != 0 && a.unit() != ""}, err
}

// port returns the client port as /proc/net/tcp has it.
func (a Apache) port() string {
	port, _ := a.Server.ClientPort()
	return fmt.Sprintf("%04X", port)
}

// unit returns the server's unit, or "" if it has none or systemd does not run.
func (a Apache) unit() string {
	if !a.Host.Facts.Systemd {
		return ""
	}
	return a.Server.Apache.Unit
}

// Files implements [Driver].
func (a Apache) Files() []string { return []string{a.Server.Apache.Config} }

// Check returns an error if the server could not be started again after a stop, or if other units would stop with it. It only
// reads.
func (a Apache) Check(ctx context.Context) error {
	if err := a.checkStart(ctx); err != nil {
		return err
	}
	if a.unit() == "" {
		return a.CheckCommand(ctx)
	}
	bound, err := a.Host.Show(ctx, a.unit(), "BoundBy")
	for unit := range strings.FieldsSeq(bound) {
		if state, _ := a.Host.Show(ctx, unit, "ActiveState"); state == "active" {
			return &problem.Problem{On: a.Server.Name, Err: fmt.Errorf("systemd would stop %s with the server, because it has BindsTo=%s", unit, a.unit()),
				Do: "change BindsTo= to Requires= in that unit, and run systemctl daemon-reload"}
		}
	}
	return err
}

// startProgram matches a command that begins with an absolute path, after any assignments of variables.
var startProgram = regexp.MustCompile(`^\s*(?:\w+=(?:'[^']*'|[\w./:,=+@-])*\s+)*(/[\w./+@-]+)(?:\s|$)`)

// CheckCommand returns an error if the server is started with a program that the host lacks. It is the part of [Apache.Check]
// that also holds for a retired server.
func (a Apache) CheckCommand(ctx context.Context) error {
	program := startProgram.FindStringSubmatch(a.Server.Apache.Start)
	if program == nil || a.unit() != "" {
		return nil
	}
	out, err := a.Host.Output(ctx, transport.Script("look for the start script", `[ -f "$1" ] || echo missing`, program[1])...)
	if err != nil || strings.TrimSpace(out) != "missing" {
		return err
	}
	return &problem.Problem{On: a.Server.Name, Err: fmt.Errorf("zkctl cannot start Apache ZooKeeper: there is no program %s", program[1]),
		Do: "correct apache.start in the inventory, or put that program back"}
}

func (a Apache) checkStart(ctx context.Context) error {
	why := ""
	switch old := a.Server.Apache; {
	case a.unit() != "":
		state, err := a.Host.Show(ctx, a.unit(), "LoadState")
		if err != nil || state == "loaded" {
			return err
		}
		why = "the unit " + old.Unit + " is " + strings.ReplaceAll(cmp.Or(state, "unknown"), "-", " ")
	case old.Control != "":
		return a.control(ctx, "status")
	case old.Start != "" || a.Launch != nil:
		return nil
	case old.Unit != "":
		why = "systemd does not run there"
	default:
		why = "the inventory does not say how"
	}
	return &problem.Problem{On: a.Server.Name, Err: errors.New("zkctl cannot start Apache ZooKeeper: " + why),
		Do: "set apache.unit or apache.start in the inventory, or use the program that manages the server"}
}

// control gives an action to the server's process manager. The status of a stopped server is 3.
func (a Apache) control(ctx context.Context, action string) error {
	command := strings.ReplaceAll(a.Server.Apache.Control, "{action}", action)
	if command == "" {
		return nil
	}
	argv := transport.Script("run apache.control", `(eval "$1") >&2 || [ "$2 $?" = "status 3" ]`, command, action)
	if _, err := a.Host.Conn.Run(ctx, transport.Command{Argv: argv, Brief: action != "start"}); err != nil { // a start may leave a process behind
		return &problem.Problem{Op: command + " on", On: a.Server.Name, Err: LastWords(err), Do: "make that command work on the host, or correct apache.control in the inventory"}
	}
	return nil
}

// notRun matches the error of a start command that the shell did not find or could not run.
var notRun = regexp.MustCompile(`exit status 12[67]; the start command failed`)

// Start implements [Driver]. It returns when the client port is open.
func (a Apache) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.StartLimit())
	defer cancel()
	if err := a.checkStart(ctx); err != nil {
		return err
	}
	err := a.start(ctx)
	if err != nil && a.Watched && ctx.Err() == nil { // an attempt of the watcher may still have read the blocked file
		return a.start(ctx)
	}
	return err
}

func (a Apache) start(ctx context.Context) error {
	p, err := a.startedByOthers(ctx)
	if err == nil && p.PID == 0 {
		err = a.Stop(ctx) // a unit from an init script stays active after its process has ended
	}
	if err != nil {
		return err
	}
	await := transport.Command{Argv: transport.Script("start Apache ZooKeeper", awaitApache, a.Server.Apache.Config, a.port()), Dir: "/"}
	switch {
	case p.PID != 0:
	case a.unit() != "":
		err = a.Host.Run(ctx, "systemctl", "start", a.unit())
	case a.Server.Apache.Control != "":
		err = a.control(ctx, "start")
	default:
		var logout hostfact.Logout
		logout, err = a.Host.Logout(ctx)
		v, script := a.startScript()
		await.Argv, await.Stdin = append(await.Argv, logout.Outlasting(a.Host.As(v, []string{"/bin/sh", "-s"}))...), strings.NewReader(script)
	}
	if err == nil {
		_, err = a.Host.Conn.Run(ctx, await)
	}
	if err == nil {
		return nil
	}
	err = LastWords(err)
	if notRun.MatchString(err.Error()) && a.Server.Apache.Start != "" { // the log has only older messages
		return &problem.Problem{Op: "start", On: a.Server.Name, Err: err, Do: "correct apache.start in the inventory"}
	}
	if line := a.LastComplaint(ctx); line != "" {
		err = fmt.Errorf("%w; it logged last: %s", err, line)
	}
	return &problem.Problem{Op: "start", On: a.Server.Name, Err: err, Do: "see " + LogPlace(AsApache(a.Server)) + " on that host"}
}

// watcherPatience is how long the watcher of a server gets to start it. It would not know a process of ours for its own.
const watcherPatience = 10 * time.Second

// startedByOthers returns the process of the server, if it runs or its watcher starts it soon.
func (a Apache) startedByOthers(ctx context.Context) (Process, error) {
	for end := time.Now().Add(watcherPatience); ; {
		p, err := a.Process(ctx)
		if err != nil || p.PID != 0 || !a.Watched || a.unit() != "" || time.Now().After(end) {
			return p, err
		}
		select {
		case <-ctx.Done():
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// startScript returns the script that starts a server without a unit, and the server with the account and the limits for it.
func (a Apache) startScript() (inventory.Server, string) {
	v, command := AsApache(a.Server), a.Server.Apache.Start
	if l := a.Launch; command == "" {
		v.Service.MaxOpenFiles = cmp.Or(l.MaxOpenFiles, v.Service.MaxOpenFiles)
		command = "cd " + transport.Quote(cmp.Or(l.WorkDir, "/")) + " && exec env -i " + transport.QuoteAll(l.Env...) + " " + transport.QuoteAll(l.Argv...)
		if log := v.Apache.Log; path.Ext(log) == ".out" { // it was the standard output
			command += " >>" + transport.Quote(log) + " 2>&1"
		}
	}
	return v, "unset LC_ALL ZOOCFG ZOOCFGDIR; umask 022\n{ " + command + "\n} </dev/null\n"
}

// StartLimit implements [Driver]. The server may read all its data before it opens the port.
func (Apache) StartLimit() time.Duration { return 10 * time.Minute }

// Stop implements [Driver]. It ends the process itself, because the unit of Debian 12 does not. The job for the unit comes
// first, so that systemd does not start the server again.
func (a Apache) Stop(ctx context.Context) error {
	if err := a.control(ctx, "stop"); err != nil {
		return err
	}
	err := a.stopUnit(ctx, "--no-block")
	if err == nil {
		old := a.Server.Apache
		err = a.Host.Run(ctx, transport.Script("stop Apache ZooKeeper", stopApache, old.Config, path.Join(old.DataDir, daemon.PIDFileName))...)
	}
	if err == nil {
		err = a.stopUnit(ctx)
	}
	if err != nil {
		return &problem.Problem{Op: "stop", On: a.Server.Name, Err: LastWords(err), Do: "log in as root or as a user with sudo (ssh.user, ssh.sudo)"}
	}
	if a.unit() != "" {
		_ = a.Host.Run(ctx, "systemctl", "reset-failed", a.unit()) // Java ends with status 143; this fails if systemd accepts that
	}
	return nil
}

// stopUnit stops the unit and no other. It is not an error if the unit is gone.
func (a Apache) stopUnit(ctx context.Context, options ...string) error {
	if a.unit() == "" {
		return nil
	}
	failed := a.Host.Run(ctx, append([]string{"systemctl", "stop", "--job-mode=ignore-dependencies", a.unit()}, options...)...)
	if failed != nil {
		if state, err := a.Host.Show(ctx, a.unit(), "ActiveState"); err == nil && (state == "inactive" || state == "failed") {
			return nil
		}
	}
	return failed
}

// PlanService implements [Driver]. It plans nothing.
func (Apache) PlanService(Plan) error { return nil }

// PlanRemoval implements [Driver]. It plans nothing.
func (Apache) PlanRemoval(Plan) {}

// apacheComplaint prints the last warning or error in the file $1, or else in the journal of the unit $2.
const apacheComplaint = `if [ -n "$1" ]; then tail -n 1000 "$1"; elif [ -n "$2" ]; then journalctl -q --no-pager -o cat -n 1000 -u "$2"; fi 2>/dev/null |
  grep -E ' (WARN|ERROR|FATAL) |^(Caused by: )?[a-z]+([.][A-Za-z0-9_$]+)+(Exception|Error)|^Error|^Exception in thread' | grep -v 'Exiting JVM with code' | tail -n 1; :`

// apacheFatal prints the exception of each unrecoverable error in the file $1, or else in the journal of the unit $2.
const apacheFatal = `if [ -n "$1" ]; then tail -c 268435456 "$1"; elif [ -n "$2" ]; then journalctl -q --no-pager -o cat -n 1000000 -u "$2"; fi 2>/dev/null |
  sed -n '/Severe unrecoverable error/{n;p;}' | cut -c 1-200; :`

// FatalErrors returns the exceptions that have ended threads of the server, oldest first, as far as its log has them.
func (a Apache) FatalErrors(ctx context.Context) ([]string, error) {
	text, err := a.Host.Output(ctx, transport.Script("read the log", apacheFatal, a.Server.Apache.Log, a.unit())...)
	return slices.Collect(strings.Lines(text)), err
}

// LastComplaint implements [Driver].
func (a Apache) LastComplaint(ctx context.Context) string {
	return a.Host.complaint(ctx, apacheComplaint, a.Server.Apache.Log, a.unit())
}
