package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

const (
	surveyAge     = 3 * time.Second // until the servers are asked again
	surveyTimeout = 2 * time.Second // for each word
)

// A survey asks all members of the ensemble for their state while somebody looks at the page. However many browsers do,
// each member is asked once in surveyAge.
type survey struct {
	s *Server

	mu      sync.Mutex
	last    *surveyed
	pending chan struct{} // closed when the answers are there; nil if nobody waits for any
}

// surveyed is the result of a survey.
type surveyed struct {
	at       time.Time
	members  []member
	statuses []fourletter.Status
	ensemble page.Ensemble
}

// A member is a server to ask.
type member struct {
	id      int64  // 0 for a server that stands alone
	address string // for clients
	tls     bool
	here    bool // it is this server
	voter   bool
}

func newSurvey(s *Server) *survey { return &survey{s: s} }

// latest returns the last answers, or new ones if these are too old. If ctx ends first, they may be old or missing.
func (v *survey) latest(ctx context.Context) *surveyed {
	v.mu.Lock()
	if v.last != nil && time.Since(v.last.at) < surveyAge {
		defer v.mu.Unlock()
		return v.last
	}
	if v.pending == nil {
		v.pending = make(chan struct{})
		go v.ask(v.last)
	}
	pending := v.pending
	v.mu.Unlock()
	select {
	case <-pending:
	case <-ctx.Done():
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.last == nil {
		return &surveyed{ensemble: page.Ensemble{Reasons: []string{}, Servers: []page.Server{}, Findings: []page.Finding{}}}
	}
	return v.last
}

// leader returns the address of the last known leader, or "".
func (v *survey) leader() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.last == nil {
		return ""
	}
	return v.last.ensemble.Leader
}

// ask asks all members at the same time.
func (v *survey) ask(before *surveyed) {
	now := &surveyed{members: v.s.toAsk()}
	now.statuses = make([]fourletter.Status, len(now.members))
	client := fourletter.Client{Timeout: surveyTimeout}
	secure := client
	if slices.ContainsFunc(now.members, func(m member) bool { return m.tls && !m.here }) {
		// Without a readable key, the handshake fails, and the server counts as unreachable.
		secure.TLS, _ = tlsconf.Self("ssl.", v.s.cfg.TLS)
	}
	var wg sync.WaitGroup
	for i, m := range now.members {
		wg.Go(func() {
			switch {
			case m.here:
				now.statuses[i] = fourletter.StatusFrom(m.address, v.s.words.own)
			case m.tls:
				now.statuses[i] = secure.Status(context.Background(), m.address)
			default:
				now.statuses[i] = client.Status(context.Background(), m.address)
			}
		})
	}
	wg.Wait()
	now.at = time.Now()
	now.judge(v.s, before)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.last = now
	close(v.pending)
	v.pending = nil
}

// own answers a word of this server without its whitelist, which is for clients.
func (w *words) own(word string) ([]byte, error) {
	if !w.s.pipeline.Serving() && !fourletter.AnswersWithoutQuorum(word) {
		return nil, fourletter.ErrNotServing
	}
	var b bytes.Buffer
	err := w.print(word, &b)
	return b.Bytes(), err
}

// toAsk returns the members with their addresses for clients. A member list may leave these out; then the port is assumed
// to be that of this server.
func (s *Server) toAsk() []member {
	host, port := s.clientAddress()
	secure := port == 0
	if secure {
		host, port = s.cfg.SecureClientPortAddress, s.cfg.SecureClientPort
	}
	if !s.cfg.Distributed() {
		if unspecified(host) {
			host, _ = os.Hostname() // "" is shown as an address without a host
		}
		return []member{{address: hostPort(host, port), here: true, voter: true}}
	}
	var out []member
	for _, m := range s.members().Servers {
		one := member{id: m.ID, here: m.ID == s.cfg.MyID, voter: m.Role != config.Observer}
		at, number := m.ClientHost, m.ClientPort
		if number == 0 {
			at, number, one.tls = "", port, secure
			if one.here {
				at = host
			}
		}
		if unspecified(at) && len(m.Addresses) > 0 {
			at = m.Addresses[0].Host
		}
		one.address = hostPort(strings.Trim(at, "[]"), number)
		out = append(out, one)
	}
	if !slices.ContainsFunc(out, func(m member) bool { return m.here }) { // it has left the ensemble, or has not joined yet
		out = append(out, member{id: s.cfg.MyID, address: hostPort(host, port), here: true})
	}
	return out
}

