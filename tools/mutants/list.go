package main

import "slices"

const (
	zab        = "./pkg/server/zab"
	storage    = "./pkg/server/storage"
	pipeline   = "./pkg/server/pipeline"
	workqueue  = "./pkg/server/workqueue"
	server     = "./pkg/server"
	simulation = "./test/server/simulation"
)

// mutants is the list. A name describes what the broken code does.
func mutants() []mutant {
	return slices.Concat(ofZab(), ofStorage(), ofMembers(), ofState(), ofApache(), ofHistories(), ofDuplicates(), ofKept(), ofSafety())
}

func ofZab() []mutant {
	const following, leader, broadcast, apply = zab + "/following.go", zab + "/leader.go", zab + "/broadcast.go", zab + "/apply.go"
	return []mutant{
		{"a follower acknowledges a proposal before the sync", apply,
			"p.whenLogged(pr.Zxid, (*Peer).sendAck)", "p.sendAck(pr.Zxid)", zab, "."},
		{"a leader counts its own acknowledgement before the sync", broadcast, "return lead.acked >= z", "return true", zab, "."},
		{"a leader commits what a follower has not acknowledged", broadcast, "l.stage >= synced && l.acked >= z", "l.stage >= synced", zab, "."},
		{"an early acknowledgement counts before NEWLEADER is acknowledged", broadcast, "l.stage >= synced && l.acked >= z", "l.acked >= z", zab, "."},
		{"currentEpoch is not written before the ACK of NEWLEADER", following,
			"p.setEpochs(Epochs{Accepted: p.epochs.Accepted, Current: f.epoch})", "p.epochs.Current = f.epoch", zab, "."},
		{"acceptedEpoch is not written before ACKEPOCH", following,
			"p.setEpochs(Epochs{Accepted: max(in.Epoch, p.epochs.Accepted), Current: p.epochs.Current})", "p.epochs.Accepted = in.Epoch", zab, "."},
		{"an epoch is promised to two leaders", following, "if in.Epoch <= p.epochs.Accepted {", "if in.Epoch < 0 {", zab, "."},
		{"a gap in the proposals is accepted", apply, "case !tail.precedes(in.Zxid) || in.Zxid.Epoch()", "case in.Zxid.Epoch()", zab, "."},
		{"a TRUNC does not truncate the log", following, "p.out.truncate(in.Zxid)", "", zab, "."},
		{"a leader continues although a learner has a newer history", leader, "case lead.stage != confirming || in.Epoch == -1 || !lead.isBehind(in.Epoch, in.Zxid):", "case lead.stage <= established:", zab, "."},
		{"a leader serves before a quorum has its history", leader, "return l.stage >= synced })", "return l.stage >= confirmed })", zab, "."},
		{"a new epoch is not above those promised", leader, "lead.epoch = max(lead.epoch, in.Epoch+1)", "", zab, "."},
		{"a follower applies a proposal other than the committed one", apply, "case len(open) == 0 || open[0].Zxid != in.Zxid:", "case len(open) == 0:", zab, "."},
		{"a learner that cannot truncate does not request a snapshot", following, "case in.Unable && in.Zxid < p.history.logged && p.snapshotEpoch != -epoch:", "case in.Unable && in.Zxid < 0:", zab, "OnlySnapshot|Traces"},
		{"a learner asks leaders of other epochs for a snapshot", following, "if f.needsSnapshot = p.snapshotEpoch == in.Epoch; f.needsSnapshot {", "if f.needsSnapshot = p.snapshotEpoch != 0; f.needsSnapshot {", zab, "OnlySnapshot"},
		{"a leader ignores what a new voter may have committed", leader, "case p.mayBeCommitted(l, in):", "case p.mayBeCommitted(l, in) && l == nil:", zab, "Proposed"},
		{"a new voter stops a leader although its change cannot be in force", leader, "if m.mayElect(l.sid) && m.HasQuorum(mayHave) && p.mayBeInForce(i) {", "if m.mayElect(l.sid) && m.HasQuorum(mayHave) && i >= 0 {", zab, "Proposed"},
		{"a new voter never proposes itself as leader", zab + "/election.go", "once := !voter && p.standOnce && p.isVoter()", "once := !voter && p.standOnce && voter", zab, "Proposed"},
		{"a voter without weight always proposes itself as leader", zab + "/election.go", "p.members.IsVoter(p.cfg.Self) && !p.gainsWeight(p.cfg.Self)", "p.members.IsVoter(p.cfg.Self)", zab, "Proposed"},
		{"a new voter always proposes itself as leader", zab + "/election.go", "once := !voter && p.standOnce && p.isVoter()", "once := !voter && p.isVoter()", zab, "Proposed"},
		{"an observer forgets the epoch that it has promised", following, "Accepted: max(in.Epoch, p.epochs.Accepted)", "Accepted: in.Epoch", zab, "Promise|Traces"},
		{"a voter follows a leader of an older epoch than promised", following, "return p.isObserver() && !p.isVoter() && ", "return ", zab, "Promise"},
		{"a membership in force counts as proposed", zab + "/peer.go", "p.activate(c.InForce)", "p.noteMembers(c.InForce)", zab, "InForce"},
		{"a membership that was never committed survives a snapshot", following, "p.next = nil // what was", "p.dropTruncated() // what was", zab, "SnapshotReplaces"},
		{"a voter in an earlier round gets an answer to every message", zab + "/election.go", "if e := p.election; e.late[in.From] != in.Vote {", "if e := p.election; e != nil {", zab, "LateVoters"},
		{"a server without its history counts for the quorum of a new epoch", following, "\tif p.noVote && !f.elected {\n\t\tcurrent = -1", "\tif p.noVote {\n\t\tcurrent += 0", zab, "VoteReturns"},
		{"a server without its history votes", zab + "/peer.go", "p.noVote = c.Rejoin", "", zab, "."},
		{"a leader sends its log although it may be incomplete between two epochs", zab + "/catchup.go", "&& last < w.base:", "&& last < 0:", zab, "Walk|Traces"},
		{"a learner gets a log with a gap", zab + "/catchup.go", "case !last.precedes(next):", "case next <= last:", zab, "Walk|Traces"},
		{"a leader sends its log although it lacks the last transaction of the learner", zab + "/catchup.go", "case last < w.After && w.After.Counter() != 0:", "case last < 0:", zab, "Walk|Traces"},
		{"a leader sends log records that were not committed", zab + "/catchup.go", "!bytes.Equal(p.Data, w.Tail[0].Data)", "len(p.Data) < 0 && bytes.Equal(p.Data, nil)", zab, "Walk|Traces"},
		{"proposals of a former term are kept", zab + "/history.go", "h.logged, h.committed = z, z\n\th.window.cut(z)", "h.logged = z", zab, "."},
		{"a successor with less history gets the vote", zab + "/handover.go", "case p.history.logged > in.Zxid, in.Leader", "case in.Leader", zab, "^TestHandOverNeedsHistory$"},
	}
}

