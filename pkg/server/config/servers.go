package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostname"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Role is the role of a server in the ensemble.
type Role int

// A participant votes. An observer receives commits and has no vote.
const (
	Participant Role = iota
	Observer
)

// String returns the word of zoo.cfg: participant or observer.
func (r Role) String() string {
	if r == Observer {
		return "observer"
	}
	return "participant"
}

// parseRole accepts any case, as QuorumPeer.java does.
func parseRole(s string) (Role, bool) {
	switch strings.ToLower(trim(s)) {
	case "participant":
		return Participant, true
	case "observer":
		return Observer, true
	}
	return Participant, false
}

// Address is a host with the two ports for other servers. An IPv6 host has no brackets.
type Address struct {
	Host         string
	QuorumPort   int // followers connect here to their leader
	ElectionPort int // servers vote here
}

// Server is a line server.N=... of the member list.
type Server struct {
	ID        int64
	Addresses []Address // at least one; more than one needs multiAddress.enabled
	Role      Role
	// ClientHost and ClientPort come after ";". The port is 0 if that part is missing. The host is
	// 0.0.0.0 if there is only a port.
	ClientHost string
	ClientPort int
	// SecureClientHost and SecureClientPort are the same for TLS, after a second ";". Apache
	// ZooKeeper reads them since 3.10.
	SecureClientHost string `json:",omitempty"`
	SecureClientPort int    `json:",omitempty"`

	// The other fields are those of the former quorum.Member. Package quorum reads them, and the
	// deprecated functions of package membership set them.

	// Deprecated: use ID.
	Sid zab.Sid `json:"-"`
	// Deprecated: use Addresses. Quorum[i] and Election[i] are host:port, with the same host.
	Quorum, Election []string `json:"-"`
	// Deprecated: use Role.
	Observer bool `json:"-"`
}

// String returns the value of the server's line in the format of QuorumServer.toString: it always
// has the role, and IPv6 hosts are uncompressed and in brackets.
func (s Server) String() string {
	hosts := lists.Map(s.Addresses, func(a Address) string {
		return fmt.Sprintf("%s:%d:%d", hostText(a.Host), a.QuorumPort, a.ElectionPort)
	})
	text := strings.Join(hosts, "|") + ":" + s.Role.String()
	if s.ClientPort != 0 {
		text += fmt.Sprintf(";%s:%d", hostText(s.ClientHost), s.ClientPort)
	}
	if s.SecureClientPort != 0 {
		if s.ClientPort == 0 {
			text += ";"
		}
		text += fmt.Sprintf(";%s:%d", hostText(s.SecureClientHost), s.SecureClientPort)
	}
	return text
}

// QuorumAddresses returns the addresses, as host:port, to which the others connect while the server leads.
func (s Server) QuorumAddresses() []string {
	return s.hostPorts(func(a Address) int { return a.QuorumPort })
}

// ElectionAddresses returns the addresses, as host:port, of the server's election port.
func (s Server) ElectionAddresses() []string {
	return s.hostPorts(func(a Address) int { return a.ElectionPort })
}

func (s Server) hostPorts(port func(Address) int) []string {
	return lists.Map(s.Addresses, func(a Address) string { return net.JoinHostPort(canonicalHost(a.Host), strconv.Itoa(port(a))) })
}

// canonicalHost returns the canonical form of an IPv6 address. A list from another server always
// has it in full ([Server.String]), but zoo.cfg may have any form. Without one form, a comparison
// of the two would find that the server has moved, and a leader that has moved hands over.
func canonicalHost(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.String()
	}
	return host
}

// ports returns one port of every address, joined like in the output of the word conf.
func (s Server) ports(of func(Address) int) string {
	return strings.Join(lists.Map(s.Addresses, func(a Address) string { return strconv.Itoa(of(a)) }), "|")
}

// hostText formats a host like Java: IPv6 in brackets, without "::", and with its zone if it has
// one.
func hostText(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil || !ip.Is6() {
		return host
	}
	return "[" + hostname.JavaIPv6(ip) + "]"
}

