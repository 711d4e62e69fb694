package install

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

const (
	liveConfig  = "/etc/zkctl/zoo.cfg"
	liveProgram = "/usr/local/bin/zkctl"
	liveLog     = "/version-2/log.100000001"
	liveFence   = "/version-2/" + storage.FenceName
	liveRejoin  = "/version-2/" + storage.RejoinName

	startTime = 300 * time.Millisecond // until a server takes part in elections
	copyTime  = 2 * time.Second        // until an empty one has the data of its leader
)

// A liveWorld is a simWorld whose servers follow from the files on their hosts. They start, elect leaders and take writes
// while zkctl changes the hosts.
type liveWorld struct {
	simWorld
	liveTally
	hosts []*liveHost

	mu  *sync.Mutex // for all of the world during a run
	run *liveRun    // the present or the last one
}

// A liveTally is what has happened in a world.
type liveTally struct {
	cost
	clock    time.Time // at the end of the last run
	acked    int64     // number of the last write
	writers  string    // the servers that took it
	history  uint64    // to which it belongs
	givenUp  []uint64  // histories that were replaced
	mayLose  bool      // a plan has announced that data may be lost
	mayPause bool      // a plan has announced that the ensemble may not serve
	favorite int       // of the next election
	runs     int
	wrong    []string // the invariants that were broken
	told     []string // the commands and their errors
}

// A cost counts what disturbs clients.
type cost struct {
	elections int
	idle      int // restarts that gave a server the same files again
}

type liveHost struct {
	*simHost
	server      *liveServer // nil without a process
	stopped     liveFiles   // of the server that zkctl has stopped last
	connections int         // how often they were broken
	boots       int
	offAt, onAt time.Time // of a reboot that was requested
}

// liveFiles are those with which a server starts.
type liveFiles struct{ config, program, unit string }

type liveServer struct {
	liveFiles
	id               int
	apache           bool
	settings         inventory.Config
	level            tlsplan.Level
	logins, password string // the passwords that it accepts, and the one that it sends
	members          config.Membership
	dataDir, logDir  string
	data             liveData
	leader           int       // the number of its machine; 0 without one
	ready            time.Time // when it has started, or copied the data
}

// liveData is the content of the directories version-2.
type liveData struct {
	exists, alone bool
	history       uint64 // 0 until it has had a leader
	epoch, write  int64
	served        string // the last member list
	snapshot      string
}

func (w *liveWorld) fail(format string, args ...any) {
	w.wrong = lists.Add(w.wrong, fmt.Sprintf(format, args...))
}

func (w *liveWorld) clone() *liveWorld {
	c := &liveWorld{simWorld: w.simWorld.clone(), liveTally: w.liveTally, mu: new(sync.Mutex), run: &liveRun{}}
	c.givenUp, c.wrong, c.told = slices.Clone(w.givenUp), slices.Clone(w.wrong), slices.Clone(w.told)
	for i, was := range w.hosts {
		h := *was
		if h.simHost = c.machines[i]; h.server != nil {
			h.server = new(*h.server)
		}
		c.hosts = append(c.hosts, &h)
	}
	return c
}

func (h *liveHost) has(file string) bool { return h.files[file] != nil }

func (h *liveHost) readData(dataDir, logDir string) (d liveData) {
	head, served, _ := strings.Cut(h.text(dataDir+"/version-2/zkctl.origin"), "\n--\n")
	_, _ = fmt.Sscanf(head, "database %x", &d.history) // a missing file means 0
	d.epoch, _ = strconv.ParseInt(h.text(dataDir+"/version-2/currentEpoch"), 10, 64)
	d.write, _ = strconv.ParseInt(h.text(logDir+liveLog), 10, 64)
	d.exists, d.snapshot = h.has(dataDir+"/version-2/snapshot.0"), h.text(dataDir+"/version-2/snapshot.0")
	d.alone, d.served = strings.HasSuffix(head, "alone"), served
	return d
}

func (h *liveHost) writeData(dataDir, logDir string, d liveData) {
	files := map[string]string{
		dataDir + "/version-2/zkctl.origin": fmt.Sprintf("database %x%s\n--\n%s", d.history, map[bool]string{true: "\nalone"}[d.alone], d.served),
		dataDir + "/version-2/currentEpoch": fmt.Sprint(d.epoch), dataDir + "/version-2/snapshot.0": d.snapshot, logDir + liveLog: fmt.Sprint(d.write),
	}
	for name, text := range files {
		if delete(h.files, name); d.exists {
			h.put(name, text, 0o644)
		}
	}
	delete(h.files, dataDir+liveRejoin)
}

