package observe

import (
	"context"
	"errors"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// judgeInventory asks the gate what a command with the inventory would find. hosts has the open connections by machine.
func judgeInventory(ctx context.Context, inv *inventory.Inventory, hosts map[string]transport.Host) doctor.Gate {
	v, err := install.Judge(ctx, install.Options{Inventory: inv, Owner: hostrun.Owner(),
		Connect: func(_ context.Context, s inventory.Server, _ string) (transport.Host, error) {
			if host := hosts[s.Machine()]; host != nil {
				return transport.Shared(host), nil
			}
			return nil, errors.New("not connected")
		}})
	g := doctor.Gate{Err: err, Pull: "zkctl inventory pull " + v.Source, Missing: v.Missing, OtherHistory: v.OtherHistory,
		Unfinished: v.Unfinished, InstallFinishes: v.InstallFinishes, RecoversFrom: v.RecoversFrom, Recovered: v.Recovered, LoginsDiffer: v.LoginsDiffer}
	if v.Refusal != nil {
		g.Refusal = strings.ReplaceAll(v.Refusal.Error(), "\n", ". ")
		g.Mismatch, g.Remedy = errors.Is(v.Refusal, install.ErrMismatch), problem.Remedy(v.Refusal)
		g.OtherEngine = errors.Is(v.Refusal, install.ErrOtherEngine)
	}
	for _, u := range v.Undone {
		g.Undone = append(g.Undone, hostrun.DescribeUndo(u)+" ("+strings.Join(u.Changes, "; ")+")")
	}
	return g
}