func ofStorage() []mutant {
	return []mutant{
		{"the log is not synced", storage + "/segment.go", "if err := g.file.Sync(); err != nil {\n\t\treturn err\n\t}\n\tg.pos, g.synced", "g.pos, g.synced", storage, "^TestEveryCrashPointOfAppend$"},
		{"a server continues after a failed sync", storage + "/append.go", `return s.fail(fmt.Errorf("sync log: %w", err))`, `return fmt.Errorf("sync log: %w", err)`, storage, "^TestFailedSyncStopsAcknowledging$"},
		{"the directory is not synced after a new log", storage + "/append.go", "if err := s.fs.SyncDir(s.logDir); err != nil {\n\t\treturn errors.Join(err, f.Close())\n\t}\n\tif err := s.writeReached", "if err := s.writeReached", storage, "^TestEveryCrashPointOfAppend$"},
		{"a record's checksum is not checked", storage + "/logreader.go", "case uint64(adler32.Checksum(entry)) != sum:", "case uint64(adler32.Checksum(entry)) != sum && sum == 0:", storage, "^TestEveryByteOfLogIsGuarded$"},
		{"a gap in the log is ignored", "./internal/logwalk/walk.go", "case !Follows(w.Last, zxid):", "case zxid > w.Last:\nreturn nil\ncase false:", storage, "^TestDamage$"},
		{"damage in the middle of a log is treated as a torn tail", storage + "/replay.go", "if why != \"\" {", "if why == \"never\" {", storage, "^TestDamage$"},
		{"there is no mark after a sync", storage + "/segment.go", "return g.writeMark(placedMark{mark{from: end}, otherPlace(m.at)})", "return nil", storage, "^TestEveryByteOfLogIsGuarded$"},
		{"records overwrite the newest durable mark", storage + "/segment.go", "if recordsEnd(end) <= g.kept.at {", "if g.kept.at > 0 {", storage, "^TestEveryCrashPointOfBatches$"},
		{"a log that has lost its end is accepted", storage + "/tail.go", "return m, err == nil && m == mark{}, err", "return m, false, err", storage, "^TestEveryLengthOfOpenLog$"},
		{"a client can forge a mark in the log", storage + "/padding.go", "if keyed && key == own && m.after(newest) {", "if keyed && key != own+2 && m.after(newest) {", storage, "^TestForgedMark$"},
		{"there is no mark after a recovered log", storage + "/tail.go", "if err == nil && p.tail.mark.valid() {", "if err == nil && p.tail == nil {", storage, "^TestEveryByteOfRecoveredLogIsGuarded$"},
		{"a snapshot's checksum is not checked", storage + "/snapread.go", "case binary.BigEndian.Uint64(b) != sum:", "case binary.BigEndian.Uint64(b) != sum && sum == 0:", storage, "^TestEveryByteOfSnapshotIsGuarded$"},
		{"a half-written snapshot is accepted", storage + "/snapread.go", "case len(b) < sealSize || !bytes.Equal(b[8:], sealEnd[:]):", "case len(b) < sealSize || sum == 0 && !bytes.Equal(b[8:], sealEnd[:]):", storage, "^TestEveryByteOfSnapshotIsGuarded$"},
		{"an older snapshot is used although transactions are missing", "./internal/logwalk/walk.go", "if !s.logged && (int32(s.Zxid) != 0 || w.Last < s.Zxid) {", "if w.Last < s.Zxid {", storage, "^TestSkippedSnapshotFromLeader$"},
		{"a missing log file is not noticed", "./internal/logwalk/walk.go", "r := w.Record\n", "r := Record{}\n", storage, "TestMissing"},
		{"the end of an epoch may be missing", "./internal/logwalk/walk.go", "case !w.Record.Follows(w.Last, zxid):", "case false:", storage, "TestMissing"},
		{"an interrupted rejoin forgets the promised epoch", storage + "/epochs.go", "e.Accepted = max(e.Accepted, promised.value)", "_ = promised", "./pkg/server/inspect", "^TestEveryCrashPointOfSetAside$"},
		{"a server starts after an interrupted rejoin", storage + "/recover.go", "if err := s.checkNotRejoining(); err != nil {", "if err := s.checkNotRejoining(); err != nil && s.last < 0 {", "./pkg/server/inspect", "^TestEveryCrashPointOfSetAside$"},
		{"an epoch file's checksum is not checked", storage + "/checksum.go", "if !bytes.Equal(addChecksum(name, text), content) {", "if !bytes.Equal(addChecksum(name, text), content) && len(content) == 0 {", storage, "TestEverySmallFile"},
		{"an accepted epoch below the current one is not detected", storage + "/epochs.go", "if e.Accepted < e.Current {", "if e.Accepted < 0 {", storage, "^TestReadEpochs$"},
	}
}

