package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/daemon"
)

// A record describes with which files a server was last started. It is kept beside the server's zoo.cfg. It shows
// whether a running server uses older files than those on disk.
type record struct {
	Note     string            `json:"note"`
	Ensemble string            `json:"ensemble"`
	Server   string            `json:"server"`
	Started  map[string]string `json:"started"`          // file -> its SHA-256
	Alone    bool              `json:"alone,omitempty"`  // it was standalone then, so no other server has its data
	Former   map[string]string `json:"former,omitempty"` // id -> address of servers that left the ensemble, and may still run
	TLS      tlsLevel          `json:"tls,omitempty"`    // of connections between the servers, if zkctl manages that

	Changes string `json:"changes,omitempty"` // path of the server's changes.log
	Program string `json:"program,omitempty"` // path of the program
}

// logDir returns the directory of the log with which the server was started, or "" if that is unknown.
func (r record) logDir() string {
	if r.Changes == "" {
		return ""
	}
	return path.Dir(r.Changes)
}

func recordFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, "zkctl.json") }

// readRecord reads the record of a server. It returns the zero record if the file is missing or invalid.
func readRecord(ctx context.Context, h transport.Host, v inventory.Server) (record, error) {
	text, err := hostfile.Read(ctx, h, recordFile(v))
	if err != nil || text == nil {
		return record{}, err
	}
	var r record
	if json.Unmarshal(text, &r) != nil {
		return record{}, nil // the next start writes it again
	}
	return r, nil
}

// newRecord returns the record of a server that is started with these files.
func (s *Session) newRecord(v inventory.Server, started map[string]string) record {
	return record{Note: "Written by zkctl: what the server was started with.", Ensemble: v.Ensemble, Server: v.Name, Started: started, Alone: s.growsByRestart(v),
		Former: formerMembers(s.records[v.Name], s.found[v.Name].conf.members, s.servers), Changes: HistoryFile(v), Program: v.Paths.Binary}
}

func (r record) text() []byte {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil // strings always marshal
	}
	return append(text, '\n')
}

// stale returns the files that changed after the server was started.
func (r record) stale(now map[string]string) []string {
	var out []string
	for _, what := range slices.Sorted(maps.Keys(now)) {
		if r.Started[what] != now[what] {
			out = append(out, what)
		}
	}
	return out
}

func digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// controller starts and stops one server.
type controller struct {
	m        *machine
	v        inventory.Server
	systemd  bool
	stray    bool // it runs, but systemd did not start it although it should
	rec      record
	move     *move     // of its data before the start; nil for none
	rename   *rename   // nil if the server keeps its name
	forceNew bool      // it needs force-new-ensemble: see planner.needsForceNew
	demotion *demotion // nil if the server keeps its vote, or has none

	program *replacement // of the program before the start; nil for none
	turn    *turn        // nil if the controller is not part of a Start
}

// process describes the process of a server.
type process struct {
	pid     int  // 0 when it does not run
	managed bool // by systemd
	lost    bool // its pid file is gone

	argv []string // nil if unknown
}

// stateScript prints "process" with the process id, and then the command line, of the process in the pid file $1, and of
// those with $2 in their command line. The pid file is gone if someone deleted the data directory of a running server.
// Processes of containers are left out. The first line is "pid file" if there is one.
const stateScript = `own=$(cat "$1" 2>/dev/null) && echo "pid file"
for p in "/proc/${own:-none}" $(grep -lsF -- "$2" /proc/[0-9]*/cmdline); do
  p=${p%/cmdline}; [ "$p" = "/proc/$own" ] || [ "$p/root" -ef / ] || continue
  [ -r "$p/cmdline" ] && echo "process ${p#/proc/}" && tr '\0' '\n' <"$p/cmdline"
done 2>/dev/null; :`

