package install

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// This file reads the servers of Apache ZooKeeper, and plans the operations that work with them.

// apache returns the driver of the server that v.Apache describes.
func (m *machine) apache(v inventory.Server) driver.Apache {
	return driver.Apache{Host: m.on(), Server: v}
}

// readApache is readServer for a host with Apache's server. The paths in current stay those of zkctl's.
func (m *machine) readApache(v inventory.Server) (h hostState) {
	v.Engine = inventory.EngineApache
	h.apache, h.current, m.current[v.Name] = true, v, v
	h.conf = m.readHostConfig(v.Apache.Config)
	h.Files = m.dataFiles(datadir.Of(driver.AsApache(v)))
	if h.Data == safety.Held { // Apache's server does not update the number of the history
		_, h.standaloneData = m.origin(path.Join(v.Apache.DataDir, "version-2"))
	}
	h.runs = m.process(v).PID != 0
	return h
}

// apacheFault returns why Apache's server would not start with its files, or "".
func (m *machine) apacheFault(v inventory.Server) string {
	conf := m.readHostConfig(v.Apache.Config)
	switch {
	case conf.file == "":
		return v.Apache.Config + " is missing"
	case len(conf.members) < 2:
		return ""
	}
	if m.myID(driver.AsApache(v)) == 0 {
		return path.Join(v.Apache.DataDir, "myid") + " is missing"
	}
	return ""
}

// startApache is startInstalled for Apache's server.
func (p *planner) startApache(v inventory.Server, again bool) *Start {
	runs := p.state.found[v.Name].runs
	if runs && !again {
		return nil
	}
	if fault := p.m.apacheFault(v); fault != "" {
		p.refuse("start", v, fault, apacheRepair)
	}
	p.m.checkApache(v)
	return p.requested(controller{m: p.m, v: v, turn: &turn{}}, runs)
}

// requested adds a start, or a restart that the user has asked for.
func (p *planner) requested(c controller, runs bool) *Start {
	start := p.addStart(Start{Server: c.v.Name, Restart: runs, Empty: p.startsEmpty(c.v), do: c})
	if runs {
		start.Why = "requested"
	}
	return start
}

// apacheRepair is the advice if Apache's server lacks a file.
const apacheRepair = "put the file back on the host, or correct the section apache of the inventory"

// stopChosen is the step of zkctl stop.
func (p *planner) stopChosen(v inventory.Server) {
	if !p.state.found[v.Name].runs {
		p.m.checkAdopted(v)
	} else if v.IsApache() {
		p.m.checkApache(v)
	}
	p.stop(v)
}

// concernsApache reports whether a step of an installation or a removal is also for the hosts of Apache's servers.
func concernsApache(st step) bool {
	return slices.Contains([]string{"binary", "SELinux label", "purge schedule", backupStep, "systemd"}, st.name)
}

// besideApache returns an installation or a removal that leaves Apache's servers as they are.
func (fl *fleet) besideApache(j job) job {
	if !slices.ContainsFunc(fl.servers, inventory.Server.IsApache) {
		return j
	}
	j.withApache = true
	if len(fl.chosenOfZkctl()) == 0 {
		j.steps, j.asks = slices.DeleteFunc(j.steps, func(st step) bool { return !concernsApache(st) }), nil
		return j
	}
	for i, st := range j.steps {
		if concernsApache(st) {
			continue
		}
		j.steps[i].plan = func(p *planner) {
			if p.skipsApache = true; len(ofZkctl(p.m.servers)) > 0 {
				st.plan(p)
			}
			p.skipsApache = false
		}
	}
	return j
}

// ofZkctl returns the servers that are not Apache's.
func ofZkctl(servers []inventory.Server) []inventory.Server {
	return slices.DeleteFunc(slices.Clone(servers), inventory.Server.IsApache)
}

func (fl *fleet) chosenOfZkctl() []inventory.Server {
	return slices.DeleteFunc(ofZkctl(fl.servers), func(v inventory.Server) bool { return !fl.chosen(v) })
}

// listsExactly reports whether a zoo.cfg has these servers as its members, with their roles.
func listsExactly(conf hostConfig, servers []inventory.Server) bool {
	claims, voters := serverid.Claims("", conf.file, conf.members, nil), conf.voters(0)
	return len(conf.members) == len(servers) && !slices.ContainsFunc(servers, func(v inventory.Server) bool {
		return slices.Contains(voters, v.ID) != (v.Role == inventory.Participant) ||
			!slices.ContainsFunc(claims, func(c serverid.Claim) bool { return c.ID == v.ID && c.Address == serverid.AddressOf(v) })
	})
}

// checkRemovalBesideApache refuses a removal that would take more than zkctl's program and purge from an ensemble with
// Apache's servers.
func (fl *fleet) checkRemovalBesideApache(deleteData bool) error {
	switch own := fl.chosenOfZkctl(); {
	case !slices.ContainsFunc(fl.servers, inventory.Server.IsApache):
	case len(own) > 0:
		return &problem.Problem{Op: "uninstall", On: own[0].Name, Err: errors.New("the ensemble is migrated only in part"),
			Do: "zkctl migrate --back gives the host its former server again; zkctl migrate replaces the others"}
	case deleteData:
		return &problem.Problem{Op: "uninstall", Err: errors.New("zkctl does not delete the data of Apache ZooKeeper"),
			Do: "leave out --delete-data to remove zkctl and its purge from the hosts"}
	}
	return nil
}

// checkBesideApache refuses an installation that would need a change of Apache's servers.
func checkBesideApache(in inputs) {
	all := in.hosts.servers
	auth := all[0].Auth
	auth.Login = inventory.AuthLogin{} // it concerns only zkctl's own sessions
	switch {
	case !slices.ContainsFunc(all, inventory.Server.IsApache):
		return
	case in.opts.TakeOver:
		in.fail(RefuseApache("--take-over", all))
	case all[0].TLS.ByZkctl():
		in.fail(RefuseApache("TLS with certificates that zkctl installs", all))
	case auth.IsSet():
		in.fail(RefuseApache("a change of the logins (auth)", all))
	}
	for _, v := range in.hosts.chosenOfZkctl() {
		if conf, _ := in.hosts.connectedTo(v).installedAs(v); !listsExactly(conf, all) {
			in.fail(RefuseApache(fmt.Sprintf("a change of the members (the zoo.cfg of %s has others, or is missing)", v.Name), all))
		}
	}
}
