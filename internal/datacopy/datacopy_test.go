package datacopy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/test/need"
)

const epoch1, epoch2 = 1 << 32, 2 << 32

// A host has the directories of both servers. Its methods write the files of r.From.
type host struct {
	*testing.T
	r Request
}

func newHost(t *testing.T, version string, back bool) *host {
	dir := t.TempDir()
	h := &host{t, Request{ID: 7, Switch: dir + "/zoo.cfg", Tree: tree.Options{ExtendedTypes: true},
		From: Side{DataDir: dir + "/old", LogDir: dir + "/oldlog", Version: version}, To: Side{DataDir: dir + "/new", LogDir: dir + "/newlog"}}}
	if back {
		h.r.From, h.r.To = h.r.To, h.r.From
		h.put(h.r.Switch, "")
	}
	h.put(h.r.From.snapshots()+"/currentEpoch", "1")
	h.put(h.r.From.snapshots()+"/acceptedEpoch", "3")
	h.must(os.MkdirAll(h.r.From.logs(), 0o755))
	return h
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) put(path, text string) {
	h.Helper()
	h.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
}

func read(path string) string {
	text, _ := os.ReadFile(path) // a missing file is empty
	return string(text)
}

func create(zxid int64, op proto.Op, path string) *txn.Txn {
	return &txn.Txn{Header: txn.Header{Zxid: zxid, Type: op}, Body: &txn.Create{Path: path, ACL: proto.WorldAnyone(), ParentCVersion: int32(zxid>>32*1000 + zxid&0xffff), TTL: 1000}}
}

// creates returns transactions that each create a znode.
func creates(first, last int64) (out []*txn.Txn) {
	for zxid := first; zxid <= last; zxid++ {
		out = append(out, create(zxid, proto.OpCreate, fmt.Sprintf("/%x", zxid)))
	}
	return out
}

func treeOf(txns []*txn.Txn) *tree.Tree {
	t := tree.New(tree.Options{ExtendedTypes: true})
	t.ReplayAll(txns)
	return t
}

func (h *host) log(txns ...*txn.Txn) (path string) {
	b := []byte(logHeader)
	for _, x := range txns {
		data := x.Append(nil)
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, uint64(adler32.Checksum(data))), uint32(len(data)))
		b = append(append(b, data...), 'B')
	}
	path = filepath.Join(h.r.From.logs(), storage.LogName(txns[0].Zxid))
	h.put(path, string(b))
	return path
}

func (h *host) snapshot(zxid int64, c storage.Compression, txns []*txn.Txn) (path string) {
	t := treeOf(txns)
	digest := t.Digest()
	path = filepath.Join(h.r.From.snapshots(), storage.SnapshotFileName(zxid, c))
	_, err := storage.WriteSnapshotFile(path, t.Snapshot(), &digest, c)
	h.must(err)
	return path
}

func (h *host) do(action Action, crash func() error) error {
	r := h.r
	r.Action = action
	return copier{Request: r, crash: crash}.run(h.Context())
}

// choose makes the target the server of the host.
func (h *host) choose() {
	if h.must(os.RemoveAll(h.r.Switch)); h.r.To.Version == "" {
		h.put(h.r.Switch, "")
	}
}

func (h *host) finish() {
	h.Helper()
	h.must(h.do(Complete, nil))
	h.choose()
	h.must(h.do(Fence, nil))
}

// start returns what a server would start with.
func (h *host) start(s Side) (*storage.Recovered, error) {
	store, err := storage.Open(storage.Options{DataDir: s.DataDir, LogDir: s.LogDir, Member: true, NoMakeDirs: true, Tree: h.r.Tree})
	if err != nil {
		return nil, err
	}
	defer store.Close()
	return store.Recover(h.Context())
}

// has checks that only the server of s can start, and that it has these transactions.
func (h *host) has(s Side, txns []*txn.Txn) {
	h.Helper()
	got, err := h.start(s)
	h.must(err)
	if last := txns[len(txns)-1].Zxid; got.LastZxid != last || got.Tree.Digest() != treeOf(txns).Digest() {
		h.Errorf("the server has %d znodes at 0x%x, want %d at 0x%x", got.Tree.NodeCount(), got.LastZxid, treeOf(txns).NodeCount(), last)
	}
	if got.EpochsErr != nil || got.Epochs.Accepted < 3 {
		h.Errorf("the epochs are %+v (%v), want the promise 3", got.Epochs, got.EpochsErr)
	}
	other := h.r.From
	if s == other {
		other = h.r.To
	}
	if _, err := h.start(other); err == nil || !strings.Contains(err.Error(), "zkctl migrate") {
		h.Errorf("the start of the other server: %v", err)
	}
}

