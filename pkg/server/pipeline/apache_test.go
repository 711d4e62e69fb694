package pipeline

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// The tests in this file cover bugs of Apache ZooKeeper that no other test would detect.
// docs/dev/design.md lists all of these bugs.

// A snapshot that is stuck, because the learner does not read it, delays neither writes nor
// reads (ZOOKEEPER-2201).
func TestStuckSnapshotHoldsUpNothing(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	for i := range 500 { // more than the buffer of the snapshot's writer
		c.must(proto.OpCreate, create(fmt.Sprintf("/n%d", i), 0))
	}
	snap, err := f.p.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		_, err := snap.WriteTo(w)
		done <- err
	}()
	if _, err := io.ReadFull(r, make([]byte, 1)); err != nil { // it has begun, and is stuck
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	soon, cancel := context.WithTimeout(t.Context(), patience/5)
	defer cancel()
	if err := f.p.Alive(soon); err != nil {
		t.Fatal(err)
	}
	c.must(proto.OpSetData, setData("/n1", "later", -1))
	c.must(proto.OpExists, watched("/n1", false))
	if _, err := f.p.Snapshot(); err != nil {
		t.Error(err)
	}
	_ = r.Close()
	if err := <-done; err == nil {
		t.Error("the snapshot had not begun")
	}
}

// The leader's snapshot is on disk when Install returns, and no older state can be
// recovered (ZOOKEEPER-3642).
func TestInstallIsOnDisk(t *testing.T) {
	from := leader(t, nil)
	c := from.connect()
	c.must(proto.OpCreate, create("/a", 0))
	snap, err := from.p.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := snap.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	store, err := storage.Open(storage.Options{DataDir: dir, ForceSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	recovered, err := store.Recover(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	p := New(testConfig(), store, recovered)
	p.Start(&fakeConsensus{})
	defer p.Stop()
	staged, err := p.Receive(&b)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Install(staged, zab.Zxid(snap.Zxid())); err != nil {
		t.Fatal(err)
	}
	again, err := store.Recover(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := again.Tree.Get("/a"); !ok || again.LastZxid != snap.Zxid() {
		t.Errorf("recovered 0x%x, /a is there: %v", again.LastZxid, ok)
	}
}

// Elections neither write snapshots nor read from the disk, however often the leader
// changes: their duration would depend on the size of the tree (ZOOKEEPER-2678, 4766).
func TestElectionsLeaveTheDiskAlone(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	c.must(proto.OpCreate, create("/a", 0))
	var before *tree.Tree
	f.p.View(func(tr *tree.Tree) { before = tr })
	dir := filepath.Dir(f.p.store.Stats().LastSnapshot.Path)
	names := func() string {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(entries)
	}
	had := names()
	for epoch := int64(2); epoch < 6; epoch++ {
		f.look()
		if epoch%2 == 0 {
			f.follow(epoch)
		} else {
			f.lead(epoch)
		}
	}
	f.p.Stop() // waits for snapshots that are being written
	if now := names(); now != had {
		t.Errorf("the disk had %s, and has %s", had, now)
	}
	f.p.View(func(tr *tree.Tree) {
		if tr != before {
			t.Error("the tree was loaded again")
		}
	})
}

// An invalid transaction of an Apache leader, at which Apache servers stop, changes
// nothing here, and later transactions are applied.
func TestCheckOfAnotherLeader(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.follow(1)
	f.commit(&txn.Txn{Header: txn.Header{Zxid: 1, Type: proto.OpCheck}, Body: &txn.Check{Path: "/a", Version: 1}},
		&txn.Txn{Header: txn.Header{Zxid: 2, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ParentCVersion: 1}})
	if err := f.p.Alive(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.p.View(func(tr *tree.Tree) {
		if _, ok := tr.Get("/a"); !ok || tr.LastZxid() != 2 {
			t.Errorf("applied up to 0x%x", tr.LastZxid())
		}
	})
}