// Group is a line group.N=sid:sid... of hierarchical quorums.
type Group struct {
	ID      int64
	Servers []int64
}

// ParseServer parses the value of server.<id>: addresses separated by "|", each
// host:quorumPort:electionPort[:role], then optionally ;[clientHost:]clientPort, then optionally
// a second such part for TLS. With the second, the first may be empty. Trailing
// separators are ignored, as by Java's String.split, because templates leave them for missing
// values. Source: QuorumPeer.java, QuorumServer; ConfigUtils.java, getHostAndPort.
func ParseServer(id int64, value string) (Server, error) {
	s := Server{ID: id}
	members, client, hasClient := strings.Cut(strings.TrimRight(value, ";"), ";")
	if hasClient {
		if err := s.parseClients(client); err != nil {
			return Server{}, err
		}
	}
	said := false
	for part := range strings.SplitSeq(strings.TrimRight(members, "|"), "|") {
		addr, role, err := parseAddress(part)
		if err != nil {
			return Server{}, err
		}
		if role != nil && said && *role != s.Role {
			return Server{}, fmt.Errorf("its addresses have different roles")
		}
		if role != nil {
			s.Role, said = *role, true
		}
		if s.SecureClientPort == addr.QuorumPort || s.SecureClientPort == addr.ElectionPort {
			return Server{}, fmt.Errorf("it has %d for clients with TLS and for servers", s.SecureClientPort)
		}
		s.Addresses = append(s.Addresses, addr)
	}
	return s, nil
}

// parseClients parses what follows the first semicolon.
func (s *Server) parseClients(text string) (err error) {
	plain, secure, hasSecure := strings.Cut(text, ";")
	if plain != "" {
		s.ClientHost, s.ClientPort, err = parseClient("client", plain)
	}
	if err == nil && hasSecure {
		s.SecureClientHost, s.SecureClientPort, err = parseClient("secure client", secure)
	}
	if err == nil && s.SecureClientPort == s.ClientPort && s.SecureClientHost == s.ClientHost {
		return fmt.Errorf("the client ports with and without TLS are both %d", s.ClientPort)
	}
	return err
}

func parseClient(what, text string) (host string, port int, err error) {
	parts, err := splitHost(text)
	if err != nil {
		return "", 0, err
	}
	if len(parts) > 2 {
		return "", 0, fmt.Errorf("%q after the semicolon is neither a port nor host:port", text)
	}
	host = "0.0.0.0"
	if len(parts) == 2 {
		host = parts[0]
	}
	port, err = parsePort(what, parts[len(parts)-1])
	return host, port, err
}

// parseAddress returns no role if the address has none. One address may have the role for all, and
// servers write it after the last one.
func parseAddress(text string) (Address, *Role, error) {
	parts, err := splitHost(text)
	if err != nil {
		return Address{}, nil, err
	}
	if len(parts) < 3 || len(parts) > 4 || parts[0] == "" {
		return Address{}, nil, fmt.Errorf("%q does not have the form host:quorumPort:electionPort[:role]", text)
	}
	a := Address{Host: parts[0]}
	if a.QuorumPort, err = parsePort("quorum", parts[1]); err != nil {
		return Address{}, nil, err
	}
	if a.ElectionPort, err = parsePort("election", parts[2]); err != nil {
		return Address{}, nil, err
	}
	if a.QuorumPort == a.ElectionPort {
		return Address{}, nil, fmt.Errorf("quorum and election port are both %d", a.QuorumPort)
	}
	if len(parts) == 3 {
		return a, nil, nil
	}
	role, ok := parseRole(parts[3])
	if !ok {
		return Address{}, nil, fmt.Errorf("%q is not a role", parts[3])
	}
	return a, &role, nil
}

