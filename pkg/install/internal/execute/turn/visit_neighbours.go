package turn

import (
	"context"
	"errors"
	"net"
	"path"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// awaitNeighbours waits until the other ensembles on the host can do without it. The last reboot has stopped their servers too.
func (v *visit) awaitNeighbours(ctx context.Context) error {
	if !v.Job.Reboot || v.state.Rebooted() || v.busy {
		return nil
	}
	name := v.On[0].Name
	for _, in := range lists.Filter(v.Gate.Neighbours(v.On[0]), survivesHost) {
		no := ""
		err := v.Ensemble.Wait(ctx, v.Timeout, name, "wait until ensemble "+in.Ensemble+" can do without the host", func() (string, bool) {
			no = v.objection(ctx, in)
			return no, no == ""
		})
		if err != nil && ctx.Err() == nil {
			return &problem.Problem{Op: "reboot", On: name, Err: errors.New("ensemble " + in.Ensemble + " needs this host: " + no),
				Do: "start the other servers of that ensemble, and run the command again"}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// survivesHost reports whether most voters of a server's ensemble are on other hosts. Otherwise no wait would help.
func survivesHost(in gate.Installation) bool {
	voters := lists.Filter(in.Members, func(m gate.Member) bool { return m.Voter })
	return 2*lists.Count(voters, func(m gate.Member) bool {
		host, _, _ := net.SplitHostPort(m.Address) // it has a port
		return strings.EqualFold(host, in.Address)
	}) < len(voters)
}

// objection returns why a neighbour's ensemble needs the host now, or "". One that does not serve has nothing to lose.
func (v *visit) objection(ctx context.Context, in gate.Installation) string {
	const exitNo = 3
	m := v.On[0]
	out, err := m.Host.Run(ctx, transport.Command{Argv: []string{
		"env", "ZKCTL_ZOOCFG=" + path.Join(in.ConfDir, "zoo.cfg"), m.Installed(m.Servers[0]).Paths.Binary, "status", "--may-stop", in.Address,
	}})
	if exit, ok := errors.AsType[*transport.ExitError](err); ok && exit.Code == exitNo {
		return plaintext.Of(strings.TrimSpace(string(out.Stdout)))
	}
	return ""
}
