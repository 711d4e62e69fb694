package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// DigestCheck is the result of comparing the tree digests in the logs with those of the replayed
// tree.
type DigestCheck struct {
	Base     string `json:"base"`     // the snapshot of the first comparison; "" with Compared > 0 means an empty tree
	From     Zxid   `json:"from"`     // of the first that was compared
	To       Zxid   `json:"to"`       // of the last
	Compared int64  `json:"compared"` // digests
	Differ   int64  `json:"differ"`
	// Unsettled counts digests that differed shortly after a snapshot that was written during
	// transactions. They prove nothing.
	Unsettled int64  `json:"unsettled"`
	Skipped   int64  `json:"skipped"` // no snapshot leads to them
	Why       string `json:"why,omitempty"`
}

// digestCheck replays logs on snapshots. It keeps one tree in memory.
type digestCheck struct {
	DigestCheck
	snapshots []string
	recorded  logwalk.Record
	tree      *tree.Tree
	from      string // the snapshot that the tree began with; "" means an empty tree
	last      int64  // zxid of the tree
	// settled is the zxid from which on digests must agree, because transactions are applied while
	// a snapshot is written. 0 means that they must agree after the first one that does.
	settled    int64
	agreed     bool // a digest has agreed since the base
	differs    bool // the last digest differed
	hasDigests bool // there was a digest
}

func newDigestCheck(files Files, recorded logwalk.Record) *digestCheck {
	return &digestCheck{snapshots: files.Snapshots, recorded: recorded}
}

// record applies a transaction and compares the digest.
func (c *digestCheck) record(e *logScanner, file string, at int64, x *txn.Txn) error {
	carried := x.Digest != nil && x.Digest.Version == tree.DigestVersion
	c.hasDigests = c.hasDigests || carried
	switch {
	case c.tree != nil && x.Zxid <= c.last:
		return nil // the tree contains it
	case c.tree != nil && c.recorded.Follows(c.last, x.Zxid):
	default:
		if err := c.findTree(x.Zxid); err != nil {
			return err
		}
	}
	if c.tree == nil {
		if carried {
			c.Skipped++
		}
		return nil
	}
	if c.last < x.Zxid {
		c.tree.Replay(x)
		c.tree.SetLastZxid(x.Zxid)
		c.last = x.Zxid
	}
	if carried {
		c.compare(e, file, at, x)
	}
	return nil
}

// findTree loads the snapshot directly before a record with that zxid or, if there is none, the one
// directly after it. Otherwise there is no tree.
func (c *digestCheck) findTree(zxid int64) error {
	c.tree = nil
	before := func(at int64) bool { return at < zxid && c.recorded.Follows(at, zxid) }
	behind := func(at int64) bool { return at == zxid }
	for _, fits := range []func(int64) bool{before, behind} {
		for i := len(c.snapshots) - 1; i >= 0; i-- {
			if !fits(parseFile(c.snapshots[i]).zxid) {
				continue
			}
			if found, err := c.load(c.snapshots[i]); found || err != nil {
				return err
			}
		}
	}
	if zxid == 1 {
		c.tree, c.last, c.from, c.agreed, c.differs = tree.New(treeOptions()), 0, "", true, false
	}
	return nil
}

// load loads a snapshot. It ignores a damaged one, which zkctl snapshot verify reports, and one that was purged.
func (c *digestCheck) load(path string) (bool, error) {
	t, info, err := storage.ReadSnapshotFile(path, treeOptions())
	if errors.Is(err, storage.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	c.tree, c.last, c.from, c.agreed, c.differs, c.settled = t, info.Zxid, path, false, false, 0
	if info.HasDigest && info.DigestVersion == tree.DigestVersion {
		c.settled = info.DigestZxid + 2 // the snapshot may contain a part of the next transaction
		c.agreed = info.DigestZxid == info.Zxid && info.Digest == t.Digest()
	}
	return true, nil
}

func (c *digestCheck) compare(e *logScanner, file string, at int64, x *txn.Txn) {
	differs := x.Digest.Tree != c.tree.Digest()
	if differs && !c.agreed && (c.settled == 0 || x.Zxid < c.settled) {
		c.Unsettled++
		return
	}
	if c.Compared == 0 {
		c.Base, c.From = c.from, Zxid(x.Zxid)
	}
	c.Compared++
	c.To = Zxid(x.Zxid)
	switch {
	case differs && !c.differs:
		e.add(Damage, file, at, fmt.Sprintf("after %v the tree replayed on %s has digest 0x%x, but the log says 0x%x: it is not the tree that the leader had",
			c.To, c.base(), c.tree.Digest(), x.Digest.Tree), adviceDamage)
	case !differs && c.differs:
		e.add(Note, file, at, fmt.Sprintf("from %v on the digests agree again", c.To), "")
	}
	if differs {
		c.Differ++
	}
	c.differs, c.agreed = differs, c.agreed || !differs
}

func (c *digestCheck) base() string {
	return cmp.Or(c.from, "an empty tree")
}

// result returns the result, with the reason if digests were not compared.
func (c *digestCheck) result() *DigestCheck {
	switch {
	case !c.hasDigests:
		c.Why = "the logs carry none, as releases before 3.6 write them"
	case c.Skipped > 0 && len(c.snapshots) == 0:
		c.Why = "no snapshot is at hand; name the data directory, or one with --snapshot"
	case c.Skipped > 0:
		c.Why = "no whole snapshot leads to them"
	case c.Unsettled > 0 && c.Compared == 0:
		c.Why = "they agree with the tree of no snapshot, but it does not tell which digest it had"
	case c.Unsettled > 0:
		c.Why = "the snapshot was written while they came"
	}
	return &c.DigestCheck
}