var memberKeys = regexp.MustCompile(`(?m)^(server\.\d+|clientPort|peerType|dynamicConfigFile)=.*\n`)

// present returns the files with which a server would start now.
func (h *liveHost) present() liveFiles {
	if h.java {
		return liveFiles{config: string(driver.Unblocked([]byte(h.text(simApacheConfig))))}
	}
	f := liveFiles{config: h.text(liveConfig), program: h.text(liveProgram), unit: h.text(driver.UnitFile(cmp.Or(h.units()...)))}
	if strings.Contains(f.config, "reconfigEnabled=true") { // the server changes its members itself
		f.config = memberKeys.ReplaceAllString(f.config, "")
	}
	return f
}

// load reads a configuration file, and the data that it names.
func (h *liveHost) load(file string) *liveServer {
	text := h.text(file)
	list, version := config.DynamicFile([]byte(text))
	props, _ := config.ParseProperties([]byte(text + h.text(list)))
	s := &liveServer{apache: file == simApacheConfig, settings: spec.SettingsOf(props), ready: time.Now().Add(startTime)}
	s.members = config.Membership{Servers: serverid.MembersOf(props), Version: version}
	s.dataDir, s.logDir = s.settings.Value("dataDir"), cmp.Or(s.settings.Value("dataLogDir"), s.settings.Value("dataDir"))
	s.id, _ = strconv.Atoi(strings.TrimSpace(h.text(s.dataDir + "/myid")))
	s.data, s.level = h.readData(s.dataDir, s.logDir), tlsplan.Read(s.settings).Level
	s.logins, text, _ = strings.Cut(h.text(s.settings.Value("java.security.auth.login.config")), "QuorumLearner")
	if _, text, _ = strings.Cut(text, `password="`); s.settings.Is("quorum.auth.learnerRequireSasl", "true") {
		s.password, _, _ = strings.Cut(text, `"`)
	}
	return s
}

// start gives a process to a host that was told to run one. It reports whether the server accepts its files.
func (w *liveWorld) start(h *liveHost) bool {
	h.begin()
	file := map[bool]string{false: liveConfig, true: simApacheConfig}[h.java]
	s := h.load(file)
	if s.liveFiles = h.present(); s.dataDir == "" || !s.apache && s.program == "" || h.has(s.logDir+liveFence) || driver.IsBlocked([]byte(h.text(file))) {
		h.halt()
		return false
	}
	switch d := &s.data; {
	case s.standalone() && !d.alone: // it begins a history of its own
		d.exists, d.alone, d.history, d.served = true, true, w.newHistory(), ""
	case !d.exists:
		h.put(s.dataDir+liveRejoin, "", 0o644)
	}
	if s.liveFiles == h.stopped {
		w.idle++
	}
	h.server, h.stopped = s, liveFiles{}
	return true
}

func (w *liveWorld) newHistory() uint64 { return w.history + 1 }

// halt ends the processes of the servers.
func (h *liveHost) halt() {
	for _, unit := range h.units() {
		h.running[unit] = false
	}
	h.server, h.java, h.daemon, h.role = nil, false, false, ""
}

// stop ends a server for zkctl, which needs a reason if the others have no quorum without it.
func (w *liveWorld) stop(h *liveHost) {
	if h.serves() {
		leader := w.hosts[h.server.leader-1]
		others := lists.Filter(w.led(leader), func(o *liveHost) bool { return o != h })
		switch list := leader.server.members; {
		case isQuorum(list, lists.Filter(others, (*liveHost).serves)) || w.run.struckSinceCheck:
		case isQuorum(list, others) && !w.run.stopsAll:
			w.fail("%s is stopped before the server that is needed in its place has the data", h.name)
		case !w.mayPause:
			w.fail("the stop of %s ends the quorum, and the plan did not say so", h.name)
		}
	}
	h.stopped, h.server = h.server.liveFiles, nil
	w.settle()
}

func (w *liveWorld) powerOff(h *liveHost) {
	h.halt()
	clear(h.running)
	maps.DeleteFunc(h.files, func(name string, _ *fakeFile) bool { return strings.HasPrefix(name, "/run/") })
	h.away, h.reread, h.stopped, h.offAt = true, false, liveFiles{}, time.Time{}
	h.connections++
}

