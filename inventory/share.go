package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostname"
)

// maxID is the largest server id that Apache ZooKeeper takes from a myid file with its default settings.
const maxID = 255

// checkNames refuses two servers with the same name.
func (s *resolver) checkNames(servers []Server) {
	first := make(map[string]int)
	for i, server := range servers {
		if server.Name == "" {
			continue
		}
		at := s.inv.places.at(hostPath(i)+".name", hostPath(i)+".address", hostPath(i))
		j, again := first[server.Name]
		switch {
		case again && s.inv.Hosts[i].Name == "":
			s.r.fault(at, "set a different name for each", "two hosts have the name %q, which is their address; the other is %s", server.Name, s.hostPosition(j))
		case again:
			s.r.fault(at, "", "two hosts have the name %q; the other is %s", server.Name, s.hostPosition(j))
		default:
			first[server.Name] = i
		}
	}
}

// hostPosition describes the position of host i for a message.
func (s *resolver) hostPosition(i int) string {
	if n := s.inv.places.at(hostPath(i)); n != nil && n.src != nil {
		return fmt.Sprintf("at %s:%d", n.src.name, n.line)
	}
	return "entry " + strconv.Itoa(i+1)
}

// setIDs sets the id of every server: the one in the file, or else the one on its host, or else the smallest free one.
func (s *resolver) setIDs(servers []Server, installed map[string]int) {
	owner := make(map[int]string) // id -> name of the server that has it
	for i, server := range servers {
		if server.ID == 0 {
			continue
		}
		at := s.inv.places.at(hostPath(i)+".id", hostPath(i))
		if other, taken := owner[server.ID]; taken {
			s.r.fault(at, "", "%s and %s both have id %d", other, server.Name, server.ID)
		}
		owner[server.ID] = server.Name
		if found, ok := installed[server.Name]; ok && found != server.ID {
			s.r.fault(at, fmt.Sprintf("set id: %d, or remove the key", found), "%s is installed with id %d, but the inventory says %d", server.Name, found, server.ID)
		}
	}
	s.installedIDs(servers, installed, owner)
	next := 1
	for i := range servers {
		if servers[i].ID != 0 || s.inv.places.at(hostPath(i)+".id") != nil {
			continue
		}
		for owner[next] != "" {
			next++
		}
		if next > maxID {
			s.r.fault(s.inv.places.at(hostPath(i)), "", "no id is left for %s: 1 to %d are all taken", servers[i].Name, maxID)
			return
		}
		servers[i].ID = next
		owner[next] = cmp.Or(servers[i].Name, "an unnamed host")
	}
}

// installedIDs gives each server without an id the one found on its host. Ids of servers that are no longer in the file
// remain reserved, because their data may still exist.
func (s *resolver) installedIDs(servers []Server, installed map[string]int, owner map[int]string) {
	index := make(map[string]int)
	for i, server := range servers {
		index[server.Name] = i
	}
	for _, name := range slices.Sorted(maps.Keys(installed)) {
		id := installed[name]
		i, listed := index[name]
		var at *node
		if listed {
			at = s.inv.places.at(hostPath(i))
		}
		if other, taken := owner[id]; taken && other != name {
			s.r.fault(at, "give one of them another id", "%s is installed with id %d, which is also that of %s", name, id, other)
			continue
		}
		owner[id] = name
		if listed && servers[i].ID == 0 {
			servers[i].ID = id
		}
	}
}

// claim is a resource that two servers on one machine cannot share: a port, a directory or the name of a unit.
type claim struct {
	key, value string // for example ports.client and 2181
	at         *node
	i          int // index of the server
}

func (c claim) String() string { return c.key + " " + c.value }

// claims records the resources of all servers, and the conflicts between servers.
type claims struct {
	s         *resolver
	servers   []Server
	taken     map[string]claim
	conflicts []*conflict // in the order in which they were found
}

// conflict is a conflict between two servers, and the place in the file where it is reported.
type conflict struct {
	first, second int
	at            *node
	keys, what    []string // of the resources: their keys in the inventory, and their descriptions
}

// checkConflicts reports resources that two servers on one machine both claim.
func (s *resolver) checkConflicts(servers []Server) {
	c := &claims{s: s, servers: servers, taken: make(map[string]claim)}
	for i, server := range servers {
		if server.Address == "" {
			continue
		}
		if !s.oneWay(i, servers) {
			continue
		}
		c.ports(i, server)
		c.directories(i, server)
		c.apache(i, server)
		c.take("unit "+server.Service.Name, claim{"service.name", server.Service.Name, s.at(i, "service.name"), i})
		s.loopback(i, servers)
	}
	c.reportConflicts()
}

