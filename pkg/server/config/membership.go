package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

// Membership is the list of an ensemble's members, with their votes. Servers store it in the znode
// /zookeeper/config and in the dynamic file, and send it to each other in notifications and
// NEWLEADER packets. It must not be modified, so several values may share slices and maps.
type Membership struct {
	// Servers are the members, by ascending id.
	Servers []Server
	// Groups and Weights describe hierarchical quorums; both are empty for majorities. A server
	// without a weight has 1. Groups are sorted by id.
	Groups  []Group
	Weights map[int64]int64
	// Version is the zxid of the change that created the list; 0 for a list from zoo.cfg.
	Version int64

	// Members is the field of the former quorum.Membership. Package quorum reads it if Servers is
	// empty, and the deprecated functions of package membership set it.
	//
	// Deprecated: use Servers.
	Members []Server `json:"-"`
}

// maxMembershipText limits the length of a list. It is the default of jute.maxbuffer, so that every
// list that fits into a znode is accepted.
const maxMembershipText = 1 << 20

// ParseMembership parses the format of [Membership.Text]: Java properties server.N, group.N,
// weight.N and version (hexadecimal; 0 if missing), and nothing else. If a key is repeated, the
// last value wins. Source: QuorumPeerConfig.parseDynamicConfig, QuorumMaj.java,
// QuorumHierarchical.java.
func ParseMembership(text string) (Membership, error) {
	if len(text) > maxMembershipText {
		return Membership{}, fmt.Errorf("the member list has %d bytes; the maximum is %d", len(text), maxMembershipText)
	}
	props, bad := ParseProperties([]byte(text))
	if len(bad) > 0 {
		return Membership{}, fmt.Errorf("read member list: %w", bad[0])
	}
	l := memberLines{servers: map[int64]Server{}, groups: map[int64]Group{}, weights: map[int64]int64{}}
	for _, p := range props {
		p.Key, p.Value = trim(p.Key), trim(p.Value)
		if err := l.add(p); err != nil {
			return Membership{}, fmt.Errorf("%s=%s: %w", p.Key, p.Value, err)
		}
	}
	m := l.membership()
	return m, m.check()
}

// ErrMalformed marks errors for which clients receive MARSHALLINGERROR instead of BADARGUMENTS:
// invalid numbers, ports out of range, and lists for which Apache's parser creates no quorums
// (QuorumPeerConfig.java, parseDynamicConfig).
var ErrMalformed = errors.New("malformed member list")

// malformed is an [ErrMalformed] with its own message.
type malformed string

func (m malformed) Error() string { return string(m) }

// Is reports whether target is [ErrMalformed].
func (malformed) Is(target error) bool { return target == ErrMalformed }

func malformedf(format string, args ...any) error { return malformed(fmt.Sprintf(format, args...)) }

// memberLines collects the lines of a member list.
type memberLines struct {
	servers map[int64]Server
	groups  map[int64]Group
	weights map[int64]int64
	version int64
}

func (l *memberLines) add(p Property) (err error) {
	if p.Key == "version" {
		if l.version, err = strconv.ParseInt(p.Value, 16, 64); err != nil || l.version < 0 {
			return malformedf("the version is not a hexadecimal number")
		}
		return nil
	}
	kind, number, _ := strings.Cut(p.Key, ".")
	if kind != "server" && kind != "group" && kind != "weight" {
		return errors.New("a member list holds only server.N, group.N, weight.N and version")
	}
	id, err := parseID(number)
	if err != nil {
		return err
	}
	switch kind {
	case "server":
		l.servers[id], err = parseMember(id, p.Value)
	case "group":
		l.groups[id], err = parseGroup(id, p.Value)
	default:
		l.weights[id], err = parseWeight(p.Value)
	}
	return err
}

// parseID parses the N of server.N, group.N or weight.N.
func parseID(text string) (int64, error) {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil || id < 0 {
		return 0, malformedf("%q is not a server or group number", text)
	}
	return id, nil
}

// parseMember is [ParseServer] for a line from elsewhere. It accepts only hosts with which the line
// can be written again.
func parseMember(id int64, value string) (Server, error) {
	s, err := ParseServer(id, value)
	if err != nil {
		return Server{}, err
	}
	hosts := []string{s.ClientHost, s.SecureClientHost}
	for _, a := range s.Addresses {
		hosts = append(hosts, a.Host)
	}
	for _, host := range hosts {
		if !isHost(host) {
			return Server{}, fmt.Errorf("%q is neither a host name nor an address", host)
		}
	}
	return s, nil
}

// isHost reports whether text can be a host. It must have no character with another meaning in a
// member list, and colons only in an IPv6 address.
func isHost(host string) bool {
	if strings.Contains(host, ":") {
		if _, err := netip.ParseAddr(host); err != nil {
			return false
		}
	}
	return !strings.ContainsFunc(host, func(r rune) bool {
		letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !letter && !strings.ContainsRune(".-_:%", r)
	})
}

