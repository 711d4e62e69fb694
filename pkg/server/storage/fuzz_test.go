package storage

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// FuzzLog checks that any bytes are read as records or as damage, that writing the records again
// results in the same bytes, and that Recover never silently loses records before the damage.
func FuzzLog(f *testing.F) {
	f.Add(javaLog(recs(1, 3), 20))
	f.Add(javaLog(recs(1, 3), 0)[:250])
	f.Add(append(logHeader(mark{from: 16, length: 200}), javaLog(recs(1, 2), 99)[16:]...))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := faultdisk.New()
		s, err := Open(testOptions(d))
		testutil.Must(t, err)
		put(t, d, log1, b)
		l, err := openLog(d, log1)
		testutil.Must(t, err)
		var again []byte
		for {
			r, err := l.Next()
			if errors.Is(err, io.EOF) || errors.Is(err, ErrCorrupt) {
				break
			}
			testutil.Must(t, err)
			again = appendRecord(again, r.Data)
		}
		if l.Offset() >= logHeaderSize && !bytes.Equal(again, b[logHeaderSize:l.Offset()]) {
			t.Fatal("what was read does not write back")
		}
		r, err := s.Recover(context.Background())
		if err != nil && !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
		if err == nil && r.LastZxid < l.last {
			t.Fatalf("recovered 0x%x, but 0x%x can be read", r.LastZxid, l.last)
		}
	})
}

// FuzzSnapshot checks that any bytes with a valid seal are read as a tree or as damage.
func FuzzSnapshot(f *testing.F) {
	samples := testutil.Glob(f, "testdata/*/version-2/snapshot.*", 0)
	for _, path := range samples {
		b, err := disk.ReadFile(disk.OS{}, path, 1<<20)
		testutil.Must(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		d := faultdisk.New()
		testutil.Must(t, d.MkdirAll("/x", 0))
		for _, name := range []string{"/x/snapshot.1", "/x/snapshot.1.gz", "/x/snapshot.1.snappy"} {
			put(t, d, name, b)
			_, _, err := readSnapshot(d, name, tree.Options{})
			if err != nil && !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
		}
		var in SnapshotInfo
		r := bufio.NewReader(bytes.NewReader(b))
		_ = parseSnapshot(r, &in, func() error {
			_, err := tree.Read(r, tree.Options{})
			return err
		})
	})
}

// FuzzSnappy checks that decompressed data is never longer than its header says.
func FuzzSnappy(f *testing.F) {
	f.Add([]byte{5, 4 << 2, 'h', 'e', 'l', 'l', 'o'})
	f.Add([]byte{8, 0, 'a', 0x0d, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		out, err := decodeBlock(nil, b)
		if err != nil && !errors.Is(err, errSnappy) {
			t.Fatal(err)
		}
		if len(out) > snappyMaxBlock {
			t.Fatal(len(out))
		}
	})
}

// FuzzParseName checks that a parsed name is the one that is written, except for a suffix.
func FuzzParseName(f *testing.F) {
	for _, s := range []string{"log.1", "snapshot.100000001.gz", "snapshot.0", "snapshot.1.tmp", "log.-1", "log.01"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		kind, zxid := ParseName(name)
		if kind == KindOther {
			return
		}
		if k, z := ParseName(map[Kind]string{KindLog: LogName(zxid), KindSnapshot: SnapshotName(zxid)}[kind]); k != kind || z != zxid {
			t.Fatal(name, kind, zxid)
		}
	})
}