func TestSourceChangesAfterPrepare(t *testing.T) {
	first, second := creates(epoch1+1, epoch1+9), creates(epoch2+1, epoch2+3)
	for name, change := range map[string]func(h *host) []*txn.Txn{
		"nothing": func(*host) []*txn.Txn { return first[:6] },
		"writes":  func(h *host) []*txn.Txn { h.log(first...); return first },
		"a new epoch": func(h *host) []*txn.Txn {
			h.log(second...)
			return slices.Concat(first[:6], second)
		},
		"a truncation": func(h *host) []*txn.Txn {
			h.log(first[:4]...)
			h.log(second...)
			return slices.Concat(first[:4], second)
		},
		"a purge": func(h *host) []*txn.Txn {
			h.must(os.Remove(h.log(first...)))
			h.snapshot(epoch1+8, storage.Snappy, first[:8])
			h.log(first[7:]...)
			return first
		},
		"a leader's snapshot, after which the zxids show no gap": func(h *host) []*txn.Txn {
			h.snapshot(epoch2, storage.Plain, first)
			h.log(second...)
			return slices.Concat(first, second)
		},
		"a kill during a write and a snapshot": func(h *host) []*txn.Txn {
			log := h.log(first...)
			text := read(log)
			h.put(log, text[:len(text)-9]+"\x00\x00\x00\x00\x00\x00\x00\x00B")
			h.must(os.Truncate(h.snapshot(epoch1+7, storage.Plain, first[:7]), 100))
			h.put(h.r.From.logs()+"/log.10000000a", "")
			return first[:8]
		},
		"transactions are logged twice": func(h *host) []*txn.Txn {
			h.log(slices.Concat(first[:7], first[4:])...)
			return first
		},
	} {
		for _, back := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " back=", back), func(t *testing.T) {
				h := newHost(t, "3.8.0", back)
				h.snapshot(epoch1+2, storage.Gzip, first[:2])
				h.log(first[:6]...)
				h.must(h.do(Prepare, nil))
				want := change(h)
				h.finish()
				h.has(h.r.To, want)
			})
		}
	}
}

// The last transactions may be uncommitted. A snapshot with them could not be truncated.
func TestCopyKeepsTheSnapshot(t *testing.T) {
	h, txns := newHost(t, "3.4.13", true), creates(epoch1+1, epoch1+6)
	h.snapshot(epoch1+2, storage.Gzip, txns[:2])
	h.log(txns[:4]...)
	h.put(h.r.From.snapshots()+"/"+storage.OriginName, "of zkctl")
	h.must(h.do(Prepare, nil))
	h.log(txns...)
	h.finish()
	var names []string
	for _, dir := range h.r.To.versions() {
		entries, err := os.ReadDir(dir)
		h.must(err)
		for _, e := range entries {
			names = append(names, e.Name())
		}
	}
	if got, want := strings.Join(names, " "), "log.100000002 log.100000005 acceptedEpoch currentEpoch snapshot.100000002"; got != want {
		t.Errorf("the target has %s, want %s", got, want)
	}
	if _, info, err := storage.ReadSnapshotFile(h.r.To.snapshots()+"/snapshot.100000002", h.r.Tree); err != nil || info.HasDigest {
		t.Errorf("the snapshot has a digest: %t (%v)", info.HasDigest, err)
	}
}

