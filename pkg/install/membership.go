package install

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// membership holds the member lists that servers with reconfigEnabled keep on their hosts. After the first election the
// servers use these instead of the lists in zoo.cfg. Only the reconfig operation changes them.
type membership struct {
	files map[string]dynamicFile // by server name; without servers that were never in an ensemble
	list  config.Membership      // the newest list
	from  string                 // the server that has it; "" if there is no list
}

// dynamicFile is the file with the member list that a server's zoo.cfg names.
type dynamicFile struct {
	path    string
	listed  bool // the list contains the server itself; otherwise it has no vote
	clients bool // the server's line has the client port, so zoo.cfg does not
}

// reconfigures reports whether a server has reconfigEnabled.
func reconfigures(v inventory.Server) bool {
	value, _ := v.Config.Get("reconfigEnabled")
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// readMembership reads the member lists on all connected machines.
func (es *ensembleState) readMembership() {
	found := membership{files: make(map[string]dynamicFile)}
	es.hosts.eachReached(func(m *machine, v inventory.Server) {
		if !reconfigures(v) {
			return
		}
		if file, list := m.membership(v); file.path != "" {
			if found.files[v.Name] = file; found.from == "" || list.Version > found.list.Version {
				found.list, found.from = list, v.Name
			}
		}
	})
	es.members = found
}

// membership reads the member list of one server. The path is empty if it has none.
func (m *machine) membership(v inventory.Server) (file dynamicFile, list config.Membership) {
	text := m.read(v.ConfigFile())
	name, version := config.DynamicFile(text)
	if name == "" {
		return file, list
	}
	list, err := config.ParseMembership(string(m.read(name)))
	if m.read(name) == nil {
		err = fmt.Errorf("%s, which %s names, does not exist", name, v.ConfigFile())
	}
	if err != nil {
		m.fail(&problem.Problem{Op: "read the member list", On: v.Name, Err: err,
			Do: "copy the file from another server of the ensemble"})
		return file, list
	}
	list.Version = version
	self, listed := list.Server(int64(v.ID))
	clients := self.ClientPort != 0
	if !listed { // when it left the list, its port may have gone there
		props, _ := config.ParseProperties(text)
		clients = !slices.ContainsFunc(props, func(p config.Property) bool { return strings.TrimSpace(p.Key) == "clientPort" })
	}
	return dynamicFile{path: name, listed: listed, clients: clients}, list
}

// lists reports whether the zoo.cfg of v lists another server of the inventory. A server that is not yet in the
// ensemble lists itself and the members, but no other new servers. New servers could otherwise elect a leader without
// any member.
func (es *ensembleState) lists(v, other inventory.Server) bool {
	if !reconfigures(v) || es.members.from == "" || other.ID == v.ID {
		return true
	}
	_, member := es.members.list.Server(int64(other.ID))
	return member
}

// awaitsReconfig reports whether the ensemble keeps its own member list, and that list lacks the server.
func (es *ensembleState) awaitsReconfig(v inventory.Server) bool {
	_, member := es.members.list.Server(int64(v.ID))
	return reconfigures(v) && es.members.from != "" && !member
}

// serverVersion returns zoo.cfg as the server changes it after the start, when it has a member list of its own. A
// stopped server that was removed from its list gets the original text, like a new server.
func (p *planner) serverVersion(v inventory.Server, text []byte) []byte {
	f, ok := p.state.members.files[v.Name]
	if !ok || !f.listed && p.m.process(v).PID == 0 {
		return text
	}
	return config.NameDynamicFile(text, f.path, f.clients)
}

// startedWith returns the part of zoo.cfg that needs a restart when it changes. For servers with reconfigEnabled this
// excludes the member list.
func startedWith(v inventory.Server, text []byte) []byte {
	if reconfigures(v) {
		return config.NameDynamicFile(text, "", false)
	}
	return text
}

// startedOnHost returns [startedWith] for the zoo.cfg on the host. The server may have moved the client port from there
// to its member list. If the file differs from the planned one only in this, the planned one is used.
func (p *planner) startedOnHost(v inventory.Server, text []byte) []byte {
	if !reconfigures(v) {
		return text
	}
	f, _ := p.m.membership(v)
	wanted := p.zooCfg(v, 0)
	if bytes.Equal(config.NameDynamicFile(wanted, f.path, f.clients), text) {
		text = wanted
	}
	return startedWith(v, text)
}

// membership compares the ensemble's member list with the inventory.
func (i *inspector) membership() {
	live := i.state.members
	if live.from == "" || i.m != i.hosts.machines[0] { // it is the same for all machines
		return
	}
	differ := MembershipDiff(live.list, i.hosts.servers)
	if len(differ) == 0 {
		i.pass(live.from, "the ensemble's member list (version %x) matches the inventory", live.list.Version)
		return
	}
	i.find(live.from, Warn, "fix the inventory, or change the list with zkctl reconfig; install does not change it",
		"with reconfigEnabled the ensemble has its own member list (version %x), which differs from the inventory: %s", live.list.Version, strings.Join(differ, "; "))
}

// MembershipDiff describes how an ensemble's member list differs from the servers of an inventory. It compares client
// ports only where the list has one.
func MembershipDiff(list config.Membership, servers []inventory.Server) []string {
	var out []string
	for _, v := range servers {
		has, ok := list.Server(int64(v.ID))
		want := Member(v)
		switch {
		case !ok:
			out = append(out, fmt.Sprintf("server %d (%s) is not in it", v.ID, v.Name))
		case has.ClientPort != 0 && has.ClientPort != plainPort(v):
			out = append(out, fmt.Sprintf("server %d (%s) has client port %d, not %d", v.ID, v.Name, has.ClientPort, plainPort(v)))
		default:
			has.ClientHost, has.ClientPort = "", 0
			if has.String() != want.String() {
				out = append(out, fmt.Sprintf("server %d (%s) is %s, not %s", v.ID, v.Name, has, want))
			}
		}
	}
	for _, has := range list.Servers {
		if !slices.ContainsFunc(servers, func(v inventory.Server) bool { return int64(v.ID) == has.ID }) {
			out = append(out, fmt.Sprintf("server %d (%s) is in it, but not in the inventory", has.ID, has))
		}
	}
	return out
}

// Member returns a server of an inventory as an entry of a member list, without the client port.
func Member(v inventory.Server) config.Server {
	role := config.Participant
	if v.Role == inventory.Observer {
		role = config.Observer
	}
	return config.Server{ID: int64(v.ID), Role: role, Addresses: []config.Address{{Host: v.Address, QuorumPort: v.Ports.Quorum, ElectionPort: v.Ports.Election}}}
}

// isMemberFile reports whether a server with reconfigEnabled writes a file of that name beside its zoo.cfg.
func isMemberFile(name string) bool {
	return name == "zoo.cfg.bak" || strings.HasPrefix(name, "zoo.cfg.dynamic.")
}

// confOwner returns the account that owns zoo.cfg and its directory. This is the server's account if the server has
// reconfigEnabled, because it writes there.
func (m *machine) confOwner(v inventory.Server) (user, group string) {
	if !reconfigures(v) {
		return "", ""
	}
	return m.owner(v)
}

// writable returns the directories that a server writes to.
func writable(v inventory.Server) []string {
	dirs := append(datadir.Of(v), v.Paths.LogDir)
	if reconfigures(v) {
		dirs = append(dirs, path.Dir(v.ConfigFile()))
	}
	if dir := auditDir(v, dirs); dir != "" {
		dirs = append(dirs, dir)
	}
	return dirs
}
