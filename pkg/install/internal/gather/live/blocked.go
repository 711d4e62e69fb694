package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// watchEvery is the time between two looks at the ports. Most waits end before the first one.
const watchEvery = 2 * time.Second

// A portWatch tries the ports between the servers while a wait lasts, and looks for their processes.
type portWatch struct {
	*Prober
	awaits func(inventory.Server) bool

	last   time.Time
	blocks []gather.Block // of the last look
	cut    int            // looks in a row that found an awaited server cut off
	gone   map[string]int // and, by server, that found no process
}

// watch returns the watch for a wait for some servers. The wait should end when it is hopeless.
func (pr *Prober) watch(awaits func(inventory.Server) bool) *portWatch {
	return &portWatch{Prober: pr, awaits: awaits, last: time.Now(), gone: make(map[string]int)}
}

// explain returns the result of a wait that has ended with err. If it has failed, closed has the ports that were found closed,
// whether or not they are the reason.
func (w *portWatch) explain(err error) (closed, result error) {
	if w.cut > 1 {
		err = errors.New("the servers cannot connect to each other")
	}
	if names := w.ended(); len(names) > 0 {
		err = errors.New("the process of " + humanize.List(names) + " has ended")
	}
	if err == nil {
		return nil, nil
	}
	return errors.Join(lists.Map(w.blocks, func(b gather.Block) error { return &problem.Problem{Err: errors.New(b.Detail), Do: b.Remedy} })...), err
}

// hopeless looks at the ports if that is due. One look is not enough, because the network may fail for a moment.
func (w *portWatch) hopeless(ctx context.Context) bool {
	if time.Since(w.last) < watchEvery {
		return false
	}
	statuses := w.Statuses(ctx)
	if w.lookForProcesses(ctx, statuses); len(w.ended()) > 0 {
		return true
	}
	var runs, seeks []inventory.Server
	for i, v := range w.Hosts.Servers {
		if statuses[i].State != fourletter.Unreachable {
			runs = append(runs, v)
		}
		if statuses[i].State == fourletter.NotServing && w.awaits(v) {
			seeks = append(seeks, v)
		}
	}
	among := func(servers []inventory.Server, p gather.Path) (from, to bool) {
		return slices.ContainsFunc(servers, p.From.Has), slices.Contains(spec.Names(servers), p.To.Name)
	}
	blocks := w.Hosts.TryPathsOnce(ctx, lists.Filter(w.Hosts.Paths(), func(p gather.Path) bool {
		fromRuns, toRuns := among(runs, p)
		fromSeeks, toSeeks := among(seeks, p)
		return !p.Clients && fromRuns && toRuns && (fromSeeks || toSeeks)
	}))
	if ctx.Err() != nil {
		return false
	}
	w.last, w.blocks = time.Now(), blocks
	leader := roll.Leader(w.Hosts.Servers, statuses)
	if w.cut++; !slices.ContainsFunc(seeks, func(v inventory.Server) bool { return w.cutOff(v, leader) }) {
		w.cut = 0
	}
	return w.cut > 1
}

// goneLooks is how often a server must have no process to count as ended. systemd starts it again after two seconds.
const goneLooks = 4

// lookForProcesses counts the looks that find no process of an awaited server.
func (w *portWatch) lookForProcesses(ctx context.Context, statuses []fourletter.Status) {
	for i, v := range w.Hosts.Servers {
		looks := 0
		if m := w.Hosts.MachineOf(v.Name); m != nil && w.awaits(v) && statuses[i].State == fourletter.Unreachable && !v.Apache.IsSet() { // that may have either engine
			mayRun := func(as inventory.Server) bool {
				p, err := m.Driver(as, m.Systemd(as)).Process(ctx)
				return err != nil || p.PID != 0
			}
			if !mayRun(v) && !mayRun(m.Installed(v)) {
				looks = w.gone[v.Name] + 1
			}
		}
		w.gone[v.Name] = looks
	}
}

// ended returns the awaited servers whose processes have ended.
func (w *portWatch) ended() []string {
	return lists.Filter(spec.Names(w.Hosts.Servers), func(name string) bool { return w.gone[name] >= goneLooks })
}

// cutOff reports whether a server cannot follow the leader. If there is none, it reports whether it can neither follow nor
// lead any other. Only a closed port cuts a server off: a single one may still be loading its data.
func (w *portWatch) cutOff(v inventory.Server, leader string) bool {
	return len(w.blocks) > 0 && !slices.ContainsFunc(w.Hosts.Servers, func(o inventory.Server) bool {
		if leader != "" {
			return o.Name == leader && w.mayFollow(v, o)
		}
		return o.Name != v.Name && (w.mayFollow(v, o) || w.mayFollow(o, v))
	})
}

// mayFollow reports whether the ports let one server follow another. The one with the higher id opens their connection for
// the election.
func (w *portWatch) mayFollow(v, leader inventory.Server) bool {
	high, low := v, leader
	if high.ID < low.ID {
		high, low = low, high
	}
	return !w.isClosed(v, leader, leader.Ports.Quorum) && !w.isClosed(high, low, low.Ports.Election)
}

func (w *portWatch) isClosed(from, to inventory.Server, port int) bool {
	return slices.ContainsFunc(w.blocks, func(b gather.Block) bool {
		return slices.ContainsFunc(b.Paths, func(p gather.Path) bool { return p.From.Has(from) && p.To.Name == to.Name && p.Port == port })
	})
}

// warnOfClientPorts warns of closed client ports of the servers that were down before the run, and that this machine reaches
// only through SSH. Without other machines, only a firewall that is known by name is worth a warning.
func (pr *Prober) warnOfClientPorts(ctx context.Context) {
	started := lists.Filter(pr.Hosts.Servers, func(v inventory.Server) bool {
		found, read := pr.State.Found[v.Name]
		way, _ := pr.Way(v)
		_, bind := spec.ClientBinding(v)
		return read && !found.Runs && way.Tunneled() && !way.OnlySSH && bind == ""
	})
	paths := lists.Filter(pr.Hosts.Paths(), func(p gather.Path) bool { return p.Clients && slices.Contains(spec.Names(started), p.To.Name) })
	blocks := pr.Hosts.TryPaths(ctx, paths).Blocks
	for _, v := range lists.Filter(started, func(inventory.Server) bool { return len(paths) == 0 }) {
		if b, ok := pr.Hosts.Firewalled(ctx, v); ok {
			blocks = append(blocks, b)
		}
	}
	for _, b := range blocks {
		pr.Events.Note(spec.PhaseVerify, b.Paths[0].To.Name, "warning: "+b.Detail+"; if applications cannot connect either, "+b.Remedy)
	}
}