// terminateScript stops process $1, and kills it if it still runs after 30 seconds.
const terminateScript = `runs() { [ -n "$(tr -d '\0' 2>/dev/null <"/proc/$1/cmdline")" ]; } 2>/dev/null
kill "$1" || ! runs "$1" || exit 1
n=0; while runs "$1"; do n=$((n+1)); [ $n -ne 300 ] || kill -9 "$1"; sleep 0.1 2>/dev/null || sleep 1; done`

// process finds the process of a server. A process counts only if it was started with this server's zoo.cfg.
func (m *machine) process(ctx context.Context, v inventory.Server) (process, error) {
	v = m.installed(v)
	out, err := m.output(ctx, "/bin/sh", "-c", stateScript, "sh", path.Join(v.Paths.DataDir, daemon.PIDFileName), v.ConfigFile())
	if err != nil {
		return process{}, err
	}
	lost := !strings.HasPrefix(out, "pid file\n")
	st := process{pid: findServer(out, v.ConfigFile()), lost: lost}
	if _, rest, found := strings.Cut("\n"+out, fmt.Sprintf("\nprocess %d\n", st.pid)); found {
		rest, _, _ = strings.Cut(rest, "\nprocess ")
		st.argv = strings.Split(rest, "\n")
	}
	if !m.systemd(v) || !m.facts.Systemd {
		return st, nil
	}
	out, err = m.output(ctx, "systemctl", "show", "-p", "MainPID", v.Service.Name+".service") // --value needs systemd 230
	if err != nil {
		return process{}, err
	}
	if pid, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(out), "MainPID=")); err == nil && pid > 0 {
		return process{pid: pid, managed: true, lost: lost}, nil
	}
	return st, nil
}

// installed returns a server with the paths that it currently uses on its host. They differ from the inventory if that
// was changed.
func (m *machine) installed(v inventory.Server) inventory.Server {
	if was, ok := m.current[v.Name]; ok {
		return was
	}
	return v
}

// findServer returns the process of the server with that zoo.cfg from the output of stateScript, or 0.
func findServer(out, config string) int {
	for _, found := range strings.Split("\n"+out, "\nprocess ")[1:] {
		argv := strings.Split(found, "\n")
		if pid, err := strconv.Atoi(argv[0]); err == nil && slices.Contains(argv, "start-foreground") && runsServer(argv[1:], config) {
			return pid
		}
	}
	return 0
}

// runsServer reports whether argv is a zkctl server with that zoo.cfg.
func runsServer(argv []string, config string) bool {
	return len(argv) > 2 && slices.Contains(argv[1:], "server") && slices.Contains(argv[2:], config)
}

// start plans the start of a server, or its restart if it runs with other files than the planned ones.
func (p *planner) start(ctx context.Context, v inventory.Server) error {
	st, err := p.m.process(ctx, v)
	if err != nil {
		return err
	}
	rec, err := p.recordAt(v, 0)
	if err != nil {
		return err
	}
	old, now := p.s.records[v.Name], rec.Started
	c := controller{m: p.m, v: v, systemd: p.m.systemd(v), rec: rec, move: p.moves[v.Name], rename: p.pendingRename(v)}
	c.stray = st.pid != 0 && c.systemd && !st.managed
	c.forceNew = p.needsForceNew(v)
	start := Start{Server: v.Name, Empty: p.startsEmpty(v), do: c}
	if st.pid != 0 {
		stale := old.stale(now)
		if !slices.Contains(stale, "zoo.cfg") && p.rewritten[v.Name] {
			if edited, err := p.m.startedEdited(ctx, v); err != nil {
				return err
			} else if edited {
				stale = append(stale, "zoo.cfg")
			}
		}
		if !slices.Contains(stale, "zkctl") {
			if other, err := p.runsOther(ctx, v, st.pid); err != nil {
				return err
			} else if other {
				stale = append(stale, "it runs another zkctl, which was put on the host by hand")
			}
		}
		if was := p.m.installed(v); c.rename == nil && was.ConfigFile() != v.ConfigFile() {
			stale = append(stale, "it runs with "+was.ConfigFile())
		}
		if c.stray {
			stale = append(stale, "systemd did not start it")
		}
		if c.rename != nil {
			stale = append(stale, "its name was "+p.m.renamed[v.Name].Name)
		}
		if asRoot, err := p.m.runsAsRoot(ctx, v, st.pid); err != nil {
			return err
		} else if asRoot {
			stale = append(stale, "it runs as root")
		}
		if st.lost && p.s.found[v.Name].Data == safety.None {
			stale = append(stale, "its data directory was deleted")
		}
		if len(stale) == 0 {
			p.finishMove(c)
			return nil
		}
		start.Restart, start.Why = true, "changed: "+strings.Join(stale, ", ")
		if old.Started == nil {
			start.Why = "it is unknown with which files it was started"
		}
	}
	if c.move != nil && !c.move.copied {
		start.Moves = c.move.where()
	}
	start.do.demotion, start.do.program = p.demote(v), p.postponeProgram(v)
	if start.do.turn, err = p.postpone(ctx, v, st); err != nil {
		return err
	}
	p.out.Starts = append(p.out.Starts, start)
	return nil
}

