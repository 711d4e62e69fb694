package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// How long a restart in place waits before it goes on, and closes the connections that lag.
const (
	handshakePatience = 200 * time.Millisecond // for connections that were just accepted; only new clients wait meanwhile
	followPatience    = time.Second            // for the next leader, after this server has handed over
	rollPatience      = 2 * time.Second        // for the first transaction of a new log file; no client waits meanwhile
	answerPatience    = time.Second            // for the answers to requests that were read
)

// Forecast says what [Server.Suspend] would do. next may be nil. It serves only zkctl's commands.
func (s *Server) Forecast(next *inplace.Terms) inplace.Forecast {
	p := s.parts.Load()
	if p == nil {
		return inplace.Forecast{Obstacle: "the server does not serve"}
	}
	f := p.pipeline.Forecast(next)
	current, previous, err := p.readUsers()
	f.Running, f.FileUsers = true, err == nil && !s.auth.HasUsers(current, previous)
	return f
}

// Suspend asks the server to end its run for a restart in place: see [Options.Suspended]. After an error it serves on.
// It serves only zkctl's commands.
func (s *Server) Suspend(ctx context.Context) error {
	p := s.parts.Load()
	if why := s.Forecast(nil).Obstacle; why != "" || p == nil {
		return errors.New(why)
	}
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := s.Alive(limited); err != nil {
		return err
	}
	if err := s.shortenStart(ctx, p); err != nil {
		s.log.Warn("the log could not be shortened before the restart, so that takes longer", "err", err)
	}
	select {
	case s.suspend <- struct{}{}:
		return nil
	case <-s.ended:
		return errors.New("it has stopped")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// muchLog is the size of logs, in bytes, from which on a restart in place does not let the next start read them.
const muchLog = 16 << 20

// shortenStart writes a snapshot if the next start would otherwise spend much time on the log. Clients are served meanwhile.
//
// A start reads the whole file in which the transactions after the snapshot begin. So a large one must end before the snapshot.
func (s *Server) shortenStart(ctx context.Context, p *parts) error {
	if size, err := p.log.toRead(s.cfg.DataLogDir); err != nil || size <= muchLog {
		return errors.Join(err, p.pipeline.ShortenReplay())
	}
	p.log.rollAt.Store(nextZxid)
	// Only a transaction begins a file, and the ensemble may be idle. This one changes nothing: no session has that id.
	r := quorum.Request{Session: s.cfg.MyID<<56 | 1, Cxid: claim.Xid(s.cfg.MyID, 0), Op: claim.Op, Body: claim.Body()}
	if p.peer == nil || p.peer.Status().Role == zab.Leading {
		p.pipeline.Request(zab.Sid(s.cfg.MyID), r)
	} else {
		p.consensus.Forward(r)
	}
	ctx, cancel := context.WithTimeout(ctx, rollPatience)
	defer cancel()
	errRoll := s.await(ctx, func(*pipeline.Pipeline) bool {
		applied, _ := p.pipeline.Applied()
		return applied >= p.log.rollAt.Load()
	})
	_, err := p.pipeline.TakeSnapshot()
	return errors.Join(errRoll, err)
}

// pause hands over the leadership, stops reading requests, and answers those that were read.
func (s *Server) pause(ctx context.Context) *inplace.State {
	s.log.Info("restarting in place")
	s.eachFront(ctx, handshakePatience, (*front.Server).StopAccepting)
	tuning.Step("stop-accepting")
	if s.stepAside() {
		wait, cancel := context.WithTimeout(ctx, followPatience)
		_ = s.await(wait, (*pipeline.Pipeline).Serving) // its clients are still held otherwise, and may be passed on
		cancel()
	}
	tuning.Step("hand-over")
	st := &inplace.State{Paused: inplace.Now(), Clients: s.pipeline.Forecast(nil).Clients}
	s.eachFront(ctx, answerPatience, (*front.Server).StopReading)
	tuning.Step("stop-reading")
	s.pipeline.Leave()
	return st
}

// eachFront calls do for the client ports at the same time.
func (s *Server) eachFront(ctx context.Context, limit time.Duration, do func(*front.Server, context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var wg sync.WaitGroup
	for _, f := range s.fronts {
		wg.Go(func() { do(f, ctx) })
	}
	wg.Wait()
}

// passOn adds the ports and the connections to the state, after the consensus has ended.
func (s *Server) passOn(st *inplace.State) {
	tuning.Step("leave")
	sessions := s.pipeline.Suspend(st, s.diskLog.unapplied())
	for _, f := range s.fronts {
		f.Suspend(st, sessions)
	}
	s.opts.Suspended(st)
	tuning.Step("pass-on")
}

// resume takes over the connections from before a restart in place, once. The ports are open.
func (s *Server) resume() {
	st := s.opts.Resume
	if st == nil {
		return
	}
	tuning.Step("load")
	s.opts.Resume = nil
	defer st.Close()
	if !s.pipeline.Resume(st) {
		return
	}
	for _, f := range s.fronts {
		f.Resume(st)
	}
	for _, c := range st.Conns {
		if c.Left() {
			st.Lose("its port is gone")
		}
	}
	tuning.Step("resume")
}
