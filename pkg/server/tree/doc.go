// Package tree implements the replicated state of a ZooKeeper server: the hierarchy of
// znodes with their ACLs, the table of global sessions and their ephemerals, quotas, and
// the digest of all znodes. [Tree.Apply] applies a transaction; nothing else changes the
// znodes while a server runs.
//
// # Memory
//
// Znodes are records in pages without pointers, which refer to each other by numbers. The
// garbage collector has nothing to do with them, and a znode with 100 bytes needs 200
// (memory.go, text.go). A hash table finds a znode by its path (lookup.go). In a large tree, that
// mostly means to wait for memory, so [Prefetch] does it for many znodes together.
//
// A page is freed with its last slot. [Tree.Compact] moves znodes out of pages with many free
// slots, a few at a time (compact.go, move.go). [Tree.Usage] reports the memory, and the limit for
// names and data of up to 2 KB (usage.go). Longer data is not limited.
//
// # Concurrency
//
// A Tree has no lock: its owner must allow one writer or many readers at a time.
// [Tree.Snapshot] takes constant time. Its result can be read without a lock while the tree
// changes: a snapshot starts a new epoch, and a page of an older epoch is copied before its
// first change (pages.go). The collector frees the old page with the last snapshot that has
// it. The only thing that readers create and share is the sorted list of names of many
// children (children.go).
//
// A [Node] from [Tree.Get], and the result of its SharedData, may be used only while the lock
// under which they were returned is held. Those of a [Snapshot] never change. What its other
// methods return may be kept, but slices must not be changed.
//
// # Source
//
// DataTree.java, DataNode.java, ReferenceCountedACLCache.java, EphemeralType.java,
// Quotas.java, StatsTrack.java, DigestCalculator.java and AdHash.java. Where releases
// differ, the tree behaves like 3.6 and later: the cversion and pzxid of a parent never
// decrease.
package tree
