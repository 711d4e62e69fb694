package notice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// The pause between two rounds grows with the age of the recovery.
const (
	shortestPause = time.Second
	longestPause  = 30 * time.Second
)

// A Sender tells given-up servers. Its methods are safe for concurrent use, and it may be nil.
type Sender struct {
	Entries    []givenup.Entry
	Identity   func() Identity
	Zxid       func() int64 // its last one
	Members    func() []config.Server
	Conditions *condition.Registry

	down      sync.Map    // has the Entries whose servers have answered WasDown
	contested atomic.Bool // a server has answered Served
	reported  atomic.Bool // it has set the condition
}

// due returns the entries that are in force. A recovery that was interrupted may not have replaced the history, and a host may
// have become a member again.
func (s *Sender) due() []givenup.Entry {
	if s == nil {
		return nil
	}
	own, members := s.Identity(), lists.Flat(s.Members(), func(m config.Server) []config.Address { return m.Addresses })
	return lists.Filter(s.Entries, func(e givenup.Entry) bool {
		member := slices.ContainsFunc(members, func(a config.Address) bool { return e.Is(a.Host, a.ElectionPort) })
		return e.Ensemble == own.Ensemble && own.History != 0 && e.History != own.History && !member
	})
}

// Servers returns the servers that are given up.
func (s *Sender) Servers() []givenup.Server {
	return lists.Unique(lists.Map(s.due(), func(e givenup.Entry) givenup.Server { return e.Server }))
}

func (s *Sender) noticeOf(e givenup.Entry, stop, asks bool) Notice {
	n := Notice{Ensemble: e.Ensemble, History: e.History, ID: e.ID, Age: time.Since(e.At), Stop: stop, Asks: asks, Source: e.Source, Zxid: s.Zxid(), Down: []int{}}
	for _, other := range s.Entries {
		if _, down := s.down.Load(other); down && other.History == e.History {
			n.Down = append(n.Down, other.ID)
		}
	}
	return n
}

// For returns the notice for a server that has sent a vote with this history, and whether it is given up.
func (s *Sender) For(id int, history uint64) (Notice, bool) {
	if s == nil {
		return Notice{}, false
	}
	voted := func(e givenup.Entry) bool { return e.ID == id && e.History == history }
	if !slices.ContainsFunc(s.Entries, voted) { // the usual case needs no identity
		return Notice{}, false
	}
	e := lists.First(s.due(), voted)
	return s.noticeOf(e, !s.contested.Load(), false), e.History != 0
}

// Run sends notices with ask until ctx ends.
func (s *Sender) Run(ctx context.Context, ask func(address string, n Notice) Answer) {
	for {
		s.Round(ask)
		pause := longestPause
		for _, e := range s.Entries {
			pause = min(pause, time.Since(e.At)/1000)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(pause, shortestPause)):
		}
	}
}

// Round asks all servers before it tells any to stop. One may have been down for maintenance during a rehearsal, while the
// others served.
func (s *Sender) Round(ask func(string, Notice) Answer) {
	due := s.due()
	answers := make([]Answer, len(due))
	parallel.Do(due, len(due), func(i int, e givenup.Entry) {
		if answers[i] = ask(e.Address(), s.noticeOf(e, false, true)); answers[i] == WasDown {
			s.down.Store(e, true)
		}
	})
	if slices.Contains(answers, Served) {
		s.contested.Store(true)
	}
	var running []string
	for i, e := range due {
		why := ""
		switch {
		case answers[i] == WasDown && !s.contested.Load():
			if ask(e.Address(), s.noticeOf(e, true, true)) != Unproven {
				continue // the next round shows whether it has stopped
			}
			why = "it has served since, and the servers that do not answer may have been serving during the recovery"
		case answers[i] == WasDown:
			why = "another one does not"
		case answers[i] == Served:
			why = "it may have been serving during the recovery, has heard the original of the recovered server since, or the recovery was revoked"
		case answers[i] == Ignores:
			why = "its release does not know this notice"
		default:
			continue
		}
		running = append(running, fmt.Sprintf("%s at %s does not stop, because %s", e.Name, e.Host, why))
	}
	if running == nil {
		if s.reported.Swap(false) { // the server's Receiver may have set it
			s.Conditions.Clear(condition.TwoHistories)
		}
		return
	}
	s.reported.Store(true)
	s.Conditions.Set(condition.TwoHistories, "servers that zkctl recover has given up run with the old data: "+strings.Join(running, "; "), twoHistoriesAdvice)
}
