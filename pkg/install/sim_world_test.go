package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A simSetup describes an installation: the number of voters, followed by keys of simSettings or by these words:
//
//	observer   one more host, which does not vote
//	weights    only zk1 and zk2 have a weight
//	heavy      zk1 has most of the weight
//	reconfig   the servers keep their own member list
//	tls        managed TLS; with added and switched, its authority is being replaced
//	apache     the servers are Apache's; see also migrated and migrated-zk1
//	logins     the users admin and app; see also required, rotated (a second password), previous and no-app
//	tls-port   a second client port; with tls-only, the only one
//	member     a single server is a member of an ensemble
//	plain      the hosts have no systemd
//	new        nothing is installed yet
//	upgraded   the hosts had an older program before
//	recovered  zk1 was recovered while all others were lost
type simSetup []string

var simSettings = map[string]string{
	"backups": "backup: {dir: /backup}\n", "moved": "paths: {dataDir: /var/lib/other}\n", "tls": "tls: {managed: true}\n", "apache": simApacheKeys,
}

func (u simSetup) has(word string) bool { return slices.Contains(u, word) }
func (u simSetup) voters() int          { return simNumber(u[0]) }

func (u simSetup) size() int {
	if u.has("observer") {
		return u.voters() + 1
	}
	return u.voters()
}

// edited adds each +word, and takes out each ^word.
func (u simSetup) edited(words ...string) simSetup {
	u = slices.DeleteFunc(slices.Clone(u), func(w string) bool { return slices.Contains(words, "^"+w) })
	for _, w := range words {
		if w, ok := strings.CutPrefix(w, "+"); ok && !u.has(w) {
			u = append(u, w)
		}
	}
	return u
}

func (u simSetup) text(word, text string) string {
	if u.has(word) {
		return text
	}
	return ""
}

func (u simSetup) auth() string {
	app := "password: {file: first}"
	if u.has("rotated") {
		app = "password: {file: second}" + u.text("previous", ", previousPassword: {file: first}")
	}
	if app = ", {name: app, " + app + "}"; u.has("no-app") {
		app = ""
	}
	return u.text("logins", "auth: {superUser: admin, "+u.text("required", "required: true, ")+"users: [{name: admin, password: {file: admin}}"+app+"]}\n")
}

// lacks reports whether a host was taken out of the inventory.
func (u simSetup) lacks(id int) bool {
	return (u.has("shrunk") || u.has("recovered") && u.has("pulled")) && (id == 2 || id == 3) || u.has(fmt.Sprint("without-zk", id))
}

func (u simSetup) secure() bool { return u.has("tls") || u.has("tls-port") }

// inventory also knows the words setting, port (another one for clients), grown (two more voters), shrunk (no zk2 and zk3),
// promoted (the observer votes), without-zkN, renamed-zkN, replaced-zkN (it has the last machine), and colleague (who has neither the passwords nor the authority).
func (w simWorld) inventory(u simSetup) *inventory.Inventory {
	key := fmt.Sprint(w.dir, u)
	if w.parsed[key] == nil {
		w.parsed[key] = sameDir(w.t, w.dir+u.text("colleague", "/colleague"), u.yaml())
	}
	inv := *w.parsed[key]
	inv.Hosts = slices.Clone(inv.Hosts)
	return &inv
}

func (u simSetup) yaml() string {
	ports := "client: " + cmp.Or(u.text("port", "12182"), fmt.Sprint(simPort))
	if u.has("tls-only") {
		ports = "secureOnly: true"
	}
	if u.secure() {
		ports += fmt.Sprint(", secureClient: ", simSecurePort)
	}
	text := "name: shop\nports: {" + ports + "}\n" + u.auth()
	for word, setting := range simSettings {
		text += u.text(word, setting)
	}
	text += "config:\n  tickTime: 2000\n" + u.text("setting", "  maxClientCnxns: 100\n") + u.text("apache", "  exposeLike: 3.8.4\n  admin.serverAddress: 127.0.0.1\n  4lw.commands.whitelist: srvr\n") +
		u.text("weights", "  group.1: '1:2:3'\n  weight.1: 1\n  weight.2: 1\n  weight.3: 0\n") +
		u.text("heavy", "  group.1: '1:2:3'\n  weight.1: 3\n  weight.2: 1\n  weight.3: 1\n") +
		u.text("member", neverStandalone) + u.text("reconfig", "  reconfigEnabled: true\n") +
		u.text("tls-port", "  ssl.keyStore.location: /etc/key.pem\n  ssl.trustStore.location: /etc/ca.pem\n") + "hosts:\n"
	for id := 1; id <= u.size() || u.has("grown") && id <= u.size()+2; id++ {
		role := ""
		if id == u.size() && !u.has("promoted") {
			role = u.text("observer", ", role: observer")
		}
		if !u.lacks(id) {
			name := fmt.Sprint("zk", id)
			machine := cmp.Or(u.text("replaced-"+name, fmt.Sprint(simMachines)), fmt.Sprint(id))
			text += fmt.Sprintf("  - {id: %d, name: %s, address: 127.0.0.%s%s}\n", id, u.text("renamed-"+name, "new-")+name, machine, role+u.engine(id))
		}
	}
	return text
}