// programScript prints "installed" if process $1 runs the program $2. If it runs one that was replaced there, the script
// prints its SHA-256. It prints nothing if the user may not know, or if $2 is a script that starts another program.
const programScript = `if [ "/proc/$1/exe" -ef "$2" ]; then
  echo installed
elif [ "$(readlink "/proc/$1/exe")" = "$(cd "${2%/*}" && pwd -P)/${2##*/} (deleted)" ]; then
  sha256sum <"/proc/$1/exe"
fi 2>/dev/null; :`

// runsOther reports whether a server runs another program than the planned one, although zkctl started it with that. Then
// somebody replaced the program and restarted the server. If it is unknown what the server runs, the program on the host
// decides.
func (p *planner) runsOther(ctx context.Context, v inventory.Server, pid int) (bool, error) {
	out, err := p.m.output(ctx, "/bin/sh", "-c", programScript, "sh", strconv.Itoa(pid), v.Paths.Binary)
	if sum, _, _ := strings.Cut(strings.TrimSpace(out), " "); err == nil && sum != "" && sum != "installed" {
		return sum != p.s.opts.Binary.SHA256, nil
	}
	return slices.Contains(p.replaced, v.Paths.Binary), err
}

// newerScript prints yes if the file $1 is newer than $2.
const newerScript = `[ "$1" -nt "$2" ] && echo yes; :`

// startedEdited reports whether a server was started after its zoo.cfg last changed. If that is not the planned file, somebody
// edited it and restarted the server without zkctl. The server writes its pid file when it starts.
func (m *machine) startedEdited(ctx context.Context, v inventory.Server) (bool, error) {
	v = m.installed(v)
	out, err := m.output(ctx, "/bin/sh", "-c", newerScript, "sh", path.Join(v.Paths.DataDir, daemon.PIDFileName), v.ConfigFile())
	return strings.TrimSpace(out) == "yes", err
}

// recordAt returns the record of a server that is started with the planned files of a stage: see [Session.planLevels].
func (p *planner) recordAt(v inventory.Server, stage int) (record, error) {
	cfg, err := p.s.zooCfgAt(v, stage)
	if err != nil {
		return record{}, err
	}
	now := map[string]string{"zoo.cfg": digest(startedWith(v, cfg)), "zkctl": p.s.opts.Binary.SHA256}
	if unit, ok := p.units[v.Name]; ok {
		now["unit"] = digest([]byte(unit))
	}
	rec := p.s.newRecord(v, now)
	if len(p.s.levels) > 0 {
		rec.TLS = p.s.levels[stage][v.Name]
	}
	return rec, nil
}

