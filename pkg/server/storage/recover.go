package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Recovered is the state that Recover found on disk.
type Recovered struct {
	Tree     *tree.Tree
	LastZxid int64 // of the tree; -1 if the directory is empty and Options forbid a new database
	// Fresh is true if the directory had no snapshot and no log.
	Fresh bool
	// Window has the newest records, oldest first and without a gap up to LastZxid, within the
	// limits of Options. It starts after the snapshot at the earliest.
	Window []Record
	// Epochs are the result of ReadEpochs. HasEpochs is false if neither file exists. EpochsErr is
	// the reason why they cannot be used; it matters only to a member of an ensemble.
	Epochs    Epochs
	HasEpochs bool
	EpochsErr error
	// Rejoin is true if the history was set aside (see [RejoinName]). This server must not vote
	// until it has copied a leader's history.
	Rejoin bool
	// Empty is true if Rejoin is and there is no history, nor any known one that was set aside: the
	// server is new, or has lost its disk.
	Empty bool
	// Origin is where the history comes from.
	Origin Origin
	// Members is the member list that the server used, if it was not that of zoo.cfg.
	Members Members
	// ConfigBefore is the content of /zookeeper/config before the last membership change in the
	// replayed log; nil if there was no change. That membership was in force, because a change is
	// proposed only after the previous one is in force.
	ConfigBefore []byte

	Snapshot SnapshotInfo  // the snapshot that was read; zero if there was none
	Replayed int64         // number of records applied to it
	Took     time.Duration // total duration
	Warnings []string      // for the administrator
}

// Recover reads the newest valid snapshot and replays the log after it. First it completes an
// interrupted truncation or installation. It makes everything that it found durable before it
// returns, because other servers may rely on what this server then reports.
//
// An error that wraps [ErrCorrupt] means that the files do not form one history without a gap.
// Nothing is removed in that case.
func (s *Store) Recover(ctx context.Context) (*Recovered, error) {
	if err := s.usable(); err != nil {
		return nil, err
	}
	start := time.Now()
	if err := s.closeSegment(); err != nil {
		return nil, s.fail(err)
	}
	s.watch.suspend()
	if err := s.checkNotRejoining(); err != nil {
		return nil, err
	}
	if err := s.checkFormat(Format); err != nil {
		return nil, err
	}
	if err := s.loadSmallFiles(); err != nil {
		return nil, err
	}
	if err := s.resumeIntent(); err != nil {
		return nil, err
	}
	snaps, logs, err := s.list()
	if err != nil {
		return nil, err
	}
	r := &Recovered{Members: s.members}
	p := &replay{s: s, r: r, ctx: ctx, window: window{count: s.o.WindowCount, bytes: s.o.WindowBytes}}
	p.Walk = logwalk.Walk{LogDir: s.logDir, Logs: walkFiles(s.logDir, logs), Record: s.reached.record(s.reachedPath()), Goal: logwalk.End, TrustEmpty: s.o.TrustEmpty}
	if err := p.loadSnapshot(snaps); err != nil {
		return nil, err
	}
	if err := p.replayLogs(logs); err != nil {
		return nil, err
	}
	if err := s.adopt(p, len(snaps) == 0 && len(logs) == 0); err != nil {
		return nil, err
	}
	r.Epochs, r.HasEpochs, r.EpochsErr = s.ReadEpochs()
	if r.Rejoin = s.rejoin; r.Rejoin {
		promised, err := s.readEpoch(RejoinName)
		r.Empty = err == nil && promised.value == 0 && r.LastZxid == 0
	}
	if err := s.updateOrigin(r); err != nil {
		return nil, err
	}
	if err := s.watchHistory(cmp.Or(r.Snapshot, s.Stats().LastSnapshot)); err != nil {
		return nil, err
	}
	r.Origin = s.origin
	r.Took = time.Since(start)
	for _, w := range r.Warnings {
		s.log.Warn("recovering", "warning", w)
	}
	return r, nil
}

// loadSmallFiles reads what the files beside the snapshots say about the history.
func (s *Store) loadSmallFiles() (err error) {
	if err := s.forgetLostHistory(); err != nil {
		return err
	}
	if err := s.loadReached(); err != nil {
		return err
	}
	if s.members, err = s.readMembers(); err != nil {
		return err
	}
	return s.readOrigin()
}

// list returns all snapshots and logs.
func (s *Store) list() (snaps, logs []NamedFile, err error) {
	if snaps, logs, err = List(s.fs, s.snapDir); err != nil || s.snapDir == s.logDir {
		return snaps, logs, err
	}
	_, logs, err = List(s.fs, s.logDir)
	return snaps, logs, err
}