// ports claims the server's ports at its address.
func (c *claims) ports(i int, server Server) {
	address := "port " + strings.ToLower(server.Address) + " "
	for _, p := range []struct {
		key  string
		port int
	}{
		{"ports.client", plainPort(server)},
		{"ports.quorum", server.Ports.Quorum},
		{"ports.election", server.Ports.Election},
	} {
		if p.port == 0 {
			continue
		}
		text := strconv.Itoa(p.port)
		c.take(address+text, claim{p.key, text, c.s.at(i, p.key), i})
	}
	if _, bound := server.Config.Get("clientPortAddress"); !bound && plainPort(server) != 0 {
		// The client port is open on every address of the machine, so servers with different addresses conflict too.
		text := strconv.Itoa(server.Ports.Client)
		c.take("client port "+text, claim{"ports.client", text, c.s.at(i, "ports.client"), i})
	}
	if text, set := server.Config.Get(secureKey); set {
		at := c.s.at(i, "ports.secureClient", "config."+secureKey)
		c.take(address+text, claim{"secure client port", text, at, i})
		if _, bound := server.Config.Get("secureClientPortAddress"); !bound {
			c.take("client port "+text, claim{"secure client port", text, at, i})
		}
	}
	for _, key := range []string{"admin.serverPort", "metricsProvider.httpPort", "metricsProvider.httpsPort"} {
		if key == "metricsProvider.httpsPort" && server.Config.Value(key) == server.Config.Value("metricsProvider.httpPort") {
			continue // one port takes both protocols
		}
		if text, set := server.Config.Get(key); set && text != "0" {
			c.take(address+text, claim{"config." + key, text, c.s.at(i, "config."+key), i})
		}
	}
}

// plainPort returns the client port without TLS, or 0 if there is none.
func plainPort(server Server) int {
	if server.Ports.OnlySecure() {
		return 0
	}
	return server.Ports.Client
}

// directories claims the server's directories. One server may use the same directory several times.
func (c *claims) directories(i int, server Server) {
	for _, d := range server.Paths.dirs() {
		if strings.HasPrefix(d.dir, "/") {
			c.take("directory "+d.dir, claim{"paths." + d.key, d.dir, c.s.at(i, "paths."+d.key, "paths.baseDir"), i})
		}
	}
}

// take records a claim, or a conflict if the resource is already claimed.
func (c *claims) take(thing string, by claim) {
	key := c.servers[by.i].Machine() + " " + thing
	first, taken := c.taken[key]
	if !taken {
		c.taken[key] = by
		return
	}
	if first.i == by.i && strings.HasPrefix(thing, "directory ") {
		return
	}
	at := by.at
	if entry := c.s.inv.places.at(hostPath(by.i)); at == entry && first.i == by.i {
		at = first.at // the setting in the file, not the default
	}
	what := by.String()
	if first.key != by.key {
		what = first.String() + " and " + what
	}
	n := slices.IndexFunc(c.conflicts, func(k *conflict) bool { return k.first == first.i && k.second == by.i && k.at == at })
	if n < 0 {
		n, c.conflicts = len(c.conflicts), append(c.conflicts, &conflict{first: first.i, second: by.i, at: at})
	}
	if k := c.conflicts[n]; !slices.Contains(k.what, what) {
		k.keys, k.what = append(k.keys, by.key), append(k.what, what)
	}
}

// reportConflicts reports one fault for each place and pair of servers.
func (c *claims) reportConflicts() {
	for _, k := range c.conflicts {
		first, second := c.servers[k.first], c.servers[k.second]
		what := strings.Join(k.what, ", ")
		if first.Name == second.Name && k.first != k.second && k.keys[0] == "service.name" {
			continue // a consequence of the duplicate name, which is already reported
		}
		if k.first == k.second {
			c.s.r.fault(k.at, "use a different port for each", "%s uses one port twice: %s", second.Name, what)
			continue
		}
		hint := "use different values for each server"
		if slices.ContainsFunc(k.keys, func(key string) bool { return strings.HasPrefix(key, "paths.") }) {
			hint = "use different values for each server; {name} in a path stands for the name of the host"
		}
		c.s.r.fault(k.at, hint, "%s and %s are on one machine (%s) and both have %s", first.Name, second.Name, second.Machine(), what)
	}
}

// oneWay refuses a server that has the SSH address of an earlier one, but another port or other bastions. Servers with one address
// share a connection, which would lead to the wrong machine.
func (s *resolver) oneWay(i int, servers []Server) bool {
	v := servers[i]
	first := servers[slices.IndexFunc(servers, func(o Server) bool { return o.Machine() == v.Machine() })]
	samePlace := func(a, b Bastion) bool { return a.Address == b.Address && cmp.Or(a.Port, 22) == cmp.Or(b.Port, 22) }
	if v.Connection == ConnectLocal || cmp.Or(v.SSH.Port, 22) == cmp.Or(first.SSH.Port, 22) && slices.EqualFunc(v.SSH.Bastions, first.SSH.Bastions, samePlace) {
		return true
	}
	s.r.fault(s.inv.places.at(hostPath(i)+".ssh", hostPath(i)),
		"if they are two machines, give each a Host entry in ~/.ssh/config, and set ssh.address to its name; otherwise use the same port and bastions",
		"%s and %s have one SSH address (%s), but different ssh.port or ssh.bastions", first.Name, v.Name, v.Machine())
	return false
}

// loopback warns about an address that other machines cannot reach.
func (s *resolver) loopback(i int, servers []Server) {
	if !hostname.IsLoopback(servers[i].Address) {
		return
	}
	for _, other := range servers {
		if other.Machine() != servers[i].Machine() {
			s.r.warn(s.inv.places.at(hostPath(i)+".address"), "use an address that the other hosts can reach", "%s is not reachable from %s", servers[i].Address, other.Name)
			return
		}
	}
}

// dirs returns the directories of a server with their keys.
func (p Paths) dirs() []struct{ key, dir string } {
	return []struct{ key, dir string }{{"confDir", p.ConfDir}, {"dataDir", p.DataDir}, {"dataLogDir", p.DataLogDir}, {"logDir", p.LogDir}}
}
