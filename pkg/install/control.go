package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/safety"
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
	TLS      tlsplan.Level     `json:"tls,omitempty"`    // of connections between the servers, if zkctl manages that
	Auth     string            `json:"auth,omitempty"`   // see authMark

	Changes string `json:"changes,omitempty"` // path of the server's changes.log
	Program string `json:"program,omitempty"` // path of the program

	Clients clientaddr.Book `json:"clients,omitempty"` // see clientBook
}

// logDir returns the directory of the log with which the server was started, or "" if that is unknown.
func (r record) logDir() string {
	if r.Changes == "" {
		return ""
	}
	return path.Dir(r.Changes)
}

func recordFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, clientaddr.RecordName) }

// newRecord returns the record of a server that is started with these files.
func (es *ensembleState) newRecord(v inventory.Server, started map[string]string) record {
	return record{Note: "Written by zkctl: what the server was started with.", Ensemble: v.Ensemble, Server: v.Name, Started: started, Alone: es.hosts.growsByRestart(v),
		Former: serverid.Former(es.records[v.Name].Former, es.found[v.Name].conf.members, es.hosts.servers), Changes: HistoryFile(v), Program: v.Paths.Binary,
		Clients: clientBook(es.hosts.servers)}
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
	move     *datamove.Move // of its data before the start; nil for none
	rename   *rename        // nil if the server keeps its name
	forceNew bool           // it needs force-new-ensemble: see planner.needsForceNew
	demotion *demotion      // nil if the server keeps its vote, or has none

	program *replacement // of the program before the start; nil for none
	turn    *turn        // nil if the controller is not part of a Start
}

// start plans the start of a server, or its restart if it runs with other files than the planned ones.
func (p *planner) start(v inventory.Server) {
	st := p.m.process(v)
	if p.state.found[v.Name].givenUp {
		st = driver.Process{}
	}
	rec := p.recordAt(v, 0)
	c := controller{m: p.m, v: v, systemd: p.m.systemd(v), rec: rec, move: p.moves[v.Name], rename: p.pendingRename(v)}
	c.stray = st.PID != 0 && c.systemd && !st.Managed
	c.forceNew = p.needsForceNew(v)
	start := Start{Server: v.Name, Empty: p.startsEmpty(v), do: c, unlisted: p.state.awaitsReconfig(v)}
	if st.PID != 0 {
		stale := p.reasonsToRestart(c, st)
		if len(stale) == 0 {
			p.finishMove(c)
			p.recordClients(v)
			return
		}
		start.Restart, start.Why = true, "changed: "+strings.Join(stale, ", ")
		if p.state.records[v.Name].Started == nil {
			start.Why = "it is unknown with which files it was started"
		}
	}
	if c.move != nil && !c.move.Copied {
		start.Moves = c.move.Where()
	}
	start.do.demotion, start.do.program = p.demote(v), p.postponeProgram(v)
	start.do.turn = p.postpone(v, st)
	p.addStart(start)
}

// runsOther reports whether a server runs another program than the planned one, although zkctl started it with that. Then
// somebody replaced the program and restarted the server. If it is unknown what the server runs, the program on the host
// decides.
func (p *planner) runsOther(v inventory.Server, pid int) bool {
	if sum := askAbout(p.m, "program of "+v.Name, p.m.zkctl(v).ReplacedProgram, pid); sum != "" {
		return sum != p.m.executable(p.opts).SHA256
	}
	return p.find(replacesProgram, v.Paths.Binary) != nil
}

// recordAt returns the record of a server that is started with the planned files of a stage: see [planner.later].
func (p *planner) recordAt(v inventory.Server, stage int) record {
	cfg := p.zooCfg(v, stage)
	now := map[string]string{"zoo.cfg": digest(startedWith(v, cfg)), "zkctl": p.m.executable(p.opts).SHA256}
	if unit, ok := p.units[v.Name]; ok {
		now["unit"] = digest([]byte(unit))
	}
	rec := p.state.newRecord(v, now)
	rec.TLS, rec.Auth = p.state.levelAt(v, stage), authMarkOf(cfg)
	return rec
}

