package main

import "slices"

const (
	quorum = "./pkg/server/quorum"
	tree   = "./pkg/server/tree"
	purge  = "./pkg/purge"
)

// ofApache are the bugs that Apache ZooKeeper had, as far as a change of a few lines
// makes them ours; docs/dev/design.md lists them. Each is put to one test.
// Their issues at Apache (ZOOKEEPER-), by these tests:
//
// TestJoinInOrder 3911, 4646, 4643, 4685, 4785, 4394, 4925, 3023; TestInterruptedSync 5094, 2355;
// TestInstallIsOnDisk 3642; TestTraces 3104, 1154, 2832, 3526; TestSlowDiskBetweenRoles 4712, 2845;
// TestDiskOrder 3701; TestTruncate 4837, 5010, 1549; TestEveryCrashPointOfSnapshot 2872;
// TestDamage 2325, 3056, 3644, 3781, 2332; TestLikeApache 3231; TestFullDisk 3082;
// TestSnapshotsWhileWriting 3127, 3144; TestReplayOverFuzzySnapshot 3306, 4846;
// TestStuckSnapshotHoldsUpNothing 2201, 3531; TestDiskFailure 2247; TestFailedSyncStopsAcknowledging 4882;
// TestElectionDeadHost 3756; TestElectionOutlivesBadMessages 3769; TestElectionGreetsWithoutWildcard 2164;
// TestGreetings 3720, 4787; TestCounterRunsOut 1277; TestElectionsLeaveTheDiskAlone 2678, 4766;
// TestFixedMembership 3814, 3829, 3830, 3842; TestValidation 2213; TestForwardedCheck 2623; TestBucket 4933;
// TestFailedDialsLeaveNothing 4736; TestHostNamesAreResolvedAgain 4728.
func ofApache() []mutant {
	return slices.Concat(ofJoining(), ofFiles(), ofServers(), ofRequests())
}

