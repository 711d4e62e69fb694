package top

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// poller asks the servers. A question is not asked again before it is answered, so nothing piles up at a server that is
// slow. All methods are called by one goroutine, which also passes the results to the model.
type poller struct {
	ctx      context.Context
	servers  []clients.Server
	results  chan func(*model)
	figures  []question // by server: srvr and mntr
	lists    []question // by server: cons
	writes   question   // busy
	session  question
	told     []reading   // by server: the last answer with envi and conf
	toldAt   []time.Time // by server
	counting int         // the server that counted most writes; -1: not known
}

// question is one that is asked again and again.
type question struct {
	asked bool      // and not answered yet
	due   time.Time // not to be asked before
}

func newPoller(ctx context.Context, servers []clients.Server) *poller {
	n := len(servers)
	return &poller{
		ctx: ctx, servers: servers, results: make(chan func(*model)), counting: -1,
		figures: make([]question, n), lists: make([]question, n), told: make([]reading, n), toldAt: make([]time.Time, n),
	}
}

// slowly is the part of the time during which a server may be busy with a long answer.
const slowly = 5

// ask asks a question in a goroutine. Its answer is a function that changes the model.
func (p *poller) ask(q *question, interval time.Duration, work func(context.Context) func(*model)) {
	if q.asked || time.Now().Before(q.due) {
		return
	}
	q.asked = true
	began := time.Now()
	go func() {
		answer := func() (answer func(*model)) {
			defer func() {
				if r := recover(); r != nil { // the loop restores the terminal first
					text := fmt.Sprintf("%v\n%s", r, debug.Stack())
					answer = func(*model) { panic(text) }
				}
			}()
			return work(p.ctx)
		}()
		took := time.Since(began)
		done := func(m *model) {
			q.asked, q.due = false, began.Add(max(interval, slowly*took)-interval/4)
			answer(m)
		}
		select {
		case p.results <- done:
		case <-p.ctx.Done():
		}
	}()
}

// tick asks for the figures of all servers. It is called once in an interval.
func (p *poller) tick(m *model) {
	if !m.paused.IsZero() {
		return
	}
	m.sample()
	for i := range p.servers {
		p.askFigures(m, i)
	}
	p.askView(m)
}

// askView asks what only the current view shows, unless it was asked just before.
func (p *poller) askView(m *model) {
	if !m.paused.IsZero() || m.view == viewServers {
		return
	}
	p.ask(&p.writes, m.Interval, p.busy)
	if m.view != viewClients {
		return
	}
	for i := range p.servers {
		p.ask(&p.lists[i], m.Interval, p.clients(i))
	}
	if m.details && m.session == nil {
		p.askSession(m)
	}
}

// waits reports whether a question has no answer yet.
func (p *poller) waits() bool {
	for i := range p.servers {
		if p.figures[i].asked || p.lists[i].asked {
			return true
		}
	}
	return p.writes.asked
}

// fresh is for how long the answers to envi and conf are used.
const fresh = 30 * time.Second

func (p *poller) askFigures(m *model, i int) {
	q := &p.figures[i]
	if q.asked {
		return
	}
	q.due = time.Time{} // its answer is short, and missing ones are worth knowing
	now := time.Now()
	m.ask(i, now)
	old, all := p.told[i], now.Sub(p.toldAt[i]) > fresh
	p.ask(q, m.Interval, func(ctx context.Context) func(*model) {
		r := read(ctx, p.servers[i], old, all)
		r.server, r.asked, r.at = i, now, time.Now()
		return func(m *model) {
			if r.conf != nil {
				p.toldAt[i] = now
			}
			if r.status.State != fourletter.Serving {
				p.toldAt[i] = time.Time{} // it may come back with other settings
			}
			p.told[i] = r
			m.take(&r)
		}
	})
}

// read asks a server for its figures. With all, it also asks for envi and conf; otherwise what they told in old is still
// valid, unless the server has other conditions now.
func read(ctx context.Context, s clients.Server, old reading, all bool) reading {
	if s.Client.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.Client.Timeout)
		defer cancel()
	}
	if !all {
		now := s.Client.Figures(ctx, s.Address)
		if now.State == fourletter.Unreachable || now.State == fourletter.Serving && sameConditions(now, old.status) {
			now.Conditions, now.Events, now.EnviErr = old.status.Conditions, old.status.Events, old.status.EnviErr
			return reading{status: now}
		}
	}
	r := reading{status: s.Client.Status(ctx, s.Address)}
	if r.status.State != fourletter.Serving {
		return r
	}
	r.conf = new(fourletter.ConfAnswer)
	if answer, err := s.Client.Ask(ctx, s.Address, fourletter.Conf); err == nil {
		*r.conf, _ = fourletter.ParseConf(answer)
	}
	return r
}

