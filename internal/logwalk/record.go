package logwalk

import (
	"fmt"

	"github.com/zkctl/zkctl/pkg/server/txn"
)

// UnfitName is a file in version-2. It has the sid of a leader whose digests did not match the state that it had sent,
// and the epoch.
const UnfitName = "zkctl.unfit"

// A Record is what a server of zkctl has noted about its files. It is zero for those of Apache ZooKeeper.
type Record struct {
	Path        string
	Last        int64           // the history has reached it
	Log         int64           // the log that was created after Last, or 0
	EpochStarts map[int64]int64 // for the first zxid of an epoch, the last one before it
	Unfit       int64           // the epoch in UnfitName, or 0
}

// Follows is like the function, but also knows where epochs have ended.
func (r Record) Follows(last, next int64) bool {
	before, known := r.EpochStarts[next]
	return Follows(last, next) && (!known || before == last)
}

func (r Record) missing(what string) error {
	return fmt.Errorf("%w: %s; if they were removed on purpose, remove %s; else %s", ErrCorrupt, what, r.Path, Remedy)
}

// A Digest is the one that a tree must have, as far as that is known.
type Digest struct {
	Zxid int64
	Want *txn.Digest
}

// Note moves on to the state after a transaction. Only the last digest counts: earlier ones differ while the changes in
// a fuzzy snapshot are replayed.
func (d *Digest) Note(x *txn.Txn) {
	if _, failed := x.Body.(*txn.Error); !failed { // that has none, and changes nothing
		*d = Digest{x.Zxid, x.Digest}
	}
}

// CheckDigest returns an error if a tree has another digest than it must have.
func (r Record) CheckDigest(d Digest, have uint64) error {
	if d.Want == nil || d.Want.Version != txn.DigestVersion || d.Want.Tree == have || r.Unfit != 0 && r.Unfit == d.Zxid>>32 {
		return nil
	}
	return fmt.Errorf("%w: the tree at 0x%x has digest 0x%x, but 0x%x was recorded: it differs from that of the server that wrote the files; "+
		"use the files of another server, or restart the leader if all of them differ", ErrCorrupt, d.Zxid, have, d.Want.Tree)
}