func ofMembers() []mutant {
	const members = "./pkg/server/membership"
	return []mutant{
		{"the membership before a proposed change is forgotten", storage + "/replay.go", "p.r.ConfigBefore = n.Data()", "_ = n", storage, "^TestConfigBefore$"},
		{"old memberships count although zoo.cfg was rewritten", members + "/membership.go", "After: r.LastZxid}", "After: 0 * r.LastZxid}", members, "^TestNewerThan$"},
		{"a membership change with an older zxid is ignored after a truncation", storage + "/intent.go", "m.After > in.zxid", "m.After < 0", storage, "^TestMembersAfterCut$"},
		{"a truncation deletes what it removes from the log", storage + "/archiver.go", "err := Move(k.s.fs, path, k.target(path))", "err := k.s.fs.Remove(path)", storage, "^TestRestoreReplaced$"},
		{"a log is truncated before its copy is synced", storage + "/archiver.go", "\treturn false, k.sync()\n", "\treturn false, nil\n", storage, "^TestEveryCrashPointKeepsWhatIsReplaced$"},
		{"a later truncation shortens the logs that an earlier one kept", storage + "/archiver.go", "return here && elsewhere, nil", "return here && elsewhere && k.disabled, nil", storage, "^TestLaterTruncateKeepsReplacedLogs$"},
		{"a restore that was interrupted mixes two histories", storage + "/restore.go", "\t\tif err := s.saveIntent(k.in); err != nil {", "\t\tif err := error(nil); err != nil {", storage, "^TestEveryCrashPointOfRestore$"},
		{"a membership that zoo.cfg does not have is forgotten", "./pkg/server/membership.go", "kept.InForce = m.Text()", "_ = kept", "./pkg/server", "^TestMembersWithoutZooCfg$"},
		{"a server that is no member does not start again", "./pkg/server/config/parse.go", "if !found && c.ReconfigEnabled {", "if !found && c.ReconfigEnabled && id < 0 {", "./pkg/server/config", "^TestActivateWithoutThisServer$"},
	}
}

