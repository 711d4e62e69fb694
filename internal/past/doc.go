// Package past reads earlier states of a subtree, and its changes, from the snapshots and logs on the hosts or from a
// backup.
//
// A host filters, and the caller replays. [Send] runs on a host. It writes the znodes of the subtree from a snapshot,
// and then the operations on them from the logs. Its memory does not depend on the number of znodes. [TreeAt] and
// [Changes] apply this stream to a tree that has only the subtree and its ancestors.
//
// # Committed history
//
// A log may have proposals that were never committed, so a transaction counts only with a proof:
//
//   - A serving server has applied it, or a later one of the same epoch.
//   - The log goes on with the first transaction of a later epoch. A server logs that only after its history was made
//     equal to that of the new leader, which is committed.
//
// The second proof fails where a server of Apache ZooKeeper got a snapshot from its leader, because it keeps its old
// logs. So each change of the epoch has a grade (see join), and the caller asks the other hosts about those that one
// host cannot prove. A server of zkctl records where each epoch ended, and keeps only the committed part of such logs.
//
// # Fuzzy snapshots
//
// Apache ZooKeeper writes snapshots while transactions are applied, so they may have changes that are later than their
// name. A snapshot is a base only for points after all its changes. Its end usually tells which is the last. If it does
// not, the stream goes on after the point, and the caller checks that none of those operations was applied already.
// If the logs lack some of them, the snapshot is no base for the points before that gap.
//
// # Times
//
// The time of a transaction is that of its leader's clock. A time stands for the last transaction, in the order of
// zxids, whose time is not later. This is the same on all hosts even if a clock was set back.
package past