func TestEveryCrashPoint(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	txns := creates(epoch1+1, epoch1+6)
	for n, crashed := 0, true; crashed; n++ {
		h := newHost(t, "3.4.13", false)
		h.r.From.LogDir = h.r.From.DataDir
		h.log(txns[:3]...)
		left := n
		crash := func() error {
			if left--; left < 0 {
				return refuse("", "killed")
			}
			return nil
		}
		crashed = false
		step := func(action Action) {
			if h.do(action, crash) == nil {
				return
			}
			chosen := h.r.From
			if exists(h.r.Switch) {
				chosen = h.r.To
			}
			if chosen.fenced() {
				t.Fatalf("after %d changes, in %s, the server of the host cannot start", n, action)
			}
			if files, _ := loose(h.r.To.logs()); !h.r.To.fenced() && len(files) > 0 && storage.LastZxid(disk.OS{}, h.r.To.snapshots(), h.r.To.logs()) != epoch1+6 {
				t.Fatalf("after %d changes, in %s, the target can start with a part of the data", n, action)
			}
			crashed, left = true, 1<<30
			h.must(h.do(action, nil))
		}
		step(Prepare)
		h.log(txns...)
		step(Complete)
		h.choose()
		step(Fence)
		h.has(h.r.To, txns)
		step(Unfence)
		h.r.From, h.r.To = h.r.To, h.r.From
		h.choose()
		h.must(h.do(Fence, nil))
		h.r.From, h.r.To = h.r.To, h.r.From
		h.has(h.r.From, txns)
	}
}