// A simWorld is an installation after some faults.
type simWorld struct {
	*simulation
	dir      string // of the inventory
	setup    simSetup
	machines []*simHost
}

func (w simWorld) members() []*simHost { return w.machines[:w.setup.size()] }

func (w simWorld) clone() simWorld {
	w.machines = slices.Clone(w.machines)
	for i, h := range w.machines {
		w.machines[i] = h.clone()
	}
	return w
}

// world returns a setup with faults such as "zk2:stopped zk3:dead".
func (s *simulation) world(setup, faults string) simWorld {
	if _, ok := s.installed[setup]; !ok {
		s.installed[setup] = s.build(strings.Fields(setup))
	}
	return s.installed[setup].after(faults)
}

// after returns a copy of the world after faults, or after work by hand. The name all stands for each machine.
func (w simWorld) after(faults string) simWorld {
	w = w.clone()
	for fault := range strings.FieldsSeq(faults) {
		name, kind, _ := strings.Cut(fault, ":")
		for _, h := range w.machines {
			if (name == "all" || name == h.name) && !w.mend(h, kind) {
				h.suffer(kind)
			}
		}
	}
	w.elect()
	return w
}

// simPast has the commands that follow the first installation, with the word of a setup that asks for each.
var simPast = [][2]string{
	{"rotated", "install +rotated --allow-lockout"}, {"upgraded", "install +upgraded"},
	{"migrated-zk1", "install"}, {"migrated-zk1", "migrate --only zk1"}, {"migrated", "migrate"},
	{"added", "tls rotate --authority"}, {"switched", "tls rotate --authority --switch"},
}

// build lets the installer create a setup.
func (s *simulation) build(u simSetup) simWorld {
	w := simWorld{simulation: s, dir: s.t.TempDir(), setup: u.edited("^rotated", "^upgraded", "^migrated", "^migrated-zk1")}
	createFiles(s.t, w.dir, map[string]string{"admin": "admin secret", "first": "first secret", "second": "second secret", "backup": "a backup"})
	for id := 1; id <= simMachines; id++ {
		h := &simHost{fakeHost: newFakeHost(s.t, fmt.Sprint("zk", id), !u.has("plain")), id: id}
		h.knock = "refused"
		w.machines = append(w.machines, h)
	}
	if u.has("new") {
		return w
	}
	if !u.has("apache") {
		w.mustApply("install")
	}
	for _, h := range w.members() {
		if h.voters = []int{1, 2, 3, 4, 5}[:u.voters()]; u.has("apache") {
			h.installApache()
		}
		if h.setData(simHistory, simZxid); u.has("reconfig") {
			const file, list = "/etc/zkctl/zoo.cfg", "/etc/zkctl/zoo.cfg.dynamic.200000000"
			h.put(list, h.memberList(), 0o644)
			h.files[file].data = string(config.NameDynamicFile([]byte(h.text(file)), list, false))
		}
	}
	w.elect()
	for _, past := range simPast {
		if u.has(past[0]) {
			w.mustApply(past[1])
		}
	}
	if w.setup = u; u.has("recovered") {
		w = w.after("zk2:dead zk3:dead")
		w.mustApply("recover")
		w = w.after("all:back")
	}
	return w
}

