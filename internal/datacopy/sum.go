package datacopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

const (
	buckets = 1024
	// recentZnodes is how many of the last changed znodes Sums lists.
	recentZnodes = 5000
	// sumAttempts leaves a server about three seconds to log a committed transaction.
	sumAttempts = 8
)

// Sums describe a tree, without /zookeeper, which differs between servers and versions.
type Sums struct {
	Znodes  int               `json:"znodes"`
	Buckets []uint64          `json:"buckets"`          // the znodes are divided by their paths
	Listed  map[string]uint64 `json:"listed,omitempty"` // the znodes of the requested buckets
	Recent  []Znode           `json:"recent,omitempty"` // the znodes that changed last
}

// A Znode has values that every client can see.
type Znode struct {
	Path     string `json:"path"`
	Czxid    int64  `json:"czxid"`
	Mzxid    int64  `json:"mzxid"`
	Pzxid    int64  `json:"pzxid"`
	Version  int32  `json:"version"`
	Children int32  `json:"children"`
}

// newest returns the name of the newest snapshot that is complete.
func newest(s Side) (string, error) {
	h, err := list(s, true)
	for _, f := range slices.Backward(h.snapshots) {
		if storage.VerifySnapshot(filepath.Join(s.snapshots(), f.Name)) == nil {
			return f.Name, nil
		}
	}
	return "", err
}

// errBehind means that the logs end before a transaction that the server has applied.
var errBehind = errors.New("the logs lack transactions")

// replay applies the logs to b, up to a zxid. With the counter 0, that is the start of an epoch.
func replay(ctx context.Context, h history, b *base, to int64) error {
	if b.zxid > to {
		return fmt.Errorf("%s is later than 0x%x", b.path, to)
	}
	if b.zxid == to {
		return nil
	}
	last, err := h.walk(ctx, b.zxid, to, func(rec storage.Record, x *txn.Txn) error {
		if rec.Zxid > b.zxid {
			b.digest.Note(x)
			b.tree.Replay(x)
			b.tree.SetLastZxid(rec.Zxid)
			b.zxid, b.path = rec.Zxid, ""
		}
		return nil
	})
	if err == nil && b.zxid != to && int32(to) != 0 {
		err = fmt.Errorf("%w: those in %s lead to 0x%x, not to 0x%x", errBehind, h.side.logs(), last, to)
	}
	return err
}

func sum(ctx context.Context, r Request) (Sums, error) {
	b := base{tree: tree.New(r.Tree)}
	if r.Base != "" {
		path := filepath.Join(r.From.snapshots(), r.Base)
		t, info, err := storage.ReadSnapshotFile(path, r.Tree)
		if err != nil {
			return Sums{}, errors.New(err.Error()) // it was complete before, so the server has replaced it
		}
		b = base{tree: t, zxid: info.Zxid, path: path}
	}
	err := again(ctx, sumAttempts, func() error {
		h, err := list(r.From, true)
		if err != nil {
			return err
		}
		if r.From.Version != "" {
			h.repeated = b.tree.Replay
		}
		return replay(ctx, h, &b, r.Zxid)
	})
	if err != nil {
		return Sums{}, err
	}
	return sumTree(b.tree, r.List), nil
}

func sumTree(t *tree.Tree, listed []int) Sums {
	s := Sums{Buckets: make([]uint64, buckets), Listed: map[string]uint64{}}
	trim := func() {
		slices.SortFunc(s.Recent, func(a, b Znode) int { return cmp.Compare(max(b.Mzxid, b.Pzxid), max(a.Mzxid, a.Pzxid)) })
		s.Recent = s.Recent[:min(len(s.Recent), recentZnodes)]
	}
	var buf []byte
	t.Snapshot().Walk(func(path string, n *tree.Node) bool {
		if path == tree.SystemPath || strings.HasPrefix(path, tree.SystemPath+"/") {
			return true
		}
		buf = appendZnode(buf[:0], path, n)
		hash := sha256.Sum256(buf)
		value, bucket := binary.BigEndian.Uint64(hash[:]), int(crc32.ChecksumIEEE([]byte(path))%buckets)
		s.Znodes++
		s.Buckets[bucket] += value
		if slices.Contains(listed, bucket) {
			s.Listed[path] = value
		}
		if s.Recent = append(s.Recent, Znode{path, n.Czxid(), n.Mzxid(), n.Pzxid(), n.Version(), int32(n.NumChildren())}); len(s.Recent) == 4*recentZnodes {
			trim()
		}
		return true
	})
	trim()
	return s
}

// appendZnode appends what is compared. That is not pzxid, which versions before 3.6 compute in another way.
func appendZnode(b []byte, path string, n *tree.Node) []byte {
	p, data := n.Persisted(), n.SharedData()
	for _, v := range []int64{int64(len(path)), int64(len(data)), p.Czxid, p.Mzxid, p.Ctime, p.Mtime, p.Owner, int64(p.Version), int64(p.Cversion), int64(p.Aversion)} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	b = append(append(b, path...), data...)
	for _, entry := range n.ACL() {
		b = fmt.Appendf(b, "%v\x00", entry)
	}
	return b
}