// ofJoining: what a learner does before it serves.
func ofJoining() []mutant {
	const following, apply = zab + "/following.go", zab + "/apply.go"
	return []mutant{
		{"the transactions of a DIFF are logged only at UPTODATE", following, "\tp.applyCommitted()\n\tp.takeMembers(in.Members)", "\tp.takeMembers(in.Members)", zab, "^TestJoinInOrder$"},
		{"NEWLEADER is acknowledged before the disk has the history", following,
			"p.whenDurable(func() {\n\t\tf.stage = joined", "func(do func()) { do() }(func() {\n\t\tf.stage = joined", zab, "^TestJoinInOrder$"},
		{"currentEpoch is passed to the disk before the transactions", following,
			"\tp.applyCommitted()\n\tp.takeMembers(in.Members)\n\tp.takeOrigin(in.Members)\n\tp.setEpochs(Epochs{Accepted: p.epochs.Accepted, Current: f.epoch})",
			"\tp.setEpochs(Epochs{Accepted: p.epochs.Accepted, Current: f.epoch})\n\tp.applyCommitted()\n\tp.takeMembers(in.Members)\n\tp.takeOrigin(in.Members)", zab, "^TestJoinInOrder$"},
		{"currentEpoch is written before the transactions are synced", quorum + "/disk.go",
			"\tif j.epochs == nil {\n\t\treturn nil\n\t}\n\tif err := d.sync(); err != nil {\n\t\treturn err\n\t}\n", "\tif j.epochs == nil {\n\t\treturn nil\n\t}\n", quorum, "^TestDiskOrder$"},
		{"proposals are acknowledged before NEWLEADER", apply, "\tif f.stage == inService {\n\t\tp.logAndAck(pr)", "\tif f.stage >= catchingUp {\n\t\tp.logAndAck(pr)", zab, "^TestJoinInOrder$"},
		{"an early acknowledgement ends the link", zab + "/broadcast.go", "case l.stage < syncing:\n\t\treturn p.drop", "case l.stage < synced && in.Zxid.Counter() != 0:\n\t\treturn p.drop", zab, "^TestEarlyAck$"},
		{"proposals that are not committed at NEWLEADER are lost", following, "f.queue, f.committed = f.queue[f.committed:], 0", "f.queue, f.committed = nil, 0", zab, "^TestJoinInOrder$"},
		{"the list of recent transactions lacks those of the DIFF", following, "\t\tp.log(pr)\n\t\tp.commitNext()\n",
			"\t\tp.log(pr)\n\t\tp.history.pending, p.history.committed = nil, pr.Zxid\n\t\tp.out.commit(pr)\n", zab, "^TestJoinInOrder$"},
		{"transactions after a TRUNC count before NEWLEADER", apply, "f.queue = append(f.queue, pr)\n\t}\n\treturn nil", "f.queue, p.history.logged = append(f.queue, pr), pr.Zxid\n\t}\n\treturn nil", zab, "^TestInterruptedSync$"},
		{"a TRUNC does not change the history in memory", following, "\t\tp.history.truncate(in.Zxid)\n", "", zab, "^TestInterruptedSync$"},
		{"a TRUNC does not change the tree", pipeline + "/transfer.go", "p.replaceTree(r.Tree)", "_ = r.Tree", pipeline, "^TestTruncate$"},
		{"logged proposals are forgotten at the end of a role", zab + "/peer.go",
			"\tfor len(p.history.pending) > 0 {\n\t\tp.commitNext()\n\t}\n\tp.adoptLoggedEpoch()", "\tp.history.pending, p.history.logged = nil, p.history.committed\n\tp.adoptLoggedEpoch()", zab, "^TestSlowDiskBetweenRoles$"},
		{"messages of an ended role are sent later", zab + "/peer.go", "p.leading, p.following, p.after, p.sync = nil, nil, nil, SyncNone", "p.leading, p.following, p.sync = nil, nil, SyncNone", zab, "^TestSlowDiskBetweenRoles$"},
		{"a leader's snapshot is not saved", pipeline + "/transfer.go", "err := p.store.Install(snap, nil)", "err := error(nil)", pipeline, "^TestInstallIsOnDisk$"},
		{"NEWLEADER is sent before the snapshot", zab + "/leader.go", "\tp.send(l.sid, Packet{Kind: kind, Zxid: plan.zxid,", "\tdefer p.send(l.sid, Packet{Kind: kind, Zxid: plan.zxid,", zab, "^TestTraces$/^snap_far_behind$"},
		{"a snapshot is newer than its zxid", zab + "/ready.go", "return r.Mark == o.snap", "return r.Mark == 0", zab, "^TestOutbox$"},
		{"clients are served before what is committed is applied", quorum + "/execute.go", "if r.Role != nil && !r.Role.Serving {", "if r.Role != nil {", quorum, "^TestServesWhatWasCommitted$"},
		{"a DIFF sets the last zxid before its transactions arrive", following, "\tcase Snap:\n\t\tp.out.install", "\tcase Diff:\n\t\tp.history.logged, p.history.committed = in.Zxid, in.Zxid\n\tcase Snap:\n\t\tp.out.install", zab, "^TestInterruptedSync$"},
		{"a learner keeps transactions that the leader does not have", zab + "/sync.go", "case last == newest:", "case last >= newest:", zab, "^TestTraces$/^new_epoch_truncates_follower$"},
		{"a learner with unknown transactions gets a DIFF", zab + "/sync.go", "} else if !newEpoch {", "} else if i < 0 {", zab, "^TestPlan$"},
	}
}

