package install

import (
	"context"
	"errors"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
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
// again is true.
func (p *planner) startInstalled(ctx context.Context, v inventory.Server, again bool) error {
	if v.IsApache() {
		return p.startApache(ctx, v, again)
	}
	text, err := hostfile.Read(ctx, p.m.host, v.ConfigFile())
	if err == nil && !hostfile.WrittenByZkctl(text) {
		err = CheckAdopted(ctx, p.m.host, v)
	}
	if err != nil {
		return err
	}
	if text == nil {
		return &problem.Problem{Op: "start", On: v.Name, Err: errors.New("it is not installed: " + v.ConfigFile() + " does not exist"),
			Do: "zkctl install with this inventory, or choose other hosts with --only"}
	}
	return p.startWith(ctx, v, text, again)
}

// startWith is startInstalled for a server whose zoo.cfg has this text by the time of its start.
func (p *planner) startWith(ctx context.Context, v inventory.Server, text []byte, again bool) error {
	st, err := p.m.process(ctx, v)
	if err != nil || st.PID != 0 && !again {
		return err
	}
	if err := p.initialize(ctx, v); err != nil {
		return err
	}
	started, err := p.startedOnHost(ctx, v, text)
	if err != nil {
		return err
	}
	now := map[string]string{"zoo.cfg": digest(started)}
	if now["zkctl"], err = p.m.host.SHA256(ctx, v.Paths.Binary); err != nil && !p.planned(programBack(v)) {
		return err
	}
	c := controller{m: p.m, v: v, systemd: p.m.systemd(v), turn: &turn{managed: st.Managed || st.PID == 0 && p.m.systemd(v)}}
	if c.systemd {
		unit, err := hostfile.Read(ctx, p.m.host, driver.UnitFile(v.Service.Name+".service"))
		if err != nil {
			return err
		}
		now["unit"] = digest(unit)
	}
	c.rec = p.state.newRecord(v, now)
	c.rec.Auth = authMarkOf(text)
	if found := p.state.found[v.Name]; found.usesManaged() {
		c.rec.TLS = found.conf.tls.Level
	}
	c.stray = st.PID != 0 && c.systemd && !st.Managed
	start := Start{Server: v.Name, do: c, Restart: st.PID != 0, Empty: p.startsEmpty(v)}
	if start.Restart {
		start.Why = "requested"
	}
	p.out.Starts = append(p.out.Starts, start)
	return nil
}
