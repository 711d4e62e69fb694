package top

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/clients"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// The smallest screen.
const (
	leastWidth  = 40
	leastHeight = 8
)

// frame returns the lines of the screen.
func (m *model) frame(width, height int, now time.Time) []line {
	m.refresh(now)
	m.height = height
	if width < leastWidth || height < leastHeight {
		text := fmt.Sprintf("too small: needs %dx%d", leastWidth, leastHeight)
		return []line{{{clip(text, width), toneBold}}}
	}
	out := []line{m.head(width)}
	out = append(out, m.alarm(width, 1+min(height/12, 1))...)
	out = append(out, m.tabs(width))
	room := height - len(out) - 1
	var body []line
	switch {
	case m.help:
		body = m.scrolled(m.helpText(width), room)
	case m.details:
		body = m.scrolled(m.detailText(width), room)
	default:
		body = m.rows(width, room)
	}
	out = append(out, body...)
	for len(out) < height-1 {
		out = append(out, nil)
	}
	out = append(out, m.foot(width))
	for i := range out {
		out[i] = out[i].clip(width)
	}
	return out
}

// refresh evaluates the ensemble, unless the screen is paused.
func (m *model) refresh(now time.Time) {
	if m.paused.IsZero() {
		m.at = now
		m.judge(now)
	}
}

// head is the first line: the ensemble, its verdict and leader, and the time.
func (m *model) head(width int) line {
	left := m.verdict()
	right, look := humanize.Zoned(m.at, time.TimeOnly), toneNone
	every := " every " + strings.Replace(m.Interval.String(), "m0s", "m", 1)
	switch {
	case !m.paused.IsZero():
		right, look = "PAUSED "+right, toneBold
	case left.width()+len(right)+len(every)+2 <= width:
		right += every
	}
	left = left.clip(width - len(right) - 1)
	return append(left, span{pad("", width-left.width()-len(right), false), toneNone}, span{right, look})
}

func (m *model) verdict() line {
	name := cmp.Or(m.text(m.Ensemble), "ensemble")
	out := line{{name + ": ", toneBold}}
	if m.starting(m.at) {
		return append(out, span{fmt.Sprintf("asking %d servers", len(m.servers)), toneNone})
	}
	verdict := [...]string{"HEALTHY", "DEGRADED, but serving", "NOT SERVING"}[m.ensemble.Verdict]
	out = append(out, span{verdict, [...]tone{toneGood, toneWarn, toneBad}[m.ensemble.Verdict]})
	if m.ensemble.Leader >= 0 {
		out = append(out, span{", " + m.text(m.servers[m.ensemble.Leader].Name) + " leads", toneNone})
	}
	return out
}

// alarm shows the most serious finding, and the command that tells more.
func (m *model) alarm(room, lines int) []line {
	out := make([]line, lines)
	switch {
	case m.starting(m.at):
		return out
	case len(m.findings) == 0 && len(m.ensemble.Reasons) == 0:
		out[0] = line{{"no findings", toneNone}}
		return out
	case len(m.findings) == 0:
		out[0] = line{{m.text(m.ensemble.Reasons[0]), toneNone}}
	default:
		out[0] = m.finding(m.findings[0])
	}
	more := "  "
	if n := len(m.findings) - 1; n > 0 {
		more = fmt.Sprintf("  %d more; ", n)
	}
	if command := m.text(m.Doctor); len(more)+len("type: ")+len(command) <= room {
		more += "type: " + command
	} else {
		more += "type: zkctl doctor, with the flags of zkctl top"
	}
	if lines > 1 {
		out[1] = line{{more, toneNone}}
	}
	return out
}

func (m *model) finding(f doctor.Finding) line {
	look := toneWarn
	if f.Severity != doctor.Warning {
		look = toneBad
	}
	on := ""
	if f.On != "" {
		on = m.text(f.On) + ": "
	}
	return line{{strings.ToUpper(string(f.Severity)), look}, {" " + on + m.text(f.What), toneNone}}
}

