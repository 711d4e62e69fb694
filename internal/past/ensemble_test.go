package past

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/adler32"
	"io"
	"math/rand"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

const (
	dataDir    = "/data"
	versionDir = dataDir + "/" + storage.VersionDir
)

// A release is the software of the servers.
type release int

const (
	zkctl    release = iota // writes with package storage
	apache34                // no digests, no lists in closeSession, and no snapshot at the first start
	apache39
	releases
)

// An ensemble writes the files of three servers.
type ensemble struct {
	t *testing.T
	writer
	release release
	servers []*server
	history []step // committed; the first one is the empty tree
	epoch   int64
	clock   int64   // of the leader, in ms
	latest  int64   // the latest time that any clock has shown
	jumps   bool    // a new leader may have a clock that is behind
	lost    []int64 // proposals with a write that was not committed, or after one
	saw     map[string]int
}

type server struct {
	*ensemble
	name    string
	fs      timedDisk
	store   *storage.Store
	down    bool
	have    int   // length of the part of the history that it has
	stale   bool  // its log goes on with proposals that were not committed
	whole   bool  // it has the logs of the whole history
	unclear bool  // its last snapshot looks like one from a leader
	floor   int64 // the last snapshot from a leader
	log     string
	writing int // the index in the history at which the snapshot was begun that is being written; 0 for none
}

// timedDisk has the times of the ensemble in its files.
type timedDisk struct {
	*faultdisk.Disk
	written map[string]int64
}

func (d timedDisk) ReadDir(dir string) ([]disk.Info, error) {
	infos, err := d.Disk.ReadDir(dir)
	for i, in := range infos {
		infos[i].ModTime = time.UnixMilli(d.written[in.Name])
	}
	return infos, err
}

var must = testutil.Must

func newEnsemble(t *testing.T, seed int64, r release) *ensemble {
	e := &ensemble{t: t, release: r, epoch: 1, clock: 1_700_000_000_000, saw: map[string]int{}}
	e.writer = writer{rnd: rand.New(rand.NewSource(seed)), digests: r != apache34}
	e.history, e.latest = []step{{state: newModel()}}, e.clock
	for i := range 3 {
		s := &server{ensemble: e, name: fmt.Sprint("zk", i+1), fs: timedDisk{faultdisk.New(), map[string]int64{}}, have: 1, whole: true}
		must(t, s.fs.MkdirAll(versionDir, 0o755))
		switch r {
		case zkctl:
			var err error
			s.store, err = storage.Open(storage.Options{DataDir: dataDir, FS: s.fs.Disk, Compression: []storage.Compression{storage.Plain, storage.Plain, storage.Snappy}[i]})
			must(t, err)
			t.Cleanup(func() { must(t, s.store.Close()) })
			s.recover()
		case apache39:
			s.putSnapshot(0, 0, e.history)
		}
		e.servers = append(e.servers, s)
	}
	return e
}

func (e *ensemble) tip() step { return e.history[len(e.history)-1] }

// position is the zxid that the leader reports.
func (e *ensemble) position() int64 { return max(e.tip().Zxid, e.epoch<<32) }

func (e *ensemble) propose(after step) step {
	e.clock += e.rnd.Int63n(3) * 500
	e.latest = max(e.latest, e.clock)
	return e.next(after.state, max(after.Zxid, e.epoch<<32)+1, e.clock)
}

func (e *ensemble) commit(n int) {
	for range n {
		e.history = append(e.history, e.propose(e.tip()))
		for _, s := range e.servers {
			if !s.down {
				s.catchUp()
			}
		}
	}
}

// proposeAlone lets only one server log some proposals.
func (s *server) proposeAlone(n int) {
	for last, wrote := s.tip(), false; n > 0; n-- {
		last = s.propose(last)
		s.append(last)
		if s.stale, wrote = true, wrote || len(last.changes) > 0; wrote {
			s.lost = append(s.lost, last.Zxid)
		}
	}
}

// elect begins an epoch.
func (e *ensemble) elect() {
	e.epoch++
	if e.clock = e.latest + 1000; e.jumps {
		e.clock -= e.rnd.Int63n(20_000)
	}
	for _, s := range e.servers {
		if e.release == apache34 && (s.unclear || s.writing != 0 || e.jumps) {
			s.whole = false
		}
		if s.store != nil || e.rnd.Intn(2) == 0 {
			s.roll()
		}
	}
}

