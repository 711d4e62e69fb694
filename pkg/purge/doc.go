// Package purge removes snapshots and transaction logs that a ZooKeeper server no longer needs,
// from the directories of a zkctl server or of Apache's.
//
// Fill in a [Job] and call [Job.Run]. [Job.Plan] only lists the files, and
// [Job.Apply] removes those of a plan. The server may run meanwhile.
//
// # What is removed
//
// The rule: let L be the zxid of the oldest of the N newest valid snapshots, where N is at least 3.
// A purge removes all snapshots before L, and all logs before the one with the transaction after L,
// which is the log with the largest name not above L. If there are fewer than N valid snapshots, it
// removes nothing; Apache ZooKeeper would still remove files older than those it finds. Source:
// PurgeTxnLog.java.
//
// With [Job.KeepFor], L is no later than the newest valid snapshot that was complete so long ago.
//
// Replaced histories that were set aside beside version-2 are removed by the age and size in
// [Limits]. They stay as long as their server has to copy the state of a leader and has not
// followed one yet.
//
// A server whose disk fills goes further, with [Job.Stock] and [Job.GiveUp].
//
// Safeguards of a purge:
//
//   - It only removes regular files in version-2 with exactly a name that a server writes (snapshot.<hex>, with .gz or .snappy, and log.<hex>). It ignores symbolic links and all other names.
//   - It skips and reports files that a process has open.
//   - It removes snapshots first, oldest first, and then logs, oldest first. So after an interruption no snapshot lacks the logs that follow it.
//   - A lock file in dataDir allows only one purge at a time. Before a purge removes anything, it checks the files to keep again.
package purge
