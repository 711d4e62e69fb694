package install

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
)

// former warns of servers that the inventory no longer has, but that still run. They are known from the member lists of
// the others. An installation takes them out of these lists, but it cannot stop them.
func (i *inspector) former(ctx context.Context) error {
	if i.m != i.hosts.machines[0] { // it is the same for all machines
		return nil
	}
	argv := []string{"/bin/sh", "-c", probe.Script, "sh"}
	names := make(map[string]string) // "host port" -> server
	for _, v := range i.hosts.servers {
		if reconfigures(v) {
			return nil // the check of the membership warns of them
		}
		for _, m := range i.state.found[v.Name].conf.members {
			if slices.ContainsFunc(i.hosts.servers, func(o inventory.Server) bool { return int64(o.ID) == m.ID }) || len(m.Addresses) == 0 {
				continue
			}
			a := m.Addresses[0]
			key := a.Host + " " + strconv.Itoa(a.ElectionPort)
			if names[key] == "" {
				argv = append(argv, a.Host, strconv.Itoa(a.ElectionPort))
			}
			names[key] = fmt.Sprintf("server %d at %s", m.ID, net.JoinHostPort(a.Host, strconv.Itoa(a.QuorumPort)))
		}
	}
	if len(names) == 0 {
		return nil
	}
	out, err := i.m.output(ctx, argv...)
	if err != nil {
		return err
	}
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) == 3 && f[2] == "open" && names[f[0]+" "+f[1]] != "" {
			i.find(i.m.name, Warn, "put the host back into the inventory, and remove it with zkctl remove NAME -i FILE, which stops the server too",
				"%s is not in the inventory any more, and still runs", names[f[0]+" "+f[1]])
		}
	}
	return nil
}
