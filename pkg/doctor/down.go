package doctor

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// down says for each server that does not answer why that is. Only the first cause is shown, because the others may
// follow from it.
func down(f Facts) []Finding {
	var out []Finding
	serves := f.serves()
	for _, s := range f.Servers {
		if s.Status.State != fourletter.Unreachable {
			continue
		}
		for _, cause := range causes() {
			if found, ok := cause(f, s); ok {
				found.On = s.Name
				if !serves && f.Voters <= len(f.Servers) { // else nothing is known about the others
					found.Why = "the ensemble does not serve until enough servers run"
				}
				out = append(out, found)
				break
			}
		}
	}
	return out
}

// fragile says which servers run but would not start again.
func fragile(f Facts, s Server) (out []Finding) {
	if isDown(s) || filesGone(s) {
		return nil
	}
	causes := []func(Facts, Server) (Finding, bool){myIDMissing, myIDWrong, configInvalid, cannotStart}
	if s.Host.Apache || f.twin(s) != "" {
		causes = causes[3:]
	}
	for _, cause := range causes {
		if found, ok := cause(f, s); ok && !s.says(found.What) {
			found.On, found.Severity, found.Since = s.Name, Warning, time.Time{}
			found.Why = "the server runs, but will not start again"
			out = append(out, found)
			break
		}
	}
	return out
}

// causes are in the order of their certainty. The last one always applies.
func causes() []func(Facts, Server) (Finding, bool) {
	return []func(Facts, Server) (Finding, bool){
		hostDown, unknownHost, patched, dataMissing, diskFull, myIDMissing, myIDWrong, configInvalid, portInUse, cannotStart, dataCorrupt, outOfMemory,
		addressWrong, otherHistory, notAnswering, serverFailed, serverStopped,
	}
}

// hostDown: neither the server nor its host can be reached.
func hostDown(f Facts, s Server) (Finding, bool) {
	if s.Host == nil || s.Host.Err == nil {
		return Finding{}, false
	}
	if s.Host.Refused {
		return Finding{
			Code: ServerDown, What: fmt.Sprintf("the server does not answer, and its host cannot be examined: %v", s.Host.Err),
			Advice: cmp.Or(s.Host.Remedy, "log in to the host, and run zkctl doctor there: it says how to start the server"), Commands: commands(s.login()),
		}, true
	}
	found := Finding{
		Code: HostDown, What: fmt.Sprintf("the host cannot be reached, and its server does not answer: %v", s.Host.Err),
		Advice: "check its power and network, and start the host", Commands: commands(s.login()),
	}
	switch { // these are no commands to run now, because the host may not be lost
	case f.adopted():
	case f.managed(s) && f.lostMajority():
		found.Advice += ". If the hosts are lost for good, continue with the data that are left: zkctl recover " + f.Inventory
	case f.managed(s):
		found.Advice += ". If the host is lost, give its place to another one: zkctl replace " + s.Name + " " + f.Inventory + " --address ADDRESS"
	}
	return found, true
}

// quorum reports whether the servers that match are a quorum.
func (f Facts) quorum(match func(Server) bool) bool {
	if votes := f.votes(); votes.Weighted() {
		var ids []int
		for _, s := range f.Servers {
			if s.Voter && match(s) {
				ids = append(ids, s.ID)
			}
		}
		return votes.Quorum(ids, func(int) bool { return true }) // the groups say what is missing
	}
	return len(f.names(match)) >= majority.Of(cmp.Or(f.Voters, len(f.Servers)))
}

// votes returns the groups and weights in the first member list that is known.
func (f Facts) votes() majority.Votes {
	var list []struct{ Key, Value string }
	for _, s := range f.Servers {
		if s.Host != nil {
			s.Members = cmp.Or(s.Host.Config.Members, s.Members)
		}
		if list == nil {
			for line := range strings.Lines(s.Members) {
				key, value, _ := strings.Cut(line, "=")
				list = append(list, struct{ Key, Value string }{key, value})
			}
		}
	}
	return majority.VotesOf(list)
}

// lostMajority reports whether no quorum can form without the hosts that cannot be reached.
func (f Facts) lostMajority() bool {
	left := f.quorum(func(s Server) bool {
		return s.Voter && (!isDown(s) || s.Host == nil || s.Host.Err == nil || s.Host.Refused)
	})
	return !f.serves() && !left && len(f.Servers) > 1
}

