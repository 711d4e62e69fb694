package install

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// ensembleState is what was last read on the hosts, and what follows from it. Each plan reads it again. The changes of a
// plan use the newest state, because the plan may have been made again under the locks.
type ensembleState struct {
	hosts   *fleet
	own     map[string]int       // ids in the servers' myid files, by name
	claims  []serverid.Claim     // ids that servers list for each other
	records map[string]record    // by server name
	members membership           // of servers with reconfigEnabled
	found   map[string]hostState // by server name; without servers on hosts that are not connected
	servers []safety.Server      // all of the inventory, as package safety sees them
	serving map[string]bool      // servers that served at the last check, by name
	isNew   bool                 // the ensemble has never had data
	levels  tlsplan.Stages       // see planLevels
	auth    *authPlan            // nil if the plan changes no logins: see planAuth

	migrations migrations
}

// hostState describes a server as it is installed on its host: its data and its zoo.cfg.
type hostState struct {
	datadir.Files
	standaloneData bool             // a standalone server wrote the data; it was in no ensemble since
	history        uint64           // the number of the data's history; 0 if unknown
	mayFound       bool             // the file initialize exists
	conf           hostConfig       // zero if there is none
	current        inventory.Server // the server with the paths that it uses on the host
	apache         bool             // the server is Apache's, whatever the inventory says; the files and conf are its own
	runs           bool
	givenUp        bool   // the plan first stops it and sets its data aside; the other fields describe it after that
	standalone     bool   // its last start was without an ensemble, even if its zoo.cfg changed since
	restored       string // see safety.Server.Restored; only known if another server may have the same files
}

// hostConfig is the part of a zoo.cfg that names the data directories and the members.
type hostConfig struct {
	file       string // "" if there is none
	dataDir    string
	dataLogDir string          // the same as dataDir if zoo.cfg does not set it
	members    []config.Server // empty if the server is standalone
	tls        tlsplan.Found
	settings   inventory.Config // all keys
}

// dirs returns the data directories without duplicates.
func (c hostConfig) dirs() []string {
	if c.dataDir == "" {
		return nil
	}
	return slices.Compact([]string{c.dataDir, c.dataLogDir})
}

// readHostConfig reads a zoo.cfg, which need not be zkctl's, and the dynamic file with the member list if there is one.
func (m *machine) readHostConfig(file string) hostConfig {
	text := m.read(file)
	if text == nil {
		return hostConfig{}
	}
	c := hostConfig{file: file}
	props, _ := config.ParseProperties(text) // invalid lines do not matter for these keys
	if name, _ := config.DynamicFile(text); name != "" {
		dynamic := m.read(name)
		more, _ := config.ParseProperties(dynamic)
		props = append(props, more...)
	}
	for _, p := range props {
		key, value := strings.TrimSpace(p.Key), strings.TrimSpace(p.Value)
		switch {
		case key == "dataDir":
			c.dataDir = path.Clean(value)
		case key == "dataLogDir":
			c.dataLogDir = path.Clean(value)
		case strings.HasPrefix(key, "server."):
			id, err := strconv.ParseInt(strings.TrimPrefix(key, "server."), 10, 64)
			if err != nil {
				continue
			}
			if member, err := config.ParseServer(id, value); err == nil {
				c.members = append(c.members, member)
			}
		}
	}
	if c.dataLogDir == "" {
		c.dataLogDir = c.dataDir
	}
	c.settings = settingsOf(props)
	c.tls = tlsplan.Read(c.settings)
	return c
}

// voters returns the ids of the voters in zoo.cfg, or the server's own id if it is standalone.
func (c hostConfig) voters(self int) []int {
	if c.file == "" {
		return nil
	}
	var out []int
	for _, m := range c.members {
		if m.Role != config.Observer {
			out = append(out, int(m.ID))
		}
	}
	if len(c.members) == 0 {
		return []int{self}
	}
	return out
}

// compareRestored identifies the data of servers that may have been restored from the same backup. These have
// snapshots with the same names and sizes, no log, and were never in an ensemble with these data. The snapshots of other
// servers are not read, since they can be large.
func (es *ensembleState) compareRestored() {
	count := make(map[string]int)
	for _, h := range es.found {
		count[h.Sizes] += b2i(h.standaloneData && h.Snapshots != nil)
	}
	es.hosts.eachReached(func(m *machine, v inventory.Server) {
		if h := es.found[v.Name]; h.standaloneData && h.Snapshots != nil && count[h.Sizes] > 1 {
			h.restored = h.Sizes
			for _, file := range h.Snapshots {
				h.restored += m.sum(file) + "\n"
			}
			es.found[v.Name] = h
		}
	})
}

