package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// CreateOptions configure Create.
type CreateOptions struct {
	Files Files // snapshots to start from, and logs
	// Zxid is the last transaction to include; nil means all. With counter 0, which no transaction has, it stands for
	// the state at the start of that epoch.
	Zxid        *Zxid
	Dir         string
	Compression storage.Compression
	// Live means that a server uses the files. Create then does not read what follows Zxid, which the server may be writing.
	Live bool
	// IgnoreDigest accepts a tree with another digest than the log has. The leader may have been the wrong one.
	IgnoreDigest bool
}

// Created describes the snapshot that Create made.
type Created struct {
	File       string `json:"file"`
	Zxid       Zxid   `json:"zxid"`
	Bytes      int64  `json:"bytes"`
	Base       string `json:"base"` // the snapshot that it is based on; "" means the beginning of the logs
	Replayed   int64  `json:"replayed"`
	Znodes     int    `json:"znodes"`
	Digest     string `json:"digest"`
	Mismatches int64  `json:"digest_mismatches"` // transactions after which the digest differed from the one in the log
	// Findings are about skipped snapshots, and about a torn end of the logs.
	Findings []Finding `json:"findings"`
}

// Create writes a snapshot of the tree at a zxid. It uses the newest valid snapshot before it and
// the logs after that; the newest log may have a torn end. A gap, other damage, another digest
// than the log has after any transaction, or an existing file is an error.
func Create(ctx context.Context, o CreateOptions) (*Created, error) {
	record, err := o.Files.recorded(disk.OS{})
	if err != nil {
		return nil, err
	}
	scanner, err := newLogScanner(ctx, Files{Logs: o.Files.Logs})
	if err != nil {
		return nil, err
	}
	defer scanner.fs.Close()
	b := builder{live: o.Live, scanner: scanner, tree: tree.New(treeOptions())}
	if b.Walk = (logwalk.Walk{Logs: walkFiles(scanner.logs), Record: record, Goal: logwalk.End}); o.Zxid != nil {
		b.Goal = int64(*o.Zxid)
	}
	if err := b.Start(walkFiles(o.Files.Snapshots), b.load); err != nil {
		return nil, err
	}
	switch err := b.Run(b.replay); {
	case err != nil:
		return nil, err
	case !b.Begun && (!b.live || b.Goal != 0): // a server of 3.4 has no files before its first write
		return nil, fmt.Errorf("%w: no whole snapshot up to that zxid, and no log", ErrNoFiles)
	case o.Zxid != nil && b.Last != b.Goal && int32(b.Goal) != 0:
		return nil, fmt.Errorf("snapshots and logs lead to %v, not to %v", Zxid(b.Last), *o.Zxid)
	}
	if err := record.CheckDigest(b.digest, b.tree.Digest()); (err != nil || b.differs != nil) && !o.IgnoreDigest {
		return nil, fmt.Errorf("%w; zkctl snapshot create --ignore-digest writes this tree anyway", cmp.Or(err, b.differs))
	}
	path := filepath.Join(o.Dir, storage.SnapshotFileName(b.Last, o.Compression))
	if _, err := os.Stat(path); err == nil {
		return nil, fmt.Errorf("%s: %w", path, os.ErrExist)
	}
	digest := b.tree.Digest()
	size, err := storage.WriteSnapshotFile(path, b.tree.Snapshot(), &digest, o.Compression)
	return &Created{
		File: path, Zxid: Zxid(b.Last), Bytes: size, Base: b.Base.Path, Replayed: b.replayed, Znodes: znodes(b.tree),
		Digest: fmt.Sprintf("0x%x", digest), Mismatches: b.mismatches, Findings: b.scanner.findings,
	}, err
}

// builder builds the tree at a zxid.
type builder struct {
	logwalk.Walk
	live       bool
	scanner    *logScanner
	tree       *tree.Tree
	digest     logwalk.Digest
	replayed   int64
	mismatches int64
	differs    error // describes the first of them
	settled    int64 // digests before this zxid may differ, because the snapshot was written during transactions
}

func (b *builder) load(f logwalk.File) error {
	t, info, err := storage.ReadSnapshotFile(f.Path, treeOptions())
	if err != nil {
		b.scanner.add(Note, f.Path, 0, "skipped: "+err.Error(), "")
		return err
	}
	if info.HasDigest && info.DigestZxid > b.Goal {
		return logwalk.Unusable(fmt.Errorf("%s has changes up to %v", f.Path, Zxid(info.DigestZxid)))
	}
	if b.tree = t; info.HasDigest && info.DigestZxid == f.Zxid && f.Zxid > 0 {
		b.digest = logwalk.Digest{Zxid: f.Zxid, Want: &txn.Digest{Version: info.DigestVersion, Tree: info.Digest}}
	}
	switch {
	case !info.HasDigest || info.DigestVersion != tree.DigestVersion:
		b.settled = math.MaxInt64
	case info.DigestZxid != f.Zxid:
		b.settled = info.DigestZxid + 2 // the snapshot may contain a part of the next transaction
	}
	return nil
}

// compare counts a transaction after which the tree has another digest than it must have.
func (b *builder) compare(x *txn.Txn) {
	if x.Digest == nil || x.Digest.Version != tree.DigestVersion {
		return
	}
	if x.Digest.Tree == b.tree.Digest() {
		b.settled = 0
	} else if err := b.Record.CheckDigest(b.digest, b.tree.Digest()); err != nil && x.Zxid >= b.settled {
		b.mismatches++
		b.differs = cmp.Or(b.differs, err)
	}
}

// enough keeps the walk from reading what a server may be writing.
func (b *builder) enough() error {
	if b.live && b.Begun && b.Last == b.Goal {
		return logwalk.ErrDone
	}
	return nil
}

// replay applies the log with an index.
func (b *builder) replay(i int) (int64, error) {
	if err := b.enough(); err != nil {
		return 0, err
	}
	before := len(b.scanner.findings)
	end, _, err := b.scanner.scan(i, func(at int64, rec storage.Record) error {
		if place, err := b.Take(rec.Zxid); place != logwalk.Next {
			return err
		}
		x, err := txn.Decode(rec.Data)
		if err != nil {
			return fmt.Errorf("%s at offset %d: %w: %w", b.Logs[i].Path, at, storage.ErrCorrupt, err)
		}
		b.tree.Replay(x)
		b.tree.SetLastZxid(x.Zxid)
		b.digest.Note(x)
		b.replayed++
		b.compare(x)
		return b.enough()
	})
	for _, f := range b.scanner.findings[before:] {
		if err == nil && f.Grade == Damage {
			err = fmt.Errorf("%w: %v", storage.ErrCorrupt, f)
		}
	}
	return end, err
}
