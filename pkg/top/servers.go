package top

import (
	"cmp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// table returns the rows of the view, filtered and in order.
func (m *model) table() *table {
	var t *table
	switch m.view {
	case viewClients:
		t = m.clientTable()
	case viewPaths:
		t = m.pathTable()
	default:
		t = m.serverTable()
	}
	c := &m.views[m.view]
	if m.view != viewClients { // there may be very many of them, so clients selects them before it creates rows
		if want := strings.ToLower(m.text(c.filter)); want != "" {
			t.rows = slices.DeleteFunc(t.rows, func(r row) bool {
				return !slices.ContainsFunc(r.cells, func(c cell) bool { return strings.Contains(strings.ToLower(c.text), want) })
			})
		}
		if c.reverse {
			slices.Reverse(t.rows)
		}
	}
	title := orders(m.view)[c.order].column
	t.sorted = slices.IndexFunc(t.columns, func(c column) bool { return c.title == title })
	t.mark = map[bool]string{false: "▾", true: "▴"}[c.reverse]
	if m.ASCII {
		t.mark = map[bool]string{false: "*", true: "^"}[c.reverse]
	}
	return t
}

// most compares numbers, the greatest first.
func most[N cmp.Ordered](a, b N) int { return cmp.Compare(b, a) }

func (m *model) serverTable() *table {
	t := &table{columns: []column{
		{title: "SERVER", shrink: 22}, {title: "STATE", least: 13}, {title: "REQ/S", right: true}, {title: "AVG MS", right: true, drop: 3},
		{title: "MAX MS", right: true, drop: 5}, {title: "OUTST", right: true, drop: 2}, {title: "CONN", right: true, drop: 1},
		{title: "LAG", right: true, least: 5}, {title: "TREND", least: trendLength, shrink: 8, drop: 4},
	}}
	for _, i := range m.serverOrder() {
		s, e := &m.servers[i], m.ensemble.Members[i]
		r := row{key: s.Name, cells: make([]cell, len(t.columns))}
		for j := range r.cells {
			r.cells[j].text = unknown
		}
		r.cells[0].text, r.cells[1] = m.text(s.Name), m.stateCell(i)
		r.cells[8] = cell{draw: func(width int) string { return s.trend.draw(width, m.ASCII) }}
		if e.State == fourletter.Serving {
			r.cells[2].text = number(s.rates.requests)
			r.cells[3].text, _ = latency(s)
			r.cells[4].text = count(e.Latency.Max)
			r.cells[5].text, r.cells[6].text = count(e.Outstanding), count(e.Connections)
			if e.LagKnown {
				r.cells[7].text = count(e.Lag)
			}
		}
		t.rows = append(t.rows, r)
	}
	return t
}

// latency returns the average since the last answer, or with a ~ that since the start of the server.
func latency(s *server) (text string, value float64) {
	if s.last == nil {
		return unknown, -1
	}
	if counted(s.last.status) {
		return millis(s.rates.latency), s.rates.latency
	}
	return "~" + millis(s.last.status.Latency.Avg), s.last.status.Latency.Avg
}

// stateCell tells the role of a server, or for how long it has not served.
func (m *model) stateCell(i int) cell {
	s, e := &m.servers[i], m.ensemble.Members[i]
	text := describe(e.Status)
	switch {
	case s.last == nil && !m.silent(i):
		return cell{text: "asked"}
	case e.State == fourletter.Serving && e.ReadOnly, e.OtherEpoch:
		return cell{text: text, tone: toneWarn}
	case e.State == fourletter.Serving && e.Leader:
		return cell{text: text, tone: toneBold}
	case e.State == fourletter.Serving:
		return cell{text: text}
	}
	since, first := s.since, s.first
	if s.last == nil {
		since, first = m.began, true
	}
	text += " " + humanize.Age(m.at.Sub(since))
	if first { // it may have been so for longer
		text += "+"
	}
	if e.State == fourletter.Unreachable {
		return cell{text: text, tone: toneBad}
	}
	return cell{text: text, tone: toneWarn}
}

// silent reports whether a server has had the time to answer.
func (m *model) silent(i int) bool { return m.at.Sub(m.began) >= m.servers[i].patience() }

// serverOrder returns the indexes of the servers.
func (m *model) serverOrder() []int {
	order := make([]int, len(m.servers))
	for i := range order {
		order[i] = i
	}
	value := func(i int) float64 {
		s, e := &m.servers[i], m.ensemble.Members[i]
		if e.State != fourletter.Serving {
			return -2
		}
		switch orders(viewServers)[m.views[viewServers].order].name {
		case "requests":
			return s.rates.requests
		case "latency":
			_, v := latency(s)
			return v
		case "outstanding":
			return float64(e.Outstanding)
		case "connections":
			return float64(e.Connections)
		case "lag":
			if e.LagKnown {
				return float64(e.Lag)
			}
			return -1
		}
		return 0
	}
	if m.views[viewServers].order > 0 { // else in the order of the inventory
		slices.SortStableFunc(order, func(a, b int) int { return most(value(a), value(b)) })
	}
	return order
}