// unknownHost: the server does not answer, and nothing is known about its host.
func unknownHost(f Facts, s Server) (Finding, bool) {
	if s.Host != nil {
		return Finding{}, false
	}
	found := Finding{
		Code: ServerDown, What: fmt.Sprintf("the server does not answer: %v", s.Status.Err),
		Advice: "to see the reason, run zkctl doctor on its host", Commands: commands(f.doctor(s)),
	}
	switch {
	case f.Inventory != "":
		found.Advice = "to see the reason, let zkctl doctor read the host"
	case f.apache(s):
		found.Advice = "log in to its host, and see if the server runs. With an inventory, zkctl doctor does this itself: zkctl init writes an example"
	}
	found.Advice += ". If it was only stopped, start it"
	return found, true
}

// diskFull: a file system that the server writes to has no space or no inodes.
func diskFull(f Facts, s Server) (Finding, bool) {
	i := slices.IndexFunc(s.Host.Disks, Disk.full)
	if i < 0 {
		return Finding{}, false
	}
	d := s.Host.Disks[i]
	advice := "free some space, then start the server"
	if len(d.Largest) > 0 {
		files := lists.Map(d.Largest, func(l File) string { return fmt.Sprintf("%s (%s)", l.Path, humanize.Size(l.Size)) })
		advice = "free some space, then start the server. The largest files are " + strings.Join(files, ", ")
	}
	return Finding{
		Code: DiskFull, What: d.isFull(), Since: s.since(), Advice: advice + f.afterFullDisk(s), Commands: commands(f.purge(s), f.start(s)),
	}, true
}

// isFull says of what a full disk has none left.
func (d Disk) isFull() string {
	if !hostfact.Full(d.Free, -1) {
		return fmt.Sprintf("the disk is full: %s has no free inodes", d.Mount)
	}
	return fmt.Sprintf("the disk is full: %s has %s free of %s", d.Mount, humanize.Size(d.Free), humanize.Size(d.Size))
}

func (d Disk) full() bool { return hostfact.Full(d.Free, d.Inodes) }

// since returns when the server went down, as far as known.
func (s Server) since() time.Time {
	if u := s.Host.Unit; !u.Since.IsZero() {
		return u.Since
	}
	if l := s.Host.Log; !l.Failed.IsZero() {
		return l.Failed
	}
	return s.Host.Log.Last
}

// myIDMissing: the file with the server's number is missing or has no valid number.
func myIDMissing(f Facts, s Server) (Finding, bool) {
	m := s.Host.MyID
	if m.Listed == nil || !s.Host.Config.Exists || s.Host.Denied != "" {
		return Finding{}, false // standalone, or nothing is known
	}
	text := strings.TrimSpace(m.Text)
	id, err := strconv.Atoi(text)
	what := ""
	switch {
	case !m.Exists:
		what = m.File + " is missing. It holds the number of the server"
	case text == "":
		what = m.File + " is empty. It holds the number of the server"
	case err != nil:
		what = fmt.Sprintf("%s contains %.20q, which is not a number", m.File, text)
	case !slices.Contains(m.Listed, id) && !s.unlisted():
		what = fmt.Sprintf("%s contains %d, but zoo.cfg has no line server.%d", m.File, id, id)
	default:
		return Finding{}, false
	}
	if moved := lists.First(s.Host.Config.Differs, func(d string) bool { return strings.Contains(d, " dataDir=") }); moved != "" && !m.Exists {
		return Finding{Code: ConfigInvalid, What: moved + "; " + m.File + " does not exist", Since: s.since(),
			Advice: "set dataDir and dataLogDir in that file to where the data are, as in the inventory", Commands: []string{s.edit(s.Host.Config.File)}}, true
	}
	found := Finding{Code: MyIDMissing, What: what, Since: s.since(), Advice: "write the number of this server into the file, then start it"}
	if f.managed(s) && !m.Exists {
		found.Advice, found.Commands = "install writes it again", []string{"zkctl install " + f.Inventory}
		return found, true
	}
	if m.Want == 0 {
		found.Advice = "write the number N of the line server.N that names this host into the file, then start the server"
	}
	found.Commands = append(s.numbered(), f.start(s))
	return found, true
}