// tabs names the views, and has the sums of the ensemble.
func (m *model) tabs(width int) line {
	var out line
	for v, name := range Views() {
		text, look := fmt.Sprintf("%d %s", v+1, name), toneNone
		if view(v) == m.view {
			text, look = "["+text+"]", toneBold
		} else {
			text = " " + text + " "
		}
		out = append(out, span{text, look})
	}
	sums := m.sums()
	if n := strings.LastIndex(sums, ","); out.width()+len(sums)+2 > width {
		sums = sums[:n]
	}
	if fill := width - out.width() - len(sums); fill >= 2 {
		out = append(out, span{pad("", fill, false), toneNone}, span{sums, toneNone})
	}
	return out
}

// sums has the rates of the whole ensemble.
func (m *model) sums() string {
	requests, connected, known := 0.0, int64(0), false
	for i, s := range m.servers {
		if e := m.ensemble.Members[i]; e.State == fourletter.Serving {
			connected += e.Connections
			if s.rates.requests >= 0 {
				requests, known = requests+s.rates.requests, true
			}
		}
	}
	if !known {
		requests = -1
	}
	return fmt.Sprintf("%s requests/s, %s writes/s, %s connections", number(requests), number(m.writes), count(connected))
}

// rows shows the part of the table with the selected row, and below it what else is known.
func (m *model) rows(width, room int) []line {
	t := m.table()
	c := &m.views[m.view].cursor
	c.follow(t.rows)
	widths := t.fit(width)
	notes := lists.Flat(m.notes(t), func(n string) []string { return wrap(n, width, 2) })
	below := min(len(notes), max(room-1-len(t.rows), min(room/4, 2)))
	first, last := c.window(len(t.rows), room-1-below)
	out := []line{t.head(widths)}
	for i := first; i < last; i++ {
		out = append(out, t.line(t.rows[i], widths, i == c.index, width))
	}
	for _, n := range notes[:below] {
		out = append(out, line{{n, toneNone}})
	}
	if m.view == viewServers {
		out = append(out, m.allFindings(width, room-len(out))...)
	}
	return out
}

// allFindings shows as many findings as there is room for, if there are more than the first.
func (m *model) allFindings(width, room int) []line {
	if m.starting(m.at) || len(m.findings) == 0 || room < 3 {
		return nil
	}
	out := []line{nil}
	for _, f := range m.findings {
		text := m.findingText(f, width)
		if len(out)+len(text) > room {
			break
		}
		out = append(out, text...)
	}
	if len(out) == 1 {
		return nil
	}
	return out
}

// findingText is a finding with its advice and commands.
func (m *model) findingText(f doctor.Finding, width int) []line {
	head := m.finding(f)
	var out []line
	for i, text := range wrap(head.String(), width, 2) {
		if i == 0 {
			out = append(out, line{head[0], {strings.TrimPrefix(text, head[0].text), toneNone}})
			continue
		}
		out = append(out, line{{text, toneNone}})
	}
	if f.Advice != "" {
		for _, text := range wrap("  do: "+m.text(f.Advice), width, 6) {
			out = append(out, line{{text, toneNone}})
		}
	}
	for _, c := range f.Commands {
		command := line{{"  type: ", toneNone}, {m.text(c), toneBold}}
		if command.width() > width || m.text(c) != c { // cut or escaped, it would be another command
			command = line{{"  type: (zkctl doctor shows this command)", toneNone}}
		}
		out = append(out, command)
	}
	return out
}

// notes explain an empty or incomplete table.
func (m *model) notes(t *table) []string {
	var out []string
	rows := len(t.rows)
	if t.hidden > 0 {
		out = append(out, fmt.Sprintf("%d more; / finds them", t.hidden))
	}
	if f := m.views[m.view].filter; f != "" && !m.typing {
		out = append(out, fmt.Sprintf("filter: %s (Esc shows all)", m.text(f)))
	}
	switch m.view {
	case viewServers:
		if slices.ContainsFunc(m.servers, func(s server) bool {
			return s.last != nil && s.last.status.State == fourletter.Serving && !counted(s.last.status)
		}) {
			out = append(out, "~ is the average since the server started; it does not tell the present one")
		}
	case viewClients:
		return append(out, m.clientNotes(rows)...)
	case viewPaths:
		switch {
		case m.busyErr != nil:
			out = append(out, "the writes are not known: "+m.cause(m.busyErr))
			if do := problem.Remedy(m.busyErr); do != "" {
				out = append(out, "try: "+m.text(do))
			}
		case m.busy == nil:
			out = append(out, m.asking())
		case rows == 0 && len(m.busy.Paths) == 0 && m.busy.Hidden == 0:
			out = append(out, "no writes in the last "+humanize.Age(m.busy.Over))
		default:
			out = append(out, "over the last "+humanize.Age(m.busy.Over)+"; /* means znodes below the path")
		}
		if m.busy != nil && m.busy.Hidden > 0 {
			out = append(out, "hidden: "+humanize.Count(m.busy.Hidden, "write")+"; "+m.text(clients.WhyHidden(lists.Map(m.servers, func(s server) clients.Server { return s.Server })...)))
		}
	}
	return out
}