// adopt makes the replayed history durable, and sets the Store's state from it.
func (s *Store) adopt(p *replay, fresh bool) error {
	if err := p.makeDurable(); err != nil {
		return s.fail(fmt.Errorf("make the recovered log durable: %w", err))
	}
	for _, dir := range s.dirs() {
		if err := s.fs.SyncDir(dir); err != nil {
			return s.fail(fmt.Errorf("make %s durable: %w", dir, err))
		}
	}
	s.last, s.recovered, s.sinceRoll = p.Last, true, LogVolume{}
	s.base.Store(p.Base.Zxid)
	p.r.LastZxid, p.r.Fresh = p.Last, fresh
	p.r.Window = p.window.records()
	p.checkDigest()
	s.noteSnapshot(p.r.Snapshot)
	if err := s.grantVote(); err != nil {
		return err
	}
	switch {
	case fresh:
		return s.createDatabase(p.r)
	case p.Base.Path == "":
		s.firstSnapshot(p.r)
	}
	if err := s.removeInitialize(); err != nil {
		p.warn("%v; remove it: with this file, a server that loses its data counts as new and may vote", err)
	}
	return nil
}

// firstSnapshot writes a snapshot after a recovery without one. Only a young server of release 3.4
// and snapshot.trust.empty allow that; with a snapshot on disk, the next start does not need this
// setting (ZOOKEEPER-3781). An error is only a warning, because the log is complete.
func (s *Store) firstSnapshot(r *Recovered) {
	digest := r.Tree.Digest()
	if _, err := s.WriteSnapshot(r.Tree.Snapshot(), &digest); err != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the first snapshot could not be written: %v", err))
	}
}

// createDatabase writes the first snapshot to an empty directory. A server that loses its files
// later is then not mistaken for a new one (ZKDatabase, db.autocreate).
func (s *Store) createDatabase(r *Recovered) error {
	_, err := s.fs.Stat(s.initializeFile())
	asked := err == nil
	if err != nil && !notExist(err) {
		return fmt.Errorf("cannot determine whether this server may begin a history: %w", err)
	}
	rejoins, err := s.rejoins()
	if err = cmp.Or(err, s.checkNeverServed()); err != nil {
		return err
	}
	switch {
	case asked || rejoins:
	case s.o.Member: // before the snapshot: with only that, the server would vote
		if err := s.writeEpoch(RejoinName, 0, true); err != nil {
			return s.fail(err)
		}
	case s.o.NoAutoCreate:
		r.LastZxid = -1
		r.Warnings = append(r.Warnings, "the data directory is empty and db.autocreate is false: this server has no history")
		return nil
	}
	digest := r.Tree.Digest()
	if r.Snapshot, err = s.WriteSnapshot(r.Tree.Snapshot(), &digest); err != nil {
		return s.fail(err)
	}
	if err := s.removeInitialize(); err != nil {
		return s.fail(err)
	}
	return nil
}

// grantVote gives an empty server that was started without a vote its vote, if an operator has
// created the file "initialize" since.
func (s *Store) grantVote() error {
	if _, err := s.fs.Stat(s.initializeFile()); err != nil || s.last != 0 {
		return nil
	}
	if promised, err := s.readEpoch(RejoinName); err != nil || !promised.found || promised.value != 0 {
		return nil
	}
	return s.removeRejoin()
}

// initializeFile is the path of the file with which an operator declares a server new.
func (s *Store) initializeFile() string { return filepath.Join(s.o.DataDir, "initialize") }

// removeInitialize removes that file durably, because it is valid for one database only. A crash
// after the first snapshot may have left it, so each start removes it, as Apache ZooKeeper does
// (FileTxnSnapLog.java, restore).
func (s *Store) removeInitialize() error {
	_, err := s.fs.Stat(s.initializeFile())
	if notExist(err) {
		return nil
	}
	if err == nil {
		err = s.fs.Remove(s.initializeFile())
	}
	if err == nil {
		err = s.fs.SyncDir(s.o.DataDir)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", s.initializeFile(), err)
	}
	return nil
}

// loadSnapshot reads the newest valid snapshot.
func (p *replay) loadSnapshot(snaps []NamedFile) error {
	var bad []error
	err := p.Start(walkFiles(p.s.snapDir, snaps), func(f logwalk.File) error {
		if err := p.ctx.Err(); err != nil {
			return err
		}
		t, info, err := readSnapshot(p.s.fs, f.Path, p.s.o.Tree)
		if err != nil {
			bad = append(bad, err)
			p.warn("skipped %v", err)
			return logwalk.Unusable(err) // also after an error of the disk
		}
		p.r.Tree, p.r.Snapshot = t, info
		return nil
	})
	if err != nil || p.Begun {
		return err
	}
	if len(bad) > 0 {
		return fmt.Errorf("no snapshot in %s can be read: %w; restore one from a backup, or, in an ensemble, let this server copy the state from the leader: zkctl server rejoin",
			p.s.snapDir, errors.Join(bad...))
	}
	p.r.Tree = tree.New(p.s.o.Tree)
	return nil
}

func (p *replay) warn(format string, args ...any) {
	p.r.Warnings = append(p.r.Warnings, fmt.Sprintf(format, args...))
}
