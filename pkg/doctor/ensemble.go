package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/cgroup"
	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/openfiles"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// names returns the names of the servers for which is returns true.
func (f Facts) names(is func(Server) bool) []string {
	return lists.Map(lists.Filter(f.Servers, is), func(s Server) string { return s.Name })
}

func isDown(s Server) bool { return s.Status.State == fourletter.Unreachable }

func seeks(s Server) bool { return s.Status.State == fourletter.NotServing }

// noQuorum: no server serves, because too few voters run or reach each other.
func noQuorum(f Facts) []Finding {
	if f.serves() || len(f.Servers) == 1 && isDown(f.Servers[0]) {
		return nil
	}
	voters := cmp.Or(f.Voters, len(f.Servers))
	away := f.names(func(s Server) bool { return isDown(s) && s.Voter })
	enough := f.quorum(func(s Server) bool { return seeks(s) && !s.reports(condition.WaitsForVoters) && !s.lostID() })
	found := Finding{Code: NoQuorum, What: fmt.Sprintf("no server serves clients: the quorum is %s of %d voters", f.votes().Need(voters), voters)}
	if len(away) > 0 {
		found.What += ", and " + strings.Join(away, ", ") + " " + humanize.Plural(len(away), "is", "are") + " down"
	}
	for _, s := range f.Servers {
		if seeks(s) && s.Host != nil && s.Host.Log.Seeks != "" {
			found.What += ". " + s.Name + " does not reach " + s.Host.Log.Seeks
			break
		}
	}
	found.Advice = "start the missing voters; the findings above say why they do not run"
	for _, s := range f.Servers {
		switch {
		case !isDown(s) || !s.Voter:
		case slices.ContainsFunc(f.Faults, func(x hostfact.Fault) bool { return x.Kind == hostfact.Busy }): // each has its finding
		case f.operated(s):
			found.Commands = []string{"zkctl start " + f.Inventory}
		case s.Host != nil && s.Host.Err == nil:
			found.Commands = append(found.Commands, f.start(s))
		}
	}
	if f.Inventory != "" && !f.adopted() && (f.lostMajority() || !f.quorum(func(s Server) bool { return s.Voter && !s.reports(condition.WaitsForVoters) && !s.lostID() })) {
		found.Advice += ". If a majority has lost its hosts or its data for good, zkctl recover " + f.Inventory + " continues with the data that are left"
	}
	if enough {
		found.Advice = "enough voters run. If a server has just stopped, the others elect a leader: look again in a few seconds. " +
			"Else open the quorum and election ports between them"
		found.Commands = []string{strings.TrimSpace("zkctl doctor " + f.Network)}
		for _, s := range f.Servers {
			if seeks(s) {
				found.Commands = append(found.Commands, commands(s.log())...)
				break
			}
		}
	}
	if len(found.Commands) == 0 {
		first := max(0, slices.IndexFunc(f.Servers, isDown))
		found.Commands = commands(f.doctor(f.Servers[first]))
	}
	f.adviseRescue(&found)
	return []Finding{found}
}

// twoLeaders: more than one server says that it leads.
func twoLeaders(f Facts) []Finding {
	leaders := f.names(func(s Server) bool { return s.Serves() && s.Status.Role == fourletter.ModeLeader })
	if len(leaders) < 2 {
		return nil
	}
	newest := f.leader().Name
	old := slices.DeleteFunc(slices.Clone(leaders), func(name string) bool { return name == newest })
	found := Finding{
		Code: TwoLeaders, What: fmt.Sprintf("%s say that they lead. %s has the newest epoch", strings.Join(leaders, " and "), newest),
		Advice: "this ends by itself within syncLimit. If it does not, the servers have different member lists: " +
			"stop the clients' writes, back up both sides, make the lists equal, and restart the older leader",
	}
	for _, s := range f.Servers {
		if slices.Contains(old, s.Name) {
			found.Commands = append(found.Commands, f.restart(s))
		}
	}
	return []Finding{found}
}