func (s *server) catchUp() {
	for ; s.have < len(s.history); s.have++ {
		s.append(s.history[s.have])
	}
}

func (s *server) recover() {
	_, err := s.store.Recover(context.Background())
	must(s.t, err)
}

func (s *server) read(name string) []byte {
	b, err := disk.ReadFile(s.fs, versionDir+"/"+name, 1<<30)
	must(s.t, err)
	return b
}

func (s *server) write(name string, flag int, b []byte) {
	f, err := s.fs.OpenFile(versionDir+"/"+name, os.O_RDWR|os.O_CREATE|flag, 0o644)
	must(s.t, err)
	size, err := f.Size()
	must(s.t, err)
	_, err = f.WriteAt(b, size)
	must(s.t, err)
	must(s.t, f.Close())
}

const (
	logHeader   = "ZKLG\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00"
	recordExtra = 13
)

func logRecord(entry []byte) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(adler32.Checksum(entry)))
	return append(append(binary.BigEndian.AppendUint32(b, uint32(len(entry))), entry...), 'B')
}

func (s *server) append(x step) {
	s.unclear = s.unclear && s.have == len(s.history)
	if s.store != nil {
		must(s.t, s.store.Append([]storage.Record{{Zxid: x.Zxid, Data: x.record}}))
		must(s.t, s.store.Sync())
		return
	}
	if s.log == "" {
		s.log = storage.LogName(x.Zxid)
		s.write(s.log, os.O_TRUNC, []byte(logHeader))
	}
	s.write(s.log, 0, logRecord(x.record))
}

func (s *server) roll() {
	if s.log = ""; s.store != nil {
		must(s.t, s.store.Roll())
	}
}

func (s *server) list() (snapshots, logs []storage.NamedFile) {
	snapshots, logs, err := storage.List(s.fs, versionDir)
	must(s.t, err)
	return snapshots, logs
}

// truncate removes the proposals that were not committed.
func (s *server) truncate() {
	last := max(s.history[s.have-1].Zxid, s.floor)
	if s.store != nil {
		must(s.t, s.store.Truncate(last))
		s.recover()
		return
	}
	_, logs := s.list()
	for _, f := range logs {
		b, at := s.read(f.Name), len(logHeader)
		for at+32 < len(b) && int64(binary.BigEndian.Uint64(b[at+24:])) <= last {
			at += recordExtra + int(binary.BigEndian.Uint32(b[at+8:]))
		}
		if s.write(f.Name, os.O_TRUNC, b[:at]); f.Zxid > last {
			must(s.t, s.fs.Remove(versionDir+"/"+f.Name))
		}
	}
}

// putSnapshot writes a snapshot as Apache ZooKeeper does. end is the zxid in its digest.
func (s *server) putSnapshot(zxid, end int64, states []step) {
	var digest *uint64
	if s.digests {
		digest = new(states[len(states)-1].state.digest())
	}
	var b bytes.Buffer
	must(s.t, storage.EncodeSnapshot(&b, modelSnapshot{end, states, s.rnd}, digest))
	s.write(storage.SnapshotName(zxid), os.O_TRUNC, b.Bytes())
	s.stamp(zxid)
}

// stamp sets the time of a snapshot. The transactions after it are later.
func (s *server) stamp(zxid int64) {
	s.latest, s.clock = s.latest+1, s.clock+1
	for _, c := range []storage.Compression{storage.Plain, storage.Snappy} {
		s.fs.written[storage.SnapshotFileName(zxid, c)] = s.latest
	}
}

// snapshot begins a snapshot, or completes the one that was begun.
func (s *server) snapshot() {
	switch {
	case s.store != nil && s.have > 1:
		s.roll()
		zxid := s.store.LastZxid()
		_, err := s.store.WriteSnapshot(modelSnapshot{zxid, s.history[s.have-1:], s.rnd}, new(s.tip().state.digest()))
		must(s.t, err)
		s.stamp(zxid)
	case s.writing == 0:
		s.roll()
		s.writing = s.have - 1
	default:
		s.putSnapshot(s.history[s.writing].Zxid, s.tip().Zxid, s.history[s.writing:])
		s.saw["fuzzy snapshot"] += min(s.have-1-s.writing, 1)
		s.writing, s.unclear = 0, true
	}
}

