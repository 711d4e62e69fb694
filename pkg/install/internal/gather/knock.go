package gather

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	knockStep  = "try the ports of other hosts"
	repeatStep = "try the silent ports again"
)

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

// repeatSilent knocks again where there was no answer, and returns the knocks with the new results. The time limit of a knock
// includes the start of its process, which a busy machine can delay. One silent knock therefore proves no firewall.
// run runs [spec.Script] with arguments.
func repeatSilent(knocks []knock, run func(pairs []string) string) []knock {
	silent := lists.Filter(knocks, func(k knock) bool {
		return k.result == spec.NoAnswer && !slices.ContainsFunc(knocks, func(o knock) bool { return o.endpoint == k.endpoint && o.result == open })
	})
	if len(silent) == 0 {
		return knocks
	}
	again, _ := parseKnocks(run(lists.Flat(lists.Unique(lists.Map(silent, func(k knock) string { return k.endpoint })), strings.Fields)))
	return lists.Map(knocks, func(k knock) knock {
		if i := slices.IndexFunc(again, func(o knock) bool { return o.endpoint == k.endpoint && o.to == k.to }); i >= 0 && k.result == spec.NoAnswer {
			return again[i]
		}
		return k
	})
}

// OpenPorts connects from the machine to pairs of a host and a port, and reports by "host port" whether one of the host's
// addresses accepts the connection. It returns nil if the machine lacks the programs for that.
func (m *Machine) OpenPorts(pairs ...string) map[string]bool {
	knocks, able := parseKnocks(m.Output(transport.Script(knockStep, spec.Script, pairs...)...))
	if !able {
		return nil
	}
	knocks = repeatSilent(knocks, func(pairs []string) string { return m.Output(transport.Script(repeatStep, spec.Script, pairs...)...) })
	results := make(map[string]bool)
	for _, k := range knocks {
		results[k.endpoint] = results[k.endpoint] || k.result == open
	}
	return results
}
