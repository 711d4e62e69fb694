package interop

import (
	"cmp"
	"context"
	"errors"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/test/ensemble"
)

// checkDigests checks that no server has ever had a different tree than the
// leader. It asks the running servers, and also searches their logs for
// messages from before a restart.
func checkDigests(t *testing.T, e *ensemble.Ensemble) {
	t.Helper()
	logs := ""
	for sid := 1; sid <= e.Len(); sid++ {
		logs += e.Log(sid)
	}
	for sid := 1; sid <= e.Len(); sid++ {
		var excused int64
		lines := strings.Split(e.Log(sid), "\n")
		for i, line := range lines {
			low := strings.ToLower(line)
			switch {
			case !strings.Contains(low, "digest") || !strings.Contains(low, "match") && !strings.Contains(low, "differ"):
			case racedWithShutdown(lines[:i+1]), ofOverwrittenSnapshot(lines, i), ahead(t, e.Dir(sid), mismatchZxid(line)):
				excused++
			case afterFuzzySync(lines[:i+1], logs): // the server logs only one of many, but would log a later one
				excused = math.MaxInt32
			default:
				t.Errorf("server %d: %s\nin its log:\n%s", sid, line, strings.Join(lines[max(0, i-40):min(len(lines), i+20)], "\n"))
			}
		}
		if st := e.Status(sid); st.State != fourletter.Serving || before(st.Version, 6) { // these have no digests
			continue
		}
		answer, err := fourletter.Client{}.Ask(context.Background(), e.Addr(sid), fourletter.Mntr)
		testutil.Must(t, err)
		mntr, err := fourletter.ParseMntr(answer)
		testutil.Must(t, err)
		if n, ok := mntr.Int("digest_mismatches_count"); !ok || n > excused {
			t.Errorf("server %d counts %d digest mismatches (told: %t), %d of them false alarms", sid, n, ok, excused)
		}
	}
}

var complaints = regexp.MustCompile(`(?:Value is Zxid\. (?:Last v|V)alue:|First digest mismatch on txn: \d+,\d+,)(\d+)`)

// mismatchZxid returns the zxid at which an Apache server reported a digest
// mismatch, or 0 if the line is no such message.
func mismatchZxid(line string) int64 {
	m := complaints.FindStringSubmatch(line)
	if m == nil {
		return 0
	}
	zxid, _ := strconv.ParseInt(m[1], 10, 64)
	return zxid
}

// ahead reports whether a digest mismatch at zxid is a false alarm of Apache's
// server. The server writes snapshots while it applies transactions, and stores
// the digest of the last completed transaction. The snapshot may already
// contain parts or all of the next one (DataTree.java, serializeZxidDigest). On
// the next start, the server reports this as a mismatch once. The log then
// corrects the tree: after the transactions that follow zxid, it has the digest
// that the leader recorded for them. A tree that is really different never has
// this digest.
func ahead(t *testing.T, dir string, zxid int64) bool {
	t.Helper()
	files := inOrder(t, dir, "snapshot")
	for i, file := range slices.Backward(files) { // there may be thousands
		if zxidOf(file) > zxid {
			continue
		}
		switch tr, info, err := storage.ReadSnapshotFile(file, tree.Options{ExtendedTypes: true}); {
		case err != nil || !info.HasDigest:
		case info.DigestZxid == zxid && matchesDigest(t, dir, tr, info, files[max(i-1, 0)]):
			return true
		case info.DigestZxid != 0 && info.DigestZxid < zxid:
			return false
		}
	}
	return false
}

// ofOverwrittenSnapshot reports whether line i is such a mismatch in a snapshot that Apache's server has read, and has later
// written again under the same name. ahead cannot examine that file. If the tree was really different, the server also
// reports the next transaction, which is not excused.
func ofOverwrittenSnapshot(lines []string, i int) bool {
	if i < 2 || !strings.Contains(lines[i], "Digests are not matching") || !strings.Contains(lines[i-1], "The digest in the snapshot") {
		return false
	}
	_, file, read := strings.Cut(lines[i-2], "Reading snapshot ")
	return read && slices.ContainsFunc(lines[i:], func(line string) bool {
		return strings.Contains(line, "Snapshotting: ") && strings.HasSuffix(line, " to "+file)
	})
}

func TestOverwrittenSnapshot(t *testing.T) {
	for written, want := range map[string]bool{"/d/snapshot.3d": true, "/d/snapshot.3d0": false} {
		lines := []string{"FileSnap - Reading snapshot /d/snapshot.3d", "DataTree - The digest in the snapshot has digest version of 2",
			"Message:Digests are not matching. Value is Zxid. Value:61", "First digest mismatch on txn: 1,1,62", "Snapshotting: 0x3d to " + written}
		if ofOverwrittenSnapshot(lines, 2) != want || ofOverwrittenSnapshot(lines, 3) {
			t.Errorf("wrong answer after %s was written", written)
		}
	}
}

