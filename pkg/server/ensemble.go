package server

import (
	"math/rand/v2"
	"time"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/runlock"
	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// heartbeat makes followers leave a silent leader after about a second, as in etcd.
const heartbeat = 200 * time.Millisecond

// newConsensus creates a quorum.Peer, or a quorum.Standalone for a standalone server.
func (s *Server) newConsensus(r *storage.Recovered) error {
	log := &diskLog{store: s.store, pipeline: s.pipeline, joins: s.joins, rebased: s.memory.wake, maxSize: max(s.cfg.TxnLogSizeLimitInKb, 0) << 10}
	s.diskLog = log
	if !s.cfg.Distributed() {
		s.consensus = quorum.NewStandalone(zab.Zxid(r.LastZxid), log, s.pipeline, s.log, s.metrics)
		return nil
	}
	if err := s.saveMembers(r); err != nil {
		return err
	}
	peer, err := quorum.NewPeer(s.quorumConfig(r), log, s.pipeline)
	if err != nil {
		return err
	}
	s.consensus, s.peer = peer, peer
	return nil
}

func (s *Server) quorumConfig(r *storage.Recovered) quorum.Config {
	c := s.cfg
	q := quorum.Config{
		Self: zab.Sid(c.MyID), TickTime: c.TickTime, InitLimit: c.InitLimit, SyncLimit: c.SyncLimit,
		CnxTimeout: c.CnxTimeout, ListenOnAllIPs: c.QuorumListenOnAllIPs, Membership: c.Membership(),
		Epochs: zab.Epochs(r.Epochs), LastZxid: zab.Zxid(r.LastZxid), Rejoin: r.Rejoin,
		Empty: r.Empty, MayFound: c.DBAutocreate, Origin: zab.Origin(r.Origin), NewDatabase: newDatabase(r), KeepOrigin: s.keepOrigin,
		WindowCount: c.CommitLogCount, WindowBytes: s.memory.buffers.window, MaxPacket: maxForwarded(c), QueueBytes: 2 * int(s.memory.buffers.requests),
		ReadOnly: c.ReadOnlyModeEnabled, BindTries: c.ElectionPortBindRetry, NotifyMin: c.MinNotificationInterval,
		SASL: s.quorumSASL, CheckAddress: c.QuorumCheckAddress, TLS: s.quorumTLS(), History: s.history(), ForceSnap: c.ForceSnapshotSync,
		Logger: s.log, Metrics: s.metrics, Conditions: s.conditions, Moved: s.record.moved, TreeLimit: s.memory.toldLimit, NewTreeLimit: s.memory.wake,
		NoticeFor: s.recoveries.noticeFor, HearNotice: s.recoveries.hear,
		HoldsClients: s.pipeline.Resuming, Rank: c.LeaderPriority - preference.Default, Locked: func() bool { return c.File != "" && runlock.Held(c.File) },
	}
	if c.File != "" {
		q.NewAddress = func(sid int64) (config.Server, bool) { return clientaddr.ReadRecord(c.File).Moves.Of(sid) }
	}
	if c.ClientHoldTime > 0 {
		q.Contact, q.Grace = s.pipeline.Contact, c.ClientHoldTime
	}
	if c.FastFailover {
		q.Contact, q.Heartbeat = s.pipeline.Contact, heartbeat
	}
	if c.ElectionPortBindRetry == 0 {
		q.BindTries = -1 // for ever
	}
	if _, set := c.Raw["fastleader.maxNotificationInterval"]; set {
		q.NotifyMax = c.MaxNotificationInterval // quorum's own default is shorter than Apache's
	}
	q.Roster, q.KeepRoster = s.readRoster(), func(r zab.Roster) error { return s.store.KeepIncarnations(r.String()) }
	q.Reconfig = s.reconfig(r)
	q.Served, q.ServedNext = s.parseMembers(r.Origin.Served), s.parseMembers(r.Origin.ServedNext)
	if !r.HasEpochs { // the first start in an ensemble (QuorumPeer.loadDataBase)
		epoch := zab.Zxid(r.LastZxid).Epoch()
		q.Epochs = zab.Epochs{Accepted: epoch, Current: epoch}
	}
	for _, rec := range r.Window {
		if zab.Zxid(rec.Zxid).Counter() == 0 { // a standalone server's counter has wrapped; no learner takes that in a DIFF
			q.Window = nil
		}
		q.Window = append(q.Window, zab.Proposal{Zxid: zab.Zxid(rec.Zxid), Data: rec.Data})
	}
	return q
}

// parseMembers parses a member list with which this server has served; nil if there is
// none.
func (s *Server) parseMembers(text string) *config.Membership {
	if text == "" {
		return nil
	}
	m, err := config.ParseMembership(text)
	if err != nil { // its checksum is right, so it was written by a newer release
		s.log.Warn("cannot parse the member list with which the ensemble last served; using only that of zoo.cfg", "file", storage.OriginName, "err", err)
		return nil
	}
	return &m
}

// readRoster returns the stored incarnations. A server can start without them: it learns those of
// the others from their votes, and gets a new one from the leader.
func (s *Server) readRoster() zab.Roster {
	var r zab.Roster
	text, err := s.store.ReadIncarnations()
	if err == nil && text != "" {
		r, err = zab.ParseRoster(text)
	}
	if err != nil {
		s.log.Warn("ignoring a file that cannot be read; it is written again when this server has joined the others", "file", storage.IncarnationsName, "err", err)
	}
	return r
}

// newDatabase returns the number for the history if it has none when this server becomes
// leader. Servers that have data of the same history, but not its number, choose the same
// one.
func newDatabase(r *storage.Recovered) uint64 {
	if r.LastZxid == 0 {
		return max(rand.Uint64(), 1)
	}
	return r.Tree.HistoryID()
}

func (s *Server) keepOrigin(o zab.Origin) error { return s.store.KeepOrigin(storage.Origin(o)) }