func (m *model) clientNotes(rows int) []string {
	var out []string
	var silent lists.Groups // servers by cause
	waiting, whitelist := 0, false
	for i, c := range m.connected {
		switch {
		case m.ensemble.Members[i].State != fourletter.Serving: // the reason is known
		case c.err != nil:
			silent.Add(m.text(m.servers[i].Name), m.cause(c.err))
			whitelist = whitelist || hidden(c.err)
		case c.at.IsZero():
			waiting++
		}
	}
	for _, cause := range silent.Keys {
		out = append(out, fmt.Sprintf("clients not known of %s: %s", strings.Join(silent.Values[cause], ", "), cause))
	}
	if whitelist && m.servers[0].Admin == "" {
		out = append(out, "try: zkctl top --admin-port 8080 asks the AdminServers instead")
	}
	switch {
	case waiting > 0:
		out = append(out, m.asking())
	case rows == 0 && len(out) == 0:
		out = append(out, "no clients")
	}
	switch {
	case m.busyErr != nil:
		out = append(out, "WRITES/S is not known: "+m.cause(m.busyErr))
	case m.busy != nil && rows > 0:
		out = append(out, "WRITES/S and BYTES/S are those of the last "+humanize.Age(m.busy.Over))
	}
	return out
}

// cause is an error without the word and the address that were asked.
func (m *model) cause(err error) string {
	var ask *fourletter.AskError
	if errors.As(err, &ask) {
		err = ask.Err
	}
	return m.text(err.Error())
}

// asking says why a list is still empty.
func (m *model) asking() string {
	if !m.paused.IsZero() {
		return "not asked before the pause (p goes on)"
	}
	return "asking the servers ..."
}

// foot names the keys, or shows the filter while it is typed.
func (m *model) foot(width int) line {
	if m.typing {
		return line{{"filter: ", toneBold}, {m.text(m.views[m.view].filter) + "_", toneNone}, {"  Enter keeps it, Esc shows all", toneNone}}
	}
	keys := []string{"q", "quit", "?", "help", "Tab", "view", "Enter", "details", "s", "sort", "r", "reverse", "/", "filter", "p", "pause", "+-", "interval"}
	if m.details || m.help {
		keys = []string{"q", "quit", "Esc", "back", "Up/Down", "scroll", "p", "pause"}
	}
	var out line
	for i := 0; i < len(keys); i += 2 {
		next := line{{keys[i], toneBold}, {" " + keys[i+1] + "  ", toneNone}}
		if out.width()+next.width()-2 > width {
			break
		}
		out = append(out, next...)
	}
	return out
}

// page returns the view as text, with all its rows. A width of 0 is no limit.
func (m *model) page(width int, now time.Time) []string {
	m.refresh(now)
	if width <= 0 {
		width = 1 << 20
	}
	lines := []line{append(line{{humanize.Time(m.at) + "  ", toneNone}}, m.verdict()...)}
	for _, f := range m.findings {
		lines = append(lines, m.findingText(f, width)...)
	}
	t := m.table()
	widths := t.fit(width)
	lines = append(lines, line{{m.sums(), toneNone}}, nil, t.head(widths))
	for _, r := range t.rows {
		lines = append(lines, t.line(r, widths, false, width))
	}
	for _, n := range m.notes(t) {
		lines = append(lines, line{{n, toneNone}})
	}
	return lists.Map(lines, func(l line) string { return strings.TrimRight(l.String(), " ") })
}

// scrolled returns the part of a text that is shown.
func (m *model) scrolled(text []line, room int) []line {
	m.scroll = max(min(m.scroll, len(text)-room), 0)
	return text[m.scroll:min(m.scroll+room, len(text))]
}