// ofFiles: snapshots, logs and their end.
func ofFiles() []mutant {
	return []mutant{
		{"a snapshot is not synced", storage + "/snapshot.go", "\tif err == nil {\n\t\terr = out.sync()\n\t}\n\treturn out.off", "\treturn out.off", storage, "^TestEveryCrashPointOfSnapshot$"},
		{"a snapshot is written under its own name", storage + "/snapshot.go", "filepath.Join(s.snapDir, partialPrefix+name)", "filepath.Join(s.snapDir, name)", storage, "^TestEveryCrashPointOfSnapshot$"},
		{"unreadable snapshots are ignored", storage + "/recover.go", "if len(bad) > 0 {", "if len(bad) < 0 {", storage, "^TestDamage$"},
		{"a log without its beginning is accepted", "./internal/logwalk/walk.go", "|| w.TrustEmpty)", "|| w.Last == 0)", storage, "^TestDamage$"},
		{"a start without a snapshot does not write one", storage + "/recover.go", "\t\ts.firstSnapshot(p.r)\n", "", storage, "^TestTrustEmptyIsForOneStart$"},
		{"a purge counts invalid snapshots", purge + "/plan.go", "if err := test(f); err != nil {", "if err := test(f); err != nil && keep < 0 {", purge, "^TestLikeApache$"},
		{"a failed sync of the log is ignored", quorum + "/disk.go", `return fmt.Errorf("sync the log: %w", err)`, "return nil", quorum, "^TestDiskOrder$"},
		{"an incomplete snapshot stays on a full disk", storage + "/snapshot.go", "\t\t_ = s.fs.Remove(aside)", "\t\t_ = aside", storage, "^TestFullDisk$"},
		{"a failed truncation is ignored", quorum + "/disk.go", `return fmt.Errorf("truncate the log after %s: %w", *j.truncate, err)`, "return nil", quorum, "^TestDiskOrder$"},
		{"the log continues after a failed truncation", storage + "/truncate.go", `return s.fail(fmt.Errorf("truncate to 0x%x: %w", zxid, err))`, `return fmt.Errorf("truncate to 0x%x: %w", zxid, err)`, storage, "^TestTruncateWithFailingDisk$"},
		{"an empty log file stops the start", storage + "/logreader.go", "\t\tl.err = io.EOF\n\t\treturn nil\n\tcase err != nil:", "\t\tl.err = l.damage(FlawHeader)\n\t\treturn nil\n\tcase err != nil:", storage, "^TestDamage$"},
		{"a truncation leaves newer snapshots", storage + "/truncate.go", "if (f.Zxid > zxid || all) && (!installs || f.Zxid != k.in.zxid) {", "if installs && (f.Zxid > zxid || all) && f.Zxid != k.in.zxid {", storage, "^TestTruncate$"},
		{"a snapshot changes while it is written", tree + "/snapshot.go", "\tt.current.Add(1)\n", "", tree, "^TestSnapshotsWhileWriting$"},
		{"an ACL that a snapshot lacks is never repaired", tree + "/apply.go", "if n.acl() == t.acls.closed {", "if n.acl() == t.acls.closed && n.Czxid() < 0 {", tree, "^TestReplayOverFuzzySnapshot$"},
		{"a repeated delete does not update the parent's pzxid", tree + "/apply.go", "\tif zxid > parent.Pzxid() {", "\tif _, ok := t.find(path); ok && zxid > parent.Pzxid() {", tree, "^TestAgainstModel$"},
		{"the log waits for a snapshot", storage + "/snapshot.go", "\tsize, err := writeSnapshotFile(s.fs, aside, snap, digest, s.o.Compression, pacer{check, s.syncs, s.restEnds})", "\ts.mu.Lock()\n\tsize, err := writeSnapshotFile(s.fs, aside, snap, digest, s.o.Compression, pacer{check, func() int64 { return 0 }, s.restEnds})\n\ts.mu.Unlock()", storage, "^TestStuckSnapshotHoldsUpNothing$"},
	}
}

