package adopt

import (
	"cmp"
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// lineOf returns the line of a member. The other servers know its address: its own line may say 0.0.0.0.
func (d *discovery) lineOf(ctx context.Context, m *member) (config.Server, error) {
	var lines []config.Server
	for _, o := range d.members {
		if line, ok := listed(o.in, m.id); ok && o != m && o.assumed == nil && !clientaddr.IsWildcard(line.Addresses[0].Host) {
			lines = append(lines, line)
		}
	}
	own, hasOwn := listed(m.in, m.id)
	line := config.Server{ID: int64(m.id), Addresses: []config.Address{{Host: "0.0.0.0", QuorumPort: 2888, ElectionPort: 3888}}}
	if len(lines) > 0 {
		line, _ = lists.Commonest(lines, peerPart)
	} else if hasOwn {
		line = own
	}
	if hasOwn && m.assumed == nil && own.ClientPort != 0 {
		line.ClientHost, line.ClientPort = own.ClientHost, own.ClientPort
	}
	if hasOwn && m.assumed == nil && own.SecureClientPort != 0 {
		line.SecureClientHost, line.SecureClientPort = own.SecureClientHost, own.SecureClientPort
	}
	if m.assumed == nil && m.in.Config().Get("peerType") == "observer" && !hasOwn {
		line.Role = config.Observer
	}
	if !clientaddr.IsWildcard(line.Addresses[0].Host) {
		return line, nil
	}
	address, err := ownAddress(ctx, m)
	line.Addresses = slices.Clone(line.Addresses)
	line.Addresses[0].Host = address
	return line, err
}

// ownAddress returns an address of a member that no list has. The name that the user typed may only be known to SSH.
func ownAddress(ctx context.Context, m *member) (string, error) {
	typed := m.login.Address
	if _, err := netip.ParseAddr(typed); err == nil || m.site == nil {
		return typed, nil
	}
	if ip, err := m.site.Resolve(ctx, typed); ip != "" || err != nil {
		return typed, err
	}
	ip, err := m.site.Resolve(ctx, "")
	return cmp.Or(ip, typed), err
}

// clientAddress returns the address at which clients on other machines reach a member, or "" for that of its line.
func clientAddress(ctx context.Context, m *member) (string, error) {
	address, err := m.boundAddress(), error(nil)
	if address == "" && route.NamesLoopback(m.address()) && !m.login.Local {
		address, err = ownAddress(ctx, m)
	}
	if address == m.address() || route.NamesLoopback(address) {
		return "", err
	}
	return address, err
}

// peerPart returns a line without the part for clients.
func peerPart(s config.Server) string {
	text, _, _ := strings.Cut(s.String(), ";")
	return text
}

var hostLabel = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9_-]*)(\.|$)`)

// setNames names the members after their addresses, or else after their machines, or else after their ids.
func (e *Ensemble) setNames() {
	hostname := func(m *member) string {
		if m.site == nil {
			return ""
		}
		name, _ := m.site.Account()
		return name
	}
	for _, source := range []func(*member) string{(*member).address, hostname, func(m *member) string { return "zk" + strconv.Itoa(m.id) }} {
		var names []string
		for _, m := range e.members {
			if label := hostLabel.FindStringSubmatch(source(m)); label != nil && !route.NamesLoopback(label[1]) && !slices.Contains(names, label[1]) {
				m.name, names = label[1], append(names, label[1])
			}
		}
		if len(names) == len(e.members) {
			return
		}
	}
}

// renumber replaces an id in the names of a text, as in zoo1.cfg or /data/zk-1. It leaves versions alone.
func renumber(text string, from, to int) string {
	number := regexp.MustCompile(`([^\d.]0?)` + strconv.Itoa(from) + `([^\d.]|\.\D|$)`)
	return number.ReplaceAllString(text, "${1}"+strconv.Itoa(to)+"${2}")
}

// shareMachines reports whether any two members are on one machine.
func (e *Ensemble) shareMachines() bool {
	return len(lists.Unique(lists.Map(e.members, func(m *member) string { return m.login.Address }))) < len(e.members)
}
