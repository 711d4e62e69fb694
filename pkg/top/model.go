package top

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/clients"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// Options say what to show.
type Options struct {
	Ensemble string           // its name; may be ""
	Servers  []clients.Server // at least one
	// Judge evaluates the ensemble, and finds what is wrong. The answers are in the order of Servers.
	Judge    func([]Answers) (fourletter.Ensemble, []doctor.Finding)
	Doctor   string        // the command that examines this ensemble
	Interval time.Duration // between two questions to a server, at least a second
	View     string        // one of [Views]
	Sort     string        // one of [Orders] of the view; "" is its first
	NoColor  bool
	ASCII    bool // the terminal shows only ASCII
}

// complete sets the defaults, and checks the fields that have none.
func (o *Options) complete() error {
	if len(o.Servers) == 0 || o.Judge == nil {
		return errors.New("top: Options needs Servers and Judge")
	}
	o.Interval = cmp.Or(o.Interval, time.Second)
	return nil
}

// Answers are the last answers of a server.
type Answers struct {
	Status fourletter.Status      // of srvr and mntr, with the conditions of envi
	Before *fourletter.Status     // the same, one interval earlier; nil if it did not serve
	Conf   *fourletter.ConfAnswer // nil if it did not tell
}

// reading is what a server answered at one time, or why it did not.
type reading struct {
	server    int
	asked, at time.Time // at: when the answer was complete
	status    fourletter.Status
	conf      *fourletter.ConfAnswer // nil if it was not asked
}

// server is a server with its last readings.
type server struct {
	clients.Server
	asked  time.Time // when it was asked what it has not answered yet; zero if nothing
	last   *reading
	before *reading // the one before last
	conf   *fourletter.ConfAnswer
	rates  rates
	news   bool // last came after the last entry of trend
	trend  trend
	state  string    // "" if unreachable, else see describe
	since  time.Time // when state began
	first  bool      // state is the first one that was seen, so it began before since
}

// model has the answers of the servers, and what the user chose.
type model struct {
	Options
	servers []server
	began   time.Time
	paused  time.Time // zero if it is not paused

	ensemble fourletter.Ensemble // by the last judgement
	findings []doctor.Finding
	writes   float64 // transactions of the ensemble in a second; -1 if not known

	connected []connections // by server
	busy      *busyWrites
	busyErr   error
	session   *sessionAnswer // of the client whose details are shown

	view    view
	views   [viewCount]choice
	details bool // of the selected row are shown
	help    bool
	scroll  int       // first line of the details or of the help
	typing  bool      // the filter
	height  int       // of the last frame
	at      time.Time // the time that the screen shows
}

func newModel(o Options, now time.Time) *model {
	m := &model{Options: o, began: now, at: now, writes: -1, connected: make([]connections, len(o.Servers))}
	for _, s := range o.Servers {
		m.servers = append(m.servers, server{Server: s, rates: noRates()})
	}
	for v := range m.views {
		m.views[v].order = defaultOrder(view(v))
	}
	for v, name := range Views() {
		if name == o.View {
			m.view = view(v)
		}
	}
	if i := orderIndex(m.view, o.Sort); i >= 0 {
		m.views[m.view].order = i
	}
	m.judge(now)
	return m
}

// ask notes that a server is asked.
func (m *model) ask(server int, now time.Time) { m.servers[server].asked = now }

// sample adds the last rates to the trends. It is called once in an interval, so that those of all servers show the same
// time.
func (m *model) sample() {
	for i := range m.servers {
		s := &m.servers[i]
		switch {
		case s.news:
			s.trend.add(s.rates.requests)
		case len(s.trend) > 0:
			s.trend.add(-1)
		}
		s.news = false
	}
}

// take adds the answer of a server.
func (m *model) take(r *reading) {
	s := &m.servers[r.server]
	s.asked = time.Time{}
	if !m.paused.IsZero() {
		return
	}
	s.before, s.last = s.last, r
	if r.conf != nil {
		s.conf = r.conf
	}
	s.rates, s.news = between(s.before, s.last), s.before != nil
}

