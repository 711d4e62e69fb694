package top

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// page collects lines of names and values.
type page struct {
	m     *model
	width int
	lines []line
}

const labelWidth = 14

// add appends a value; "" is none.
func (p *page) add(label, format string, args ...any) {
	text := p.m.text(fmt.Sprintf(format, args...))
	if text == "" {
		return
	}
	for i, part := range wrap(text, max(p.width-labelWidth, 20), 0) {
		if i > 0 {
			label = ""
		}
		p.lines = append(p.lines, line{{pad(label, labelWidth, false), toneNone}, {part, toneNone}})
	}
}

// known appends the values that the server told.
func (p *page) known(label string, values ...string) {
	told := slices.DeleteFunc(values, func(v string) bool { return strings.HasPrefix(v, unknown) })
	if len(told) == 0 {
		told = []string{"not known"}
	}
	p.add(label, "%s", strings.Join(told, ", "))
}

func (p *page) title(text string) {
	if len(p.lines) > 0 {
		p.lines = append(p.lines, nil)
	}
	for _, part := range wrap(p.m.text(text), p.width, 0) {
		p.lines = append(p.lines, line{{part, toneBold}})
	}
}

// problem adds an error and its remedy.
func (p *page) problem(label string, err error) {
	p.add(label, "%v", err)
	p.add("try", "%s", problem.Remedy(err))
}

// detailText describes the selected row.
func (m *model) detailText(width int) []line {
	p := &page{m: m, width: width}
	key := m.views[m.view].cursor.key
	switch m.view {
	case viewServers:
		p.server(key)
	case viewClients:
		p.client(key)
	case viewPaths:
		p.path(key)
	}
	return p.lines
}

func (p *page) server(name string) {
	m := p.m
	i := slices.IndexFunc(m.servers, func(s server) bool { return s.Name == name })
	if i < 0 {
		return
	}
	s, e := &m.servers[i], m.ensemble.Members[i]
	title := s.Name
	if s.Address != s.Name {
		title += "  " + s.Address
	}
	p.title(title)
	state := m.stateCell(i).text
	if e.State == fourletter.Serving && !s.since.IsZero() && !s.first {
		state += ", for " + humanize.Age(m.at.Sub(s.since))
	}
	p.add("state", "%s", state)
	if e.Err != nil {
		p.problem("error", e.Err)
	}
	if e.State == fourletter.Serving {
		p.figures(s, e)
	}
	last := slices.Clone(e.Events)
	slices.SortFunc(last, func(a, b events.Event) int { return b.Time.Compare(a.Time) })
	for _, event := range last {
		p.add("last "+string(event.Kind), "%s ago: %s", humanize.Age(m.at.Sub(event.Time)), strings.TrimSuffix(event.Text+": "+event.Cause, ": "))
	}
	of := slices.DeleteFunc(slices.Clone(m.findings), func(f doctor.Finding) bool { return f.On != name })
	if len(of) > 0 {
		p.title("Findings")
		for _, f := range of {
			p.lines = append(p.lines, m.findingText(f, p.width)...)
		}
	}
}

// figures adds the numbers of a server that serves.
func (p *page) figures(s *server, e fourletter.Member) {
	p.add("version", "%s", e.Version)
	if e.Uptime >= 0 {
		p.add("uptime", "%s", humanize.Age(e.Uptime))
	}
	p.add("zxid", "%s (epoch %d)", e.Zxid, e.Zxid.Epoch())
	if e.LagKnown && !e.Leader {
		p.add("lag", "%s transactions", count(e.Lag))
	}
	if e.Followers >= 0 {
		p.add("followers", "%s, %s up to date", count(e.Followers), count(e.SyncedFollowers))
	}
	p.known("data", count(e.NodeCount)+" znodes", count(e.Ephemerals)+" ephemerals", size(float64(e.DataSize)), count(e.Watches)+" watches")
	p.add("clients", "%s connections, %s requests wait", count(e.Connections), count(e.Outstanding))
	p.known("traffic", number(s.rates.requests)+" requests/s", size(s.rates.in)+"/s in", size(s.rates.out)+"/s out")
	now, _ := latency(s)
	if !counted(e.Status) {
		now = unknown
	}
	p.known("latency", now+" ms now", millis(e.Latency.Avg)+" ms on average since the start", count(e.Latency.Max)+" ms at most")
	metric := func(key string) string {
		v, ok := e.Mntr.Float(key)
		if !ok {
			return unknown
		}
		return millis(v)
	}
	if _, ok := e.Mntr.Float("p99_updatelatency"); ok {
		p.add("", "99%% of reads within %s ms, of writes within %s ms", metric("p99_readlatency"), metric("p99_updatelatency"))
	}
	p.known("disk syncs", millis(s.rates.sync)+" ms now", metric("avg_fsynctime")+" ms on average since the start", metric("max_fsynctime")+" ms at most")
	if e.MntrErr != nil {
		p.problem("the rest", e.MntrErr)
	}
}