// start records the files that are on disk and starts the server. It returns when the server's ports are open.
func (c controller) start(ctx context.Context) error {
	if err := c.rename.apply(ctx); err != nil {
		return err
	}
	if c.forceNew {
		if err := c.failed("start a new ensemble with the data of", c.server(ctx, "force-new-ensemble", "--yes")); err != nil {
			return err
		}
	}
	if c.rec.Server != "" {
		if err := c.m.host.WriteFile(ctx, recordFile(c.v), c.rec.text(), transport.FileMeta{Mode: 0o644}); err != nil {
			return err
		}
	}
	if c.systemd {
		return c.startUnit(ctx)
	}
	if err := c.chownFromRoot(ctx); err != nil {
		return err
	}
	return c.failed("start", c.server(ctx, "start", "--log-file", logFile(c.v)))
}

// startLimit returns how long a start may take: TimeoutStartSec of the unit, or --wait of `zkctl server start`.
func (c controller) startLimit() time.Duration {
	if c.systemd {
		return 10 * time.Minute
	}
	return 2 * time.Minute
}

func (c controller) startUnit(ctx context.Context) error {
	name := c.v.Service.Name + ".service"
	if c.rename == nil {
		name = c.m.installed(c.v).Service.Name + ".service"
	}
	err := c.m.run(ctx, "systemctl", "start", name)
	if err == nil || ctx.Err() != nil {
		return err
	}
	said, logErr := c.m.output(ctx, "journalctl", "-u", name, "-n", "15", "--no-pager", "-o", "cat")
	if logErr != nil {
		said = ""
	}
	if line := lastError(said); line != "" {
		err = fmt.Errorf("%s: %w", line, err)
	}
	return &problem.Problem{Op: "start", On: c.v.Name, Err: err, Do: hostAdvice(lastAdvice(said)) + "see " + logFile(c.v) + " on that host, or journalctl -u " + quote.Word(name)}
}

// stop stops the server, however it was started. It does nothing if the server does not run.
func (c controller) stop(ctx context.Context) error {
	if c.rename != nil && len(c.rename.leave) > 0 { // this includes the stop
		return c.rename.apply(ctx)
	}
	if c.systemd && c.m.facts.Systemd {
		name := c.m.installed(c.v).Service.Name
		if err := c.m.run(ctx, "systemctl", "stop", name+".service"); err != nil && !c.stray {
			return &problem.Problem{Op: "stop", On: c.v.Name, Err: err, Do: "journalctl -u " + quote.Word(name) + " on the host"}
		}
		if !c.stray {
			return nil
		}
	}
	was := c
	was.v = c.m.installed(c.v)
	err := was.server(ctx, "stop")
	if err != nil && ctx.Err() == nil && c.m.rootMayHaveRun(c.v) {
		err = c.m.run(ctx, was.v.Paths.Binary, "server", "stop", "--config", was.v.ConfigFile())
	}
	if ctx.Err() == nil { // zkctl server stop finds no server whose data directory was deleted
		if st, lookErr := c.m.process(ctx, c.v); lookErr == nil && st.pid != 0 && !st.managed {
			err = c.m.run(ctx, "/bin/sh", "-c", terminateScript, "sh", strconv.Itoa(st.pid))
		}
	}
	return c.failed("stop", err)
}

// lastStart returns the program and the directory of the log with which a server was last started, as far as they still
// exist. The records of earlier releases lack them. They are empty if they are unknown.
func (p *planner) lastStart(ctx context.Context, v inventory.Server, st process) (was inventory.Paths, err error) {
	rec := p.s.records[v.Name]
	programs, logDirs := []string{rec.Program}, []string{rec.logDir()}
	if len(st.argv) > 0 {
		programs = append(programs, st.argv[0])
	}
	if at := slices.Index(st.argv, "--log-file"); at >= 0 && at+1 < len(st.argv) {
		logDirs = slices.Insert(logDirs, 0, path.Dir(st.argv[at+1]))
	}
	for _, in := range p.m.own[v.Name] {
		programs = append(programs, in.Binary)
	}
	first := func(paths []string) string {
		for _, file := range slices.DeleteFunc(paths, func(file string) bool { return !path.IsAbs(file) }) {
			exists, statErr := p.m.anyExists(ctx, file)
			if err = errors.Join(err, statErr); exists {
				return file
			}
		}
		return ""
	}
	was.Binary, was.LogDir = first(programs), first(logDirs)
	return was, err
}

