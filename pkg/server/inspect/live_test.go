package inspect

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A liveLog is the store of a server that runs while its files are read.
type liveLog struct {
	*storage.Store
	dir  string
	last int64
}

func newLiveLog(t *testing.T) *liveLog {
	t.Helper()
	l := &liveLog{dir: t.TempDir()}
	l.Store, _ = stored.Recover(t, storage.Options{DataDir: l.dir, PreAllocKB: 64})
	t.Cleanup(func() { testutil.Must(t, l.Close()) })
	return l
}

func (l *liveLog) write(n, size int) error {
	var records []storage.Record
	for range n {
		l.last++
		x := txn.Txn{Header: txn.Header{Zxid: l.last, Type: proto.OpSetData}, Body: &txn.SetData{Path: "/", Data: make([]byte, size)}}
		records = append(records, storage.Record{Zxid: l.last, Data: x.Append(nil)})
	}
	return errors.Join(l.Append(records), l.Sync())
}

// The server acts after the reader has buffered the end of the log.
func TestLogChangesWhileItIsRead(t *testing.T) {
	for name, act := range map[string]func(*liveLog) error{
		"one more record":    func(l *liveLog) error { return l.write(1, 10) },
		"beyond its length":  func(l *liveLog) error { return errors.Join(l.write(200, 1000), l.write(1, 10)) },
		"rolled":             func(l *liveLog) error { return l.Roll() },
		"written and rolled": func(l *liveLog) error { return errors.Join(l.write(3, 10), l.Roll(), l.write(1, 10)) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveLog(t)
			testutil.Must(t, l.write(5, 10))
			read := 0
			findings, err := Dump(t.Context(), find(t, storage.KindLog, l.dir), DumpOptions{}, func(*Entry) error {
				if read++; read == 1 {
					return act(l)
				}
				return nil
			})
			if err != nil || len(findings) > 0 || read < 5 {
				t.Errorf("%d transactions, %v, %v", read, findings, err)
			}
		})
	}
}

func TestLogsArePurgedWhileTheyAreRead(t *testing.T) {
	l := newLiveLog(t)
	for range 4 {
		testutil.Must(t, errors.Join(l.Roll(), l.write(5, 10)))
	}
	files := find(t, storage.KindLog, l.dir)
	testutil.Must(t, os.Remove(files.Logs[1]))
	wantFindings(t, verify(t, files).Findings, "note as by a purge")
	read := 0
	_, err := Dump(t.Context(), Files{Logs: files.Logs[2:]}, DumpOptions{}, func(*Entry) error {
		read++
		return os.RemoveAll(files.Logs[3])
	})
	if err != nil || read != 10 {
		t.Errorf("%d of 10 transactions: %v", read, err)
	}
}

func TestBusyLogIsWhole(t *testing.T) {
	l := newLiveLog(t)
	testutil.Must(t, l.write(1, 10))
	ctx, stop := context.WithCancel(t.Context())
	written := make(chan error)
	go func() {
		var err error
		for i := 0; i < 300 && err == nil && ctx.Err() == nil; i++ {
			if err = l.write(1+i%7, 1<<(i%15)); i%40 == 39 {
				err = errors.Join(err, l.Roll())
			}
		}
		stop()
		written <- err
	}()
	for ctx.Err() == nil {
		files, err := Find(storage.KindLog, l.dir)
		var r *LogReport
		if err == nil {
			r, err = VerifyLogs(t.Context(), files, VerifyOptions{NoDigests: true})
		}
		if err != nil || r.Worst() == Damage {
			t.Errorf("%+v, %v", r, err)
			stop()
		}
	}
	testutil.Must(t, <-written)
}

func TestSnapshotThatGrows(t *testing.T) {
	file := testutil.WriteFile(t, filepath.Join(t.TempDir(), "snapshot.5"), "ZKSN", 0o600)
	was, err := os.Stat(file)
	testutil.Must(t, errors.Join(err, os.Chtimes(file, time.Time{}, time.Now().Add(-time.Hour))))
	if grows(file, was) {
		t.Error("a file at rest grows")
	}
	if testutil.AppendFile(t, file, "more"); !grows(file, was) {
		t.Error("a longer file does not grow")
	}
}