// installedAs finds the zoo.cfg that a server uses on its host. It also returns the server with the paths in that file,
// which may differ from the inventory.
func (m *machine) installedAs(v inventory.Server) (hostConfig, inventory.Server) {
	current := v
	current.Service.Name = m.formerService(v)
	conf := m.readHostConfig(v.ConfigFile())
	if conf.file == "" {
		if file := m.formerConfigFile(v); file != "" {
			conf = m.readHostConfig(file)
		}
	}
	if conf.dataDir == "" {
		return conf, current
	}
	current.Paths.ConfDir, current.Paths.DataDir, current.Paths.DataLogDir = path.Dir(conf.file), conf.dataDir, conf.dataLogDir
	return conf, current
}

// formerConfigFile returns the zoo.cfg that the server's unit, boot script or purge names, or else the host's record. It is
// used if there is none where the inventory says. The result is "" if none of these names another one.
func (m *machine) formerConfigFile(v inventory.Server) string {
	if was, ok := m.renamed[v.Name]; ok {
		text := m.read(was.ConfigFile())
		if text != nil {
			return was.ConfigFile()
		}
	}
	file := m.configOfService(v.Service.Name)
	if former := m.inFormerConfDirs(v); file == "" && len(former) > 0 {
		file = former[0].ConfigFile()
	}
	return file
}

// inFormerConfDirs returns the server with each other directory in which the gate has found its zoo.cfg.
func (m *machine) inFormerConfDirs(v inventory.Server) (out []inventory.Server) {
	for _, in := range m.own[v.Name] {
		if in.Installed && !in.NoConfig && in.Name == v.Name && in.ConfDir != v.Paths.ConfDir {
			was := v
			was.Paths.ConfDir = in.ConfDir
			out = append(out, was)
		}
	}
	return out
}

// configOfService returns the zoo.cfg that the files of a service name, or "".
func (m *machine) configOfService(service string) string {
	for _, file := range serviceFiles(service) {
		text := m.read(file)
		if !hostfile.WrittenByZkctl(text) {
			continue
		}
		words := strings.FieldsFunc(string(text), func(c rune) bool { return strings.ContainsRune(" \t\n'\"=", c) })
		if at := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, "/") && path.Base(w) == "zoo.cfg" }); at >= 0 {
			return words[at]
		}
	}
	return ""
}

// initializeFile is the file that allows a server without data to vote. Apache ZooKeeper uses the same file for new
// ensembles.
func initializeFile(v inventory.Server) string { return path.Join(v.Paths.DataDir, "initialize") }

// readHosts reads the state of every server of the inventory, chosen or not. Servers on hosts without a connection are
// left out.
func (es *ensembleState) readHosts() {
	es.found, es.records = make(map[string]hostState), make(map[string]record)
	es.hosts.eachReached(func(m *machine, v inventory.Server) {
		var h hostState
		m.during("read the data of", v.Name, func() { h = m.readServer(v) })
		rec := m.record(h.current)
		h.standalone = rec.Alone || h.conf.file != "" && len(h.conf.members) == 0
		es.found[v.Name], es.records[v.Name] = h, rec
	})
	es.compareRestored()
}

func (m *machine) readServer(v inventory.Server) (h hostState) {
	if m.hasApache(v) {
		return m.readApache(v)
	}
	v.Engine = inventory.EngineZkctl
	h.conf, h.current = m.installedAs(v)
	m.current[v.Name] = h.current
	dirs := datadir.Of(v)
	for _, d := range h.conf.dirs() {
		if !slices.Contains(dirs, d) {
			dirs = append(dirs, d)
		}
	}
	h.Files = m.dataFiles(dirs)
	if h.Data != safety.None { // a server without a transaction also votes with its history
		h.history, h.standaloneData = m.origin(path.Join(h.current.Paths.DataDir, "version-2"))
		h.standaloneData = h.standaloneData && h.Data == safety.Held
	}
	h.mayFound, h.runs = m.anyExists(initializeFile(v)), m.process(v).PID != 0
	return h
}

// checkStep returns an [UnsafeError] if package safety refuses a step.
func checkStep(servers []safety.Server, kind safety.Kind, names []string) error {
	return unsafeStep(safety.Check(servers, safety.Step{Kind: kind, Servers: names}), kind, names)
}

