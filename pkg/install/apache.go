package install

import (
	"context"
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
func (m *machine) readApache(ctx context.Context, v inventory.Server) (h hostState, err error) {
	v.Engine = inventory.EngineApache
	h.apache, h.current, m.current[v.Name] = true, v, v
	if h.conf, err = m.readHostConfig(ctx, v.Apache.Config); err != nil {
		return h, err
	}
	if h.Files, err = datadir.List(ctx, m.host, datadir.Of(driver.AsApache(v))); err != nil {
		return h, err
	}
	if h.Data == safety.Held { // Apache's server does not update the number of the history
		if _, h.standaloneData, err = datadir.Origin(ctx, m.host, path.Join(v.Apache.DataDir, "version-2")); err != nil {
			return h, err
		}
	}
	st, err := m.apache(v).Process(ctx)
	h.runs = st.PID != 0
	return h, err
}

// apacheFault returns why Apache's server would not start with its files, or "".
func (m *machine) apacheFault(ctx context.Context, v inventory.Server) (string, error) {
	conf, err := m.readHostConfig(ctx, v.Apache.Config)
	switch {
	case err != nil:
		return "", err
	case conf.file == "":
		return v.Apache.Config + " is missing", nil
	case len(conf.members) < 2:
		return "", nil
	}
	id, err := readID(ctx, m.host, driver.AsApache(v))
	if err == nil && id == 0 {
		return path.Join(v.Apache.DataDir, "myid") + " is missing", nil
	}
	return "", err
}

// startApache is startInstalled for Apache's server.
func (p *planner) startApache(ctx context.Context, v inventory.Server, again bool) error {
	runs := p.state.found[v.Name].runs
	if runs && !again {
		return nil
	}
	fault, err := p.m.apacheFault(ctx, v)
	if fault != "" {
		return &problem.Problem{Op: "start", On: v.Name, Err: errors.New(fault), Do: apacheRepair}
	}
	if err := errors.Join(err, p.m.apache(v).Check(ctx)); err != nil {
		return err
	}
	start := Start{Server: v.Name, Restart: runs, Empty: p.startsEmpty(v), do: controller{m: p.m, v: v, turn: &turn{}}}
	if runs {
		start.Why = "requested"
	}
	p.out.Starts = append(p.out.Starts, start)
	return nil
}

// apacheRepair is the advice if Apache's server lacks a file.
const apacheRepair = "put the file back on the host, or correct the section apache of the inventory"

// stopChosen is the step of zkctl stop.
func (p *planner) stopChosen(ctx context.Context, v inventory.Server) error {
	var err error
	if runs := p.state.found[v.Name].runs; !runs {
		err = CheckAdopted(ctx, p.m.host, v)
	} else if v.IsApache() {
		err = p.m.apache(v).Check(ctx)
	}
	if err != nil {
		return err
	}
	return p.stop(ctx, v)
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
		j.steps[i].plan = func(p *planner, ctx context.Context) error {
			if len(ofZkctl(p.m.servers)) == 0 {
				return nil
			}
			p.skipsApache = true
			defer func() { p.skipsApache = false }()
			return st.plan(p, ctx)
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

// checkBesideApache refuses an installation that would need a change of Apache's servers.
func (s *Session) checkBesideApache(ctx context.Context) error {
	all := s.hosts.servers
	if !slices.ContainsFunc(all, inventory.Server.IsApache) {
		return nil
	}
	auth := all[0].Auth
	auth.Login = inventory.AuthLogin{} // it concerns only zkctl's own sessions
	switch {
	case s.opts.TakeOver:
		return RefuseApache("--take-over", all)
	case all[0].TLS.ByZkctl():
		return RefuseApache("TLS with certificates that zkctl installs", all)
	case auth.IsSet():
		return RefuseApache("a change of the logins (auth)", all)
	}
	for _, v := range s.hosts.chosenOfZkctl() {
		m := s.hosts.connectedTo(v)
		if m == nil {
			continue
		}
		conf, _, err := m.installedAs(ctx, v)
		if err != nil {
			return err
		}
		if !listsExactly(conf, all) {
			return RefuseApache(fmt.Sprintf("a change of the members (the zoo.cfg of %s has others, or is missing)", v.Name), all)
		}
	}
	return nil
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

// inspect runs the checks of an installation on a machine. Apache's servers need only the program and the purge.
func (i *inspector) inspect(ctx context.Context) error {
	m, all := i.m, checks()
	own := *m
	if own.servers = ofZkctl(m.servers); len(own.servers) == 0 {
		all = []hostCheck{{"platform", (*inspector).platform}, {"schedule", (*inspector).schedule}}
	} else if len(own.servers) < len(m.servers) {
		i.m = &own
	}
	for _, c := range all {
		i.check = c.name
		if err := c.look(i, ctx); err != nil {
			return err
		}
	}
	return nil
}
