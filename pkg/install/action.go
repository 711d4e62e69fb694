package install

import (
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
)

// An Action is an operation on installed servers.
type Action int

// The actions.
const (
	StartServers   Action = iota // start those that are down
	StopServers                  // stop those that run
	RestartServers               // restart those that run, one after another, and start the others
	RestartAtOnce                // the same for a caller that stops all and then starts all
)

// startInstalled plans the start of a server with the files that are on its host. A running server is restarted only if
// again is true. It returns nil if there is no start.
func (p *planner) startInstalled(v inventory.Server, again bool) *Start {
	if v.IsApache() {
		return p.startApache(v, again)
	}
	text := p.m.read(v.ConfigFile())
	if !hostfile.WrittenByZkctl(text) {
		p.m.checkAdopted(v)
	}
	if text == nil {
		p.refuse("start", v, "it is not installed: "+v.ConfigFile()+" does not exist", "zkctl install with this inventory, or choose other hosts with --only")
		return nil
	}
	return p.startWith(v, text, again)
}

// startWith is startInstalled for a server whose zoo.cfg has this text by the time of its start.
func (p *planner) startWith(v inventory.Server, text []byte, again bool) *Start {
	st := p.m.process(v)
	if st.PID != 0 && !again {
		return nil
	}
	p.initialize(v)
	now := map[string]string{"zoo.cfg": digest(p.startedOnHost(v, text))}
	if p.find(installsProgram, v.Paths.Binary) == nil { // else a rescue adds it
		now["zkctl"] = p.m.sum(v.Paths.Binary)
	}
	c := controller{m: p.m, v: v, systemd: p.m.systemd(v), turn: &turn{managed: st.Managed || st.PID == 0 && p.m.systemd(v)}}
	if c.systemd {
		now["unit"] = digest(p.m.read(driver.UnitFile(v.Service.Name + ".service")))
	}
	c.rec = p.state.newRecord(v, now)
	c.rec.Auth = authMarkOf(text)
	if found := p.state.found[v.Name]; found.usesManaged() {
		c.rec.TLS = found.conf.tls.Level
	}
	c.stray = st.PID != 0 && c.systemd && !st.Managed
	return p.requested(c, st.PID != 0)
}