// unsafeStep returns an [UnsafeError] if the answer refuses a step.
func unsafeStep(answer safety.Answer, kind safety.Kind, names []string) error {
	if answer.Safe() {
		return nil
	}
	return &problem.Problem{Op: opOf(kind), On: strings.Join(names, ", "), Err: &UnsafeError{Kind: kind, Why: answer.Why}, Do: answer.Do}
}

// An UnsafeError means that a step was refused because it could lose acknowledged data.
type UnsafeError struct {
	Kind safety.Kind
	Why  string
}

// Error returns the reason.
func (e *UnsafeError) Error() string {
	return "refused because acknowledged data could be lost: " + e.Why
}

// opOf returns the name of a step for messages.
func opOf(kind safety.Kind) string {
	switch kind {
	case safety.Found:
		return "create a new ensemble with"
	case safety.Members:
		return "change the members"
	case safety.Join:
		return "add"
	case safety.Move:
		return "move the data of"
	case safety.Delete:
		return "delete the data of"
	}
	return string(kind)
}

// newEnsemble finds out whether the ensemble is new. If so, the chosen voters without data count as founders.
func (es *ensembleState) newEnsemble(facts []safety.Server) {
	es.isNew = safety.Check(facts, safety.Step{Kind: safety.Found}).Safe()
	for i := range facts {
		if es.isNew && facts[i].Data == safety.None && es.hosts.chosen(es.hosts.servers[i]) && facts[i].Role != inventory.Observer {
			facts[i].Founding = true
		}
	}
}

// initialize plans the file initialize: it is created if the ensemble is new, and removed otherwise.
func (p *planner) initialize(v inventory.Server) {
	h, file := p.state.found[v.Name], initializeFile(v)
	wanted := p.state.mayFound(v) && v.Role != inventory.Observer
	switch {
	case h.Data != safety.None || h.runs || wanted == h.mayFound: // a server that has data removes the file itself
	case wanted:
		p.out.files = append(p.out.files, file)
		p.add(v.Name, fmt.Sprintf("create %s: the ensemble is new", file), doWrite(file, nil, p.m.metaFor(v, 0o644)))
	default:
		p.add(v.Name, fmt.Sprintf("remove %s: the ensemble is not new", file), doRemove(file))
	}
}

// needsForceNew reports whether a standalone server needs the command force-new-ensemble before it can lead an
// ensemble. A server that never was in an ensemble leads without it. One that was a member before does not know whether
// other members have newer data.
func (p *planner) needsForceNew(v inventory.Server) bool {
	h := p.state.found[v.Name]
	return h.standalone && h.Data == safety.Held && !h.standaloneData && v.Role != inventory.Observer && len(p.hosts.servers) > 1
}

// startsEmpty reports whether a server without data joins an ensemble that has data.
func (p *planner) startsEmpty(v inventory.Server) bool {
	return p.state.found[v.Name].Data == safety.None && !p.state.mayFound(v)
}

// history refuses a plan that could lose acknowledged data.
func (j judge) history() error {
	es, facts, plan := j.state, j.state.servers, j.plan
	if plan.Empty() {
		return nil
	}
	if answer := check.GivenUp(facts, es.hasDropped); !answer.Safe() && slices.Contains(plan.job.asks, safety.Members) {
		return unsafeStep(answer, safety.Members, nil)
	}
	names := make(map[safety.Kind][]string)
	for _, h := range plan.Hosts {
		for _, st := range h.Starts {
			kind := safety.Start
			if st.Restart {
				kind = safety.Restart
			}
			names[kind] = append(names[kind], st.Server)
			if st.Moves != "" {
				names[safety.Move] = append(names[safety.Move], st.Server)
			}
		}
	}
	var errs []error
	if j.opts.StartEmpty && !es.isNew {
		errs = append(errs, checkStep(facts, safety.Found, es.hosts.chosenNames()))
	}
	for _, kind := range []safety.Kind{safety.Start, safety.Restart, safety.Move} {
		if len(names[kind]) > 0 {
			errs = append(errs, checkStep(facts, kind, names[kind]))
		}
	}
	for _, kind := range plan.job.asks {
		if kind == safety.Members && slices.ContainsFunc(es.hosts.servers, reconfigures) {
			continue // only the reconfig operation changes the member list
		}
		errs = append(errs, checkStep(facts, kind, es.hosts.chosenNames()))
	}
	return errors.Join(errs...)
}
