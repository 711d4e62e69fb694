package install

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
)

// traits are facts about a machine that an installation needs in addition to transport.Facts.
type traits struct {
	addresses hostAddresses
	systemd   int  // version, such as 219; 0 if unknown
	selinux   bool // SELinux is enabled
}

// systemScript prints the version of systemd, and whether SELinux is enabled.
const systemScript = `systemctl --version 2>/dev/null | awk '$1 == "systemd" {print; exit}'
command -v selinuxenabled >/dev/null && selinuxenabled && echo selinux on
`

func parseTraits(out string) *traits {
	t := &traits{addresses: parseAddresses(out)}
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		switch {
		case len(f) < 2:
		case f[0] == "systemd": // "systemd 252 (252.31-1~deb12u1)"
			t.systemd, _ = strconv.Atoi(f[1])
		case f[0] == "selinux":
			t.selinux = f[1] == "on"
		}
	}
	return t
}

// readTraits reads the traits of the machines once per session. It skips machines without systemd whose servers have no
// peers on other machines, because nothing depends on their traits.
func (fl *fleet) readTraits() {
	for _, m := range fl.machines {
		remote := slices.ContainsFunc(m.servers, fl.hasRemotePeer)
		if m.traits != nil || !remote && !m.facts.Systemd {
			continue
		}
		var names []string
		for _, o := range fl.servers {
			if _, err := netip.ParseAddr(o.Address); err != nil && remote && !slices.Contains(names, o.Address) {
				names = append(names, o.Address)
			}
		}
		if out := m.script(systemScript+addressScript, names...); m.sure() {
			m.traits = parseTraits(out)
		}
	}
}

// hasRemotePeer reports whether a server on another machine connects to this one.
func (fl *fleet) hasRemotePeer(v inventory.Server) bool {
	return slices.ContainsFunc(fl.servers, func(o inventory.Server) bool { return apart(v, o) })
}
