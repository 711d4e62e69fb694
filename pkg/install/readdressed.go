package install

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// readdressed returns the names of the servers that got another address and that the running servers know at the former
// one. Such a server cannot serve until the others have restarted with its new address. The running servers are asked for
// their lists, because the files on their hosts may be newer.
func (pr *prober) readdressed(ctx context.Context) map[string]bool {
	out := make(map[string]bool)
	if slices.ContainsFunc(pr.hosts.servers, reconfigures) {
		return out // their lists change with the reconfig operation
	}
	var mu sync.Mutex
	_ = pr.hosts.each(ctx, pr.hosts.reached(), func(ctx context.Context, m *machine) error { // servers that do not answer know nothing
		for _, v := range pr.hosts.serversOn(m) {
			if m.installed(v).IsApache() { // its list may spell the addresses differently
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, probe.Timeout)
			conf, err := m.on().Output(ctx, probe.Command(m.installed(v), "conf")...)
			cancel()
			if err != nil {
				continue
			}
			mu.Lock()
			for _, name := range movedSince(conf, v, pr.hosts.servers) {
				out[name] = true
			}
			mu.Unlock()
		}
		return nil
	})
	return out
}

// movedSince returns the servers that another one lists with other addresses in its answer to the word conf.
func movedSince(conf string, asked inventory.Server, servers []inventory.Server) []string {
	var out []string
	for line := range strings.Lines(conf) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		id, err := strconv.ParseInt(strings.TrimPrefix(key, "server."), 10, 64)
		if err != nil || !strings.HasPrefix(key, "server.") {
			continue
		}
		listed, err := config.ParseServer(id, value)
		at := slices.IndexFunc(servers, func(v inventory.Server) bool { return int64(v.ID) == id })
		if err != nil || at < 0 || int(id) == asked.ID {
			continue
		}
		if !slices.ContainsFunc(listed.Addresses, func(a config.Address) bool {
			return serverid.Address(a.Host, a.QuorumPort) == serverid.AddressOf(servers[at])
		}) {
			out = append(out, servers[at].Name)
		}
	}
	return out
}