// ofServers: elections, memberships, connections.
func ofServers() []mutant {
	const election, read = quorum + "/election.go", quorum + "/correspondent.go"
	return []mutant{
		{"a host that does not answer is dialled under a lock", election, "\tconn, err := dialAny(e.ctx, e.cfg.CnxTimeout, addresses, e.cfg.TLS, nil)\n",
			"\te.mu.Lock()\n\tconn, err := dialAny(e.ctx, e.cfg.CnxTimeout, addresses, e.cfg.TLS, nil)\n\te.mu.Unlock()\n", quorum, "^TestElectionDeadHost$"},
		{"a server that no quorum can follow stays a candidate", zab + "/candidates.go", "\treturn p.choosesCandidates() && (!p.hasQuorum(p.wouldBack) || p.yields())", "\treturn false", simulation, "^TestHardGraphs$"},
		{"a short message ends the server", read, "\t\tcase err != nil:\n\t\t\treturn err\n\t\t}\n\t\tif err := e.refuse", "\t\tcase err != nil:\n\t\t\tpanic(err)\n\t\t}\n\t\tif err := e.refuse", quorum, "^TestElectionOutlivesBadMessages$"},
		{"a wildcard address is sent to other servers", quorum + "/notification.go", `return host == "" || ip != nil && ip.IsUnspecified()`, `return host == "" && ip == nil`, quorum, "^TestElectionGreetsWithoutWildcard$"},
		{"memberships change although reconfiguration is disabled", zab + "/membership.go", "if !p.cfg.Reconfig || m == nil || m.Version <= p.newest().Version {", "if m == nil || m.Version <= p.newest().Version {", zab, "^TestFixedMembership$"},
		{"old servers get a greeting in an unknown format", quorum + "/notification.go", "jute.AppendLong(b, greetingV1)", "jute.AppendLong(b, greetingV2)", quorum, "^TestGreetings$"},
		{"the counter of an epoch overflows", zab + "/broadcast.go", "case next.Counter() > p.cfg.EpochSize:", "case next.Counter() == 0:", zab, "^TestCounterRunsOut$"},
		{"an election writes a snapshot", pipeline + "/term.go", "\tp.touched.Drain(nil)\n\tif !t.ReadOnly {", "\tp.touched.Drain(nil)\n\tp.writeSnapshot(p.tree.Snapshot())\n\tif !t.ReadOnly {", pipeline, "^TestElectionsLeaveTheDiskAlone$"},
		{"a connection that is refused stays open", election, "\t\t_ = raw.Close()\n\t\treturn\n\t}\n\tif g.sid <", "\t\treturn\n\t}\n\tif g.sid <", quorum, "^TestFailedDialsLeaveNothing$"},
	}
}

// ofRequests: what clients can ask for.
func ofRequests() []mutant {
	return []mutant{
		{"a read-only server takes writes", pipeline + "/conn.go", "case cur.ReadOnly && kindOf(req.Op) == writeOp:", "case cur.ReadOnly && kindOf(req.Op) == unknownOp:", pipeline, "^TestReadOnly$"},
		{"a path is not validated", pipeline + "/prepare.go", "if err := checkPath(path); err != nil {", "if err := checkPath(path); err != nil && path == \"/\" {", pipeline, "^TestValidation$"},
		{"a check outside a multi becomes a transaction", pipeline + "/operations.go", "{unknownOp, inMulti,", "{unknownOp, inMulti | fromLearner,", pipeline, "^TestForwardedOperations$"},
		{"a follower may forward deleteContainer", pipeline + "/operations.go", "{unknownOp, fromLeader,", "{unknownOp, fromLeader | fromLearner,", pipeline, "^TestForwardedOperations$"},
		{"setWatches names protected znodes", pipeline + "/watches.go", "path, -1, acl)", "path, -1, acl[:0])", pipeline, "^TestSetWatchesNeedsRead$"},
		{"the counter of connection tokens overflows", pipeline + "/bucket.go", "passed > math.MaxInt64/int64(max(b.FillCount, 1)) || ", "", pipeline, "^TestBucket$"},
	}
}