// unspecified reports whether a host stands for all addresses.
func unspecified(host string) bool {
	return slices.Contains([]string{"", "0.0.0.0", "::", "[::]", "0:0:0:0:0:0:0:0", "[0:0:0:0:0:0:0:0]"}, host)
}

// judge evaluates the answers. before is the previous survey, or nil.
func (x *surveyed) judge(s *Server, before *surveyed) {
	f := doctor.Facts{At: x.at}
	addresses := make([]string, len(x.members))
	for i, m := range x.members {
		addresses[i] = m.address
		server := doctor.Server{Name: m.address, Status: x.statuses[i], ID: int(m.id), Voter: m.voter, There: doctor.ShellOn(m.address, "sudo")}
		if m.here && s.cfg.Distributed() {
			list := s.members()
			server.Members = list.Text()
		}
		f.Servers = append(f.Servers, server)
	}
	f.Network = "--servers " + quote.Word(strings.Join(addresses, ","))
	f.CountVoters()
	if before != nil && x.at.Sub(before.at) < time.Minute && len(before.statuses) == len(x.statuses) && f.Busy() {
		for i := range f.Servers { // who was busy a moment ago, too, is
			f.Servers[i].Before = &before.statuses[i]
		}
	}
	e := fourletter.Evaluate(x.statuses, f.Voters)
	x.ensemble = page.Ensemble{
		Verdict: [...]string{"healthy", "degraded", "down"}[e.Verdict], Reasons: append([]string{}, e.Reasons...),
		Servers: make([]page.Server, len(x.members)), Findings: []page.Finding{}, Version: s.opts.Version,
	}
	for i, m := range e.Members {
		x.ensemble.Servers[i] = pageServer(x.members[i], m)
		if m.State == fourletter.Serving {
			x.ensemble.Serving++
		}
		if x.members[i].here {
			x.ensemble.Here = x.members[i].address
		}
	}
	if e.Leader >= 0 {
		x.ensemble.Leader = x.members[e.Leader].address
	}
	for _, d := range doctor.Diagnose(f) {
		x.ensemble.Findings = append(x.ensemble.Findings, page.Finding{
			Code: string(d.Code), Severity: string(d.Severity), On: d.On, What: d.What, Why: d.Why, Advice: d.Advice,
			Commands: append([]string{}, d.Commands...),
		})
	}
}

func pageServer(from member, m fourletter.Member) page.Server {
	out := page.Server{ID: from.id, Address: from.address, Here: from.here, State: m.State.String()}
	if m.Err != nil {
		out.Problem = m.Err.Error()
		var ask *fourletter.AskError
		if errors.As(m.Err, &ask) { // the address is there already
			out.Problem = ask.Err.Error()
		}
	}
	if m.State != fourletter.Serving {
		return out
	}
	out.Role, out.Zxid, out.Version = m.Role, m.Zxid.String(), m.Version
	out.Connections, out.Outstanding, out.Znodes = &m.Connections, &m.Outstanding, &m.NodeCount
	out.LatencyAvg, out.LatencyMax = &m.Latency.Avg, &m.Latency.Max
	if m.LagKnown {
		out.Lag = new(max(m.Lag, 0)) // the servers were not asked in one instant
	}
	if m.DataSize != fourletter.Unknown {
		out.DataBytes = &m.DataSize
	}
	if m.Uptime >= 0 {
		out.Uptime = new(int64(m.Uptime / time.Second))
	}
	return out
}

// name returns how events name a server.
func (m member) name() string { return cmp.Or(m.address, "this server") }
