package top

import (
	"slices"
	"time"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/lists"
)

// view is a list that fills the screen.
type view int

const (
	viewServers view = iota
	viewClients
	viewPaths
	viewCount
)

// Views returns the names of the views, the default first.
func Views() []string { return []string{"servers", "clients", "paths"} }

// choice is what the user chose in a view.
type choice struct {
	cursor  cursor
	order   int // index into orders
	reverse bool
	filter  string
}

// order is an order of the rows of a view.
type order struct {
	name   string // the value of --sort
	column string // the title of the column
}

// orders returns the orders of a view. Their columns are in the order of the table.
func orders(v view) []order {
	switch v {
	case viewClients:
		return []order{{"address", "CLIENT"}, {"server", "SERVER"}, {"requests", "REQ/S"}, {"writes", "WRITES/S"}, {"bytes", "BYTES/S"},
			{"outstanding", "OUTST"}, {"latency", "AVG MS"}, {"since", "SINCE"}}
	case viewPaths:
		return []order{{"writes", "WRITES/S"}, {"bytes", "BYTES/S"}, {"path", "PATH"}}
	}
	return []order{{"name", "SERVER"}, {"requests", "REQ/S"}, {"latency", "AVG MS"}, {"outstanding", "OUTST"}, {"connections", "CONN"}, {"lag", "LAG"}}
}

// Orders returns the orders of a view, its default first.
func Orders(name string) []string {
	v := view(max(slices.Index(Views(), name), 0))
	names := lists.Map(orders(v), func(o order) string { return o.name })
	first := names[defaultOrder(v)]
	return append([]string{first}, slices.DeleteFunc(names, func(n string) bool { return n == first })...)
}

func defaultOrder(v view) int {
	if v == viewClients {
		return orderIndex(v, "requests")
	}
	return 0
}

func orderIndex(v view, name string) int {
	return slices.IndexFunc(orders(v), func(o order) bool { return o.name == name })
}

// action is what the loop has to do after a key.
type action int

const (
	nothing action = iota
	quit
	suspend
	redraw   // the whole screen
	interval // it has changed
)

// Names of the keys that are not a character.
const (
	keyUp        = "up"
	keyDown      = "down"
	keyPageUp    = "page up"
	keyPageDown  = "page down"
	keyHome      = "home"
	keyEnd       = "end"
	keyEnter     = "enter"
	keyEscape    = "escape"
	keyTab       = "tab"
	keyBackTab   = "back tab"
	keyBackspace = "backspace"
	keyLeft      = "left"
	keyRight     = "right"
	keyCtrlC     = "ctrl-c"
	keyCtrlL     = "ctrl-l"
	keyCtrlU     = "ctrl-u"
	keyCtrlZ     = "ctrl-z"
)

// intervals are the steps of + and -.
var intervals = []time.Duration{time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute}

// press does what a key is for.
func (m *model) press(key string, now time.Time) action {
	switch key {
	case keyCtrlC:
		return quit
	case keyCtrlZ:
		return suspend
	case keyCtrlL:
		return redraw
	}
	if m.typing {
		m.typeFilter(key)
		return nothing
	}
	if by, ok := steps(key, m.height); ok {
		m.move(by)
		return nothing
	}
	switch key {
	case "q":
		return quit
	case "?", "h":
		m.help, m.scroll = !m.help, 0
	case "p", " ":
		m.pause(now)
	case "+", "=":
		return m.pace(1)
	case "-":
		return m.pace(-1)
	case keyEscape:
		m.back()
	case keyEnter:
		m.open()
	default:
		m.choose(key)
	}
	return nothing
}

// steps returns by how many rows a key moves.
func steps(key string, height int) (int, bool) {
	page := max(height-8, 1)
	by, ok := map[string]int{
		keyUp: -1, "k": -1, keyDown: 1, "j": 1, keyPageUp: -page, keyPageDown: page, keyHome: -1 << 30, "g": -1 << 30, keyEnd: 1 << 30, "G": 1 << 30,
	}[key]
	return by, ok
}

func (m *model) move(by int) {
	if m.help || m.details {
		m.scroll = max(m.scroll+by, 0) // the frame limits it
		return
	}
	c := &m.views[m.view].cursor
	c.move(m.table().rows, by)
	if by == -1<<30 {
		c.key = "" // the first row, whichever it is
	}
}

// choose handles the keys that select a view or its rows.
func (m *model) choose(key string) {
	c := &m.views[m.view]
	switch key {
	case "1", "2", "3":
		m.show(view(key[0] - '1'))
	case keyTab, keyRight:
		m.show((m.view + 1) % viewCount)
	case keyBackTab, keyLeft:
		m.show((m.view + viewCount - 1) % viewCount)
	case "/":
		m.help, m.details, m.typing = false, false, true
	case "s", ">":
		c.order, c.reverse = (c.order+1)%len(orders(m.view)), false
	case "<":
		c.order, c.reverse = (c.order+len(orders(m.view))-1)%len(orders(m.view)), false
	case "r":
		c.reverse = !c.reverse
	}
}

func (m *model) show(v view) {
	m.view, m.details, m.help, m.scroll = v, false, false, 0
	m.session = nil
}

// back closes what was opened last.
func (m *model) back() {
	switch {
	case m.help:
		m.help = false
	case m.details:
		m.details, m.session = false, nil
	default:
		m.views[m.view].filter = ""
	}
	m.scroll = 0
}

// open shows the details of the selected row. In the details it asks for them again.
func (m *model) open() {
	if m.help {
		m.back()
		return
	}
	c := &m.views[m.view].cursor
	rows := m.table().rows
	if len(rows) == 0 {
		return
	}
	if !m.details {
		c.follow(rows)
		c.key = rows[c.index].key
		m.details, m.scroll = true, 0
	}
	m.session = nil
}

func (m *model) pause(now time.Time) {
	if m.paused.IsZero() {
		m.paused = now
		return
	}
	m.paused = time.Time{}
}

// pace changes the interval.
func (m *model) pace(by int) action {
	next := slices.IndexFunc(intervals, func(d time.Duration) bool { return d > m.Interval })
	if next < 0 {
		next = len(intervals)
	}
	if by < 0 {
		next = slices.IndexFunc(intervals, func(d time.Duration) bool { return d >= m.Interval }) - 1
		if next == -2 {
			next = len(intervals) - 1
		}
	}
	if next < 0 || next >= len(intervals) {
		return nothing
	}
	m.Interval = intervals[next]
	return interval
}

func (m *model) typeFilter(key string) {
	filter := &m.views[m.view].filter
	switch {
	case key == keyEnter:
		m.typing = false
	case key == keyEscape:
		m.typing, *filter = false, ""
	case key == keyCtrlU:
		*filter = ""
	case key == keyBackspace:
		_, n := utf8.DecodeLastRuneInString(*filter)
		*filter = (*filter)[:len(*filter)-n]
	case utf8.RuneCountInString(key) == 1:
		*filter += key
	}
}
