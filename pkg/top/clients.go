package top

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// connections are the clients of one server.
type connections struct {
	at   time.Time // zero: it has not answered yet
	list []connection
	err  error
}

// connection is a client of a server.
type connection struct {
	fourletter.Connection
	requests float64 // in a second since the answer before; -1 if not known
}

type connectionKey struct {
	address string
	session fourletter.SessionID
}

func (c connection) key() connectionKey { return connectionKey{c.Address, c.Session.ID} }

// takeClients adds the clients of a server.
func (m *model) takeClients(server int, at time.Time, list []fourletter.Connection, err error) {
	if !m.paused.IsZero() {
		return
	}
	old := m.connected[server]
	received := make(map[connectionKey]int64, len(old.list))
	for _, c := range old.list {
		received[c.key()] = c.Received
	}
	now := connections{at: at, err: err}
	seconds := max(at.Sub(old.at).Seconds(), 0.001)
	for _, c := range list {
		one := connection{Connection: c, requests: -1}
		if before, ok := received[one.key()]; ok && c.Received >= before {
			one.requests = float64(c.Received-before) / seconds
		}
		now.list = append(now.list, one)
	}
	m.connected[server] = now
}

// busyWrites are the writes of the last minutes.
type busyWrites struct {
	fourletter.BusyAnswer
	bySession map[fourletter.SessionID]fourletter.Writes
	complete  bool // sessions that are not listed have not written
}

// takeWrites adds the writes of the last minutes, or the reason why no server tells them.
func (m *model) takeWrites(a *fourletter.BusyAnswer, err error) {
	if !m.paused.IsZero() {
		return
	}
	m.busy, m.busyErr = nil, err
	if a == nil {
		return
	}
	b := &busyWrites{BusyAnswer: *a, bySession: make(map[fourletter.SessionID]fourletter.Writes)}
	listed := int64(0)
	for _, s := range a.Sessions {
		b.bySession[s.ID] = s.Writes
		listed += s.Count
	}
	b.complete = listed == a.Total.Count && b.bySession[0].Count == 0
	m.busy = b
}

// rate converts a count to one in a second.
func (b *busyWrites) rate(n int64) float64 { return float64(n) / max(b.Over.Seconds(), 1) }

// of returns the writes and their bytes of a session in a second; -1 if they are not known.
func (b *busyWrites) of(id fourletter.SessionID) (writes, bytes float64) {
	if b == nil {
		return -1, -1
	}
	w, listed := b.bySession[id]
	if !listed && !b.complete {
		return -1, -1
	}
	return b.rate(w.Count), b.rate(w.Bytes)
}

// client is a row of the clients.
type client struct {
	connection
	server        string
	writes, bytes float64
}

func (c client) rowKey() string { return c.server + " " + c.Address + " " + c.Session.ID.String() }

// clients returns those that the filter shows, in order.
func (m *model) clients() []client {
	var list []client
	filter := strings.ToLower(m.views[viewClients].filter)
	shown := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(strings.ToLower(s), filter) })
	}
	for i, s := range m.connected {
		for _, c := range s.list {
			if filter != "" && !shown(c.Address, m.servers[i].Name, c.Session.ID.String(), c.Session.LastOp) {
				continue
			}
			one := client{connection: c, server: m.servers[i].Name}
			one.writes, one.bytes = m.busy.of(c.Session.ID)
			list = append(list, one)
		}
	}
	by := orders(viewClients)[m.views[viewClients].order].name
	slices.SortFunc(list, func(a, b client) int {
		n := 0
		switch by {
		case "server":
			n = cmp.Compare(a.server, b.server)
		case "requests":
			n = most(a.requests, b.requests)
		case "writes":
			n = most(a.writes, b.writes)
		case "bytes":
			n = most(a.bytes, b.bytes)
		case "outstanding":
			n = most(a.Queued, b.Queued)
		case "latency":
			n = most(a.Session.AvgLatency, b.Session.AvgLatency)
		case "since":
			n = a.Session.Established.Compare(b.Session.Established)
		}
		if n == 0 {
			n = cmp.Or(strings.Compare(a.Address, b.Address), cmp.Compare(a.Session.ID, b.Session.ID))
		}
		return n
	})
	if m.views[viewClients].reverse {
		slices.Reverse(list)
	}
	return list
}

// longTable is how many clients are shown. The others can be found with the filter.
const longTable = 1000

func (m *model) clientTable() *table {
	list := m.clients()
	t := &table{hidden: max(len(list)-longTable, 0), columns: []column{
		{title: "CLIENT", shrink: 22}, {title: "SERVER", shrink: 16}, {title: "REQ/S", right: true}, {title: "WRITES/S", right: true, drop: 1},
		{title: "BYTES/S", right: true, drop: 3}, {title: "OUTST", right: true, drop: 2}, {title: "AVG MS", right: true, drop: 4},
		{title: "SINCE", right: true, drop: 6}, {title: "SESSION", drop: 5}, {title: "LAST", drop: 7},
	}}
	for _, c := range list[:len(list)-t.hidden] {
		s := c.Session
		t.rows = append(t.rows, row{key: c.rowKey(), cells: []cell{
			{text: m.text(c.Address)}, {text: m.text(c.server)}, {text: number(c.requests)}, {text: number(c.writes)}, {text: size(c.bytes)},
			{text: count(c.Queued)}, {text: count(s.AvgLatency)}, {text: humanize.Age(m.at.Sub(s.Established))}, {text: s.ID.String()}, {text: m.text(s.LastOp)},
		}})
	}
	return t
}

func (m *model) pathTable() *table {
	t := &table{columns: []column{{title: "WRITES/S", right: true}, {title: "BYTES/S", right: true}, {title: "SHARE", right: true, drop: 1}, {title: "PATH", shrink: 30}}}
	if m.busy == nil {
		return t
	}
	list := slices.Clone(m.busy.Paths)
	slices.SortStableFunc(list, func(a, b fourletter.PathWrites) int {
		switch orders(viewPaths)[m.views[viewPaths].order].name {
		case "bytes":
			return most(a.Bytes, b.Bytes)
		case "path":
			return cmp.Compare(a.Path, b.Path)
		}
		return most(a.Count, b.Count)
	})
	for _, p := range list {
		share := float64(p.Count) / float64(max(m.busy.Total.Count, 1)) * 100
		t.rows = append(t.rows, row{key: p.Path, cells: []cell{
			{text: number(m.busy.rate(p.Count))}, {text: size(m.busy.rate(p.Bytes))}, {text: number(float64(int64(share+0.5))) + "%"}, {text: m.pathText(p)},
		}})
	}
	return t
}

// pathText is the path, with a star if most of its writes were to znodes below it.
func (m *model) pathText(p fourletter.PathWrites) string {
	path := m.text(p.Path)
	if 2*p.Below <= p.Count {
		return path
	}
	if path != "/" {
		path += "/"
	}
	return path + "*"
}

// sessionAnswer is what the servers tell about one session.
type sessionAnswer struct {
	id        fourletter.SessionID
	at        time.Time
	nodes     []string          // its ephemerals
	locks     []clients.Request // held and waited for
	err       error             // why the two are not known
	watched   []string          // the first paths of its watches
	watches   int
	watchErr  error
	whyHidden string // "" if the lists are complete
}

// hidden reports whether a word is not in the whitelist of a server.
func hidden(err error) bool { return errors.Is(err, fourletter.ErrNotWhitelisted) }
