package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A SurvivorSearch reads what is left of an ensemble that has lost its majority.
type SurvivorSearch struct {
	*Prober
	Look func(context.Context) ([]safety.Server, error) // reads the state again
}

// Survivors reads the state of all members for a recovery. The servers of the inventory come first, in its order. The logs
// are read only if readLogs is true and no quorum serves.
func (r *SurvivorSearch) Survivors(ctx context.Context, readLogs bool) ([]recovery.Survivor, error) {
	facts, err := r.Look(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Events.Quietly(spec.PhasePlan, "", "find the newest data")()
	all := make([]recovery.Survivor, len(facts))
	for i, f := range facts {
		all[i] = recovery.Survivor{Server: f, Recovered: f.Reached && r.gaveUpAway(f.Name)}
		if !f.Reached {
			all[i].Answers = r.Status(ctx, r.Hosts.Servers[i]).State != fourletter.Unreachable
		} else if f.Runs && !f.Serves {
			all[i].Outdated = slices.ContainsFunc(r.Status(ctx, r.Hosts.Servers[i]).Conditions, func(c condition.Condition) bool {
				return c.Cause == condition.SameID || c.Cause == condition.OlderCopy
			})
		}
	}
	all = append(all, r.unlisted(ctx)...)
	readLogs = readLogs && !slices.ContainsFunc(all, recovery.Survivor.InQuorum)
	return all, r.Hosts.Each(ctx, r.Hosts.Machines, func(ctx context.Context, m *gather.Machine) error {
		for _, v := range m.Servers {
			at := r.Hosts.Index(v.Name)
			h := r.State.Found[v.Name]
			if h.Data == safety.None || all[at].InMemory {
				continue
			}
			if h.Conf.File == "" {
				return &problem.Problem{Op: "recover", On: v.Name, Err: errors.New("it has data, but it is not installed"),
					Do: "zkctl install --only " + v.Name + ", which keeps the data"}
			}
			if err := recovery.Read(ctx, m.Zkctl(h.Current), h.Files, &all[at], readLogs); err != nil {
				return err
			}
		}
		return nil
	})
}

// Promoted returns the observers of the inventory that are voters in their own zoo.cfg.
func (r *SurvivorSearch) Promoted(ctx context.Context) (names []string, err error) {
	err = r.Hosts.Decide(ctx, func() {
		names = nil
		r.Hosts.EachReached(func(m *gather.Machine, v inventory.Server) {
			if conf, _ := m.InstalledAs(v); v.Role == inventory.Observer && slices.Contains(conf.Voters(v.ID), v.ID) {
				names = append(names, v.Name)
			}
		})
	})
	return names, err
}

// noticeLimit is twice the time that servers with the default syncLimit need to notice the loss of their quorum.
const noticeLimit = 20 * time.Second

// StopsServing reports whether all servers soon stop to accept writes.
func (r *SurvivorSearch) StopsServing(ctx context.Context) bool {
	defer r.Events.Quietly(spec.PhasePlan, "", "wait until the servers notice the loss")()
	return r.Until(ctx, min(noticeLimit, r.Timeout), func() bool {
		return !slices.ContainsFunc(r.Statuses(ctx), func(st fourletter.Status) bool { return st.State == fourletter.Serving && !st.ReadOnly })
	}) == nil
}

// gaveUpAway reports whether hosts cannot be reached, and all their servers have left the member list of a server.
func (r *SurvivorSearch) gaveUpAway(name string) bool {
	for _, v := range r.Hosts.Servers {
		member := slices.ContainsFunc(r.State.Found[name].Conf.Members, func(m config.Server) bool { return m.ID == int64(v.ID) })
		if r.Hosts.IsAway(v) && (member || r.State.Records[name].Former[strconv.Itoa(v.ID)] == "") {
			return false
		}
	}
	return len(r.Hosts.Away) > 0
}

// unlisted returns the members that the hosts list and the inventory does not, because somebody has taken the lost hosts
// out by hand. If no client port of theirs is recorded, it is assumed to be that of the server that lists them.
func (r *SurvivorSearch) unlisted(ctx context.Context) []recovery.Survivor {
	var out []recovery.Survivor
	seen, endpoints := lists.Map(r.Hosts.Servers, serverid.AddressOf), lists.Map(r.Hosts.Servers, spec.ClientEndpoint)
	for _, v := range r.Hosts.Servers {
		for _, m := range r.State.Found[v.Name].Conf.Members {
			if len(m.Addresses) == 0 || slices.Contains(seen, serverid.Address(m.Addresses[0].Host, m.Addresses[0].QuorumPort)) {
				continue
			}
			at := m.Addresses[0]
			seen = append(seen, serverid.Address(at.Host, at.QuorumPort))
			found := recovery.Survivor{Server: safety.Server{Name: fmt.Sprintf("server %d (%s)", m.ID, at.Host), ID: int(m.ID)}}
			if m.Role == config.Observer {
				found.Role = inventory.Observer
			}
			other := v
			recorded := r.State.Records[v.Name].Clients[m.ID]
			other.Address, other.ClientAddress = at.Host, at.Host
			other.Ports.Client, other.Ports.SecureClient = cmp.Or(m.ClientPort, recorded.Port, v.Ports.Client), cmp.Or(recorded.SecurePort, v.Ports.SecureClient)
			if endpoint := spec.ClientEndpoint(other); !slices.Contains(endpoints, endpoint) {
				other.Name, other.Connection, other.SSH = found.Name, inventory.ConnectSSH, inventory.Server{}.SSH // there is no login to its host
				st := r.Status(ctx, other)
				found.Answers, found.Serves, found.Mode = st.State != fourletter.Unreachable, st.State == fourletter.Serving, st.Role
			}
			out = append(out, found)
		}
	}
	return out
}
