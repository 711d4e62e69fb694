package transport

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// sshdSessions is the default of MaxSessions: the number of sessions that sshd allows on one connection.
	sshdSessions = 10
	// maxCommands is the maximum number of commands on one connection. The remaining sessions are for higher ranks.
	maxCommands = 6
)

// A rank decides who gets a session first.
type rank int

const (
	ordinary rank = iota
	prior         // a brief change, such as the renewal of a lock, which must not wait for reads that hang
	urgent        // it stops a command
)

func (c Command) rank() rank {
	if c.Brief && !c.Reads {
		return prior
	}
	return ordinary
}

// sessions distributes the sessions of one connection. The host limits their number. The limit is unknown until the
// host refuses a session. If there is more than one, one is reserved for stopping commands.
type sessions struct {
	mu     sync.Mutex
	limit  int // number of sessions that the host allows, as far as known
	taken  int // in use, or being opened
	urgent int // those of taken that are used to stop commands
	kept   int // in use until the connection is closed; not included in taken
	open   int // opened by the host
	ended  int // number of sessions that were released
	queue  []*turn
}

// turn is a command that waits for a session.
type turn struct {
	rank  rank
	ready chan struct{} // closed when the command gets a session
}

var errStalled = errors.New("all sessions are in use for long")

// take waits for a free session. Higher ranks come first. With mayLeave, it returns errStalled if the host allows only a
// few sessions, and none of them ends for a moment.
func (s *sessions) take(ctx context.Context, r rank, mayLeave bool) error {
	t := &turn{rank: r, ready: make(chan struct{})}
	s.mu.Lock()
	at := len(s.queue)
	for at > 0 && s.queue[at-1].rank < r {
		at--
	}
	s.queue = slices.Insert(s.queue, at, t)
	s.serve()
	defer s.mu.Unlock()
	var err error
	for err == nil {
		ended := s.ended
		s.mu.Unlock()
		select {
		case <-t.ready:
		case <-ctx.Done():
		case <-time.After(moment):
		}
		s.mu.Lock()
		switch {
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case isClosed(t.ready):
			return nil
		case mayLeave && s.limit < sshdSessions && s.ended == ended:
			err = errStalled
		}
	}
	if i := slices.Index(s.queue, t); i >= 0 {
		s.queue = slices.Delete(s.queue, i, i+1)
	} else {
		s.drop(r)
	}
	s.serve()
	return err
}

// serve assigns sessions to the commands at the head of the queue. The caller holds mu.
func (s *sessions) serve() {
	for len(s.queue) > 0 {
		t, room := s.queue[0], s.limit-s.kept
		switch t.rank {
		case ordinary:
			room = min(maxCommands, room-1)
		case prior:
			room--
		}
		if s.taken >= max(1, room) {
			return
		}
		s.queue = s.queue[1:]
		s.taken++
		if t.rank == urgent {
			s.urgent++
		}
		close(t.ready)
	}
}

// drop counts a session as free. The caller holds mu.
func (s *sessions) drop(r rank) {
	s.taken--
	if r == urgent {
		s.urgent--
	}
}

// keep moves n sessions from taken to kept.
func (s *sessions) keep(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept += n
	s.taken -= n
	s.serve()
}

// opened counts a session as opened by the host.
func (s *sessions) opened() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open++
}

// release returns a session that was opened.
func (s *sessions) release(r rank) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	s.ended++
	s.drop(r)
	s.serve()
}

// giveBack returns a session that was taken but not opened. It returns the number of other open sessions that will end.
// With tooMany, the host refused the session because of them, so their number is the limit.
func (s *sessions) giveBack(r rank, tooMany bool) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(r)
	others := s.open - s.kept
	if tooMany && others > 0 {
		s.limit = min(s.limit, s.open)
	}
	s.serve()
	return others
}

// full reports whether no session will become free soon, because all are used by commands that may run for a long time.
func (s *sessions) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taken+s.kept >= s.limit && s.urgent == 0
}
