package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostname"
	"github.com/zkctl/zkctl/internal/lists"
)

// Change is a reconfig request. An empty field is not given. If NewMembers is given, Joining and
// Leaving are ignored.
type Change struct {
	// Joining are "server.N=..." lines with a client part, separated by commas: new servers, or
	// members with a new line.
	Joining string
	// Leaving are ids separated by commas. Ids of other servers are ignored.
	Leaving string
	// NewMembers is the complete new list. Its lines are separated by commas or newlines.
	NewMembers string
	// Whole means that NewMembers is given, even if it is empty.
	Whole bool
	// MultiAddress allows several addresses for each joining server: the key multiAddress.enabled.
	MultiAddress bool
}

// Apply returns the list after the change. The version stays that of m until the caller sets it.
// Every error means that the request is invalid. Clients receive BADARGUMENTS, or MARSHALLINGERROR
// for an [ErrMalformed].
//
// Apache ZooKeeper accepts lists in which two servers share a host and port of the loopback
// interface. Such a list would prevent this server from starting again. Source:
// PrepRequestProcessor.java, case reconfig.
func (m Membership) Apply(c Change, standaloneEnabled bool) (Membership, error) {
	list := m.adjust
	if c.Whole || c.NewMembers != "" {
		list = func(c Change) (Membership, error) { return c.newList(standaloneEnabled) }
	}
	next, err := list(c)
	if err == nil {
		err = next.checkVoters(standaloneEnabled)
	}
	if err == nil && next.listsSecurePorts() && !m.listsSecurePorts() {
		// Only a list that has one shows that all members can read it.
		err = errors.New("a change cannot bring the first port for TLS into the list, since older servers could not read it; set secureClientPort in zoo.cfg")
	}
	if err != nil {
		return Membership{}, err
	}
	next.Version = m.Version
	return next, nil
}

// listsSecurePorts reports whether any line has a port for clients with TLS.
func (m Membership) listsSecurePorts() bool {
	return slices.ContainsFunc(m.Servers, func(s Server) bool { return s.SecureClientPort != 0 })
}

// newList returns the list of a change that has the complete list.
func (c Change) newList(standaloneEnabled bool) (Membership, error) {
	next, err := ParseMembership(strings.ReplaceAll(c.NewMembers, ",", "\n"))
	if err != nil {
		return Membership{}, err
	}
	switch voters := len(next.Voters()); {
	case voters == 0 && !standaloneEnabled:
		return Membership{}, malformedf("no participant would be left")
	case voters == 1 && len(next.Servers) > 1 && standaloneEnabled:
		return Membership{}, malformedf("there would be observers of one participant alone; at least 2 are needed, or 1 with standaloneEnabled=false")
	}
	taken := addressBook{}
	for _, s := range next.Servers {
		if err := c.checkServer(s); err != nil {
			return Membership{}, err
		}
		if err := taken.add(s); err != nil {
			return Membership{}, err
		}
	}
	return next, nil
}

// adjust returns the list after servers joined and left.
func (m Membership) adjust(c Change) (Membership, error) {
	if len(m.Groups) > 0 || len(m.Weights) > 0 {
		return Membership{}, errors.New("servers can join and leave one by one only where majorities decide; name the whole list, with its groups")
	}
	if len(c.Joining)+len(c.Leaving) > maxMembershipText {
		return Membership{}, fmt.Errorf("the change is longer than %d bytes", maxMembershipText)
	}
	l := memberLines{servers: map[int64]Server{}}
	for _, s := range m.Servers {
		l.servers[s.ID] = s
	}
	for _, text := range fields(c.Leaving) {
		id, err := parseID(text)
		if err != nil {
			return Membership{}, fmt.Errorf("leaving: %w", err)
		}
		delete(l.servers, id)
	}
	taken := addressBook{}
	for _, s := range l.servers {
		taken.set(s)
	}
	for _, text := range fields(c.Joining) {
		s, err := c.parseJoining(text)
		if err != nil {
			return Membership{}, fmt.Errorf("joining %s: %w", text, err)
		}
		taken.remove(l.servers[s.ID])
		if err := taken.add(s); err != nil {
			return Membership{}, fmt.Errorf("joining %s: %w", text, err)
		}
		l.servers[s.ID] = s
	}
	return l.membership(), nil
}