// wrongEngine: Apache ZooKeeper answers on a host that has zkctl's server, or zkctl's where the inventory has Apache's. An
// ordinary inventory may describe hosts that have only Apache's.
func wrongEngine(f Facts, s Server) []Finding {
	const stopApache = "stop Apache's server and disable what starts it (a unit that requires it, rc.local, cron); then run zkctl start"
	found := Finding{Code: WrongEngine, On: s.Name}
	switch ours := s.ours(); {
	case !s.Serves() || s.Status.Version == "":
		return nil
	case ours && s.Adopted:
		found.What = "zkctl's server answers, but the inventory has engine: apache"
		found.Advice = "if zkctl migrate was interrupted, run it again; otherwise get the current inventory with zkctl inventory pull"
		found.Commands = []string{"zkctl migrate " + f.Inventory + " --dry-run"}
	case !ours && !s.Adopted && s.Host == nil && f.Inventory != "":
		version, _, _ := strings.Cut(s.Status.Version, "-")
		found.What = "it is Apache ZooKeeper " + version + ", but the inventory has a server of zkctl there"
		found.Advice = "if zkctl was installed there, " + stopApache + ". If the server is still to be replaced, go on with zkctl install --take-over, or start with zkctl adopt"
		if s.HadApache {
			found.Advice = "if zkctl migrate --back was interrupted, run it again; if it has ended, this inventory is outdated: get the current one with zkctl inventory pull. " +
				"Only if zkctl doctor reports wrong-engine for the host, " + stopApache
		}
		found.Commands = commands(f.doctor(s))
	case !ours && !s.Adopted && s.Host != nil && s.Host.Err == nil && s.Host.Config.Exists && !s.Host.Apache:
		found.What = "Apache ZooKeeper answers in the place of zkctl's server"
		found.Advice = stopApache
		found.Commands = commands(s.on("pgrep -af org.apache.zookeeper.server"))
	default:
		return nil
	}
	return []Finding{found}
}

// sameID: a server has the number of another one.
func sameID(f Facts, s Server) []Finding {
	twin := f.twin(s)
	if twin == "" {
		return nil
	}
	found := Finding{
		Code: MyIDWrong, On: s.Name, What: fmt.Sprintf("its myid gave the server the number %d, like %s", s.ID, twin),
		Advice: "write the number of the line server.N that names this host into its myid, and restart it", Commands: []string{f.word(fourletter.Conf, s)},
	}
	if s.Host != nil {
		found.Commands = append(s.numbered(), f.restart(s))
	}
	return []Finding{found}
}

// twin returns the name of the server whose number this one has wrongly, or "" if there is none.
func (f Facts) twin(s Server) string {
	if s.ID == 0 || isDown(s) || s.lostID() && s.Host == nil || s.Host != nil && s.Host.MyID.Want == s.ID {
		return ""
	}
	for _, o := range f.Servers {
		if o.Name != s.Name && o.ID == s.ID && !o.lostID() {
			return o.Name
		}
	}
	return ""
}

func (f Facts) restart(s Server) string {
	if f.operated(s) {
		return "zkctl restart " + f.Inventory + " --only " + s.Name
	}
	return f.start(s)
}

// conditions are the problems that servers report themselves.
func conditions(f Facts) []Finding {
	var out []Finding
	outsider := len(f.names(func(s Server) bool { return s.reports(condition.KeptOut) })) > 0
	for _, s := range f.Servers {
		for _, c := range s.Status.Conditions {
			switch {
			case (c.Code == condition.CertificateExpires || c.Code == condition.CertificateInvalid && c.Cause == condition.Expired) && len(s.expiring(f.At)) > 0:
				continue // certificates has the file
			case c.Code == condition.QuorumPortClosed && slices.ContainsFunc(f.linkFaults(), func(x hostfact.Fault) bool { return slices.Contains(x.From, s.Name) }):
				continue // closedLinks has the server whose port it is
			case c.Code == condition.ClientsDropped && slices.ContainsFunc(applications(f), func(x Finding) bool { return x.Code == Code(c.Code) }):
				continue // that finding has the request
			case c.Code == condition.ForeignServer && outsider:
				continue // the finding about the other server says what to do
			}
			out = append(out, Finding{Code: Code(c.Code), Severity: severityOf(c.Gravity), On: s.Name, What: c.Text, Advice: f.advice(c, s), Commands: f.remedy(c, s)})
		}
	}
	return out
}

