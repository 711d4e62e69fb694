package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/notice"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// recoveries is the server's part of package notice, for one run from its files.
type recoveries struct {
	sender   *notice.Sender   // nil unless a recovery has given up other servers
	listen   string           // see quorum.SendNotices
	receiver *notice.Receiver // nil for a standalone server
	wake     chan struct{}    // a term has begun
	givenUp  context.Context  // ends when this server is given up
	history  func() uint64    // returns the number of this server's
	ensemble atomic.Pointer[string]
}

// newRecoveries prepares the notices to and from this server.
func (s *Server) newRecoveries(r *storage.Recovered) *recoveries {
	givenUp, stop := context.WithCancel(context.Background())
	rs := &recoveries{wake: make(chan struct{}, 1), givenUp: givenUp}
	history, dataDir := r.Origin.Database, s.cfg.DataDir
	rs.history = func() uint64 {
		if p := s.parts.Load(); p != nil && p.peer != nil {
			return p.peer.Status().Origin.Database
		}
		return history
	}
	identity := func() notice.Identity {
		return notice.Identity{Ensemble: rs.ensembleID(dataDir), History: rs.history()}
	}
	machine, loaded := s.pipeline, r.LastZxid
	zxid := func() int64 {
		applied, _ := machine.Applied()
		return cmp.Or(applied, loaded)
	}
	outages := notice.LoadOutages(filepath.Join(s.cfg.DataDir, storage.VersionDir, notice.OutagesName), r.Epochs.Current)
	receiver := &notice.Receiver{ID: int(s.cfg.MyID), Identity: identity, History: rs.history, Zxid: zxid, Outages: outages, Conditions: s.conditions, Stop: stop,
		Members: func() *zab.Membership { return s.members().Zab() }}
	if s.cfg.Distributed() {
		_ = outages.TakeRevocation() // keepOutages tries again, and reports the error
		if rs.receiver = receiver; outages.GivenUp(history) {
			stop()
		}
	}
	file, err := s.readRecovery()
	if err != nil {
		s.log.Warn("the servers that zkctl recover has given up are not told so", "err", err)
	} else if len(file.GivenUp) > 0 {
		rs.sender = &notice.Sender{Entries: file.GivenUp, Identity: identity, Zxid: zxid, Members: func() []config.Server { return s.members().Servers }, Conditions: s.conditions}
	}
	if !s.cfg.Distributed() {
		rs.listen = file.Listen
	}
	return rs
}

// readRecovery reads the file of zkctl recover. A standalone server with such a file also needs the keys and passwords for
// other servers.
func (s *Server) readRecovery() (givenup.File, error) {
	if s.cfg.File == "" {
		return givenup.File{}, nil
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(s.cfg.File), givenup.FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return givenup.File{}, nil
	}
	if err == nil && !s.cfg.Distributed() {
		err = s.loadPeerSecurity()
	}
	if err != nil {
		return givenup.File{}, err
	}
	return givenup.ParseFile(text)
}

// ensembleID returns the id that the installer has given the ensemble, or "". A first installation writes it after the start.
func (rs *recoveries) ensembleID(dataDir string) string {
	if id := rs.ensemble.Load(); id != nil {
		return *id
	}
	text, _ := os.ReadFile(filepath.Join(dataDir, givenup.IDName)) // without it, the server takes no part in notices
	id := strings.TrimSpace(string(text))
	if id != "" {
		rs.ensemble.Store(&id)
	}
	return id
}

// termBegan lets keepOutages note a new epoch at once.
func (rs *recoveries) termBegan() {
	select {
	case rs.wake <- struct{}{}:
	default:
	}
}

// joins records an epoch that this member accepts, while write makes it durable. If the server ends before it serves in that
// epoch, its next start then still knows since when it has not served.
func (s *Server) joins(epoch int64, write func() error) error {
	var saved sync.WaitGroup
	defer saved.Wait()
	if rs := s.recoveries; rs.receiver != nil && rs.ensembleID(s.cfg.DataDir) != "" {
		rs.receiver.Outages.Joins(epoch)
		saved.Go(func() { _ = rs.receiver.Outages.Save(false) }) // keepOutages tries again, and reports the error
	}
	return write()
}

