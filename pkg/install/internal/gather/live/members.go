package live

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// CheckClients returns a [roll.ShutOutError] if clients cannot connect to a running server. A firewall may allow only SSH from
// this machine, so it is enough that a host reaches the server's client address.
func (pr *Prober) CheckClients(ctx context.Context, v inventory.Server) error {
	own, address := pr.Hosts.ConnectedTo(v), spec.ClientEndpoint(v)
	if own == nil || !own.Local && route.NamesLoopback(v.ClientAddress) || pr.staysOnLoopback(own, v) { // it was asked where its clients connect
		return nil
	}
	way, _ := pr.Way(v)
	conf, err := spec.ClientTLS(v)
	if err == nil {
		asking, cancel := context.WithTimeout(ctx, spec.Timeout)
		defer cancel()
		_, err = way.Client(conf).Ask(asking, address, fourletter.Srvr)
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && v.TLS.CA != "" {
		return &roll.ShutOutError{Endpoint: address, Why: untrusted.Err.Error(), Do: "give the server a valid certificate for " + v.ClientAddress + " that the authority in " + v.TLS.CA + " has signed"}
	}
	if !way.Tunneled() && (err == nil || errors.Is(err, fourletter.ErrNotServing) || errors.Is(err, fourletter.ErrNotWhitelisted)) {
		return nil
	}
	for range 2 { // one lost packet must not end a roll
		if pr.openFromHosts(ctx, own, v) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	key, bind := spec.ClientBinding(v)
	if bind == "" {
		return &roll.ShutOutError{Endpoint: address, Why: "the server answers only on its own host",
			Do: "check clientAddress in the inventory, " + key + " in " + v.ConfigFile() + ", and the firewall"}
	}
	return &roll.ShutOutError{Endpoint: address, Why: fmt.Sprintf("with %s=%s, the server listens only there", key, bind),
		Do: fmt.Sprintf("remove %s from the inventory; if clients are meant to use %s, set the host's clientAddress to that", key, bind)}
}

// staysOnLoopback reports whether a server takes clients only from its own host, as it did before the run. Then nobody is shut out. A
// migration has compared the address with that of the old server.
func (pr *Prober) staysOnLoopback(own *gather.Machine, v inventory.Server) bool {
	key, bind := spec.ClientBinding(v)
	if !isLoopbackOn(own, bind) || route.NamesLoopback(v.ClientAddress) {
		return false
	}
	if before := pr.State.Found[v.Name]; before.Conf.File != "" && !before.Apache {
		return before.Conf.Settings.Value(key) == bind
	}
	return v.Apache.IsSet() || route.Withholds(v)
}

// isLoopbackOn reports whether a name or an address is one of a machine's loopback interface.
func isLoopbackOn(m *gather.Machine, host string) bool {
	if m.Traits != nil { // Debian resolves a host's own name to 127.0.1.1
		if a, _ := m.Traits.Addresses.Of(host); a.IsLoopback() {
			return true
		}
	}
	return route.NamesLoopback(host)
}

// openFromHosts reports whether one of the hosts can connect to the client port of a server at its client address.
func (pr *Prober) openFromHosts(ctx context.Context, own *gather.Machine, v inventory.Server) bool {
	_, bind := spec.ClientBinding(v)
	port, _ := v.ClientPort()
	pairs := []string{v.ClientAddress, strconv.Itoa(port)}
	if bind == "" && v.Address != v.ClientAddress && !route.NamesLoopback(v.Address) {
		pairs = append(pairs, v.Address, pairs[1]) // behind NAT, only the clients may reach the client address
	}
	connects := func(m *gather.Machine) bool {
		var results map[string]bool
		err := m.Look(ctx, func(m *gather.Machine) { results = m.OpenPorts(pairs...) })
		unknown := results == nil && m == own // it lacks the programs to try
		return err == nil && (unknown || slices.Contains(slices.Collect(maps.Values(results)), true))
	}
	if route.NamesLoopback(v.ClientAddress) {
		return connects(own)
	}
	others := slices.DeleteFunc(slices.Concat(pr.Hosts.Machines, pr.Hosts.Others), func(m *gather.Machine) bool { return m == own || m.Host == nil })
	return !isLoopbackOn(own, bind) && connects(own) || slices.ContainsFunc(others[:min(len(others), 2)], connects)
}

// ForClients returns the statuses as clients see them: a server to which they cannot connect is unreachable. It also
// returns an error for each chosen server of that kind.
func (pr *Prober) ForClients(ctx context.Context, statuses []fourletter.Status) ([]fourletter.Status, error) {
	errs := make([]error, len(statuses))
	out := parallel.Map(statuses, func(i int, st fourletter.Status) fourletter.Status {
		var shut *roll.ShutOutError
		if v := pr.Hosts.Servers[i]; st.State == fourletter.Serving && !pr.routes.Answered(spec.ClientEndpoint(v)) && errors.As(pr.CheckClients(ctx, v), &shut) {
			st = fourletter.Unasked(shut.Endpoint, shut)
			if st.Address = statuses[i].Address; pr.Hosts.Chosen(v) {
				errs[i] = fmt.Errorf("%s: %w", v.Name, shut)
			}
		}
		return st
	})
	return out, errors.Join(errs...)
}

// MovedSince returns the servers that another one lists with other addresses in its answer to the word conf.
func MovedSince(conf string, asked inventory.Server, servers []inventory.Server) []string {
	var out []string
	props, _ := config.ParseProperties([]byte(conf)) // other lines do not matter
	for _, listed := range serverid.MembersOf(props) {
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
// one. Such a server may be unable to serve until the others have restarted with its new address. The running servers are asked for
// their lists, because the files on their hosts may be newer.
func (pr *Prober) Readdressed(ctx context.Context) []string {
	if slices.ContainsFunc(pr.Hosts.Servers, spec.Reconfigures) {
		return nil // their lists change with the reconfig operation
	}
	return slices.Concat(parallel.Map(pr.Hosts.Servers, func(_ int, v inventory.Server) []string {
		m := pr.Hosts.ConnectedTo(v)
		if m == nil || m.Installed(v).IsApache() { // its list may spell the addresses differently
			return nil
		}
		way, _ := pr.Way(m.Installed(v))
		conf, _ := way.AskByConfig(ctx, way.Server.ConfigFile(), fourletter.Conf) // a server that does not answer knows nothing
		return MovedSince(string(conf), v, pr.Hosts.Servers)
	})...)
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
	gone := lists.First(st.Conditions, func(c condition.Condition) bool { return c.Code == condition.FilesGone })
	mute := st.State == fourletter.Unreachable && pr.State.Found[v.Name].Runs || st.State != fourletter.Serving && st.EnviErr != nil
	if m := pr.Hosts.MachineOf(v.Name); mute && m != nil && m.Host != nil && !m.Installed(v).IsApache() {
		var res transport.Result
		if cmd, err := pr.CommandFor(ctx, m, m.Installed(v), "server", "status", "--wait", "1s", "--config"); err == nil {
			cmd.Reads = true
			res, _ = m.Host.Run(ctx, cmd) // without an answer, nothing is known
		}
		gone = filesGoneIn(string(res.Stdout))
	}
	if gone.Code == "" {
		return nil
	}
	found := &inMemory{OtherDisk: gone.Cause == condition.OtherDisk}
	if match := zxidInMemory.FindStringSubmatch(gone.Text); match != nil {
		found.Zxid, _ = strconv.ParseInt(match[1], 16, 64) // it has only such digits
	}
	return found
}

var filesGoneLines = regexp.MustCompile(`(?m)^Condition: ` + string(condition.FilesGone) + ` \(\w+\): (.*)(?:\n  try: (.*))?`)

// filesGoneIn returns the condition FilesGone in the output of zkctl server status, or the zero value. That command prints no
// cause, so it is found as for a server that sends none.
func filesGoneIn(output string) condition.Condition {
	m := filesGoneLines.FindStringSubmatch(output)
	if m == nil {
		return condition.Condition{}
	}
	c, _ := condition.Parse(condition.Condition{Code: condition.FilesGone, Gravity: condition.Error, Text: m[1], Do: m[2]}.Pair()) // the key is valid
	return c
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
