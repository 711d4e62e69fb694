// Package recipes has locks, semaphores, leader election and membership for Go programs that use ZooKeeper.
//
//	hold, err := recipes.Lock(ctx, c, "/jobs/backup", recipes.Options{})
//	if err != nil {
//		return err
//	}
//	defer hold.Release()
//
// # Other clients
//
// The znodes have the names that Curator and kazoo use, so programs with these libraries and with this package exclude each
// other. A lock of this package makes one znode for each of them, in one transaction:
//
//	Lock         Curator's InterProcessMutex and the write lock of its InterProcessReadWriteLock; kazoo's Lock and WriteLock
//	SharedLock   the read lock of Curator's InterProcessReadWriteLock; kazoo's ReadLock
//	Semaphore    kazoo's Semaphore
//	Lead         Curator's LeaderLatch and LeaderSelector; kazoo's Election
//
// Any other ephemeral child of the path may stand for a holder with another recipe. A request waits until those of other
// sessions are gone. It cannot keep such a program from starting later.
//
// # ACLs
//
// New znodes get the ACL of their parent, see [client.Client.InheritACLs]. [client.Config].ACLs gives them another one.
//
// # Losing a lock
//
// A lock belongs to a session, and ends with it. A [Hold] therefore makes a small write every sixth of the session timeout.
// Only the answer to a write proves that a quorum knew the session: a server that is cut off from the others still answers
// pings. [Hold.Lost] is closed when two thirds of the session timeout have passed without such an answer, and the program
// then has the last third to stop its work.
//
// A program that is suspended notices this too late. [Hold.Token] protects against it: each holder has a greater token than
// the holders before it, so a resource that remembers the greatest token can refuse a late request.
package recipes
