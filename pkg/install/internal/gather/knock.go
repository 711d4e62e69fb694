package gather

import (
	"net/netip"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const knockStep = "try the ports of other hosts"

// The results of a knock that reached a machine.
const (
	open    = "open"
	refused = "refused"
)

// A knock is one attempt to connect: a line of [spec.Script].
type knock struct {
	endpoint string     // "host port"
	result   string     // open, refused, or why it failed
	to, from netip.Addr // invalid if unknown
	noRoute  bool
}

// parseKnocks parses the output of [spec.Script]. able is false if the machine lacks the programs for it.
func parseKnocks(out string) (all []knock, able bool) {
	for line := range strings.Lines(out) {
		f := strings.Split(strings.TrimSuffix(line, "\n")+"\t\t", "\t")
		words := strings.SplitN(strings.TrimSpace(f[0]), " ", 3)
		if len(words) < 3 {
			continue
		}
		k := knock{endpoint: words[0] + " " + words[1], result: words[2]}
		k.to, _ = netip.ParseAddr(f[1])
		k.from, _ = netip.ParseAddr(f[2])
		k.noRoute = k.result != refused && f[2] == "none" || strings.EqualFold(k.result, "Network is unreachable")
		all = append(all, k)
	}
	return all, strings.TrimSpace(out) != "unable"
}

// OpenPorts connects from the machine to pairs of a host and a port, and reports by "host port" whether one of the host's
// addresses accepts the connection. It returns nil if the machine lacks the programs for that.
func (m *Machine) OpenPorts(pairs ...string) map[string]bool {
	knocks, able := parseKnocks(m.Output(transport.Script(knockStep, spec.Script, pairs...)...))
	if !able {
		return nil
	}
	results := make(map[string]bool)
	for _, k := range knocks {
		results[k.endpoint] = results[k.endpoint] || k.result == open
	}
	return results
}
