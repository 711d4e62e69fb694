package storage

import (
	"context"
	"fmt"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

func benchOptions(b *testing.B) Options {
	return Options{DataDir: b.TempDir(), PreAllocKB: 65536, ForceSync: true}
}

// BenchmarkAppend appends and syncs batches of records of about 200 bytes.
func BenchmarkAppend(b *testing.B) {
	for _, batch := range []int{1, 10, 64, 100, 1000} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			s, _ := mustOpen(b, benchOptions(b))
			data := recSize(1, 100).Data
			list := make([]Record, batch)
			for i := range list {
				list[i].Data = append([]byte(nil), data...)
			}
			zxid := int64(0)
			b.ReportAllocs()
			for b.Loop() {
				for i := range list {
					zxid++
					list[i].Zxid = zxid
					putZxid(list[i].Data, zxid)
				}
				mustAppend(b, s, list...)
			}
			b.ReportMetric(float64(b.N*batch)/b.Elapsed().Seconds(), "txns/s")
		})
	}
}

func putZxid(data []byte, zxid int64) {
	for i := range 8 {
		data[12+i] = byte(zxid >> (56 - 8*i))
	}
}

// BenchmarkRecover replays a log of small creates.
func BenchmarkRecover(b *testing.B) {
	const n = 100_000
	o := benchOptions(b)
	o.WindowCount = 500
	s, _ := mustOpen(b, o)
	mustAppend(b, s, recs(1, n)...)
	for b.Loop() {
		if r, err := s.Recover(context.Background()); err != nil || r.LastZxid != n {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N*n)/b.Elapsed().Seconds(), "records/s")
}

// BenchmarkSnapshot writes and reads snapshots of 100000 znodes of 100 bytes.
func BenchmarkSnapshot(b *testing.B) {
	tr := tree.New(tree.Options{})
	for z := range int64(100_000) {
		tr.Apply(mustDecode(recSize(z+1, 100)))
	}
	s, _ := mustOpen(b, benchOptions(b))
	digest := tr.Digest()
	info, err := s.WriteSnapshot(tr.Snapshot(), &digest)
	testutil.Must(b, err)
	b.Run("write", func(b *testing.B) {
		b.SetBytes(info.Size)
		for b.Loop() {
			_, err := s.putSnapshot(tr.Snapshot(), &digest, s.generation.Load())
			testutil.Must(b, err)
		}
	})
	b.Run("read", func(b *testing.B) {
		b.SetBytes(info.Size)
		for b.Loop() {
			_, _, err := ReadSnapshotFile(info.Path, tree.Options{})
			testutil.Must(b, err)
		}
	})
	b.Run("verify", func(b *testing.B) {
		b.SetBytes(info.Size)
		for b.Loop() {
			testutil.Must(b, VerifySnapshot(info.Path))
		}
	})
}

// BenchmarkTruncate removes three transactions from the end of a log of about a thousand, as after
// a change of leaders.
func BenchmarkTruncate(b *testing.B) {
	s, _ := mustOpen(b, benchOptions(b))
	mustAppend(b, s, recs(1, 1000)...)
	for b.Loop() {
		b.StopTimer()
		mustAppend(b, s, recs(1001, 1003)...)
		b.StartTimer()
		testutil.Must(b, s.Truncate(1000))
		b.StopTimer()
		_, err := s.Recover(context.Background())
		testutil.Must(b, err)
		b.StartTimer()
	}
}