// boot starts what is enabled. Apache's server has a starter that does nothing while zkctl's zoo.cfg exists.
func (w *liveWorld) boot(h *liveHost) {
	h.away, h.onAt = false, time.Time{}
	h.boots++
	if h.java = h.has(simApacheConfig) && !h.has(liveConfig); h.java {
		w.start(h)
	}
	for _, unit := range slices.Backward(slices.Sorted(maps.Keys(h.enabled))) { // a rename has two units for a moment, and one gets the ports
		starts := path.Ext(unit) == ".timer" || isServerUnit(unit) && h.has(liveConfig) && !h.runs()
		h.running[unit] = starts && h.enabled[unit] && h.has(driver.UnitFile(unit))
	}
	for script, linked := range h.linked {
		h.daemon = h.daemon || linked && h.has(driver.InitFile(script)) && h.has(liveConfig)
	}
	if h.server == nil && h.runs() {
		w.start(h)
	}
}

func (s *liveServer) standalone() bool {
	return len(s.members.Servers) <= 1 && !s.settings.Is("standaloneEnabled", "false")
}

func (s *liveServer) dynamic() bool { return s.settings.Is("reconfigEnabled", "true") }

func votesIn(list config.Membership, id int) bool {
	member, listed := list.Server(int64(id))
	return listed && member.Role != config.Observer
}

func isQuorum(list config.Membership, hosts []*liveHost) bool {
	votes := lists.Count(hosts, func(h *liveHost) bool { return votesIn(list, h.server.id) && votesIn(h.server.members, h.server.id) })
	return 2*votes > len(list.Voters())
}

func (h *liveHost) isReady() bool { return h.server != nil && !time.Now().Before(h.server.ready) }
func (h *liveHost) serves() bool  { return h.isReady() && h.server.leader != 0 }

// led returns a leader, and the hosts that follow it.
func (w *liveWorld) led(leader *liveHost) []*liveHost {
	return lists.Filter(w.hosts, func(h *liveHost) bool { return h.server != nil && h.server.leader == leader.id })
}

// mayFollow reports whether a server knows a leader, can log in to it, and has its history or none.
func (h *liveHost) mayFollow(leader *liveHost) bool {
	s, l := h.server, leader.server
	if h == leader || s.standalone() || l.standalone() {
		return h == leader
	}
	member, listed := s.members.Server(int64(l.id))
	knows := listed && simNumber(member.Addresses[0].Host) == leader.id || s.dynamic()
	return knows && (s.data.history == 0 || s.data.history == l.data.history) && s.admits(l) && l.admits(s)
}

// admits reports whether a server accepts the connections of another one.
func (s *liveServer) admits(o *liveServer) bool {
	if o.password == "" {
		return s.level-o.level <= 1 && !s.settings.Is("quorum.auth.serverRequireSasl", "true")
	}
	return s.level-o.level <= 1 && s.settings.Is("quorum.auth.enableSasl", "true") && strings.Contains(s.logins, o.password)
}

// settle brings the hosts and their servers up to the present time.
func (w *liveWorld) settle() {
	for _, h := range w.hosts {
		if !h.offAt.IsZero() && !time.Now().Before(h.offAt) {
			w.powerOff(h)
		}
		if !h.onAt.IsZero() && !time.Now().Before(h.onAt) {
			w.boot(h)
		}
	}
	for _, h := range w.hosts {
		if led := w.led(h); len(led) > 0 && (!slices.Contains(led, h) || !h.keepsLead(led)) {
			dissolve(led)
		}
	}
	seekers := lists.Filter(w.hosts, func(h *liveHost) bool { return h.isReady() && h.server.leader == 0 })
	slices.SortFunc(seekers, func(a, b *liveHost) int {
		return cmp.Or(newerData(b, a), spec.Count(b.id == w.favorite)-spec.Count(a.id == w.favorite), b.id-a.id)
	})
	for _, h := range seekers {
		if h.server.leader == 0 && !w.join(h) {
			w.elect(h, seekers)
		}
	}
	for _, h := range seekers {
		w.join(h)
	}
	w.write()
}

func (h *liveHost) keepsLead(led []*liveHost) bool {
	return h.server.standalone() || votesIn(h.server.members, h.server.id) && isQuorum(h.server.members, led)
}

func dissolve(led []*liveHost) {
	for _, h := range led {
		h.server.leader = 0
	}
}

func newerData(a, b *liveHost) int {
	x, y := a.server.data, b.server.data
	return cmp.Or(spec.Count(x.exists)-spec.Count(y.exists), cmp.Compare(x.epoch, y.epoch), cmp.Compare(x.write, y.write))
}

