package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Znode is a znode of a snapshot, with its stored values.
type Znode struct {
	Path      string    `json:"path"`
	DataBytes int       `json:"data_bytes"`
	Data      []byte    `json:"data,omitempty"` // base64; only if requested
	Kind      string    `json:"kind"`           // persistent, ephemeral, container or ttl
	Owner     Zxid      `json:"owner"`          // session of an ephemeral; 0x0 otherwise
	Czxid     Zxid      `json:"czxid"`
	Mzxid     Zxid      `json:"mzxid"`
	Pzxid     Zxid      `json:"pzxid"`
	Ctime     time.Time `json:"ctime"` // UTC
	Mtime     time.Time `json:"mtime"`
	Version   int32     `json:"version"`
	Cversion  int32     `json:"cversion"` // as clients see it: deletions of children count
	Aversion  int32     `json:"aversion"`
	Children  int       `json:"children"`
	ACL       []string  `json:"acl"` // scheme:id:permissions
}

func newZnode(path string, n *tree.Node, kind tree.Kind, withData bool) Znode {
	stat := n.Stat()
	z := Znode{
		Path: path, DataBytes: len(n.SharedData()), Kind: kindText(kind), Czxid: Zxid(n.Czxid()), Mzxid: Zxid(n.Mzxid()), Pzxid: Zxid(n.Pzxid()),
		Ctime: time.UnixMilli(n.Ctime()).UTC(), Mtime: time.UnixMilli(n.Mtime()).UTC(),
		Version: n.Version(), Cversion: stat.Cversion, Aversion: n.AVersion(), Children: n.NumChildren(), ACL: acl.Texts(n.ACL()),
	}
	if kind == tree.Ephemeral {
		z.Owner = Zxid(n.Owner())
	}
	if withData {
		z.Data = n.Data()
	}
	return z
}

func kindText(k tree.Kind) string {
	switch k {
	case tree.Ephemeral:
		return "ephemeral"
	case tree.Container:
		return "container"
	case tree.TTL:
		return "ttl"
	}
	return "persistent"
}

// String returns a line of text.
func (z *Znode) String() string {
	s := fmt.Sprintf("%s %dB %s version %d cversion %d aversion %d czxid %v mzxid %v pzxid %v mtime %s children %d",
		quotePath(z.Path), z.DataBytes, z.Kind, z.Version, z.Cversion, z.Aversion, z.Czxid, z.Mzxid, z.Pzxid,
		z.Mtime.Format("2006-01-02T15:04:05.000Z"), z.Children)
	if z.Owner != 0 {
		s += " session " + z.Owner.String()
	}
	if z.Data != nil {
		s += " " + strconv.Quote(string(z.Data))
	}
	return s
}

// Session is a client's session in a snapshot.
type Session struct {
	ID         Zxid  `json:"id"`
	Timeout    int32 `json:"timeout_ms"` // 0 if the snapshot has ephemerals of the session but does not list it
	Ephemerals int   `json:"ephemerals"`
}