// keepOutages records when this member serves, until ctx ends.
func (s *Server) keepOutages(ctx context.Context) error {
	rs := s.recoveries
	givenUp, failed := rs.givenUp.Done(), false
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-givenUp:
			givenUp = nil
		case <-rs.wake:
		case <-periodic.After(notice.LookEvery):
		}
		now := time.Now()
		if st := s.peer.Status(); st.Serving {
			rs.receiver.Outages.Serves(now, st.Epochs.Current)
		}
		if rs.receiver.Expire(now); rs.ensembleID(s.cfg.DataDir) == "" {
			continue
		}
		err := errors.Join(rs.receiver.Outages.TakeRevocation(), rs.receiver.Outages.Save(ctx.Err() != nil))
		if err != nil && !failed {
			s.log.Warn("cannot record when this server has served", "err", err)
		}
		failed = err != nil
	}
	return nil
}

// sendNotices tells the servers that a recovery has given up, until ctx ends.
func (s *Server) sendNotices(ctx context.Context) error {
	c, rs := s.cfg, s.recoveries
	q := quorum.Config{Self: -1, TickTime: c.TickTime, SyncLimit: max(c.SyncLimit, 1), CnxTimeout: c.CnxTimeout, ListenOnAllIPs: c.QuorumListenOnAllIPs,
		SASL: s.quorumSASL, TLS: s.quorumTLS(), Logger: s.log, NoticeFor: rs.noticeFor}
	for _, e := range rs.sender.Entries { // only members may log in with Kerberos
		q.Membership.Servers = append(q.Membership.Servers, config.Server{ID: int64(e.ID), Addresses: []config.Address{{Host: e.Host, ElectionPort: e.Port}}})
	}
	quorum.SendNotices(ctx, q, rs.listen, func(ask func(string, []byte) ([]byte, uint64)) {
		rs.sender.Run(ctx, func(address string, n notice.Notice) notice.Answer {
			frame, led := ask(address, notice.Frame(n))
			if led != 0 && led == n.History {
				return notice.Ignores
			}
			answer, _ := notice.Parse[notice.Answer](frame) // or else Silent
			return answer
		})
	})
	return nil
}

// noticeFor is called for each vote that arrives.
func (rs *recoveries) noticeFor(sid zab.Sid, history uint64) []byte {
	if r := rs.receiver; r != nil {
		r.HearVote(int(sid), history, time.Now())
	}
	if n, givenUp := rs.sender.For(int(sid), history); givenUp {
		return notice.Frame(n)
	}
	return nil
}

func (rs *recoveries) hear(frame []byte, from string) (answer []byte, isNotice bool) {
	n, isNotice := notice.Parse[notice.Notice](frame)
	if !isNotice {
		return nil, false
	}
	if a := rs.receiver.Hear(n, from, time.Now()); n.Asks {
		answer = notice.Frame(a)
	}
	return answer, true
}

// errRevoked ends the run of a server that is no longer given up.
var errRevoked = errors.New("the recovery was revoked")

// stayGivenUp waits until ctx ends or an operator revokes the recovery. The process stays, because its unit would start it
// again, and so that it can tell why it does not serve. The consensus has ended.
func (s *Server) stayGivenUp(ctx context.Context) error {
	history := s.recoveries.history()
	s.parts.Store(nil)
	s.conditions.Set(condition.GivenUp, "zkctl recover has given this server up, and the ensemble has gone on without it. It keeps its data, and no longer serves",
		"take its address out of the clients' settings, and use the current inventory. If that recovery was a rehearsal or a mistake: zkctl recover --revoke -i INVENTORY. "+
			"To use the host again, see docs/disasters.md, If the lost hosts return")
	for s.recoveries.receiver.Outages.GivenUp(history) {
		select {
		case <-ctx.Done():
			return nil
		case <-periodic.After(notice.LookEvery):
		}
	}
	s.log.Warn("an operator has revoked the recovery that gave this server up; it starts again from its files")
	s.conditions.Clear(condition.GivenUp)
	return errRevoked
}