// crash stops a server. Apache ZooKeeper leaves a torn snapshot and a torn record.
func (s *server) crash() {
	if s.writing != 0 {
		name := storage.SnapshotName(s.history[s.writing].Zxid)
		if _, err := s.fs.Stat(versionDir + "/" + name); err != nil {
			s.snapshot()
			b := s.read(name)
			s.write(name, os.O_TRUNC, b[:len(b)/2])
			s.saw["torn snapshot"]++
		}
	}
	if s.log != "" && s.rnd.Intn(3) == 0 {
		s.write(s.log, 0, logRecord(make([]byte, 40))[:20])
	}
	s.roll()
	s.down, s.writing = true, 0
}

// rejoin brings a server that is down up to date from the leader's log.
func (s *server) rejoin() {
	if s.stale {
		s.truncate()
		s.saw["TRUNC"]++
	}
	s.down, s.stale = false, false
	s.catchUp()
}

// install brings a server that is down up to date with a snapshot. The leader commits more while it sends that.
func (s *server) install(zxid int64, more int) {
	from := len(s.history) - 1
	if s.store != nil {
		must(s.t, s.store.Install(modelSnapshot{zxid, s.history[from:], s.rnd}, new(s.tip().state.digest())))
		s.stamp(zxid)
	} else {
		s.commit(more)
		s.putSnapshot(zxid, 0, s.history[from:])
	}
	if s.saw["SNAP"]++; s.stale {
		s.saw["SNAP over proposals"]++
	}
	s.down, s.stale, s.whole, s.have, s.floor = false, false, false, from+1, zxid
	s.catchUp()
}

// purge keeps three snapshots.
func (s *server) purge() {
	snapshots, logs := s.list()
	snapshots = slices.DeleteFunc(snapshots, func(f storage.NamedFile) bool {
		return storage.VerifySnapshotOn(s.fs, versionDir+"/"+f.Name) != nil
	})
	if len(snapshots) <= 3 {
		return
	}
	oldest := snapshots[len(snapshots)-3].Zxid
	for _, f := range snapshots[:len(snapshots)-3] {
		must(s.t, s.fs.Remove(versionDir+"/"+f.Name))
	}
	for ; len(logs) > 1 && logs[1].Zxid <= oldest; logs = logs[1:] {
		must(s.t, s.fs.Remove(versionDir+"/"+logs[0].Name))
	}
	s.whole = false
	s.saw["purge"]++
}

// move lets something happen. At most one server is down.
func (e *ensemble) move() {
	s := e.servers[e.rnd.Intn(3)]
	down := slices.IndexFunc(e.servers, func(s *server) bool { return s.down })
	switch k := e.rnd.Intn(20); {
	case k < 6:
		e.commit(1 + e.rnd.Intn(6))
	case k < 12 && !s.down:
		s.snapshot()
	case k == 12 && !s.down:
		s.purge()
	case k == 13:
		e.elect()
	case k < 14:
	case down >= 0 && k < 18:
		e.servers[down].rejoin()
	case down >= 0 && len(e.history) > 1:
		e.servers[down].install(e.position(), e.rnd.Intn(4))
	case down >= 0:
	case k < 16:
		s.crash()
	default:
		s.proposeAlone(e.rnd.Intn(4))
		s.crash()
		e.elect()
		if k == 19 && len(e.history) > 1 { // the snapshot has a zxid that its log has too, so nothing shows the gap
			s.install(e.tip().Zxid, 0)
			e.commit(1)
		}
	}
}

func (s *server) host() Host {
	return Host{Name: s.name, Serving: !s.down, Applied: Zxid(s.position()), Stream: func(ctx context.Context, request []byte, w io.Writer) error {
		return SendFrom(ctx, s.fs, w, request, dataDir)
	}}
}

// hosts returns the hosts in a random order.
func (e *ensemble) hosts() (list HostList) {
	for _, i := range e.rnd.Perm(len(e.servers)) {
		list = append(list, e.servers[i].host())
	}
	return list
}

func (e *ensemble) String() (text string) {
	for _, s := range e.servers {
		snapshots, logs := s.list()
		text += fmt.Sprintf("\n%s (down %v):", s.name, s.down)
		for _, f := range append(snapshots, logs...) {
			text += " " + f.Name
		}
	}
	text += "\nepochs end with"
	for i, x := range e.history {
		if i+1 == len(e.history) || epoch(e.history[i+1].Zxid) != epoch(x.Zxid) {
			text += fmt.Sprintf(" %x", x.Zxid)
		}
	}
	return text + fmt.Sprintf("; lost %x; leader at %x", e.lost, e.position())
}
