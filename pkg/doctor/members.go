package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

func parseList(text string) (config.Membership, bool) {
	m, err := config.ParseMembership(text)
	return m, err == nil && len(m.Servers) > 0
}

// leadersList returns the newest member list of a leader.
func (f Facts) leadersList() (newest config.Membership, known bool) {
	for _, s := range f.Servers {
		if s.Status.Role != fourletter.ModeLeader {
			continue
		}
		if m, ok := parseList(s.Members); ok && (!known || m.Version > newest.Version) {
			newest, known = m, true
		}
	}
	return newest, known
}

// memberList returns the member list of the leader, or else the one that most servers have.
func (f Facts) memberList() (config.Membership, bool) {
	if list, known := f.leadersList(); known {
		return list, true
	}
	count, best := make(map[string]int), ""
	for _, s := range f.Servers {
		if s.Host != nil {
			s.Members = cmp.Or(s.Members, s.Host.Config.Members)
		}
		if count[s.Members]++; s.Members != "" && (best == "" || count[s.Members] > count[best]) {
			best = s.Members
		}
	}
	return parseList(best)
}

// memberLists: servers have different lists of the members.
func memberLists(f Facts) []Finding {
	if out := eachServer(stranger)(f); out != nil {
		return out
	}
	var names []string
	var members []config.Membership
	ids := make(map[int64]bool)
	for _, s := range f.Servers {
		if seeks(s) && s.Host != nil { // it does not tell its list before it serves
			s.Members = cmp.Or(s.Members, s.Host.Config.Members)
		}
		if m, ok := parseList(s.Members); ok {
			names, members = append(names, s.Name), append(members, m)
			for _, member := range m.Servers {
				ids[member.ID] = true
			}
		}
	}
	differences := func(show func(config.Server) string) []string {
		return commands(lists.Map(slices.Sorted(maps.Keys(ids)), func(id int64) string { return memberDifference(id, names, members, show) })...)
	}
	parts := differences(entryOf)
	if len(parts) == 0 {
		return nil
	}
	found := Finding{Code: MembersDiffer, What: "the servers have different member lists: " + strings.Join(parts, "; "),
		Advice: "give all servers the same server.N lines, and restart them one by one", Commands: []string{f.word("conf", f.Servers[0])}}
	if (f.Inventory == "" || f.adopted()) && len(differences(func(m config.Server) string { return fmt.Sprint(m.Role) })) == 0 {
		found.Severity, found.Why = Warning, "the servers agree on the voters. Unless tunnels or NAT explain the addresses, some do not reach each other"
	}
	if f.Inventory != "" && !slices.ContainsFunc(f.Servers, func(s Server) bool { return !f.managed(s) }) {
		found.Advice, found.Commands = "install writes the list of the inventory to all servers, and restarts them one by one", []string{"zkctl install " + f.Inventory}
	}
	return []Finding{found}
}

// entryOf returns a member as a list has it, or "" if that has a wildcard, as many servers have for themselves.
func entryOf(m config.Server) string {
	if slices.ContainsFunc(m.Addresses, wildcard) {
		return ""
	}
	return m.String()
}

func wildcard(a config.Address) bool { return net.ParseIP(a.Host).IsUnspecified() }

// memberDifference says what the servers with these names have for one id in their lists. It returns "" if all have the same.
// An entry that is shown as "" equals every other.
func memberDifference(id int64, names []string, members []config.Membership, show func(config.Server) string) string {
	var on lists.Groups
	for i, list := range members {
		if member, ok := list.Server(id); !ok {
			on.Add(names[i], "missing")
		} else if entry := show(member); entry != "" {
			on.Add(names[i], entry)
		}
	}
	if len(on.Keys) < 2 {
		return ""
	}
	parts := lists.Map(on.Keys, func(entry string) string { return entry + " on " + strings.Join(on.Values[entry], ", ") })
	return fmt.Sprintf("server.%d is %s", id, strings.Join(parts, " but "))
}

// stranger: a wrong address in the inventory leads to a follower of another ensemble. Servers that are named without an
// inventory are not compared: behind tunnels, each lists other addresses.
func stranger(f Facts, s Server) []Finding {
	own, ok := parseList(s.Members)
	leader := f.leader()
	if f.Inventory == "" || !ok || len(own.Servers) < 2 || !s.Serves() || leader.Name == "" || leader.Name == s.Name {
		return nil
	}
	addresses := func(m config.Membership) []config.Address {
		return lists.Flat(m.Servers, func(o config.Server) []config.Address { return o.Addresses })
	}
	list, known := f.leadersList()
	others, whose := addresses(list), "server of the leader's"
	if !known { // Apache's leader may not tell its list. zkctl has written those of the migrated servers
		if !leader.Adopted || s.Adopted {
			return nil
		}
		others = lists.Map(lists.Filter(f.Servers, func(o Server) bool { return o.Name != s.Name }), func(o Server) config.Address { return o.Peer })
		whose = "other server of the inventory"
	}
	if slices.ContainsFunc(addresses(own), func(a config.Address) bool { return !wildcard(a) && slices.Contains(others, a) }) {
		return nil
	}
	return []Finding{{Code: MembersDiffer, On: s.Name, What: "it belongs to another ensemble: its member list has no " + whose,
		Advice: "correct its address in the inventory", Commands: []string{f.word(fourletter.Conf, s)}}}
}