var simClients = map[string]fourletter.ConnectionLogin{
	"anonymous": {Address: "192.0.2.1:1", Session: 1},
	"app":       {Address: "192.0.2.2:1", Session: 2, Login: fourletter.Login{SASL: "app"}},
	"admin":     {Address: "192.0.2.3:1", Session: 3, Login: fourletter.Login{SASL: "admin"}},
	"secure":    {Address: "192.0.2.4:1", Session: 4, Secure: true},
}

// suffer applies a fault, or connects one of simClients.
func (h *simHost) suffer(kind string) {
	if c, ok := simClients[kind]; ok {
		h.clients = append(slices.Clone(h.clients), c)
		return
	}
	switch history, zxid := h.history, h.zxid; kind {
	case "no-key":
		delete(h.files, simTLSDir+authority.StoreFile)
		return
	case "no-ssh":
		h.away = true
		return
	case "memory":
		h.setData(0, 0)
		h.history, h.zxid, h.memory = history, zxid, true
		return
	case "stopped":
	case "dead", "lost":
		h.away, h.lost = true, kind == "lost"
	case "behind":
		h.setData(history, zxid-int64(h.id))
	case "foreign":
		h.setData(0xf0+h.id, zxid+1<<32)
	case "empty":
		h.setData(0, 0)
	case "wiped":
		*h = simHost{fakeHost: newFakeHost(h.t, h.name, h.facts.Systemd), id: h.id}
		h.knock = "refused"
	default:
		h.t.Fatalf("there is no fault %q", kind)
	}
	h.setRuns(false)
}

// mend does an operator's work by hand. It returns false for a fault.
func (w simWorld) mend(h *simHost, kind string) bool {
	switch kind {
	case "back":
		h.setRuns(h.runs() || h.away && !h.lost)
		h.away = h.lost
	case "off":
		h.setRuns(h.runs() && !h.away)
	case "right": // the data of other histories are moved away
		for _, o := range w.members() {
			if !o.away && o.history != h.history {
				o.suffer("empty")
			}
		}
	case "copy":
		for _, o := range w.members() {
			if h.apache && !h.away && !o.away && o.zxid > h.zxid {
				h.setData(o.history, o.zxid)
			}
		}
	case "apache":
		if h.voters == nil && w.setup.engine(h.id) != "" {
			h.voters = []int{1, 2, 3}
			h.installApache()
			h.setRuns(false)
		}
	case "stores":
		h.put("/etc/key.pem", "a key", 0o600)
		h.put("/etc/ca.pem", "an authority", 0o644)
	default:
		return false
	}
	return true
}

func (u simSetup) weight(id int) int {
	switch {
	case u.has("weights") && id == 3:
		return 0
	case u.has("heavy") && id == 1:
		return 3
	}
	return 1
}

func (u simSetup) weighted() bool { return u.has("weights") || u.has("heavy") }

// quorum reports whether those voters that are in have more than half of the weight. A group keeps a server that has left.
func (w simWorld) quorum(voters []int, in func(*simHost) bool) bool {
	balance := 0
	for _, h := range w.machines {
		switch votes := slices.Contains(voters, h.id); {
		case votes && in(h):
			balance += w.setup.weight(h.id)
		case votes || w.setup.weighted() && h.id <= 3:
			balance -= w.setup.weight(h.id)
		}
	}
	return balance > 0
}

// elect gives the servers their roles. Those that follow a leader copy its data.
func (w simWorld) elect() {
	for _, h := range w.machines {
		h.role = ""
	}
	newestFirst := slices.Clone(w.members())
	slices.SortStableFunc(newestFirst, func(a, b *simHost) int { return int(b.zxid - a.zxid) })
	for _, leader := range newestFirst {
		votes := func(h *simHost) bool { return h.runs() && !h.memory && h.history != 0 && h.history == leader.history }
		if leader.role != "" || !votes(leader) || !slices.Contains(leader.voters, leader.id) || !w.quorum(leader.voters, votes) {
			continue
		}
		for _, h := range w.members() {
			if votes(h) || h.runs() && h.history == 0 && slices.Equal(h.voters, leader.voters) {
				h.setData(leader.history, leader.zxid)
				if h.role = fourletter.ModeObserver; slices.Contains(leader.voters, h.id) {
					h.role = fourletter.ModeFollower
				}
			}
		}
		if leader.role = fourletter.ModeLeader; len(leader.voters) == 1 {
			leader.role = fourletter.ModeStandalone
		}
	}
}