// matchesDigest replays the server's log over a snapshot. It reports whether the tree did not match the digest in the snapshot,
// and is right after the next transaction. A leader of 3.4 records no digest, so the earlier snapshot then gives the right one.
func matchesDigest(t *testing.T, dir string, tr *tree.Tree, info storage.SnapshotInfo, earlier string) bool {
	t.Helper()
	next := replay(t, dir, tr, info.Zxid, info.DigestZxid)
	if next == nil || tr.Digest() == info.Digest { // the snapshot was not the cause
		return false
	}
	if tr.Apply(next); next.Digest != nil {
		return next.Digest.Tree == tr.Digest()
	}
	truth, from, err := storage.ReadSnapshotFile(earlier, tree.Options{ExtendedTypes: true})
	if err != nil {
		return false
	}
	next = replay(t, dir, truth, from.Zxid, info.DigestZxid)
	right := truth.Digest() == info.Digest
	truth.Apply(next)
	return right && truth.Digest() == tr.Digest()
}

// replay applies the transactions of a server's log after one zxid, up to another. It returns the next one, or nil.
func replay(t *testing.T, dir string, tr *tree.Tree, after, upTo int64) *txn.Txn {
	t.Helper()
	for _, file := range inOrder(t, dir, "log") {
		l, err := storage.OpenLog(file)
		testutil.Must(t, err)
		defer l.Close()
		for rec, err := l.Next(); err == nil; rec, err = l.Next() { // the end of the log may be torn
			x, err := txn.Decode(rec.Data)
			testutil.Must(t, err)
			if rec.Zxid > upTo {
				return x
			}
			if rec.Zxid > after {
				tr.Apply(x)
			}
		}
	}
	return nil
}

// inOrder returns the files of a kind, "log" or "snapshot", below a server's directory, the oldest first.
func inOrder(t *testing.T, dir, kind string) []string {
	t.Helper()
	files := testutil.Glob(t, filepath.Join(dir, "zk*", "version-2", kind+".*"), 0)
	slices.SortFunc(files, func(a, b string) int { return cmp.Compare(zxidOf(a), zxidOf(b)) })
	return files
}

// zxidOf returns the zxid in the name of a log or a snapshot.
func zxidOf(file string) int64 {
	_, zxid := storage.ParseName(filepath.Base(file))
	return zxid
}

// TestSnapshotAheadOfItsZxid: if the next transaction has already removed a
// znode from a snapshot, this is a false alarm, even if no znode in the
// snapshot has a newer zxid. If another znode is missing, it is not.
func TestSnapshotAheadOfItsZxid(t *testing.T) {
	create := func(path string) txn.Body { return &txn.Create{Path: path, ACL: proto.WorldAnyone()} }
	bodies := []struct {
		op   proto.Op
		body txn.Body
	}{
		{proto.OpCreate, create("/a")}, {proto.OpCreate, create("/a/b")}, {proto.OpCreate, create("/a/c")},
		{proto.OpDelete, &txn.Delete{Path: "/a/b"}},
	}
	for _, x := range []struct {
		gone          string
		digests, want bool
	}{{"/a/b", true, true}, {"/a/c", true, false}, {"", true, false}, {"/a/b", false, true}, {"/a/c", false, false}, {"", false, false}} {
		dir := t.TempDir()
		s, _ := stored.Recover(t, storage.Options{DataDir: filepath.Join(dir, "zkdata"), ForceSync: true})
		truth, seen := tree.New(tree.Options{}), tree.New(tree.Options{})
		var digest uint64
		for i, b := range bodies {
			tx := &txn.Txn{Header: txn.Header{Zxid: int64(i + 1), Type: b.op}, Body: b.body}
			truth.Apply(tx)
			if i < 3 {
				seen.Apply(tx)
				digest = truth.Digest()
			}
			if x.digests {
				tx.Digest = &txn.Digest{Version: txn.DigestVersion, Tree: truth.Digest()}
			}
			testutil.Must(t, s.Append([]storage.Record{{Zxid: tx.Zxid, Data: tx.Append(nil)}}))
		}
		testutil.Must(t, errors.Join(s.Sync(), s.Close()))
		if x.gone != "" { // with a zxid that does not change the parent
			seen.Apply(&txn.Txn{Header: txn.Header{Zxid: 3, Type: proto.OpDelete}, Body: &txn.Delete{Path: x.gone}})
		}
		file := filepath.Join(dir, "zkdata", "version-2", storage.SnapshotName(3))
		_, err := storage.WriteSnapshotFile(file, seen.Snapshot(), &digest, "")
		testutil.Must(t, err)
		if got := ahead(t, dir, 3); got != x.want {
			t.Errorf("without %q, with digests %t: %t", x.gone, x.digests, got)
		}
	}
}
