package observe

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// examineHosts lets the installer read the hosts of an inventory into o.hosts, and say what a command with the inventory would
// refuse or repair. It calls then for each target whose host was read. It does not close the connections.
func (o *doctorOptions) examineHosts(ctx context.Context, targets []target.Target, then func(int)) (doctor.Gate, []hostfact.Fault) {
	names := lists.Map(targets, func(t target.Target) string { return t.Name })
	request := hostread.Request{Want: hostread.Health | o.more, Servers: names, NoRules: o.security, Begin: func(name string) func(*hostread.Facts) {
		i, examined := slices.Index(names, name), o.console.During(install.PhasePreflight, name, "examine the host")
		return func(found *hostread.Facts) {
			defer examined()
			if o.unreached != nil {
				found = hostread.Unread(o.unreached)
			}
			if o.hosts[i] = found; found.Err == nil {
				then(i)
			}
		}
	}}
	if o.only != nil {
		request.Servers = lists.Map(o.only, func(v inventory.Server) string { return v.Name })
	}
	defer o.console.Say("")
	v, err := install.Examine(hostread.With(ctx, request), install.Options{Inventory: targets[0].Inventory, Owner: hostrun.Owner(), Version: o.Env.Build.Version, Parallel: len(targets),
		Connect: func(ctx context.Context, s inventory.Server, _ string) (transport.Host, error) {
			host, err := o.targets.Hosts(ctx, s)
			if err != nil {
				return nil, err
			}
			return transport.Shared(host), nil
		}})
	for _, name := range request.Servers {
		if i := slices.Index(names, name); o.hosts[i] == nil { // the examination has failed before it came to the hosts
			o.hosts[i] = hostread.Unread(err)
		}
	}
	g := doctor.Gate{Err: err, Pull: "zkctl inventory pull " + v.Source, Missing: v.Missing, OtherHistory: v.OtherHistory,
		Unfinished: v.Unfinished, UnfinishedCommand: v.UnfinishedCommand, SameInventory: v.SameInventory,
		RecoversFrom: v.RecoversFrom, Recovered: v.Recovered, LoginsDiffer: v.LoginsDiffer}
	if v.Refusal != nil {
		g.Refusal = strings.ReplaceAll(v.Refusal.Error(), "\n", ". ")
		g.Mismatch, g.Remedy = errors.Is(v.Refusal, install.ErrMismatch), problem.Remedy(v.Refusal)
		g.OtherEngine = errors.Is(v.Refusal, install.ErrOtherEngine)
	}
	for _, u := range v.Undone {
		g.Undone = append(g.Undone, hostrun.DescribeUndo(u)+" ("+strings.Join(u.Changes, "; ")+")")
	}
	return g, v.Faults
}