func TestInterruptedTurns(t *testing.T) {
	txns := creates(epoch1+1, epoch1+6)
	begin := func(t *testing.T) *host {
		h := newHost(t, "3.4.13", false)
		h.log(txns[:3]...)
		h.must(h.do(Complete, nil))
		h.choose()
		return h
	}
	t.Run("somebody starts the source before Fence", func(t *testing.T) {
		h := begin(t)
		h.log(txns...)
		if err := h.do(Fence, nil); err == nil || !strings.Contains(err.Error(), "changed after the copy") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
	t.Run("the way back begins before Fence", func(t *testing.T) {
		h := begin(t)
		h.r.From, h.r.To = h.r.To, h.r.From
		h.finish()
		h.has(h.r.To, txns[:3])
	})
	t.Run("outdated data are not copied", func(t *testing.T) {
		h := begin(t)
		h.must(h.do(Fence, nil))
		if h.do(Prepare, nil) == nil || h.do(Complete, nil) == nil {
			t.Error("the data in use were replaced")
		}
		if h.must(os.Remove(h.r.Switch)); h.do(Complete, nil) == nil {
			t.Error("the data in use were replaced after zoo.cfg was lost")
		}
		h.has(h.r.To, txns[:3])
	})
	t.Run("Unfence keeps the promise", func(t *testing.T) {
		h := begin(t)
		h.must(h.do(Fence, nil))
		h.put(h.r.To.snapshots()+"/acceptedEpoch", "9")
		h.must(h.do(Unfence, nil))
		if got := read(h.r.From.snapshots() + "/acceptedEpoch"); got != "9" {
			t.Errorf("acceptedEpoch is %q, want 9", got)
		}
	})
}

func TestRefusals(t *testing.T) {
	for want, setup := range map[string]func(h *host){
		"cannot read these znodes: /c (container), /t (TTL)": func(h *host) {
			h.snapshot(1, storage.Plain, []*txn.Txn{create(1, proto.OpCreateContainer, "/c")})
			h.log(create(2, proto.OpCreateTTL, "/t"))
		},
		"goes on with 0x5 after 0x2":    func(h *host) { h.log(creates(1, 2)...); h.log(creates(5, 6)...) },
		"has no valid snapshot":         func(h *host) { h.log(creates(epoch2+1, epoch2+2)...) },
		"would vote without them":       func(*host) {},
		"data are incomplete":           func(h *host) { h.put(h.r.From.snapshots()+"/"+storage.RejoinName, "1") },
		"both servers would use":        func(h *host) { h.must(os.Symlink(h.r.From.DataDir, h.r.To.DataDir)) },
		"does not have its zxid":        func(h *host) { h.log(creates(1, 2)...); h.put(h.r.From.snapshots()+"/snapshot.9", "ZKSN") },
		"log.1 is damaged at offset 16": func(h *host) { log := h.log(creates(1, 3)...); h.put(log, strings.Replace(read(log), "/1", "/x", 1)) },
	} {
		h := newHost(t, "3.4.13", true)
		setup(h)
		if err := h.do(Complete, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// After a container was deleted, 3.4 gets none of the transactions that it cannot read.
func TestUnreadableTransactionsAreLeftOut(t *testing.T) {
	h := newHost(t, "3.4.13", true)
	txns := []*txn.Txn{create(1, proto.OpCreateContainer, "/c"), {Header: txn.Header{Zxid: 2, Type: proto.OpDeleteContainer}, Body: &txn.Delete{Path: "/c"}}}
	h.log(txns...)
	h.must(h.do(Prepare, nil))
	txns = append(txns, creates(3, 4)...)
	h.log(txns...)
	h.finish()
	if got, err := list(h.r.To, false); err != nil || len(got.logs) != 1 || got.logs[0].Zxid != 3 {
		t.Errorf("the logs are %v (%v), want log.3", got.logs, err)
	}
	h.has(h.r.To, txns)
}

func TestEmptyServerGetsNoVote(t *testing.T) {
	h := newHost(t, "3.8.0", false)
	h.must(h.do(Prepare, nil))
	h.finish()
	if got, err := h.start(h.r.To); err != nil || !got.Rejoin {
		t.Errorf("got %+v (%v), want a server without a vote", got, err)
	}
}

func TestMyID(t *testing.T) {
	for content, staysLink := range map[string]bool{"7\n": true, "replace this text": false, "": false} {
		h := newHost(t, "3.8.0", true)
		h.log(creates(1, 1)...)
		conf, myid := filepath.Join(t.TempDir(), "myid"), h.r.To.DataDir+"/myid"
		if content != "" {
			h.put(conf, content)
		}
		h.must(errors.Join(os.Mkdir(h.r.To.DataDir, 0o755), os.Symlink(conf, myid)))
		h.finish()
		if _, err := os.Readlink(myid); read(myid) != "7\n" || (err == nil) != staysLink || read(conf) != content {
			t.Errorf("with a link to %q, myid is %q (%v), and the link's target %q", content, read(myid), err, read(conf))
		}
	}
}

func TestOwner(t *testing.T) {
	need.Root(t)
	h := newHost(t, "3.8.0", false)
	h.r.To.User = "nobody"
	h.log(creates(1, 1)...)
	h.finish()
	for _, dir := range []string{h.r.To.DataDir, h.r.To.LogDir} {
		h.must(filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
			if st, ok := info.Sys().(*syscall.Stat_t); !ok || st.Uid == 0 || st.Gid == 0 {
				t.Errorf("%s belongs to root", path)
			}
			return err
		}))
	}
}

// A follower before 3.9.3 can write such logs when it joins. It would start with less than its files have.
func TestSumReadsLogsAsApacheDoes(t *testing.T) {
	txns := creates(1, 9)
	sumOf := func(logs ...[]*txn.Txn) (Sums, error) {
		h := newHost(t, "3.8.0", false)
		h.r.Base, h.r.Zxid = filepath.Base(h.snapshot(3, storage.Plain, txns[:3])), 9
		for _, log := range logs {
			h.log(log...)
		}
		return sum(t.Context(), h.r)
	}
	want := sumTree(treeOf(txns), nil)
	if got, err := sumOf(slices.Concat(txns[:6], txns[3:])); err != nil || !slices.Equal(got.Buckets, want.Buckets) {
		t.Errorf("with transactions that are logged twice: %d znodes (%v), want %d", got.Znodes, err, want.Znodes)
	}
	if _, err := sumOf(txns[:7], txns[3:5], txns[7:]); !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("with overlapping logs: %v, want a gap", err)
	}
}

// Apache ZooKeeper 3.4 goes on serving after a full disk has ended its logging.
func TestSumReportsLogsThatEndEarly(t *testing.T) {
	h := newHost(t, "3.4.13", false)
	h.log(creates(1, 5)...)
	for zxid, want := range map[int64]bool{5: false, 9: true} {
		h.r.Action, h.r.Zxid = Sum, zxid
		if a := Serve(t.Context(), h.r); a.Behind != want || (a.Error != "") != want || a.Damaged {
			t.Errorf("at 0x%x: %q, behind: %t, damaged: %t; want behind: %t", zxid, a.Error, a.Behind, a.Damaged, want)
		}
	}
}

// After a full disk and a restart, a server has a damaged log, and a later snapshot from its leader.
func TestDamageBeforeTheSnapshotIsHarmless(t *testing.T) {
	h, txns := newHost(t, "3.4.13", false), creates(1, 7)
	log := h.log(txns[:3]...)
	h.put(log, strings.Replace(read(log), "/1", "/x", 1))
	h.snapshot(5, storage.Plain, txns[:5])
	h.log(txns[5:]...)
	h.finish()
	h.has(h.r.To, txns)
}