func parsePort(what, text string) (int, error) {
	port, err := strconv.Atoi(trim(text))
	switch {
	case err == nil && (port < 0 || port > maxPort):
		return 0, malformedf("%s port %q is not a number from 1 to %d", what, text, maxPort)
	case err != nil || port == 0:
		return 0, fmt.Errorf("%s port %q is not a number from 1 to %d", what, text, maxPort)
	}
	return port, nil
}

// splitHost splits text at colons, but not inside a host in brackets, which it removes.
func splitHost(text string) ([]string, error) {
	text = strings.TrimRight(trim(text), ":")
	if !strings.HasPrefix(text, "[") {
		return strings.Split(text, ":"), nil
	}
	host, rest, ok := strings.Cut(text[1:], "]")
	if !ok {
		return nil, fmt.Errorf("%q opens a bracket that is not closed", text)
	}
	rest, ok = strings.CutPrefix(rest, ":")
	if !ok {
		return nil, fmt.Errorf("%q has no port after the bracket", text)
	}
	return append([]string{host}, strings.Split(rest, ":")...), nil
}

// isMemberKey reports whether a key belongs to the member list.
func isMemberKey(key string) bool {
	return strings.HasPrefix(key, "server.") || strings.HasPrefix(key, "group") || strings.HasPrefix(key, "weight")
}

// member reads one key of the member list.
func (r *reader) member(p Property) {
	prefix, number, ok := strings.Cut(p.Key, ".")
	id, err := strconv.ParseInt(number, 10, 64)
	if !ok || err != nil || id < 0 {
		problem, do := "the part after the dot is not a server or group number", "write for instance server.1=, group.1= or weight.1="
		if variable.MatchString(number) {
			problem, do = problem+": variables are not expanded in this file", "write the number itself"
		}
		r.fault(p.Line, p.Key, problem, do)
		r.unreadServers = true
		return
	}
	r.cfg.member[p.Key] = Origin{r.file, p.Line}
	switch prefix {
	case "server":
		r.server(p, id)
	case "group":
		if g, ok := readMember(r, p, "write for instance group.1=1:2:3", func(v string) (Group, error) { return parseGroup(id, v) }); ok {
			r.cfg.Groups = append(r.cfg.Groups, g)
			slices.SortFunc(r.cfg.Groups, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
		}
	case "weight":
		if w, ok := readMember(r, p, "write for instance weight.1=1", parseWeight); ok {
			r.cfg.Weights[id] = w
		}
	default:
		r.fault(p.Line, p.Key, "neither group.N nor weight.N", "write for instance group.1=1:2:3")
	}
}

// readMember parses a value of the member list. do is the remedy for an invalid one.
func readMember[T any](r *reader, p Property, do string, parse func(value string) (T, error)) (T, bool) {
	var out T
	try := func(value string) (bad *complaint) {
		var err error
		if out, err = parse(value); err != nil {
			bad = &complaint{err.Error(), do}
		}
		return bad
	}
	if bad := try(p.Value); bad != nil {
		*bad = addCause(p, *bad, try)
		r.fault(p.Line, p.Key, bad.problem, bad.do)
		return out, false
	}
	return out, true
}

func (r *reader) server(p Property, id int64) {
	const do = "write host:quorumPort:electionPort[:participant|:observer][;[clientHost:]clientPort], an IPv6 host in brackets"
	s, ok := readMember(r, p, do, func(value string) (Server, error) { return ParseServer(id, value) })
	if !ok {
		r.unreadServers = true
		return
	}
	r.checkText(p)
	if id == 0 || id > 255 {
		r.warn(p.Line, p.Key, "session ids have room for server numbers 1 to 255 only", "choose another number")
	}
	r.serverLine[id] = p.Line
	r.cfg.Servers = append(r.cfg.Servers, s)
	slices.SortFunc(r.cfg.Servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
}

// QuorumText returns [Membership.Text] of the member list.
func (c *Config) QuorumText() string { return c.Membership().Text() }

// Weight returns the server's weight in hierarchical quorums, which is 1 without weight.N.
func (c *Config) Weight(id int64) int64 { return c.Membership().Weight(id) }
