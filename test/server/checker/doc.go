// Package checker checks that an ensemble gives correct answers under faults.
// Clients use ensembles of three and of five servers, while leaders are killed
// and paused and the network between servers is cut in several ways. Afterwards
//
//   - the history of every register (a znode that is created, set, compared and
//     set, read and deleted) must be linearizable, which porcupine judges;
//   - no sequential name was given twice or out of order, and no lock was held
//     by two sessions at once;
//   - connections that servers have kept through a change of the leader got
//     each watch event once and in order, and each of their requests took effect
//     once and in order; there must be such connections;
//   - all servers must have the same tree.
//
// TestRestartsInPlace restarts servers that keep their connections, under
// clients with pipelines, half-sent frames and slow reads. Each restart meets a
// connection with unsent answers and a part of a request. -checker.restarts
// says how often. TestKilledInRestart kills a server at each step of that.
//
// TestNemesis does the same with installed servers, each on its own host, which
// can lose power, network or disk space (see docs/dev/testing.md). It needs
// root.
//
// -checker.duration sets how long the clients work, and -checker.seed repeats a
// schedule of faults. -nemesis.duration and -nemesis.hosts are for TestNemesis.
// A history that is not linearizable is written to a file that can be viewed in
// a browser. The test prints its path.
//
// Before a read that must see all earlier acknowledged writes, the client makes
// a transaction in the same session. A sync is not enough if a leader is cut
// off or paused: a leader that has not noticed yet that it was replaced can
// answer it, because ZooKeeper's sync is not a quorum operation. If leaders are
// only killed, a sync is enough, which a separate test checks.
package checker