func sessionsOf(t *tree.Tree) []Session {
	by := map[int64]Session{}
	t.Sessions(func(id int64, timeout int32) bool {
		by[id] = Session{ID: Zxid(id), Timeout: timeout}
		return true
	})
	for _, id := range t.SessionsWithEphemerals() {
		s := by[id]
		s.ID, s.Ephemerals = Zxid(id), len(t.Ephemerals(id))
		by[id] = s
	}
	out := slices.AppendSeq(make([]Session, 0, len(by)), maps.Values(by))
	slices.SortFunc(out, func(a, b Session) int {
		return cmp.Or(cmp.Compare(b.Ephemerals, a.Ephemerals), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// DumpSnapshot reads a snapshot and calls visit with its znodes, sorted by path. It returns the
// sessions. Only the Paths of the filter apply.
func DumpSnapshot(ctx context.Context, path string, o DumpOptions, visit func(*Znode) error) ([]Session, error) {
	t, _, err := storage.ReadSnapshotFile(path, treeOptions())
	if err != nil {
		return nil, err
	}
	err = eachZnode(ctx, t, func(p string, n *tree.Node) error {
		if len(o.Filter.Paths) > 0 && !o.Filter.MatchPath(p) {
			return nil
		}
		z := newZnode(p, n, t.Options().KindOf(n.Owner()), o.Data)
		return visit(&z)
	})
	return sessionsOf(t), err
}

// treeOptions read every kind of znode. An owner that starts with 0xff is a time to live; a server
// with an id below 255 has no such sessions.
func treeOptions() tree.Options { return tree.Options{ExtendedTypes: true} }

// eachZnode visits parents before their children, and siblings by name.
func eachZnode(ctx context.Context, t *tree.Tree, visit func(string, *tree.Node) error) error {
	stack := []string{"/"}
	for len(stack) > 0 {
		path := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		n, ok := t.Get(path)
		if !ok {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := visit(path, n); err != nil {
			return err
		}
		names := n.ChildNames(nil)
		slices.Sort(names)
		for _, name := range slices.Backward(names) {
			stack = append(stack, zpath.Child(path, name))
		}
	}
	return nil
}

// SnapshotFile describes a verified snapshot.
type SnapshotFile struct {
	File     string `json:"file"`
	Zxid     Zxid   `json:"zxid"`  // in its name
	Bytes    int64  `json:"bytes"` // of the file
	Znodes   int    `json:"znodes"`
	Sessions int    `json:"sessions"`
	Digest   string `json:"digest,omitempty"` // from the file, in hexadecimal with 0x
	At       Zxid   `json:"digest_zxid,omitempty"`
	Last     Zxid   `json:"last_zxid,omitempty"`
}

// SnapshotReport is the result of VerifySnapshots.
type SnapshotReport struct {
	Files    []SnapshotFile `json:"files"`
	Findings []Finding      `json:"findings"`
}

// Worst returns the highest grade of the findings, or "" if there are none.
func (r *SnapshotReport) Worst() Grade { return Worst(r.Findings) }

// VerifySnapshots reads snapshots completely, and checks the checksum, every znode and, if it must
// agree, the digest. An error is one of the disk.
func VerifySnapshots(ctx context.Context, files []string) (*SnapshotReport, error) {
	r := &SnapshotReport{Files: []SnapshotFile{}, Findings: []Finding{}}
	for _, path := range files {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		before, _ := os.Stat(path) // reading it reports an error
		t, info, err := storage.ReadSnapshotFile(path, treeOptions())
		switch {
		case errors.Is(err, fs.ErrNotExist) && path != files[len(files)-1]:
			r.Findings = append(r.Findings, Finding{Grade: Note, File: path, What: removedMeanwhile})
			continue
		case errors.Is(err, storage.ErrCorrupt) && grows(path, before):
			r.Findings = append(r.Findings, Finding{Grade: Note, File: path, What: "the file is still being written"})
			continue
		case err != nil:
			f, disk := badSnapshot(path, err)
			if disk != nil {
				return nil, disk
			}
			r.Findings = append(r.Findings, f)
			continue
		}
		in := SnapshotFile{File: path, Zxid: Zxid(info.Zxid), Bytes: info.Size, Znodes: znodes(t), Sessions: t.SessionCount(), Last: Zxid(info.LastZxid)}
		if info.HasDigest {
			in.Digest, in.At = "0x"+strconv.FormatUint(info.Digest, 16), Zxid(info.DigestZxid)
		}
		r.Files = append(r.Files, in)
		r.Findings = append(r.Findings, snapshotNotes(path, t, info)...)
	}
	return r, nil
}

// grows reports whether a file has become longer than it was, or does so within a moment. Apache ZooKeeper writes a
// snapshot under its final name.
func grows(path string, was fs.FileInfo) bool {
	const moment = 250 * time.Millisecond
	if was == nil {
		return false
	}
	if time.Since(was.ModTime()).Abs() < 4*moment {
		time.Sleep(moment)
	}
	now, err := os.Stat(path)
	return err == nil && now.Size() > was.Size()
}

// znodes returns the number of znodes. NodeCount counts the root twice, like Apache ZooKeeper.
func znodes(t *tree.Tree) int { return t.NodeCount() - 1 }

func snapshotNotes(path string, t *tree.Tree, info storage.SnapshotInfo) []Finding {
	var out []Finding
	note := func(format string, args ...any) {
		out = append(out, Finding{Grade: Note, File: path, Zxid: Zxid(info.Zxid), What: fmt.Sprintf(format, args...)})
	}
	if info.HasDigest && info.DigestVersion == tree.DigestVersion && info.DigestZxid > 0 && info.Digest != t.Digest() {
		if info.DigestZxid == info.Zxid {
			note("its znodes have digest 0x%x, but the file says 0x%x: that happens if transactions arrive while a server writes it, and replaying the log fixes it", t.Digest(), info.Digest)
		}
	}
	if n := t.UnknownACLCount(); n > 0 {
		note("%d znodes refer to an ACL that the file does not have; the log must contain their creation", n)
	}
	if orphans := t.OrphanSessions(); len(orphans) > 0 {
		note("%d sessions own ephemerals and are not listed", len(orphans))
	}
	return out
}