// start records the files that are on disk and starts the server. It returns when the server's ports are open.
func (c controller) start(ctx context.Context) error {
	if err := c.rename.apply(ctx, c.m); err != nil {
		return err
	}
	if c.forceNew {
		z := c.m.zkctl(c.v)
		if err := z.Failed("start a new ensemble with the data of", z.Command(ctx, "force-new-ensemble", "--yes")); err != nil {
			return err
		}
	}
	if c.rec.Server != "" {
		if err := doRecord(c.v, c.rec)(ctx, c.m); err != nil {
			return err
		}
	}
	if !c.systemd && !c.v.IsApache() {
		if err := c.m.zkctl(c.v).ChownFromRoot(ctx); err != nil {
			return err
		}
	}
	return c.starter().Start(ctx)
}

// starter returns the driver that starts the server. Its unit has the former name until that is removed.
func (c controller) starter() driver.Driver {
	v := c.v
	if c.rename == nil {
		v.Service.Name = c.m.installed(v).Service.Name
	}
	return c.m.driver(v, c.systemd)
}

// stop stops the server, however it was started. It does nothing if the server does not run.
func (c controller) stop(ctx context.Context) error {
	if c.rename != nil && len(c.rename.leave) > 0 { // this includes the stop
		return c.rename.apply(ctx, c.m)
	}
	was := c.m.installed(c.v)
	if c.stray {
		return driver.Unit{Zkctl: c.m.zkctl(was), Stray: true}.Stop(ctx)
	}
	return c.m.driver(was, c.systemd).Stop(ctx)
}

// lastStart returns the program and the directory of the log with which a server was last started, as far as they still
// exist. The records of earlier releases lack them. They are empty if they are unknown.
func (p *planner) lastStart(v inventory.Server, st driver.Process) inventory.Paths {
	rec := p.state.records[v.Name]
	programs, logDirs := []string{rec.Program}, []string{rec.logDir()}
	if len(st.Argv) > 0 {
		programs = append(programs, st.Argv[0])
	}
	if at := slices.Index(st.Argv, "--log-file"); at >= 0 && at+1 < len(st.Argv) {
		logDirs = slices.Insert(logDirs, 0, path.Dir(st.Argv[at+1]))
	}
	for _, in := range p.m.own[v.Name] {
		programs = append(programs, in.Binary)
	}
	first := func(paths []string) string {
		for _, file := range paths {
			if path.IsAbs(file) && p.m.anyExists(file) {
				return file
			}
		}
		return ""
	}
	return inventory.Paths{Binary: first(programs), LogDir: first(logDirs)}
}

// startAsBefore starts a server with its former zoo.cfg, program and log, because it failed with the new ones, or the others
// need its vote.
func (c controller) startAsBefore(ctx context.Context) error {
	if c.systemd {
		return c.starter().Start(ctx)
	}
	if c.move == nil || !c.move.Copied {
		c.v = c.m.installed(c.v)
	}
	if was, ok := c.m.renamed[c.v.Name]; ok {
		c.v.Paths.LogDir = was.Paths.LogDir
	}
	c.v.Paths.Binary, c.v.Paths.LogDir = cmp.Or(c.turn.before.Binary, c.v.Paths.Binary), cmp.Or(c.turn.before.LogDir, c.v.Paths.LogDir)
	return c.starter().Start(ctx)
}

// reasonsToRestart returns how a running server differs from the planned one.
func (p *planner) reasonsToRestart(c controller, st driver.Process) []string {
	v, was := c.v, p.m.installed(c.v)
	stale := p.state.records[v.Name].stale(c.rec.Started)
	add := func(why string, holds bool) {
		if holds {
			stale = append(stale, why)
		}
	}
	add("zoo.cfg", !slices.Contains(stale, "zoo.cfg") && p.rewritten[v.Name] && ask(p.m, "edited "+v.Name, p.m.zkctl(was).StartedEdited))
	add("it runs another zkctl, which was put on the host by hand", !slices.Contains(stale, "zkctl") && p.runsOther(v, st.PID))
	add("it runs with "+was.ConfigFile(), c.rename == nil && was.ConfigFile() != v.ConfigFile())
	add("systemd did not start it", c.stray)
	add("its name was "+p.m.renamed[v.Name].Name, c.rename != nil)
	add("it runs as root", askAbout(p.m, "root "+v.Name, p.m.zkctl(v).RunsAsRoot, st.PID))
	add("its data directory was deleted", st.Lost && p.state.found[v.Name].Data == safety.None)
	return stale
}
