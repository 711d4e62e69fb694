package operators

import (
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/test/apachebed"
)

// firstAdopted is the first seed in which prod begins with Apache ZooKeeper. These seeds have their own layouts and more kinds
// of steps, so they leave the stories of the others as they are.
const firstAdopted = 1_000_001

const apache, own = apachebed.Apache, apachebed.Own

var offersBack = regexp.MustCompile(`--back (works|ends the trial)`)

func (w *world) adopted() bool { return w.seed >= firstAdopted }

// adoptedLayouts returns the layouts in which prod begins with Apache ZooKeeper.
func adoptedLayouts() []*layout {
	with := func(old apachebed.Layout) settings {
		s := usual("", "zk", false)
		s.apache = old
		return s
	}
	return []*layout{
		{prod: with(apachebed.Tarball34), staging: usual("", "zk", true), offset: 3},
		{prod: with(apachebed.Debian), staging: usual("staging", "st", false), offset: 3},
		{prod: with(apachebed.Tarball34), staging: second("st", "zkctl-second", false), offset: 1},
		{prod: with(apachebed.Debian), staging: second("zk", "zkctl", true), offset: 2},
	}
}

// adopt installs Apache ZooKeeper on the hosts of an ensemble, and returns its inventory.
func (w *world) adopt(c *cluster) *sheet {
	members := w.members(c)
	apachebed.Install(w.t, w.fixture.Testbed, apachebed.Options{Layout: c.apache, Servers: len(members), Plain: true, ByAddress: true})
	r := w.run("zkctl adopt " + members[0].Addr.String())
	if r.Code != 0 {
		w.fail("zkctl adopt has exit status %d:\n%s", r.Code, r.text)
	}
	return w.parse(r.Stdout + "\nssh: {user: root, connectTimeout: 3s}\n")
}

// migrationKinds returns the further steps of the seeds with Apache ZooKeeper.
func migrationKinds() []kind {
	// A command is likely while a member has the engine that it replaces. It must also be harmless at any other time.
	while := func(engine string, weight int) func(*world, *cluster) int {
		return func(w *world, c *cluster) int {
			return weigh(c.current().apache && w.runs(c, engine), weight, weigh(c.apache != "", 3, 0))
		}
	}
	migrate := func(onlyPercent int, flags ...string) func(*world, *cluster) {
		return func(w *world, c *cluster) {
			s := w.someSheet(c)
			r := w.operate(c, s, slices.Concat([]string{"migrate"}, flags, w.only(s, onlyPercent))...)
			if r.outcome == done && s.kind == "" && offersBack.MatchString(r.text) && w.chance(40) {
				w.takeWayBack(c, "migrate", "--back")
			}
		}
	}
	return []kind{
		{"migrate", while(apache, 45), migrate(0)},
		{"migrate --only", while(apache, 45), migrate(100)},
		{"migrate --back", while(own, 25), migrate(30, "--back")},
		{"migrate --finish", func(w *world, c *cluster) int { return while(own, weigh(w.runs(c, apache), 5, 18))(w, c) }, migrate(0, "--finish")},
	}
}

// runs reports whether a member runs the server of an engine.
func (w *world) runs(c *cluster, engine string) bool {
	return slices.ContainsFunc(w.members(c), func(h *host) bool { return h.servers(c)[engine] != "" })
}

// enginesOf returns the engine of each host that runs a server of an ensemble. No host may run both.
func (w *world) enginesOf(c *cluster) map[*host]string {
	engines := make(map[*host]string)
	for _, h := range where(w.hosts, func(h *host) bool { return c.apache != "" && w.isFor(c, h) }) {
		for engine := range h.servers(c) {
			if engines[h] != "" {
				w.fail("two servers: %s runs both Apache ZooKeeper and zkctl's server for %s", h.Name, c.label)
			}
			engines[h] = engine
		}
	}
	return engines
}

// engine returns the engine to which a command migrates, or "".
func (cmd command) engine() string {
	switch {
	case verb(cmd.line) != "migrate":
		return ""
	case strings.Contains(cmd.line, "--back"):
		return apache
	}
	return own
}

// concerns reports whether --only lets a command work on a member.
func (cmd command) concerns(m member) bool {
	return !strings.Contains(cmd.line, "--only") || strings.Contains(cmd.line, "--only "+m.Name+" ")
}

// checkEngines checks that only migrate changes the engine of a host, and only in its direction. A migrate that is done must
// have changed those that it was asked to. before is from the time before the command.
func (w *world) checkEngines(cmd command, r result, before map[*host]string) {
	want, now := cmd.engine(), w.enginesOf(cmd.c)
	for h, engine := range now {
		if was := before[h]; was != "" && was != engine && engine != want {
			w.fail("wrong server: %s had the engine %s before the command, and has %s", h.Name, was, engine)
		}
	}
	w.reach.checked("hosts with the right engine", len(now))
	if want == "" || r.Code != 0 {
		return
	}
	for _, m := range cmd.sheet.members {
		if h := w.hostAt(m.Address); cmd.concerns(m) && now[h] != "" && now[h] != want {
			w.fail("wrong server: the command is done, but %s has the engine %s", h.Name, now[h])
		}
	}
}

// noteMigrated records the inventory after zkctl migrate. Others still have the file from before.
func (w *world) noteMigrated(cmd command, r result) {
	if r.inventory == cmd.sheet.text && (!r.changed || r.outcome != done) {
		return
	}
	c, text := cmd.c, r.inventory
	// Another file may be wrong about the hosts that --only has left out, so the operator edits the current one.
	if cmd.sheet.kind != "" && strings.Contains(cmd.line, "--only") {
		text = w.edit(c.current(), func(d *document) {
			for i, e := range d.Hosts {
				if cmd.concerns(e.member) {
					d.Hosts[i].Engine = cmd.engine()
				}
			}
		}).text
	}
	w.applied(c, text)
	c.changed = w.step
}