// says reports whether a condition of the server begins with a text. That fault then has its finding already.
func (s Server) says(text string) bool {
	return slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool { return strings.HasPrefix(c.Text, text) })
}

func (s Server) reports(code condition.Code) bool {
	return slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool { return c.Code == code })
}

// lostID reports whether the server is kept out because another one has its id.
func (s Server) lostID() bool {
	return slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool {
		return c.Cause == condition.SameID || c.Cause == condition.OlderCopy
	})
}

// advice returns the server's own advice for a condition, unless the inventory allows a better one.
func (f Facts) advice(c condition.Condition, s Server) string {
	switch {
	case !f.managed(s):
	case c.Code == condition.KeptOut && f.Gate.Recovered != "":
		return f.hostsReturned()
	case c.Cause == condition.OlderCopy && !f.replaceable(s):
		return "keep its data while no quorum serves, and start the other servers. If most machines were reverted, continue with the newest data that are left: zkctl recover " + f.Inventory
	case c.Code == condition.DuplicateServer:
		return c.Do + ". To remove a host that has returned, use the inventory that still has it: zkctl uninstall --only NAME -i FILE"
	}
	return c.Do
}

// remedy returns the commands for a condition: the usual way out, or else what shows more.
func (f Facts) remedy(c condition.Condition, s Server) []string {
	switch code := c.Code; {
	case code == condition.FilesGone:
		return f.rescue(s)
	case code == cgroup.Code:
		return []string{"zkctl ping " + f.ask(s)}
	case code == condition.ClientsDropped, code == openfiles.Code:
		return []string{"zkctl clients " + f.ask(s)}
	case s.Host == nil || s.Host.Err != nil:
		return commands(f.doctor(s))
	case code == condition.KeptOut && f.managed(s) && f.Gate.Recovered != "":
		return []string{"zkctl plan --revert " + f.Inventory}
	case code == condition.KeptOut && f.managed(s) && !s.lostID(): // which of two servers stays is the decision of the operator
		return f.rejoin(s)
	case c.Cause == condition.OlderCopy && f.managed(s) && f.replaceable(s):
		return f.rejoin(s)
	case (c.Cause == condition.OlderCopy || code == condition.DuplicateServer) && f.managed(s): // the advice ends with a step that the operator must decide on
		return commands(f.doctor(s))
	case code == condition.CertificateInvalid && f.managed(s) && slices.ContainsFunc(s.Host.Certs, Certificate.managed):
		return []string{"zkctl tls rotate " + f.Inventory}
	}
	return commands(s.log())
}

// cutOff: a server runs but finds no leader, while another one leads.
func cutOff(f Facts) []Finding {
	if !f.serves() {
		return nil
	}
	var out []Finding
	explains := func(c condition.Condition) bool {
		return c.Gravity != condition.Warning && c.Code != openfiles.Code
	}
	for _, s := range f.Servers {
		if !seeks(s) || f.twin(s) != "" || f.separated(s) || s.Host != nil && slices.ContainsFunc(s.Host.Disks, Disk.full) || slices.ContainsFunc(s.Status.Conditions, explains) {
			continue
		}
		what := "the server runs, but has no leader"
		if leader := f.leader().Name; leader != "" {
			what += ", while " + leader + " leads the others"
		}
		if s.Host != nil && s.Host.Log.Seeks != "" {
			what += ". It does not reach " + s.Host.Log.Seeks
		}
		out = append(out, Finding{
			Code: CutOff, On: s.Name, What: what,
			Advice:   "if it started a moment ago, wait. Else open the quorum and election ports between the servers",
			Commands: commands(s.log(), f.preflight(s)),
		})
	}
	return out
}

