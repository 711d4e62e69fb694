package live

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// CheckClients returns a [roll.ShutOutError] if clients cannot connect to a running server.
func (pr *Prober) CheckClients(ctx context.Context, v inventory.Server) error {
	own := pr.Hosts.ConnectedTo(v)
	if own == nil {
		return nil
	}
	var others []*probe.Host
	for _, m := range slices.Concat(pr.Hosts.Machines, pr.Hosts.Others) {
		if m != own && m.Host != nil {
			others = append(others, m.Probed())
		}
	}
	return probe.CheckClients(ctx, own.Probed(), others, v)
}

// ForClients returns the statuses as clients see them: a server to which they cannot connect is unreachable. It also
// returns an error for each chosen server of that kind.
func (pr *Prober) ForClients(ctx context.Context, statuses []fourletter.Status) ([]fourletter.Status, error) {
	out, errs := slices.Clone(statuses), make([]error, len(statuses))
	var wg sync.WaitGroup
	for i, v := range pr.Hosts.Servers {
		if out[i].State != fourletter.Serving {
			continue
		}
		wg.Go(func() {
			var shut *roll.ShutOutError
			if !errors.As(pr.CheckClients(ctx, v), &shut) {
				return
			}
			out[i] = fourletter.Unasked(shut.Endpoint, shut)
			out[i].Address = statuses[i].Address
			if pr.Hosts.Chosen(v) {
				errs[i] = fmt.Errorf("%s: %w", v.Name, shut)
			}
		})
	}
	wg.Wait()
	return out, errors.Join(errs...)
}

// MovedSince returns the servers that another one lists with other addresses in its answer to the word conf.
func MovedSince(conf string, asked inventory.Server, servers []inventory.Server) []string {
	var out []string
	props, _ := config.ParseProperties([]byte(conf)) // other lines do not matter
	for _, listed := range spec.MembersOf(props) {
		at := slices.IndexFunc(servers, func(v inventory.Server) bool { return int64(v.ID) == listed.ID })
		if at >= 0 && int(listed.ID) != asked.ID && !slices.ContainsFunc(listed.Addresses, func(a config.Address) bool {
			return serverid.Address(a.Host, a.QuorumPort) == serverid.AddressOf(servers[at])
		}) {
			out = append(out, servers[at].Name)
		}
	}
	return out
}

// Readdressed returns the names of the servers that got another address and that the running servers know at the former
// one. Such a server cannot serve until the others have restarted with its new address. The running servers are asked for
// their lists, because the files on their hosts may be newer.
func (pr *Prober) Readdressed(ctx context.Context) map[string]bool {
	out := make(map[string]bool)
	if slices.ContainsFunc(pr.Hosts.Servers, spec.Reconfigures) {
		return out // their lists change with the reconfig operation
	}
	var mu sync.Mutex
	_ = pr.Hosts.Each(ctx, pr.Hosts.Reached(), func(ctx context.Context, m *gather.Machine) error { // servers that do not answer know nothing
		for _, v := range pr.Hosts.ServersOn(m) {
			if m.Installed(v).IsApache() { // its list may spell the addresses differently
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, probe.Timeout)
			conf, err := m.On().Output(ctx, probe.Command(m.Installed(v), "conf")...)
			cancel()
			if err != nil {
				continue
			}
			mu.Lock()
			for _, name := range MovedSince(conf, v, pr.Hosts.Servers) {
				out[name] = true
			}
			mu.Unlock()
		}
		return nil
	})
	return out
}

// inMemory describes a server whose files are gone, and that has its data only in memory.
type inMemory struct {
	Zxid      int64
	OtherDisk bool // a data directory's path leads to another file system now
}

var zxidInMemory = regexp.MustCompile(`up to 0x([0-9a-f]+) in memory`)

// InMemory is [Prober.InMemoryOf] as a fact.
func (pr *Prober) InMemory(v inventory.Server) *inMemory {
	return gather.AskFleet(pr.Hosts, "memory "+v.Name, func(ctx context.Context) (*inMemory, error) {
		return pr.InMemoryOf(ctx, v, pr.Status(ctx, v)), nil
	})
}

// InMemoryOf returns the state of a server whose files are gone, or nil for any other server. If the server does not tell
// its conditions over the network, it is asked on its host.
func (pr *Prober) InMemoryOf(ctx context.Context, v inventory.Server, st fourletter.Status) *inMemory {
	said := ""
	if i := slices.IndexFunc(st.Conditions, func(c condition.Condition) bool { return c.Code == condition.FilesGone }); i >= 0 {
		_, said = st.Conditions[i].Pair()
	}
	mute := st.State == fourletter.Unreachable && pr.State.Found[v.Name].Runs || st.State != fourletter.Serving && st.EnviErr != nil
	if m := pr.Hosts.MachineOf(v.Name); mute && m != nil && m.Host != nil && !m.Installed(v).IsApache() {
		var res transport.Result
		if cmd, err := pr.CommandFor(ctx, m, m.Installed(v), "server", "status", "--wait", "1s", "--config"); err == nil {
			cmd.Reads = true
			res, _ = m.Host.Run(ctx, cmd) // without an answer, nothing is known
		}
		_, said, _ = strings.Cut(string(res.Stdout), "Condition: "+string(condition.FilesGone))
	}
	if said == "" {
		return nil
	}
	found := &inMemory{OtherDisk: strings.Contains(said, "--new-disk")}
	if match := zxidInMemory.FindStringSubmatch(said); match != nil {
		found.Zxid, _ = strconv.ParseInt(match[1], 16, 64) // it has only such digits
	}
	return found
}

// CommandFor returns a zkctl command for a running server, with its zoo.cfg as the last argument. The command needs
// neither that file nor the program on the disk.
func (pr *Prober) CommandFor(ctx context.Context, m *gather.Machine, v inventory.Server, args ...string) (cmd transport.Command, err error) {
	err = m.Look(ctx, func(m *gather.Machine) {
		cmd = transport.Command{Argv: slices.Concat([]string{v.Paths.Binary}, args, []string{v.ConfigFile()}), Dir: "/"}
		if !m.AnyExists(v.Paths.Binary) {
			cmd.Argv[0] = m.RunningProgram(v)
		}
		if !m.AnyExists(v.ConfigFile()) {
			text, err := pr.State.ZooCfgAt(v, 0)
			m.Fail(err)
			cmd.Argv[len(cmd.Argv)-1], cmd.Stdin = "/dev/stdin", bytes.NewReader(text)
		}
	})
	return cmd, err
}