// startAsBefore starts a server with its former zoo.cfg, program and log, because it failed with the new ones, or the others
// need its vote.
func (c controller) startAsBefore(ctx context.Context) error {
	if c.systemd {
		return c.startUnit(ctx)
	}
	if c.move == nil || !c.move.copied {
		c.v = c.m.installed(c.v)
	}
	if was, ok := c.m.renamed[c.v.Name]; ok {
		c.v.Paths.LogDir = was.Paths.LogDir
	}
	c.v.Paths.Binary, c.v.Paths.LogDir = cmp.Or(c.turn.before.Binary, c.v.Paths.Binary), cmp.Or(c.turn.before.LogDir, c.v.Paths.LogDir)
	return c.failed("start", c.server(ctx, "start", "--log-file", logFile(c.v)))
}

// server runs a `zkctl server` command on the host as the server's account.
func (c controller) server(ctx context.Context, verb string, args ...string) error {
	argv := append([]string{c.v.Paths.Binary, "server", verb, "--config", c.v.ConfigFile()}, args...)
	_, err := c.m.host.Run(ctx, transport.Command{Argv: c.m.as(c.v, argv), Dir: "/", Env: map[string]string{PartOfRun: "1"}})
	return err
}

// as returns a command that runs argv as the server's account, with the server's limit of open files if the host
// permits it.
func (m *machine) as(v inventory.Server, argv []string) []string {
	if user, _ := m.owner(v); user != "" {
		switch {
		case m.facts.Tools["runuser"] != "":
			argv = append([]string{"runuser", "-u", user, "--"}, argv...)
		case m.facts.Tools["setpriv"] != "" && m.facts.Tools["runuser"] == "" && m.facts.Tools["su"] == "":
			argv = append([]string{"setpriv", "--reuid", user, "--regid", v.Service.Group, "--init-groups", "--"}, argv...)
		default:
			argv = []string{"su", "-s", "/bin/sh", user, "-c", transport.QuoteAll(argv...)}
		}
	}
	return append([]string{"/bin/sh", "-c", limitScript, strconv.Itoa(v.Service.MaxOpenFiles)}, argv...)
}

// limitScript runs a command with $0 as the limit of open files, or with the highest limit that the host permits.
const limitScript = `ulimit -n "$0" 2>/dev/null || ulimit -n "$(ulimit -H -n)" 2>/dev/null; exec "$@"`

// failed converts the error of a `zkctl server` command on the host: it takes the reason and the advice from the
// command's output.
func (c controller) failed(op string, err error) error {
	var exit *transport.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	reason := error(exit)
	if line := lastError(string(exit.Stderr)); line != "" {
		reason = errors.New(line)
	}
	return &problem.Problem{Op: op, On: c.v.Name, Err: reason, Do: hostAdvice(lastAdvice(string(exit.Stderr))) + "see " + logFile(c.v) + " on that host"}
}

// hostAdvice returns the advice that a command printed on the host, so that another advice can follow.
func hostAdvice(advice string) string {
	if advice == "" {
		return ""
	}
	return "on that host: " + advice + "; or "
}

// lastAdvice returns the last advice ("try: ...") that zkctl printed, or "".
func lastAdvice(said string) string {
	last := ""
	for line := range strings.Lines(said) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "try: "); ok {
			last = text
		}
	}
	return last
}

// lastError returns the last error that zkctl printed, without the prefix "zkctl: ".
func lastError(said string) string {
	last := ""
	for line := range strings.Lines(said) {
		line = strings.TrimSpace(line)
		if text, ok := strings.CutPrefix(line, "zkctl: "); ok && !strings.HasPrefix(text, "warning: ") {
			last = text
		} else if last != "" && line != "" && !strings.HasPrefix(line, "try: ") {
			last += "; " + line
		}
	}
	return last
}
