package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// pageClients limits the connections that are sent at once.
const pageClients = 500

// Clients implements [page.Source].
func (p *pageSource) Clients(q page.ClientQuery) page.Clients {
	watches := p.s.Pipeline.WatchCountBySession()
	conns := p.s.Pipeline.Connections()
	out := page.Clients{Total: len(conns), List: []page.Client{}}
	ephemerals := make(map[int64]int, len(conns))
	p.s.Pipeline.View(func(t *tree.Tree) {
		for _, c := range conns {
			ephemerals[c.Session] = t.EphemeralCountOf(c.Session)
		}
	})
	find := strings.ToLower(strings.TrimSpace(q.Find))
	for _, c := range conns {
		client := page.Client{
			Address: c.Remote, TLS: c.Secure, Since: c.Opened.UnixMilli(), Timeout: c.Timeout.Milliseconds(), Received: c.Received,
			Outstanding: int64(c.Queued), Last: lastOp(c.LastOp), LatencyAvg: int64(c.Latency.Avg()), LatencyMax: c.Latency.Max(),
		}
		if c.Session != 0 {
			client.Session = hexadecimal(c.Session)
			client.Watches, client.Ephemerals = int64(watches[c.Session]), int64(ephemerals[c.Session])
		}
		if strings.Contains(client.Address, find) || strings.Contains(client.Session, find) {
			out.List = append(out.List, client)
		}
	}
	out.Matched = len(out.List)
	slices.SortFunc(out.List, clientOrder(q))
	out.List = out.List[:min(len(out.List), pageClients)]
	return out
}

// clientOrder returns the order that a query asks for. Equal clients are in the order of their addresses, so that they keep
// their places.
func clientOrder(q page.ClientQuery) func(a, b page.Client) int {
	by := map[string]func(page.Client) int64{
		"since":       func(c page.Client) int64 { return c.Since },
		"timeout":     func(c page.Client) int64 { return c.Timeout },
		"received":    func(c page.Client) int64 { return c.Received },
		"outstanding": func(c page.Client) int64 { return c.Outstanding },
		"watches":     func(c page.Client) int64 { return c.Watches },
		"ephemerals":  func(c page.Client) int64 { return c.Ephemerals },
		"latency_avg": func(c page.Client) int64 { return c.LatencyAvg },
		"latency_max": func(c page.Client) int64 { return c.LatencyMax },
	}[q.Sort]
	return func(a, b page.Client) int {
		order := 0
		switch {
		case by != nil:
			order = cmp.Compare(by(a), by(b))
		case q.Sort == "session":
			order = cmp.Or(cmp.Compare(len(a.Session), len(b.Session)), cmp.Compare(a.Session, b.Session))
		case q.Sort == "last":
			order = cmp.Compare(a.Last, b.Last)
		default:
			order = cmp.Compare(a.Address, b.Address)
		}
		if q.Reverse {
			order = -order
		}
		return cmp.Or(order, cmp.Compare(a.Address, b.Address))
	}
}