func parseGroup(id int64, value string) (Group, error) {
	g := Group{ID: id}
	for text := range strings.SplitSeq(value, ":") {
		sid, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return Group{}, malformedf("%q is not a server number", text)
		}
		g.Servers = append(g.Servers, sid)
	}
	slices.Sort(g.Servers) // servers write them sorted
	return g, nil
}

func parseWeight(value string) (int64, error) {
	w, err := strconv.ParseInt(value, 10, 64)
	if err != nil || w < 0 {
		return 0, malformedf("weight %q is not a whole number from 0", value)
	}
	return w, nil
}

func (l *memberLines) membership() Membership {
	m := Membership{Weights: l.weights, Version: l.version}
	m.Servers = slices.SortedFunc(maps.Values(l.servers), func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	m.Groups = slices.SortedFunc(maps.Values(l.groups), func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	return m
}

// check applies the rules for all lists, wherever they come from.
func (m Membership) check() error {
	if len(m.Servers) > 0 && len(m.Voters()) == 0 {
		return malformedf("there are observers but no participant")
	}
	if faults := m.groupFaults(); len(faults) > 0 {
		return faults[0]
	}
	return nil
}

// A groupFault is an invalid assignment of a server to groups.
type groupFault struct {
	error
	server int64  // the server with the invalid line, or noServer
	do     string // the remedy
}

// noServer is the server of a fault that does not concern a server's line.
const noServer = -1

// Unwrap returns the reason, which may be an [ErrMalformed].
func (f groupFault) Unwrap() error { return f.error }

// groupFaults applies the rules of QuorumHierarchical.java. Each participant must be in one group.
// Any other server in a group needs its own weight, because it counts for the group's quorum.
func (m Membership) groupFaults() (faults []groupFault) {
	if len(m.Groups) == 0 && len(m.Weights) == 0 {
		return nil
	}
	groupOf := map[int64]int64{}
	for _, g := range m.Groups {
		for _, sid := range g.Servers {
			if other, twice := groupOf[sid]; twice {
				faults = append(faults, groupFault{fmt.Errorf("server %d is in group %d and in group %d", sid, other, g.ID), noServer, "leave it in one group"})
			}
			groupOf[sid] = g.ID
		}
	}
	for _, s := range m.Voters() {
		if _, ok := groupOf[s.ID]; !ok {
			faults = append(faults, groupFault{fmt.Errorf("server %d is in no group", s.ID), s.ID, "add it to a group.N line"})
		}
	}
	for _, sid := range slices.Sorted(maps.Keys(groupOf)) {
		s, listed := m.Server(sid)
		if _, weighed := m.Weights[sid]; !weighed && (!listed || s.Role != Participant) {
			faults = append(faults, groupFault{malformedf("server %d is in group %d, but is not a participant", sid, groupOf[sid]), noServer, "take it out of the group, or give it a weight"})
		}
	}
	return faults
}

// Voters returns the participants, sorted by id.
func (m Membership) Voters() []Server {
	return slices.DeleteFunc(slices.Clone(m.Servers), func(s Server) bool { return s.Role != Participant })
}

// Server returns the member with an id.
func (m Membership) Server(id int64) (Server, bool) {
	i, ok := slices.BinarySearchFunc(m.Servers, id, func(s Server, id int64) int { return cmp.Compare(s.ID, id) })
	if !ok {
		return Server{}, false
	}
	return m.Servers[i], true
}

// Weight returns the server's weight in hierarchical quorums, which is 1 without an entry in
// Weights.
func (m Membership) Weight(id int64) int64 {
	if w, ok := m.Weights[id]; ok {
		return w
	}
	return 1
}

// Text returns the list in the format that servers exchange and store in /zookeeper/config:
// [Membership.Lines], then the version without a newline. Source: QuorumMaj.java,
// QuorumHierarchical.java.
func (m Membership) Text() string { return m.Lines() + fmt.Sprintf("version=%x", m.Version) }

// Lines returns a line for each server, group and weight, each with a newline.
func (m Membership) Lines() string {
	var b strings.Builder
	for _, s := range m.Servers {
		fmt.Fprintf(&b, "server.%d=%s\n", s.ID, s)
	}
	for _, g := range m.Groups {
		ids := lists.Map(g.Servers, func(id int64) string { return strconv.FormatInt(id, 10) })
		fmt.Fprintf(&b, "group.%d=%s\n", g.ID, strings.Join(ids, ":"))
	}
	for _, id := range m.weightIDs() {
		fmt.Fprintf(&b, "weight.%d=%d\n", id, m.Weight(id))
	}
	return b.String()
}

// weightIDs returns the ids of the servers whose weight is written: all participants, and all with
// a given weight.
func (m Membership) weightIDs() []int64 {
	if len(m.Groups) == 0 {
		return nil
	}
	ids := slices.Collect(maps.Keys(m.Weights))
	for _, s := range m.Voters() {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Membership returns the member list of the configuration.
func (c *Config) Membership() Membership {
	return Membership{Servers: c.Servers, Groups: c.Groups, Weights: c.Weights, Version: c.Version}
}
