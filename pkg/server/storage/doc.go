// Package storage keeps the data of a server on disk: the transaction log, the snapshots of the
// tree and the two epochs of Zab. It uses the files and formats of Apache ZooKeeper 3.4 to 3.9, so
// either server can continue with the other's data directory.
//
// # Directories
//
//	dataDir/version-2/snapshot.<zxid>   the tree after that zxid (hex)
//	dataDir/version-2/acceptedEpoch     a decimal number, and a checksum line: see addChecksum
//	dataDir/version-2/currentEpoch
//	logDir/version-2/log.<zxid>         log file; its name is the zxid of its first transaction
//	dataDir/zkctl.lock                  locked while a server runs
//	dataDir/version-2/zkctl.reached     which files must exist: see reached
//	dataDir/version-2/zkctl.members     the member list in use, if it is not that of zoo.cfg:
//	                                    see Members
//	dataDir/version-2/zkctl.origin      where the history comes from: see Origin
//	dataDir/version-2/zkctl.origin.copy a copy of it
//	dataDir/version-2/zkctl.incarnations which data directory has each id: see IncarnationsName
//	dataDir/version-2/zkctl.format      the format of the files, if it is not 1: see Format
//	dataDir/version-2/zkctl.rejoin      only while this server has no vote: see RejoinName
//	dataDir/version-2/zkctl.intent      only during a truncation or the installation of a
//	                                    snapshot
//	logDir/version-2/log.7fffffffffffffff only while a migration keeps servers out: see FenceName
//	dataDir/replaced-<time>/            data that a truncation, an installation or a restore
//	logDir/replaced-<time>/             replaced, with zkctl.about: see replaced.Name
//
// # Log file
//
// All numbers are big-endian (FileTxnLog.java):
//
//	header  "ZKLG" | version 2 (4) | dbid (8)
//	record  Adler-32 of entry (8) | length of entry (4) | entry | 'B'
//	...
//	zeros up to the preallocated length
//
// Package txn encodes the entries. Apache ZooKeeper writes 0 as the dbid and never reads it, so
// this package stores a mark there: the length of the part that is synced. While a file is written,
// such marks are also among the zeros after the records, which Apache's reader does not read. Each is
// written together with its batch, so that a sync costs the disk one write: see mark and padding.go.
// They are removed when the file is closed or recovered.
//
// # Snapshot file
//
//	header    "ZKSN" | version 2 (4) | dbid -1 (8)
//	contents  as package tree writes them: sessions, ACLs, znodes, "/"
//	seal      Adler-32 of everything before it (8) | "/"
//	digest    zxid (8) | version (4) | digest (8), and another seal
//	last zxid zxid (8), and another seal
//
// The last two parts are optional (FileSnap.java, since 3.6 and 3.9). Apache ZooKeeper never reads the
// dbid, so it is "zk-exact" in a snapshot from a leader of zkctl: see SnapshotInfo.Exact.
//
// # Guarantees
//
// After [Store.Sync] returned without an error, every record appended before it survives a crash,
// in order and without a gap. A snapshot exists completely or not at all. Damaged data is never
// treated as missing data: [Store.Recover] returns an error with the file and the offset instead of
// a history with a gap. It cuts only a torn tail: records at the end of the newest log file that no
// Sync covered.
//
// A truncation and an installation delete nothing. They move the files that they replace to a
// directory beside version-2, and add hard links to the files that lead up to them; [Store.Restore]
// brings them back. They delete files only if the disk is full, and then log which. What a leader's snapshot
// shows to be committed is not replaced: it stays until it is purged.
//
// After a failed write or sync the Store refuses further work ([ErrFailed]), because the contents
// of the disk are unknown after a failed fsync.
//
// A server's Store also checks that its paths still lead to its files: see watch.go. If they do
// not, another process can write the directories again from the server's memory: see rescue.go.
//
// Start reading with names.go, logfile.go, segment.go and recover.go.
package storage
