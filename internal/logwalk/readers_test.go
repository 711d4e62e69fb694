package logwalk_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

var must = testutil.Must

const lastZxid = 3<<32 | 2

// history writes three epochs, each with a log of two transactions. With wrong, the logs have the digests of another
// tree, and only a snapshot in the last epoch is left.
func history(t *testing.T, wrong bool) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for epoch := int64(1); epoch <= 3; epoch++ {
		s, r := stored.Recover(t, storage.Options{DataDir: dir, PreAllocKB: 1})
		for _, zxid := range []int64{epoch<<32 | 1, epoch<<32 | 2} {
			x := &txn.Txn{Header: txn.Header{Zxid: zxid, Type: proto.OpCreate}, Body: &txn.Create{Path: fmt.Sprint("/", zxid), ACL: proto.WorldAnyone(), ParentCVersion: -1}}
			r.Tree.Apply(x)
			if wrong {
				x.Digest = &txn.Digest{Version: txn.DigestVersion, Tree: r.Tree.Digest() + 1}
			}
			must(t, errors.Join(s.Append([]storage.Record{{Zxid: zxid, Data: x.Append(nil)}}), s.Sync()))
			if wrong && zxid == lastZxid-1 {
				_, err := s.WriteSnapshot(r.Tree.Snapshot(), new(r.Tree.Digest()))
				must(t, errors.Join(err, os.Remove(dir+"/version-2/snapshot.0"), os.Remove(dir+"/version-2/log.100000001")))
			}
		}
		must(t, s.Close())
	}
	return dir
}

// readers returns all that read a history.
func readers(t *testing.T, dir string) map[string]func() error {
	create := func(o inspect.CreateOptions) func() error {
		return func() (err error) {
			o.Dir = t.TempDir()
			if o.Files, err = inspect.Find(storage.KindOther, dir); err == nil {
				_, err = inspect.Create(t.Context(), o)
			}
			return err
		}
	}
	return map[string]func() error{
		"snapshot":                 create(inspect.CreateOptions{}),
		"backup":                   create(inspect.CreateOptions{Live: true, Zxid: new(inspect.Zxid(lastZxid))}),
		"backup after an election": create(inspect.CreateOptions{Live: true, Zxid: new(inspect.Zxid(4 << 32))}),
		"migration": func() error {
			if a := datacopy.Serve(t.Context(), datacopy.Request{Action: datacopy.Check, From: datacopy.Side{DataDir: dir, LogDir: dir}}); a.Error != "" {
				return errors.New(a.Error)
			}
			return nil
		},
		"past": func() error {
			_, err := past.TreeAt(t.Context(), past.HostList{{Serving: true, Applied: lastZxid, Stream: func(ctx context.Context, request []byte, w io.Writer) error {
				return past.Send(ctx, w, request, dir)
			}}}, "/", past.AtZxid(lastZxid))
			return err
		},
	}
}

func TestAllReadersMissALog(t *testing.T) {
	for _, missing := range []string{"", "log.100000001", "log.200000001", "log.300000001"} {
		t.Run(missing, func(t *testing.T) {
			t.Parallel()
			dir := history(t, false)
			if missing != "" {
				must(t, os.Remove(filepath.Join(dir, storage.VersionDir, missing)))
			}
			for name, read := range readers(t, dir) {
				if err := read(); (err == nil) != (missing == "") {
					t.Errorf("%s: %v", name, err)
				}
			}
			s, err := storage.Open(storage.Options{DataDir: dir})
			must(t, err)
			if _, err := s.Recover(t.Context()); (err == nil) != (missing == "") {
				t.Errorf("server: %v", err)
			}
			must(t, s.Close())
		})
	}
}

func TestAllReadersCompareDigests(t *testing.T) {
	t.Parallel()
	dir := history(t, true)
	for name, read := range readers(t, dir) {
		if err := read(); err == nil || !strings.Contains(err.Error(), "has digest") {
			t.Errorf("%s: %v", name, err)
		}
	}
	must(t, os.WriteFile(filepath.Join(dir, storage.VersionDir, logwalk.UnfitName), []byte("1 3\n"), 0o600))
	for name, read := range readers(t, dir) {
		if err := read(); err != nil {
			t.Errorf("%s, with a leader whose digests are known to be wrong: %v", name, err)
		}
	}
}