// join lets a server without a leader follow one, if it can.
func (w *liveWorld) join(h *liveHost) bool {
	for _, leader := range w.hosts {
		if s := h.server; s.leader == 0 && leader.server != nil && leader.server.leader == leader.id && h.mayFollow(leader) {
			if s.leader = leader.id; !s.data.exists {
				s.ready = time.Now().Add(copyTime)
			}
		}
	}
	return h.server.leader != 0
}

// elect makes a server the leader, if it has a quorum of its member list and of the one that served last. Empty servers vote only
// for one that wrote its history alone, and that needs all votes.
func (w *liveWorld) elect(h *liveHost, seekers []*liveHost) {
	s := h.server
	votes := lists.Filter(seekers, func(o *liveHost) bool {
		return o.server.leader == 0 && o.mayFollow(h) && newerData(o, h) <= 0 && (o.server.data.exists || s.data.alone)
	})
	former, _ := config.ParseMembership(s.data.served)
	switch {
	case !s.data.exists || !h.keepsLead(votes):
		return
	case s.data.alone && lists.Count(votes, func(o *liveHost) bool { return votesIn(s.members, o.server.id) }) < len(s.members.Voters()):
		return
	case len(former.Servers) > 0 && !s.dynamic() && !isQuorum(former, votes):
		return
	}
	for _, o := range votes {
		o.server.leader = h.id
	}
	if s.data.history, s.data.alone = cmp.Or(s.data.history, w.newHistory()), s.standalone(); s.dynamic() {
		h.adopt(config.Membership{Servers: s.members.Servers, Version: max(s.members.Version, 1<<32)})
	}
	s.data.epoch, s.data.served = s.data.epoch+1, listText(s.members)
	w.elections, w.writers, w.favorite = w.elections+1, "", 0
}

func listText(list config.Membership) (text string) {
	for _, member := range list.Servers {
		text += fmt.Sprintf("server.%d=%s\n", member.ID, member)
	}
	return text
}

// adopt gives a server with reconfigEnabled the member list of its leader.
func (h *liveHost) adopt(list config.Membership) {
	if s := h.server; s.members.Version != list.Version {
		file := fmt.Sprintf("%s.dynamic.%x", liveConfig, list.Version)
		self, _ := list.Server(int64(s.id))
		h.put(file, listText(list), 0o644)
		s.members, h.files[liveConfig].data = list, string(config.NameDynamicFile([]byte(h.text(liveConfig)), file, self.ClientPort != 0))
	}
}

// write lets a client write to each leader whenever other servers serve. Each leader must have the write before.
func (w *liveWorld) write() {
	serving := lists.Filter(w.hosts, (*liveHost).serves)
	writers := fmt.Sprint(lists.Map(serving, func(h *liveHost) int { return 10*h.id + h.server.leader }))
	if writers == w.writers {
		return
	}
	w.writers, w.run.touched = writers, w.run.touched|network
	for _, leader := range lists.Filter(serving, func(h *liveHost) bool { return h.server.leader == h.id }) {
		d := &leader.server.data
		if replaces := d.history != w.history && !slices.Contains(w.givenUp, d.history); d.write != w.acked && !(replaces && w.mayLose) {
			w.fail("%s leads without all acknowledged writes", leader.name)
		} else if replaces {
			w.givenUp = append(w.givenUp, w.history)
		}
		w.acked++
		w.history, d.write = d.history, w.acked
		for _, h := range lists.Filter(w.led(leader), (*liveHost).serves) {
			if h.server.data = *d; h.server.dynamic() {
				h.adopt(leader.server.members)
			}
			h.writeData(h.server.dataDir, h.server.logDir, *d)
		}
	}
}

// answer answers a four-letter word. It returns "" without a process.
func (h *liveHost) answer(word string) string {
	s := h.server
	if s == nil {
		return ""
	}
	member, listed := s.members.Server(int64(s.id))
	switch h.zxid = s.data.epoch<<32 | s.data.write; {
	case !h.serves():
		h.role = ""
	case word == fourletter.Conf:
		return listText(s.members)
	case s.standalone():
		h.role = fourletter.ModeStandalone
	case s.leader == h.id:
		h.role = fourletter.ModeLeader
	case listed && member.Role == config.Observer:
		h.role = fourletter.ModeObserver
	default:
		h.role = fourletter.ModeFollower
	}
	return h.simHost.answer(word)
}
