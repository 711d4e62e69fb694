package server

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func TestAdminSnapshotWithoutFiles(t *testing.T) {
	dir := t.TempDir()
	r, get := runAdmin(t, dir, "")
	c := r.dial(t)
	gozk.Create(t, c, "/kept", "", 0)
	version := filepath.Join(dir, storage.VersionDir)
	testutil.Must(t, os.Rename(version, filepath.Join(dir, "moved")))
	resp, body := get("GET", "/commands/snapshot", r.token(t).Authorization(), nil) // the server may not have noticed it yet
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Snapshot_size") != fmt.Sprint(len(body)) {
		t.Fatalf("%d %v: %.200q", resp.StatusCode, resp.Header, body)
	}
	file := testutil.WriteFile(t, filepath.Join(t.TempDir(), "snapshot."+strings.TrimPrefix(resp.Header.Get("Last_zxid"), "0x")), string(body), 0o600)
	got, _, err := storage.ReadSnapshotFile(file, tree.Options{})
	testutil.Must(t, err)
	if _, ok := got.Get("/kept"); !ok {
		t.Error("/kept is not in the snapshot")
	}
	testutil.Waiter{Limit: time.Minute, Pause: 10 * time.Millisecond}.Until(t, "the server stops serving", func() bool {
		_, text := get("GET", "/commands/ruok", "", nil)
		return bytes.Contains(text, []byte("not currently serving"))
	})
	if resp, again := get("GET", "/commands/snapshot", r.token(t).Authorization(), nil); resp.StatusCode != http.StatusOK || !bytes.Contains(again, []byte("/kept")) {
		t.Errorf("when it has stopped serving: %d %.200q", resp.StatusCode, again)
	}
	if _, err := os.Stat(version); err == nil {
		t.Errorf("%s was created again", version)
	}
}

// A follower has acknowledged what it has logged. It must keep that, too, although it has not seen
// the commit. It must not keep what a leader has removed.
func TestUnappliedProposalsAreKept(t *testing.T) {
	store, recovered := stored.Recover(t, storage.Options{DataDir: t.TempDir()})
	defer store.Close()
	p := pipeline.New(pipeline.Config{TickTime: time.Second, SnapCount: 1000, Logger: slog.New(slog.DiscardHandler)}, store, recovered)
	log := &diskLog{store: store, pipeline: p}
	p.Start(quorum.NewStandalone(0, log, p, nil, nil))
	defer p.Stop()
	var ps []zab.Proposal
	for zxid := range int64(6) {
		x := txn.Txn{Header: txn.Header{ClientID: zxid + 1, Zxid: zxid + 1, Type: proto.OpCreateSession}, Body: &txn.CreateSession{Timeout: 1000}}
		ps = append(ps, zab.Proposal{Zxid: zab.Zxid(zxid + 1), Data: x.Append(nil)})
	}
	testutil.Must(t, errors.Join(log.Append(ps[:3]), log.Append(ps[3:]), log.Sync()))
	p.Commit(ps[:2])
	_, _, err := p.Frozen()
	testutil.Must(t, err)
	if got := log.unapplied(); !reflect.DeepEqual(got, ps[2:]) {
		t.Errorf("after the commit of two: %v", got)
	}
	testutil.Must(t, p.Truncate(4))
	if got := log.unapplied(); len(got) > 0 {
		t.Errorf("after a truncation: %v", got)
	}
}