// myIDWrong: the file has the number of another server, whose address this host does not have.
func myIDWrong(f Facts, s Server) (Finding, bool) {
	m := s.Host.MyID
	if m.Want == 0 || !slices.Contains(m.Listed, m.Number()) || m.Number() == m.Want {
		return Finding{}, false
	}
	return Finding{
		Code: MyIDWrong, What: fmt.Sprintf("%s contains %d, but zoo.cfg names this host in the line server.%d", m.File, m.Number(), m.Want), Since: s.since(),
		Advice: "write the number of this server into the file, then start it", Commands: append(s.numbered(), f.start(s)),
	}, true
}

// Number returns the number in the file, or the one that should be there if it has none.
func (m MyID) Number() int {
	if id, err := strconv.Atoi(strings.TrimSpace(m.Text)); err == nil {
		return id
	}
	return m.Want
}

// numbered returns the commands that write the number of a server into its myid.
func (s Server) numbered() []string {
	if m := s.Host.MyID; m.Want > 0 {
		return []string{s.write(strconv.Itoa(m.Want), m.File)}
	}
	return []string{s.on("grep ^server %s", cmp.Or(s.Host.Config.DynamicFile, s.Host.Config.File)), s.write("N", s.Host.MyID.File)}
}

// configInvalid: the server refuses its zoo.cfg.
func configInvalid(f Facts, s Server) (Finding, bool) {
	c := s.Host.Config
	found := Finding{Code: ConfigInvalid, Since: s.since(), Advice: "correct the file, then start the server", Commands: []string{s.edit(c.File), f.start(s)}}
	switch {
	case !c.Exists && s.Host.Denied != "":
		return Finding{}, false // it may exist. A note says that it cannot be read
	case !c.Exists:
		found.What = c.File + " is missing"
	case len(c.Faults) > 0:
		found.What = strings.Join(c.Faults, "; ")
	default:
		return Finding{}, false
	}
	if f.managed(s) {
		found.Advice, found.Commands = "install writes the file again from the inventory", []string{"zkctl install " + f.Inventory}
	}
	return found, true
}

// bindFailure is what a server logs if it cannot open a port.
var bindFailure = regexp.MustCompile(`(?i)in use|bind|listen`)

// portInUse: another process listens on a port of the server.
func portInUse(f Facts, s Server) (Finding, bool) {
	// A server that keeps failing for another reason holds its ports for a moment at each start, with a new process ID.
	log := s.Host.Log
	loops := s.Host.Unit.State == "activating" && log.Failure != "" && !bindFailure.MatchString(log.Failure)
	for _, p := range s.Host.Ports {
		switch {
		case p.Holder == "", p.Own, p.What == AdminPort: // a server runs without its AdminServer
			continue
		case (s.Host.PID != 0 || loops) && p.PID == 0, loops && log.Cause != "": // it may be the server
			continue
		}
		found := Finding{
			Code: PortInUse, What: fmt.Sprintf("the %s port %d is in use by %s", p.What, p.Number, p.Holder), Since: s.since(),
			Advice: "find out whether that process is needed. Stop it, or give the server another port, and start the server",
		}
		if p.PID != 0 {
			found.Commands = append(found.Commands, s.on("kill %d", p.PID))
		}
		found.Commands = append(found.Commands, f.start(s))
		return found, true
	}
	return Finding{}, false
}

// dataCorrupt: the server does not start because its data are damaged.
func dataCorrupt(f Facts, s Server) (Finding, bool) {
	if s.Host.PID != 0 || s.Host.Log.Cause != DataCorrupt {
		return Finding{}, false
	}
	found := Finding{Code: DataCorrupt, What: "its data are damaged: " + brief(s.Host.Log.Failure), Since: s.since()}
	switch alone := len(s.Host.MyID.Listed) <= 1; { // then there is no server to copy from
	case alone && s.Host.Apache:
		found.Advice = "no other server has the data, so keep a copy of version-2. Then restore a backup, or see docs/disasters.md"
		found.Commands = commands(s.log(), f.stop(s))
	case alone:
		found.Advice = "restore a backup, or see docs/disasters.md"
		found.Commands = []string{s.on("%s snapshot verify %s", s.zkctl(), quoted(shellquote.Paths(s.Host.DataDirs...)))}
	case s.Host.Apache:
		found.Advice = "while the others have a quorum, stop the server and move version-2 away. It then copies the data from the leader"
		found.Commands = append(f.setAside(s, "damaged"), f.start(s))
	default:
		found.Advice = "while the others have a quorum, let the server copy their data"
		found.Commands = f.rejoin(s)
	}
	return found, true
}