// missingVoters: voters are down that an outdated inventory does not have.
func missingVoters(f Facts) []Finding {
	list, known := f.leadersList()
	synced, voters := int(f.leader().Status.SyncedFollowers), len(list.Voters())
	if f.Inventory == "" || !known || synced == fourletter.Unknown || synced+1 >= voters || len(f.Servers) >= voters || f.roles().Verdict != fourletter.Healthy {
		return nil
	}
	return []Finding{{Code: InventoryOutdated, Severity: Error, What: fmt.Sprintf("only %d of the ensemble's %d voters serve, and the inventory lacks some of them", synced+1, voters),
		Why: "the ensemble survives fewer failures", Advice: "get the current inventory with zkctl inventory pull, and start the voters that are down",
		Commands: []string{f.word(fourletter.Conf, f.leader())}}}
}

// unlistedServers: a server that is no member follows the leader, or still runs. Usually its host was removed while it was down.
func unlistedServers(f Facts) (out []Finding) {
	const advice = "move its clients to the members. Then stop it, and keep it from starting at boot: with the inventory that still has it, zkctl uninstall --only NAME -i FILE"
	leader := f.leader()
	if r := leader.Status.Links; r != nil {
		for _, g := range r.Guests {
			if !slices.ContainsFunc(f.Servers, func(s Server) bool { return s.ID == g.ID }) {
				host := Server{There: ShellOn(net.JoinHostPort(g.Host, "0"), "sudo")}
				out = append(out, Finding{Code: Unlisted, What: fmt.Sprintf("server %d at %s is no member, but follows %s and serves clients", g.ID, g.Host, leader.Name),
					Advice: advice, Commands: []string{host.on("pgrep -af zoo.cfg")}})
			}
		}
	} else if n, _ := leader.Status.Mntr.Int("synced_non_voting_followers"); f.Inventory != "" {
		if n -= int64(lists.Count(f.roles().Members, func(m fourletter.Member) bool { return m.NoVote })); n > 0 {
			out = append(out, Finding{Code: Unlisted, What: fmt.Sprintf("%s has %s that the member list and the inventory lack", leader.Name, humanize.Count(n, "follower")),
				Advice: "find it among the connections to the leader's quorum port, and " + advice, Commands: []string{leader.on("ss -tn")}})
		}
	}
	for _, x := range f.Faults {
		if x.Kind == hostfact.Former && out == nil {
			out = append(out, Finding{Code: Unlisted, What: x.What, Advice: x.Do, Commands: []string{"zkctl plan " + f.Inventory}})
		}
	}
	return out
}

// trees: the digest of a server's tree is not that of the leader. A server of Apache ZooKeeper goes on serving such a tree.
func trees(f Facts) (out []Finding) {
	leader := f.leader()
	for _, s := range f.Servers {
		if at, same := compareDigests(s.Digests, leader.Digests); at != 0 && !same {
			out = append(out, Finding{Code: Code(condition.TreeDiffers), On: s.Name, What: "it has another tree than the leader: their digests differ after transaction " + at.String(),
				Why:      "its clients read wrong data",
				Advice:   "compare the znodes of these servers; stop the one that is wrong, move its version-2 directories away, and start it again",
				Commands: []string{f.word(fourletter.Hash, s)}})
		}
	}
	return out
}

// compareDigests compares the digests after the last transaction for which both servers have one; at is 0 if there is
// none. Earlier ones may be from the replay of a snapshot that was taken during writes.
func compareDigests(a, b fourletter.HashAnswer) (at fourletter.Zxid, same bool) {
	other := make(map[fourletter.Zxid]uint64, len(b.Digests))
	for _, d := range b.Digests {
		other[d.Zxid] = d.Digest
	}
	for _, d := range slices.Backward(a.Digests) {
		if digest, ok := other[d.Zxid]; ok {
			return d.Zxid, digest == d.Digest
		}
	}
	return 0, false
}

// lostWrites is [apache.LostWrites] for a server of Apache ZooKeeper.
func (s Server) lostWrites() string {
	if s.ours() {
		return ""
	}
	return apache.LostWrites(s.Name, s.Status.Mntr.Int)
}

// TreeNotes names the servers of Apache ZooKeeper whose counters say that their data may be wrong. These are not findings,
// because both counters also have false alarms.
func (f Facts) TreeNotes() (notes []string) {
	leader := f.leader()
	for _, s := range f.Servers {
		n, _ := s.Status.Mntr.Int("digest_mismatches_count")
		if at, _ := compareDigests(s.Digests, leader.Digests); leader.Name != "" && at == 0 && n > 0 && !s.ours() {
			notes = append(notes, fmt.Sprintf("%s may have another tree: its digest_mismatches_count is %d; to compare the trees, zkctl needs hash in 4lw.commands.whitelist and 128 writes", s.Name, n))
		}
		if note := s.lostWrites(); note != "" {
			notes = append(notes, note+"; see disk-full in docs/reference/findings.md")
		}
	}
	return notes
}