// preflight returns the command that checks the connections between the hosts.
func (f Facts) preflight(s Server) string {
	if !f.managed(s) {
		return ""
	}
	return "zkctl plan " + f.Inventory
}

// outside: a server serves clients, but not with the data of the ensemble.
func outside(f Facts, s Server) []Finding {
	found := Finding{Code: Outside, On: s.Name}
	switch {
	case f.alone(s):
		found.What = "the server runs standalone, and is not part of the ensemble"
		if f.managed(s) && !f.replaceable(s) {
			found.Advice = "keep its data, which may be the only copy. Repeat an interrupted zkctl recover or install. Else start the other servers, and look again"
			found.Commands = commands(f.doctor(s))
			if f.Gate.Recovered != "" {
				found.Advice, found.Commands = f.hostsReturned(), []string{"zkctl plan --revert " + f.Inventory}
			}
			break
		}
		found.Advice = "its zoo.cfg needs the server.N lines of the ensemble"
		found.Commands = commands(f.doctor(s))
		if s.Host != nil && s.Host.Err == nil {
			found.Commands = []string{s.edit(s.Host.Config.File), f.restart(s)}
		}
		if f.managed(s) && s.Host != nil { // what it wrote alone is another history, and the others would refuse it
			found.Advice += ". Set aside what it wrote alone. install writes the lines, and the server copies the data of the others"
			found.Commands = append(f.setAside(s, "alone"), "zkctl install "+f.Inventory)
		}
	case len(f.Servers) > 1 && s.Serves() && (s.Status.ReadOnly || s.Status.Role == fourletter.ModeReadOnly):
		found.What = "the server is read-only, because it has no quorum"
		found.Advice = "open the quorum and election ports between the servers"
		found.Commands = commands(f.preflight(s), s.log())
	default:
		return nil
	}
	return []Finding{found}
}

// alone reports whether the server runs standalone beside others.
func (f Facts) alone(s Server) bool {
	return len(f.Servers) > 1 && s.Serves() && s.Status.Role == fourletter.ModeStandalone
}

// shutOut: a server serves, but its client port can be reached only from its own host.
func shutOut(f Facts, s Server) []Finding {
	if s.ShutOut && s.Serves() {
		return []Finding{{Code: ClientsShutOut, On: s.Name, Commands: []string{s.on("ss -ltn")},
			What:   "it serves, but answers only on its own host: the other hosts cannot connect to its client port",
			Advice: "open that port in the firewall for applications and the other hosts, and check clientPortAddress"}}
	}
	return nil
}

// unlisted reports whether the server has the right myid, and waits for a reconfig that adds it to the member list.
func (s Server) unlisted() bool {
	h := s.Host
	return h.Config.Reconfigures && !h.Apache && s.ID != 0 && h.MyID.Number() == s.ID && h.MyID.Want == 0 && !slices.Contains(h.MyID.Listed, s.ID)
}

// missingVotes: servers with reconfigEnabled serve, but the member list does not give them the place that they have in the
// inventory.
func missingVotes(f Facts) []Finding {
	var parts []string
	for _, s := range f.read() {
		switch {
		case !s.Serves() || !f.managed(s):
		case s.unlisted():
			parts = append(parts, s.Name+" is not in it")
		case s.Host.Config.Reconfigures && s.Host.Config.Observes:
			parts = append(parts, s.Name+" is an observer in it")
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return []Finding{{
		Code: InventoryDiffs, What: "the member list differs from the inventory: " + strings.Join(parts, ", "),
		Why:    "these servers have no vote, so the ensemble may survive fewer failures than the inventory suggests",
		Advice: "with reconfigEnabled, install does not change the member list", Commands: []string{"zkctl reconfig " + f.Inventory},
	}}
}