func ofState() []mutant {
	const digest = pipeline + "/digest.go"
	return []mutant{
		{"ephemerals outlive their session", "pkg/server/tree/apply.go", "for _, path := range t.Ephemerals(h.ClientID) {", "for _, path := range t.Ephemerals(0) {", "./pkg/server/tree", "."},
		{"the digest of a parent is not updated", tree + "/apply.go", "t.parent.path)\n\t\t}\n\t\tt.parent.outdated = true", "t.parent.path)\n\t\t}", tree, "^TestAgainstModel$"},
		{"the log of digests lacks changes of a parent", tree + "/apply.go", " || digestKept(x.Zxid)", "", tree, "^TestReplayAll$"},
		{"a session outlives its close", "pkg/server/tree/apply.go", "t.removeSession(h.ClientID)\n}", "}", "./pkg/server/tree", "."},
		{"new data replaces that in a snapshot", tree + "/text.go", "s.textSlots.owned.has(r.text/pageUnits, s.epoch) && ", "", tree, "^TestAgainstModel$"},
		{"digests are not compared", digest, "if have == t.Digest.Tree {", "if have != 0 {", pipeline, "^TestDigestMismatch$"},
		{"clients are served from a wrong tree", digest, "\tp.leaveTerm()\n", "", pipeline, "^TestDigestMismatch$"},
		{"clients are served again from a wrong tree", pipeline + "/term.go", "if p.differs.Load() == nil {", "if p.term.Load() == nil {", pipeline, "^TestDigestMismatch$"},
		{"transactions are applied to a wrong tree", pipeline + "/apply.go", "p.broken = true\n\t\t\tp.stopServing(differs)", "p.stopServing(differs)", pipeline, "^TestDigestMismatch$"},
		{"two goroutines apply at the same time", workqueue + "/workqueue.go", "if q.busy || len(q.items) == 0 || q.closed {", "if len(q.items) == 0 || q.closed {", workqueue, "^TestNothingIsLost$"},
		{"learners get a wrong tree", digest, "return fmt.Errorf(\"no snapshot is made: %w\", d)", "return nil", pipeline, "^TestDigestMismatch$"},
		{"a leader's state is copied repeatedly", digest, "s.installed == d.Leader &&", "s.installed == d.Leader && d.Zxid < 0 &&", pipeline, "^TestWrongLeaderDigests$"},
		{"a wrong tree is kept under any leader", digest, "s.installed == d.Leader &&", "", pipeline, "^TestWrongLeaderDigests$"},
		{"a wrong tree is kept once digests have matched", digest, "time.Since(s.installedAt) < trustCopyFor", "time.Since(s.installedAt) >= 0", pipeline, "^TestDigestsThatMatched$"},
		{"a server starts with a tree that does not match its log", server + "/differs.go", "|| last.Digest.Tree == have {", "|| have != 0 {", server, "^TestDigestMismatch"},
		{"a server stops when its tree is wrong", server + "/server.go", "case errors.As(err, &differs):", "case errors.As(err, &differs) && !s.started:", server, "^TestDigestMismatchOfMember$"},
		{"a server that stops forgets that its tree is wrong", server + "/server.go", "if d := s.pipeline.DigestMismatch(); d != nil {", "if d := s.pipeline.DigestMismatch(); d != nil && d.Zxid < 0 {", server, "^TestDigestMismatchAtStop$"},
		{"a server gives up its vote at each start", server + "/differs.go", "n == 2 && epoch ==", "n == 2 && epoch < 0 && epoch !=", server, "^TestWrongLeaderDigestsAfterRestart$"},
		{"quota warnings are logged while the tree is locked", pipeline + "/prepareloop.go", "\tcur.prep.changes.release()\n\tcur.prep.quotas.logWarnings()", "\tcur.prep.quotas.logWarnings()\n\tcur.prep.changes.release()", pipeline, "^TestQuotaNotEnforced$"},
		{"the whole server acknowledges before the sync", storage + "/segment.go", "if err := g.file.Sync(); err != nil {\n\t\treturn err\n\t}\n\tg.pos, g.synced", "g.pos, g.synced", simulation, "TestSimulation"},
	}
}
