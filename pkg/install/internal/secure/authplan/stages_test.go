package authplan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A host has the setups in its files, in its record and in its process.
type host struct {
	name                  string
	files, record, memory Setup
	installed, runs       bool
}

// A model is an ensemble on which runs are made and interrupted.
type model struct {
	t     *testing.T
	r     *rand.Rand
	hosts []*host
	trace []string
}

func required(l Login) Peering { return Peering{Level: Required, Uses: l} }

func password(p string) Login { return Login{User: ServerUser, Password: p} }

func (m *model) goal() Setup {
	peerings := []Peering{{}, required(password("a")), required(password("b")), required(password("c")), required(Login{Kerberos: "zk/_HOST"})}
	return Setup{Servers: peerings[m.r.IntN(len(peerings))], Clients: []Level{Off, Offered, Required}[m.r.IntN(3)]}
}

// connects is the handshake of two servers, written without the functions under test.
func connects(from, to Peering) bool {
	if from.Level < Used {
		return to.Level != Required
	}
	return to.Level != Off && slices.Contains([]Login{to.Uses, to.Also}, from.Uses)
}

// check fails unless any two servers work together, whether their hosts reboot or not.
func (m *model) check(event string) {
	m.trace = append(m.trace, event)
	var all []Peering
	for _, h := range m.hosts {
		if h.installed {
			all = append(all, h.files.Servers)
		}
		if h.runs {
			all = append(all, h.memory.Servers)
		}
	}
	for _, a := range all {
		for _, b := range all {
			if !connects(a, b) {
				m.t.Fatalf("%v cannot connect to %v after:\n%s", a, b, strings.Join(m.trace, "\n"))
			}
		}
	}
}

// run makes at most steps writes and restarts of a plan. away is the name of a host that cannot be reached.
func (m *model) run(goal Setup, chosen func(*host) bool, away string, steps int) (Stages, bool) {
	var servers []Server
	for _, h := range m.hosts {
		v := Server{Name: h.name}
		if h.name != away {
			v = Server{Name: h.name, Chosen: chosen(h), Known: h.installed, Setup: h.files, Runs: h.runs, Pending: h.record != h.files, Offers: h.files.Clients != Off}
		}
		servers = append(servers, v)
	}
	stages := Plan(servers, goal, away != "")
	m.check(fmt.Sprintf("plan %v, away %q: %+v", goal, away, servers))
	for _, stage := range stages {
		offered := !slices.ContainsFunc(m.hosts, func(h *host) bool { return h.runs && h.memory.Clients == Off })
		begun := slices.ContainsFunc(m.hosts, func(h *host) bool { return h.files.Clients == Required })
		for _, at := range m.r.Perm(len(m.hosts)) {
			h, to := m.hosts[at], stage[m.hosts[at].name]
			if !servers[at].Chosen || h.runs && h.files == to && h.record == to {
				continue
			}
			if to.Clients == Required && !begun && !offered {
				m.t.Fatalf("%s requires logins before all offer them:\n%s", h.name, strings.Join(m.trace, "\n"))
			}
			if steps--; steps < 0 {
				return stages, false
			}
			h.files, h.installed = to, true
			m.check(fmt.Sprintf("write %s %v", h.name, to))
			if steps--; steps < 0 {
				return stages, false
			}
			h.record, h.memory, h.runs = to, to, true
			m.check("restart " + h.name)
		}
	}
	return stages, true
}

// disturb stops, reboots or adds a host. The first one always runs.
func (m *model) disturb() {
	switch h := m.hosts[m.r.IntN(len(m.hosts))]; m.r.IntN(6) {
	case 0:
		h.runs = h == m.hosts[0]
	case 1:
		h.memory, h.runs = h.files, h.installed
	case 2:
		m.hosts = append(m.hosts, &host{name: fmt.Sprint("new", len(m.hosts))})
	}
}

// Whatever runs are interrupted, and whichever hosts they reach, any two servers can authenticate each other. One complete run
// then leads to the goal, and the next one changes nothing.
func TestServersStayCompatible(t *testing.T) {
	everyone := func(*host) bool { return true }
	for seed := range uint64(1000) {
		m := &model{t: t, r: rand.New(rand.NewPCG(seed, 1))}
		for i := range 2 + m.r.IntN(3) {
			m.hosts = append(m.hosts, &host{name: fmt.Sprint("zk", i), installed: true, runs: true})
		}
		goal := m.goal()
		for range 12 {
			if m.r.IntN(3) == 0 {
				goal = m.goal()
			}
			m.disturb()
			chosen, away := everyone, ""
			switch one := m.hosts[m.r.IntN(len(m.hosts))]; m.r.IntN(6) {
			case 0:
				chosen = func(h *host) bool { return h == one }
			case 1:
				chosen = func(h *host) bool { return h != one }
			case 2:
				if one != m.hosts[0] {
					away = one.name
				}
			}
			m.run(goal, chosen, away, m.r.IntN(8*len(m.hosts)))
		}
		if stages, _ := m.run(goal, everyone, "", 1000); !stages.Complete(goal) || len(stages) > 6 {
			t.Fatalf("seed %d: a complete run has the stages %v:\n%s", seed, stages, strings.Join(m.trace, "\n"))
		}
		if _, done := m.run(goal, everyone, "", 0); !done {
			t.Fatalf("seed %d: a second run changes something:\n%s", seed, strings.Join(m.trace, "\n"))
		}
	}
}

func TestStages(t *testing.T) {
	a, b := Setup{required(password("a")), Required}, Setup{required(password("b")), Required}
	running := func(s Setup) Server { return Server{Known: true, Runs: true, Setup: s, Offers: s.Clients != Off} }
	for _, c := range []struct {
		name         string
		first, other Server
		goal         Setup
		want         string // the steps of the first server
	}{
		{"new", Server{}, Server{}, a, "require them, clients must log in"},
		{"on", running(Setup{}), running(Setup{}), a, "offer them | log in | require them, clients must log in"},
		{"off", running(a), running(a), Setup{}, "do not require them | do not log in | remove them"},
		{"password", running(a), running(a), b, "accept both | use it | drop the former one"},
		{"only clients", running(Setup{}), running(Setup{}), Setup{Clients: Required}, " | clients must log in"},
		{"joins", Server{}, running(a), a, "require them, clients must log in"},
		{"stopped with a former password", Server{Known: true, Setup: b}, running(a), a, "use it"},
		{"logins deleted by hand", Server{Known: true, Runs: true, Pending: true}, running(a), a, "require them, clients must log in"},
	} {
		servers := []Server{c.first, c.other, c.other}
		for i := range servers {
			servers[i].Name, servers[i].Chosen = fmt.Sprint(i), true
		}
		var steps []string
		was := c.first.Setup
		for _, stage := range Plan(servers, c.goal, false) {
			why := Reasons(was, stage["0"])
			for i := range why {
				why[i] = strings.TrimSpace(why[i][strings.Index(why[i], ":")+1:])
			}
			steps, was = append(steps, strings.Join(why, ", ")), stage["0"]
		}
		if got := strings.Join(steps, " | "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
