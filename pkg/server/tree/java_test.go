package tree

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// The files for these tests were written by a standalone Apache ZooKeeper 3.8.0 with
// zookeeper.extendedTypesEnabled=true. The log starts with the first transaction and has no
// padding. Its transactions are random creates, including sequential and ephemeral znodes,
// sets, deletes, setACLs and multis of kazoo clients, some of which fail. zkCli created a
// container, two TTL znodes and a quota. The snapshot has the state at the end of the log.
const (
	javaLastZxid  = 0x157
	javaNodeCount = 138 // reported by srvr
	fileHeader    = 16
)

func javaFile(t testing.TB, name string) []byte {
	t.Helper()
	return testutil.ReadFile(t, filepath.Join("testdata", name))[fileHeader:]
}

// javaLog reads the records. Their format is Adler-32 (8) | length (4) | transaction | 'B'.
func javaLog(t testing.TB) []*txn.Txn {
	t.Helper()
	var list []*txn.Txn
	for b := javaFile(t, "java-3.8.log"); len(b) > 12; {
		n := int(binary.BigEndian.Uint32(b[8:]))
		x, err := txn.Decode(b[12 : 12+n])
		testutil.Must(t, err)
		list, b = append(list, x), b[12+n+1:]
	}
	return list
}

// TestDigestsOfJavaLog replays the log of a Java server. After each transaction, it
// compares the digest of the tree with the one in the log.
func TestDigestsOfJavaLog(t *testing.T) {
	tr := New(Options{ExtendedTypes: true})
	seen := map[proto.Op]int{}
	for _, x := range javaLog(t) {
		r := tr.Apply(x)
		seen[x.Type]++
		if x.Digest == nil {
			if x.Type != proto.OpError {
				t.Errorf("zxid 0x%x: %v without a digest", x.Zxid, x.Type)
			}
			continue
		}
		if x.Digest.Version != DigestVersion || x.Digest.Tree != tr.Digest() {
			t.Fatalf("zxid 0x%x, %v: digest 0x%x, Java has 0x%x", x.Zxid, x.Type, tr.Digest(), x.Digest.Tree)
		}
		if x.Type != proto.OpMulti && r.Code != proto.OK {
			t.Errorf("zxid 0x%x, %v: %v", x.Zxid, x.Type, r.Code)
		}
	}
	check(t, tr)
	t.Logf("transactions: %v", seen)
	if tr.LastZxid() != javaLastZxid || tr.NodeCount() != javaNodeCount {
		t.Errorf("at 0x%x with %d znodes", tr.LastZxid(), tr.NodeCount())
	}

	read, err := Read(bytes.NewReader(javaFile(t, "java-3.8.snapshot")), Options{ExtendedTypes: true})
	testutil.Must(t, err)
	check(t, read)
	if got, want := dump(tr), dump(read); got != want {
		t.Errorf("from the log:\n%s\nfrom the snapshot:\n%s", got, want)
	}
	if len(read.Quotas()) != 1 || read.Quotas()[0] != tr.Quotas()[0] {
		t.Errorf("quotas %+v, %+v", tr.Quotas(), read.Quotas())
	}
}

// TestDigestOfJavaSnapshot compares the digest of the tree with the one in the file. It
// follows the first seal: zxid (8) | version (4) | digest (8).
func TestDigestOfJavaSnapshot(t *testing.T) {
	r := bytes.NewReader(javaFile(t, "java-3.8.snapshot"))
	tr, err := Read(r, Options{})
	testutil.Must(t, err)
	rest := make([]byte, r.Len())
	_, err = r.Read(rest)
	testutil.Must(t, err)
	d := jute.NewDecoder(rest)
	if d.Long(); d.String() != "/" {
		t.Fatal("the seal does not stand where Read stopped")
	}
	zxid, version, digest := d.Long(), d.Int(), uint64(d.Long())
	if zxid != javaLastZxid || version != DigestVersion || digest != tr.Digest() {
		t.Errorf("digest 0x%x; the file has 0x%x at 0x%x", tr.Digest(), digest, zxid)
	}
}
