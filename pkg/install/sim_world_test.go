package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A simSetup describes an installation: the number of voters, followed by keys of simSettings or by these words:
//
//	observer   one more host, which does not vote
//	weights    only zk1 and zk2 have a weight
//	logins     the users admin and app; see also required, rotated (a second password), previous and no-app
//	tls-port   a second client port; with tls-only, the only one
//	plain      the hosts have no systemd
//	new        nothing is installed yet
//	upgraded   the hosts had an older program before
//	recovered  zk1 was recovered while all others were lost
type simSetup []string

var simSettings = map[string]string{"backups": "backup: {dir: /backup}\n", "moved": "paths: {dataDir: /var/lib/other}\n"}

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
		if w, ok := strings.CutPrefix(w, "+"); ok {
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

// inventory also knows the words setting, grown (two more voters) and shrunk (no zk2 and zk3).
func (s *simulation) inventory(u simSetup) *inventory.Inventory {
	ports := fmt.Sprint("client: ", s.port)
	if u.has("tls-only") {
		ports = "secureOnly: true"
	}
	text := "name: shop\nports: {" + ports + u.text("tls-port", fmt.Sprint(", secureClient: ", s.securePort)) + "}\n" + u.auth()
	for word, setting := range simSettings {
		text += u.text(word, setting)
	}
	text += "config:\n  tickTime: 2000\n" + u.text("setting", "  maxClientCnxns: 100\n") +
		u.text("weights", "  group.1: '1:2:3'\n  weight.1: 1\n  weight.2: 1\n  weight.3: 0\n") +
		u.text("tls-port", "  ssl.keyStore.location: /etc/key.pem\n  ssl.trustStore.location: /etc/ca.pem\n") + "hosts:\n"
	for id := 1; id <= u.size() || u.has("grown") && id <= u.size()+2; id++ {
		role := ""
		if id == u.size() {
			role = u.text("observer", ", role: observer")
		}
		if !u.has("shrunk") || id != 2 && id != 3 {
			text += fmt.Sprintf("  - {id: %d, name: zk%[1]d, address: 127.0.0.%[1]d%s}\n", id, role)
		}
	}
	return sameDir(s.t, s.dir, text)
}

// A simWorld is an installation after some faults.
type simWorld struct {
	*simulation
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
	if s.installed[setup] == nil {
		s.installed[setup] = s.build(strings.Fields(setup)).machines
	}
	w := simWorld{s, strings.Fields(setup), s.installed[setup]}.clone()
	for fault := range strings.FieldsSeq(faults) {
		name, kind, _ := strings.Cut(fault, ":")
		w.machines[simNumber(name)-1].suffer(kind)
	}
	w.elect()
	return w
}

// build lets the installer create a setup.
func (s *simulation) build(u simSetup) simWorld {
	w := simWorld{simulation: s, setup: u.edited("^rotated", "^upgraded")}
	for id := 1; id <= simMachines; id++ {
		h := &simHost{fakeHost: newFakeHost(s.t, fmt.Sprint("zk", id), !u.has("plain")), id: id}
		h.knock = "refused"
		w.machines = append(w.machines, h)
	}
	if u.has("new") {
		return w
	}
	w.mustApply("install")
	for _, h := range w.members() {
		h.voters = []int{1, 2, 3, 4, 5}[:u.voters()]
		h.setData(simHistory, simZxid)
	}
	w.elect()
	if w.setup = u; u.has("rotated") || u.has("upgraded") {
		w.mustApply("install --allow-lockout")
	}
	if u.has("recovered") {
		for _, h := range w.members()[1:] {
			h.suffer("dead")
		}
		w.elect()
		w.mustApply("recover")
		for _, h := range w.members()[1:] {
			h.away = false
			h.setRuns(true)
		}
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
	case "no-ssh":
		h.away = true
		return
	case "memory":
		h.setData(0, 0)
		h.history, h.zxid, h.memory = history, zxid, true
		return
	case "stopped":
	case "dead":
		h.away = true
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

// quorum reports whether those voters that are in have more than half of the weight.
func (w simWorld) quorum(voters []int, in func(*simHost) bool) bool {
	balance := 0
	for _, id := range voters {
		switch {
		case w.setup.has("weights") && id == 3:
		case in(w.machines[id-1]):
			balance++
		default:
			balance--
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