// outOfMemory: the kernel killed the server, or it did not get memory.
func outOfMemory(f Facts, s Server) (Finding, bool) {
	h := s.Host
	since, what := s.since(), ""
	switch {
	case h.PID != 0:
	case h.Killed.Text != "":
		what = "the kernel killed the server because the host had no memory left: " + h.Killed.Text
		since = h.Killed.At
	case h.Unit.Result == "oom-kill":
		what = "the kernel killed the server because its unit or the host had no memory left"
	case h.Log.Cause == OutOfMemory:
		what = "the server ran out of memory: " + brief(h.Log.Failure)
	}
	if what == "" {
		return Finding{}, false
	}
	return Finding{
		Code: OutOfMemory, What: what + s.dropIns(), Since: since, Advice: "see what else uses the memory of the host. Stop that, or raise the limit of the unit, and start the server",
		Commands: []string{s.on("ps -eo rss,pid,args --sort=-rss | head"), f.start(s)},
	}, true
}

// notAnswering: the process runs, but does not answer here, nor on its own host if it was asked there.
func notAnswering(f Facts, s Server) (Finding, bool) {
	if s.Host.PID == 0 {
		return Finding{}, false
	}
	for _, p := range s.Host.Ports {
		if (p.What == ClientPort || p.What == SecurePort) && p.Own {
			do := "see what its log says. If clients reach it, check the firewall between this machine and the host. Else it hangs: restart it"
			if s.Host.Apache {
				do = "Apache ZooKeeper does not answer at maxCnxns or at its limit of open files, so count its connections. Then " + do
			}
			return Finding{
				Code: NotAnswering, What: fmt.Sprintf("process %d listens on port %d, but does not answer: %v", s.Host.PID, p.Number, s.Status.Err),
				Advice: do, Commands: commands(s.log(), f.restart(s)),
			}, true
		}
	}
	return Finding{
		Code: NotAnswering, What: fmt.Sprintf("process %d runs, but does not listen on its client port", s.Host.PID),
		Advice: "it may still read its data. If its log shows no progress, restart it", Commands: commands(s.log()),
	}, true
}

// serverFailed: the server ended with a failure that no other finding explains.
func serverFailed(f Facts, s Server) (Finding, bool) {
	u, l := s.Host.Unit, s.Host.Log
	if s.Host.Apache && u.State == "inactive" && u.Result == "success" {
		return Finding{}, false // it was stopped. Its log has errors also when nothing failed
	}
	if s.Host.Apache && u.State == "active" { // a unit from an init script outlives its process
		return Finding{
			Code: ServerFailed, What: "the process has ended, although systemd shows the unit " + u.Name + " as active", Since: l.Last,
			Advice: "see its log and that of the kernel, and start it", Commands: commands(s.log(), f.start(s)),
		}, true
	}
	failed := u.State == "failed" || u.State == "activating"
	if !failed && l.Failure == "" {
		return Finding{
			Code: ServerFailed, What: "the server was killed, or crashed without a message",
			Advice: "see its log and that of the kernel, and start it", Commands: commands(s.log(), f.start(s)),
		}, l.Serves
	}
	found := Finding{Code: ServerFailed, What: "the server does not run", Since: s.since(), Advice: "correct the file or the setting that its last message names, and start it", Commands: commands(s.log(), f.start(s))}
	if failed {
		found.What = fmt.Sprintf("the unit %s failed (%s)", u.Name, u.Result)
	}
	if l.Failure != "" {
		found.What += ". Its last message: " + brief(l.Failure)
	} else {
		found.Advice = "see its log and that of the kernel, and start it"
	}
	found.What += s.dropIns()
	return found, true
}

// serverStopped: the server was stopped in order, or never started.
func serverStopped(f Facts, s Server) (Finding, bool) {
	what := "the server does not run. Someone stopped it, or it was never started"
	if s.Host.Unit.Name != "" {
		what = "the unit " + s.Host.Unit.Name + " is stopped"
	}
	found := Finding{Code: ServerStopped, What: what, Since: s.since(), Advice: "start it", Commands: []string{f.start(s)}}
	if f.operated(s) {
		found.Advice = "see in the change log who stopped it, and start it"
		found.Commands = []string{"zkctl history " + f.Inventory + " -n 5", f.start(s)}
	}
	return found, true
}

// brief shortens a message: what follows the first semicolon is advice or less important.
func brief(message string) string {
	message, _, _ = strings.Cut(message, "; ")
	const most = 240
	if r := []rune(message); len(r) > most {
		return string(r[:most]) + "..."
	}
	return message
}