// patience is how long a server may take to answer before it counts as one that does not. On a slow connection, every
// answer takes long.
func (s *server) patience() time.Duration {
	if s.last == nil || s.last.status.State == fourletter.Unreachable {
		return 2 * time.Second
	}
	return max(2*time.Second, 3*s.last.at.Sub(s.last.asked))
}

var errSilent = fmt.Errorf("no answer yet: %w", os.ErrDeadlineExceeded)

// status returns the state of a server now, which may be that it does not answer any more.
func (s *server) status(now time.Time) fourletter.Status {
	if s.last != nil && (s.asked.IsZero() || now.Sub(s.asked) < s.patience()) {
		return s.last.status
	}
	if s.last != nil && s.last.status.State == fourletter.Unreachable {
		return s.last.status // the reason is known
	}
	return fourletter.Unasked(s.Address, errSilent)
}

// describe returns the state of a server in a few words: its role if it serves.
func describe(s fourletter.Status) string {
	var timeout interface{ Timeout() bool }
	switch {
	case s.State == fourletter.Serving && s.ReadOnly:
		return fourletter.ModeReadOnly
	case s.State == fourletter.Serving:
		return plaintext.Of(s.Role)
	case s.State != fourletter.Unreachable:
		return s.State.String()
	case errors.Is(s.Err, syscall.ECONNREFUSED):
		return "refused"
	case errors.As(s.Err, &timeout) && timeout.Timeout():
		return "no answer"
	}
	return s.State.String()
}

// starting reports whether some servers have had no time to answer.
func (m *model) starting(now time.Time) bool {
	for i := range m.servers {
		if s := &m.servers[i]; s.last == nil && now.Sub(m.began) < s.patience() {
			return true
		}
	}
	return false
}

// judge evaluates the ensemble by the last answers.
func (m *model) judge(now time.Time) {
	answers := make([]Answers, len(m.servers))
	for i := range m.servers {
		s := &m.servers[i]
		answers[i] = Answers{Status: s.status(now), Conf: s.conf}
		if s.before != nil && s.before.status.State == fourletter.Serving {
			answers[i].Before = &s.before.status
		}
		s.note(answers[i].Status, now)
	}
	m.ensemble, m.findings = m.Judge(answers)
	m.measure()
}

// note records when the state of a server changed.
func (s *server) note(status fourletter.Status, now time.Time) {
	state := ""
	if status.State != fourletter.Unreachable {
		state = describe(status)
	}
	if s.last == nil || state == s.state && !s.since.IsZero() {
		return
	}
	s.first = s.since.IsZero()
	s.state, s.since = state, now
	if !s.first && state == "" { // it was all right when it was asked the last time
		s.since = s.last.asked
		if !s.asked.IsZero() {
			s.since = s.asked
		}
	}
}

// measure sets the lag of the servers, and the writes of the ensemble. The servers are not asked in the same instant, so
// their transactions are compared with those that the leader had at that time.
func (m *model) measure() {
	m.writes = -1
	if m.ensemble.Leader < 0 {
		m.writes = m.standalone()
		return
	}
	lead := &m.servers[m.ensemble.Leader]
	m.writes = written(lead.before, lead.last)
	for i := range m.ensemble.Members {
		member := &m.ensemble.Members[i]
		if !member.LagKnown {
			continue
		}
		if since := lead.last.at.Sub(m.servers[i].last.at).Seconds(); m.writes > 0 {
			member.Lag -= int64(m.writes * since)
		}
		member.Lag = max(member.Lag, 0)
	}
}

// standalone returns the writes of an ensemble of one server.
func (m *model) standalone() float64 {
	if len(m.servers) != 1 || m.ensemble.Members[0].Role != fourletter.ModeStandalone {
		return -1
	}
	return written(m.servers[0].before, m.servers[0].last)
}

// written returns the transactions in a second between two readings of a leader.
func written(old, now *reading) float64 {
	if old == nil || now == nil || old.status.Zxid.Epoch() != now.status.Zxid.Epoch() || now.status.Zxid < old.status.Zxid {
		return -1
	}
	return float64(now.status.Zxid-old.status.Zxid) / max(now.at.Sub(old.at).Seconds(), 0.001)
}

// text makes a text from a server or a client safe for the terminal.
func (m *model) text(s string) string {
	s = plaintext.Of(s)
	if !m.ASCII {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if r < 0x7f {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}