func sameConditions(a, b fourletter.Status) bool {
	codes := func(s fourletter.Status) (out []string) {
		for _, c := range s.Conditions {
			out = append(out, string(c.Code))
		}
		slices.Sort(out)
		return out
	}
	return slices.Equal(codes(a), codes(b))
}

func (p *poller) clients(i int) func(context.Context) func(*model) {
	return func(ctx context.Context) func(*model) {
		list, err := p.servers[i].Connections(ctx)
		at := time.Now()
		return func(m *model) { m.takeClients(i, at, list, err) }
	}
}

// busy asks who writes. One server is enough: that which has counted most, because a server begins anew when it starts.
func (p *poller) busy(ctx context.Context) func(*model) {
	if i := p.counting; i >= 0 {
		if a, err := p.servers[i].Busy(ctx); err == nil {
			return func(m *model) { m.takeWrites(&a, nil) }
		}
	}
	var most *fourletter.BusyAnswer
	var errs []error
	best := -1
	for i, s := range p.servers {
		a, err := s.Busy(ctx)
		if err != nil {
			errs = append(errs, err)
		} else if most == nil || a.Total.Count > most.Total.Count {
			most, best = &a, i
		}
	}
	return func(m *model) {
		p.counting = best
		if most != nil {
			errs = nil
		}
		m.takeWrites(most, reason(errs))
	}
}

// reason returns the error that tells most: a server that does not count writes, or else the first.
func reason(errs []error) error {
	for _, err := range errs {
		if errors.Is(err, clients.ErrNotCounted) || hidden(err) {
			return err
		}
	}
	if len(errs) > 0 {
		return errs[0]
	}
	return nil
}

// askSession asks for the locks, ephemerals and watches of the client whose details are shown: once, because the answers
// are long.
func (p *poller) askSession(m *model) {
	key := m.views[viewClients].cursor.key
	list := m.clients()
	at := slices.IndexFunc(list, func(c client) bool { return c.rowKey() == key })
	if at < 0 {
		return
	}
	id := list[at].Session.ID
	home := slices.IndexFunc(p.servers, func(s clients.Server) bool { return s.Name == list[at].server })
	knows := home // every server knows the sessions; the leader is the first to know
	if m.ensemble.Leader >= 0 {
		knows = m.ensemble.Leader
	}
	if i := slices.IndexFunc(p.servers, func(s clients.Server) bool { return s.Host != nil }); i >= 0 && p.servers[knows].Host == nil {
		knows = i // the server of this machine hides nothing from root
	}
	p.session.due = time.Time{}
	p.ask(&p.session, 0, func(ctx context.Context) func(*model) {
		a := sessionOf(ctx, id, p.servers[knows], p.servers[home])
		return func(m *model) {
			if m.details {
				m.session = a
			}
		}
	})
}

func sessionOf(ctx context.Context, id fourletter.SessionID, knows, home clients.Server) *sessionAnswer {
	a := &sessionAnswer{id: id}
	dump, err := knows.Dump(ctx)
	a.err = err
	for _, owner := range dump.Ephemerals {
		if owner.ID == id {
			a.nodes = slices.Sorted(slices.Values(owner.Paths))
		}
	}
	for _, r := range clients.Requests(dump.Ephemerals) {
		if r.Session == id {
			a.locks = append(a.locks, r)
		}
	}
	q := watchquery.Query{Session: uint64(id), Top: longList}
	results, missing := clients.QueryWatches(ctx, []clients.Server{home}, q, 0)
	if len(missing) > 0 {
		a.watchErr = missing[0].Err
	}
	if dump.Hidden > 0 || results[0].Totals.Hidden > 0 {
		a.whyHidden = clients.WhyHidden(knows, home)
	}
	a.watches = results[0].Totals.Watches
	for _, r := range results[0].Rows {
		a.watched = append(a.watched, r.Path)
	}
	a.at = time.Now()
	return a
}