// parseJoining parses a joining server. Like Apache ZooKeeper it ignores everything up to the last
// dot before the "=".
func (c Change) parseJoining(text string) (Server, error) {
	key, value, ok := strings.Cut(text, "=")
	if !ok || strings.Contains(value, "=") {
		return Server{}, errors.New("it does not have the form server.N=host:quorumPort:electionPort[:role];[clientHost:]clientPort")
	}
	id, err := parseID(trim(key[strings.LastIndexByte(key, '.')+1:]))
	if err != nil {
		return Server{}, err
	}
	s, err := parseMember(id, trim(value))
	if err != nil {
		return Server{}, err
	}
	if s.ClientPort == 0 && s.SecureClientPort == 0 {
		return Server{}, errors.New("the client part is missing; add ;[clientHost:]clientPort")
	}
	return s, c.checkServer(s)
}

// checkServer applies the rules for one server of a change.
func (c Change) checkServer(s Server) error {
	if len(s.Addresses) > 1 && !c.MultiAddress {
		return fmt.Errorf("server %d has %d addresses, and multiAddress.enabled is false", s.ID, len(s.Addresses))
	}
	for _, a := range s.Addresses {
		if s.ClientPort == a.QuorumPort || s.ClientPort == a.ElectionPort {
			return fmt.Errorf("server %d has %d for clients and for servers; choose three different ports", s.ID, s.ClientPort)
		}
	}
	return nil
}

// checkVoters returns an error if the list has too few participants.
func (m Membership) checkVoters(standaloneEnabled bool) error {
	voters := len(m.Voters())
	switch {
	case standaloneEnabled && voters < 2:
		return fmt.Errorf("%d participants would be left; at least 2 are needed, or 1 with standaloneEnabled=false", voters)
	case voters < 1:
		return errors.New("no participant would be left")
	}
	return nil
}

// fields yields the trimmed parts between commas, except empty ones.
func fields(text string) []string {
	return lists.Filter(lists.Map(strings.Split(text, ","), trim), func(part string) bool { return part != "" })
}

// listeners returns the addresses that only one server can use, as host:port. Every host has its
// own loopback address, so it is combined with the name of the host if that is known.
func (s Server) listeners() []string {
	var at []string
	for _, a := range s.Addresses {
		at = append(at, net.JoinHostPort(a.Host, strconv.Itoa(a.QuorumPort)), net.JoinHostPort(a.Host, strconv.Itoa(a.ElectionPort)))
	}
	addClient := func(bound string, port int) {
		if port == 0 || isWildcard(bound) {
			return
		}
		client := net.JoinHostPort(bound, strconv.Itoa(port))
		if host := s.Addresses[0].Host; hostname.IsLoopback(bound) && !hostname.IsLoopback(host) {
			client += " on " + host
		}
		at = append(at, client)
	}
	addClient(s.ClientHost, s.ClientPort)
	addClient(s.SecureClientHost, s.SecureClientPort)
	return at
}

// addressBook has the server that uses each host and port.
type addressBook map[string]int64

// set adds a server without a check for conflicts.
func (b addressBook) set(s Server) {
	for _, at := range s.listeners() {
		b[at] = s.ID
	}
}

func (b addressBook) remove(s Server) {
	for _, at := range s.listeners() {
		if b[at] == s.ID {
			delete(b, at)
		}
	}
}

// add adds a server unless another one uses one of its addresses.
func (b addressBook) add(s Server) error {
	for _, at := range s.listeners() {
		switch other, clash := b[at]; {
		case clash && other == s.ID:
			return fmt.Errorf("server %d uses %s twice", s.ID, at)
		case clash:
			return fmt.Errorf("servers %d and %d both use %s", other, s.ID, at)
		}
		b[at] = s.ID
	}
	return nil
}
