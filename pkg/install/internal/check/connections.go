package check

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/program"
)

// connections decides which restarts keep the connections of clients, and says how many clients must reconnect, and why.
func (j judge) connections() error {
	forecasts := make(map[string]inplace.Forecast) // for the first restart of each server
	for _, st := range lists.Flat(j.plan.Stages, plan.Stage.Starts) {
		if _, again := forecasts[st.Server]; again {
			st.Do.Update.InPlace = j.stopsFor(st.Do.Server) == ""
		} else if st.Restart {
			forecasts[st.Server] = j.forecast(st)
			st.Do.Update.InPlace = forecasts[st.Server].Obstacle == ""
		}
	}
	if j.State.Busy {
		j.plan.ForClients = append(j.plan.ForClients, j.connectionNotes(forecasts)...)
	}
	return nil
}

// stopsFor returns why the operation stops a server in any case, or "".
func (j judge) stopsFor(v inventory.Server) string {
	switch t := j.plan.TurnOf(v.Name); {
	case t.Machine == "" && (t.Migrates || v.IsApache()):
		return "Apache ZooKeeper cannot pass connections on"
	case t.Stops != "":
		return t.Stops
	case j.Opts.CloseConnections:
		return "--close-connections asks for that"
	}
	return ""
}

// forecast returns what the first restart of a server does to its clients.
func (j judge) forecast(st plan.Start) inplace.Forecast {
	c, r := st.Do, st.Do.Program
	why := j.stopsFor(c.Server)
	if why == "" {
		why = j.needsNewProcess(c)
	}
	switch {
	case why != "":
		return inplace.Forecast{Obstacle: why}
	case r != nil && r.Next.Older(program.Info{Version: "v0.5.0"}):
		return inplace.Forecast{Obstacle: driver.TooOldToKeep}
	case r != nil && r.Upload == nil && !r.Placed: // a rollback, whose program is on the host
		return c.Machine.Forecast(c.Server, r.Source, nil)
	}
	return c.Machine.Forecast(c.Server, c.Server.Paths.Binary, c.Update.Config)
}

// needsNewProcess returns what a server cannot get in its present process, or "". That keeps its account, limits and flags.
func (j judge) needsNewProcess(c plan.Launch) string {
	v, m := c.Server, c.Machine
	was, process := m.Installed(v), m.Process(v)
	port := j.State.Found[v.Name].Conf.Settings.Value("clientPort")
	switch {
	case !j.State.Serving[v.Name]:
		return "the server does not serve"
	case j.losesQuorum(v):
		return "the server has no quorum until it restarts with the new member list"
	case c.Move != nil || c.Rename != nil || len(c.Update.Leaves) > 0 || was.ConfigFile() != v.ConfigFile() || was.Paths.DataDir != v.Paths.DataDir || process.Lost:
		return "the name or the paths of the server change"
	case j.State.Found[v.Name].Standalone && len(j.Hosts.Servers) > 1: // its record must say so before it has followers
		return "the server becomes a member of an ensemble"
	case c.ForceNew:
		return "the server becomes the only member"
	case c.Systemd != process.Managed || j.State.Records[v.Name].Started["unit"] != c.Rec.Started["unit"]:
		return "the unit has changed"
	case !c.Systemd && (!slices.Contains(process.Argv, driver.LogFile(v)) || slices.Contains(process.Argv, "-D")):
		return "the server runs with other flags"
	case gather.AskAbout(m, "root "+v.Name, m.Zkctl(v).RunsAsRoot, process.PID):
		return "the server runs as root"
	case port != "" && port != strconv.Itoa(v.Ports.Client) && c.Update.Config != nil:
		return "the port for clients changes"
	}
	return ""
}

// losesQuorum reports whether the present member list of a server has no quorum without the voters that leave the ensemble.
func (j judge) losesQuorum(v inventory.Server) bool {
	member := func(id int) safety.Server {
		return lists.First(j.State.Servers, func(s safety.Server) bool { return s.ID == id })
	}
	s := member(v.ID)
	return slices.ContainsFunc(s.Members, func(id int) bool { return member(id).Name == "" }) &&
		!s.Votes.Quorum(s.Members, func(id int) bool { return member(id).Serves })
}

// connectionNotes counts the clients that stay connected, and the others by their reason.
func (j judge) connectionNotes(forecasts map[string]inplace.Forecast) (notes []string) {
	var reasons []string
	kept, closed := 0, make(map[string]int)
	add := func(n int, why string) {
		if n > 0 {
			reasons, closed[why] = lists.Add(reasons, why), closed[why]+n
		}
	}
	leader := lists.First(j.State.Servers, func(s safety.Server) bool { return s.Mode == fourletter.ModeLeader })
	for _, v := range j.Hosts.Servers {
		switch f, restarts := forecasts[v.Name]; {
		case !j.State.Serving[v.Name]:
		case f.Obstacle != "":
			add(j.Prober.Clients(v), f.Obstacle)
		case restarts:
			kept += f.Kept()
			add(f.Secure, "connections with TLS cannot be passed on")
			add(f.Refused, "the new settings change their session or their login, or allow fewer connections")
			add(f.Impatient, fmt.Sprintf("loading the tree and the watches may take %v, which is too long for their session timeout", max(f.Pause.Round(time.Second), time.Second)))
		case forecasts[leader.Name].Obstacle != "":
			add(j.Prober.Clients(v), forecasts[leader.Name].Obstacle)
		}
	}
	if kept -= len(j.plan.LockedOut); kept > 0 {
		notes = append(notes, humanize.Count(kept, "client")+" will stay connected")
	}
	for _, why := range reasons {
		notes = append(notes, humanize.Count(closed[why], "client")+" will have to reconnect, possibly more than once: "+why)
	}
	return notes
}