func (p *page) client(key string) {
	m := p.m
	list := m.clients()
	i := slices.IndexFunc(list, func(c client) bool { return c.rowKey() == key })
	if i < 0 {
		p.title(key)
		p.add("state", "disconnected")
		return
	}
	c := list[i]
	s := c.Session
	p.title(c.Address)
	p.add("session", "%s, with a timeout of %s", s.ID, s.Timeout)
	p.add("server", "%s, for %s", c.server, humanize.Age(m.at.Sub(s.Established)))
	p.add("requests", "%s/s now, %s since it connected, %s wait", number(c.requests), count(c.Received), count(c.Queued))
	if m.busy != nil {
		p.add("writes", "%s/s with %s/s over the last %s", number(c.writes), size(c.bytes), humanize.Age(m.busy.Over))
	} else {
		p.add("writes", unknown)
	}
	p.add("latency", "%d ms at least, %d on average, %d at most", s.MinLatency, s.AvgLatency, s.MaxLatency)
	p.add("last request", "%s", s.LastOp)
	a := m.session
	if a == nil || a.id != s.ID {
		p.add("locks", "%s", m.asking())
		return
	}
	p.held(a)
}

// held adds what a session has.
func (p *page) held(a *sessionAnswer) {
	p.title("At " + humanize.Zoned(a.at, "15:04:05") + " (Enter asks again)")
	if a.whyHidden != "" {
		p.add("hidden", "there may be more; %s", a.whyHidden)
	}
	if a.err != nil {
		p.problem("locks", a.err)
	} else {
		p.add("locks", "%d", len(a.locks))
		for _, r := range a.locks {
			state := "holds"
			if !r.Holds() {
				state = fmt.Sprintf("waits, %d ahead", r.Ahead)
			}
			p.add("", "%s (%s)", r.Lock, state)
		}
		p.add("ephemerals", "%d", len(a.nodes))
		p.list(a.nodes, len(a.nodes))
	}
	if a.watchErr != nil {
		p.problem("watches", a.watchErr)
		return
	}
	p.add("watches", "%d", a.watches)
	p.list(a.watched, a.watches)
}

// longList is how many paths are shown.
const longList = 100

// list adds the first paths of so many.
func (p *page) list(paths []string, all int) {
	for _, path := range paths[:min(len(paths), longList)] {
		p.add("", "%s", path)
	}
	if more := all - longList; more > 0 {
		p.add("", "and %d more", more)
	}
}

func (p *page) path(key string) {
	p.title(key)
	if p.m.busy == nil {
		return
	}
	for _, w := range p.m.busy.Paths {
		if w.Path == key {
			b := p.m.busy
			p.add("writes", "%d in the last %s, %s/s", w.Count, humanize.Age(b.Over), number(b.rate(w.Count)))
			p.add("of them", "%d to znodes below the path", w.Below)
			p.add("bytes", "%s, %s/s", size(float64(w.Bytes)), size(b.rate(w.Bytes)))
		}
	}
}

// helpText explains the keys and the columns.
func (m *model) helpText(width int) []line {
	p := &page{m: m, width: width}
	p.title("Keys")
	for _, k := range [][2]string{
		{"q, Ctrl-C", "quit"}, {"1 2 3, Tab", "servers, clients, paths"}, {"Up Down, j k", "select; PgUp, PgDn, Home and End too"},
		{"Enter", "details of the selected row"}, {"Esc", "back; in a list, remove the filter"}, {"s, < >", "order by the next or previous column"},
		{"r", "reverse the order"}, {"/", "show only rows with a text"}, {"p, Space", "pause: nothing is asked"}, {"+ -", "longer or shorter interval"},
		{"Ctrl-L", "draw the screen again"}, {"Ctrl-Z", "suspend"},
	} {
		p.add(k[0], "%s", k[1])
	}
	p.title("Servers")
	for _, k := range [][2]string{
		{"STATE", "the role, or for how long it has not served; + if it was so from the start"},
		{"REQ/S", "packets received since the last answer, with pings"},
		{"AVG MS", "latency of these requests; ~ since the start of the server"},
		{"MAX MS", "highest latency since the start of the server"},
		{"OUTST", "requests that wait"},
		{"LAG", "transactions behind the leader"},
		{"TREND", fmt.Sprintf("REQ/S of the last %d answers; the highest has the full height", trendLength)},
		{"-", "the server does not tell, or not yet"},
	} {
		p.add(k[0], "%s", k[1])
	}
	p.title("Clients and paths")
	p.add("WRITES/S", "over the last minutes, in the whole ensemble; only zkctl's servers count them. So are BYTES/S")
	return p.lines
}
