package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/notice"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/zab"
	"github.com/zkctl/zkctl/test/sample"
)

// TestRecoveries runs zkctl recover at any moment, on a server's disk or on an earlier copy of it. The recovered server then
// starts, stops and sends notices, while the others lose power and links.
func TestRecoveries(t *testing.T) {
	first, last := int64(1), int64(sample.Or(60, 400))
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	var reached coverage
	for seed := first; seed <= last; seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(seed, nil)
			if *seedFlag != 0 {
				w.trace = t.Logf
			}
			defer w.stop()
			(&disaster{world: w, dir: t.TempDir(), rehearsal: seed%3 > 0}).play()
			if reached.add(w.reached); len(w.faults) > 0 {
				t.Fatalf("%s\n  replay: go test ./test/server/simulation -run TestRecoveries -v -simulation.seed %d", strings.Join(w.faults, "\n  "), seed)
			}
		})
	}
	for _, what := range []string{"all stop", "stops before it serves", "stops after it has served", "no proof", "a quorum has served", "source heard", "revoked"} {
		if t.Log(what, reached.seen["recover: "+what]); reached.seen["recover: "+what] == 0 && *seedFlag == 0 {
			t.Errorf("no seed has reached this: %s", what)
		}
	}
}

// A disaster is a world with one recovery.
type disaster struct {
	*world
	dir       string // for the files of package notice, which are real ones
	rehearsal bool

	source *server
	copy   *faultdisk.Disk
	looked time.Time

	at       time.Time // of the recovery; zero before it
	entries  []givenup.Entry
	history  uint64           // of the recovered server
	sender   *notice.Sender   // nil while that is stopped
	distance map[zab.Sid]bool // the servers that it cannot reach
}

// A witness is the part of a server that package server adds for notices, and what the simulation knows about it.
type witness struct {
	file     string
	receiver *notice.Receiver // nil while the server is down
	off      bool             // nobody starts it
	told     bool             // to stop

	served       []time.Time // when it was seen to serve; the zero time stands for a restart
	sure         []time.Time // those of them that no crash has followed soon
	heard, knows map[zab.Sid]time.Time
}

// forgotten is how much a crash may take from the record of when a server has served.
const forgotten = 7 * time.Second

func newConditions() *condition.Registry { return condition.New(slog.New(slog.DiscardHandler)) }

// witnessStarts loads the record, like Server.newRecoveries.
func (s *server) witnessStarts(epoch int64) {
	x := s.witness
	if x == nil {
		return
	}
	history := func() uint64 { return s.peer.Status().Origin.Database }
	x.receiver = &notice.Receiver{
		ID: int(s.sid), Outages: notice.LoadOutages(x.file, epoch), Conditions: newConditions(), Stop: func() { x.told = true },
		History: history, Identity: func() notice.Identity { return notice.Identity{Ensemble: "e", History: history()} },
		Zxid: func() int64 { return int64(s.applied) }, Members: s.inForce,
	}
}

func (s *server) witnessEnds() {
	if x := s.witness; x != nil && x.receiver != nil {
		x.sure = append(slices.DeleteFunc(x.sure, func(t time.Time) bool { return !t.IsZero() && time.Since(t) < forgotten }), time.Time{})
		x.receiver, x.heard = nil, map[zab.Sid]time.Time{}
	}
}

func (s *server) witnessJoins(epoch int64) {
	if x := s.witness; x != nil {
		x.receiver.Outages.Joins(epoch)
		s.saveRecord()
	}
}

func (s *server) witnessHears(p zab.Packet) {
	if x := s.witness; x != nil && p.Kind == zab.Notification && x.receiver.HearVote(int(p.From), p.Database, time.Now()) {
		x.heard[p.From] = time.Now()
	}
}

func (s *server) saveRecord() {
	x := s.witness
	s.demand(x.receiver.Outages.Save(false))
	if info, err := os.Stat(x.file); err == nil && info.ModTime().After(time.Now()) { // the kernel has the real time
		s.demand(os.Chtimes(x.file, time.Now(), time.Now()))
	}
	for sid, at := range x.heard {
		x.knows[sid] = at
	}
}

// look is Server.keepOutages.
func (d *disaster) look() {
	if time.Since(d.looked) < notice.LookEvery {
		return
	}
	d.looked = time.Now()
	for _, s := range d.members() {
		x := s.witness
		if x.receiver == nil {
			continue
		}
		if st := s.peer.Status(); st.Serving {
			x.receiver.Outages.Serves(d.looked, st.Epochs.Current)
			x.served, x.sure = append(x.served, d.looked), append(x.sure, d.looked)
		}
		d.demand(x.receiver.Outages.TakeRevocation())
		s.saveRecord()
	}
}

// pass lets seconds pass without faults.
func (d *disaster) pass(seconds int) {
	for range seconds {
		for range 6 {
			d.promptly()
		}
		d.clients[d.rnd.Intn(len(d.clients))].act()
		d.advance(notice.LookEvery - 6*tick)
		d.look()
	}
}

func (d *disaster) play() {
	d.clients, d.prefers = d.clients[:3], false // the members stay
	for _, s := range d.servers {
		s.witness = &witness{file: filepath.Join(d.dir, fmt.Sprint(s.sid), notice.OutagesName), off: !lists(d.inForce(), s.sid),
			heard: map[zab.Sid]time.Time{}, knows: map[zab.Sid]time.Time{}}
		d.demand(os.Mkdir(filepath.Dir(s.witness.file), 0o700))
	}
	if d.converge(); len(d.members()) < 3 {
		return
	}
	d.pass(2)
	d.source = d.members()[d.rnd.Intn(len(d.members()))]
	for i, copyAt, recoverAt := 0, d.rnd.Intn(6), 6+d.rnd.Intn(6); i < 40 && !d.over(); i++ {
		switch {
		case i == copyAt:
			d.copy = d.source.diskCopy()
		case i == recoverAt:
			d.recover()
		case i > recoverAt && d.rnd.Intn(3) == 0:
			d.notify()
		default:
			d.happen()
		}
	}
	if !d.over() && !d.at.IsZero() {
		d.conclude()
	}
}

// happen causes a random event among the servers with the old data.
func (d *disaster) happen() {
	all := d.members()
	a, b := all[d.rnd.Intn(len(all))], all[d.rnd.Intn(len(all))]
	switch k := d.rnd.Intn(12); {
	case k == 0:
		d.switchOff(a)
	case k <= 2:
		d.switchOn(a)
		d.switchOn(b)
	case k == 3 && a != b:
		d.cut(a.sid, b.sid)
	case k == 4:
		clear(d.cuts)
	case k <= 7:
		d.calm(d.rnd.Intn(100))
		d.look()
	default:
		d.pass(1 + d.rnd.Intn(4))
	}
}

func (d *disaster) switchOff(s *server) {
	if s.witness.off = true; s.peer != nil {
		d.trace("%d loses power", s.sid)
		s.crash(s.keep())
	}
}

func (d *disaster) switchOn(s *server) {
	if s.witness.told || s == d.source && !d.rehearsal && !d.at.IsZero() || s.peer != nil {
		return
	}
	s.witness.off = false
	s.start()
}

// recover runs the command. Some or all hosts may be lost before that, also in the middle of an election.
func (d *disaster) recover() {
	if leader, ok := d.leader(); ok && d.rnd.Intn(2) == 0 {
		d.switchOff(d.server(leader))
		d.calm(d.rnd.Intn(200))
	}
	lost := []int{0, 1, 1, len(d.servers), len(d.servers)}[d.rnd.Intn(5)]
	for _, i := range d.rnd.Perm(len(d.servers))[:lost] {
		d.switchOff(d.servers[i])
	}
	if !d.rehearsal {
		d.switchOff(d.source)
		d.copy = d.source.diskCopy()
	}
	d.pass(5)
	old, err := historyOn(d.copy)
	if d.demand(err); old == 0 {
		return
	}
	d.demand(inspect.NewHistory(context.Background(), inspect.RestoreOptions{FS: d.copy, DataDir: dataDir}, 1<<20))
	d.history, err = historyOn(d.copy)
	d.demand(err)
	d.trace("recover takes the data of %d; it is a rehearsal: %t", d.source.sid, d.rehearsal)
	d.at = time.Now()
	for _, s := range d.members() {
		if s != d.source {
			d.entries = append(d.entries, givenup.Entry{Server: givenup.Server{ID: int(s.sid)}, Ensemble: "e", History: old, At: d.at, Source: new(int(d.source.sid))})
		}
	}
	d.pass(d.rnd.Intn(10))
}

func historyOn(fd *faultdisk.Disk) (uint64, error) {
	store, err := storage.Open(storage.Options{DataDir: dataDir, FS: fd, Member: true})
	if err != nil {
		return 0, err
	}
	r, err := store.Recover(context.Background())
	if err != nil {
		return 0, errors.Join(err, store.Close())
	}
	return r.Origin.Database, store.Close()
}

// notify lets the recovered server start, lose or regain routes, and send notices.
func (d *disaster) notify() {
	if d.at.IsZero() {
		return
	}
	if d.sender == nil || d.rnd.Intn(5) == 0 {
		d.startSender()
		d.distance = map[zab.Sid]bool{}
		for _, s := range d.members() {
			d.distance[s.sid] = d.rnd.Intn(2) == 0
		}
	}
	s := d.members()[d.rnd.Intn(len(d.members()))]
	if s.peer == nil || s.place.Role != zab.Looking || d.rehearsal {
		d.sender.Round(d.ask)
	} else if n, givenUp := d.sender.For(int(s.sid), s.peer.Status().Origin.Database); givenUp { // it has voted at the source's address
		d.ask("", n)
	}
}

func (d *disaster) startSender() {
	d.sender = &notice.Sender{
		Entries: d.entries, Conditions: newConditions(), Members: func() []config.Server { return nil }, Zxid: func() int64 { return 0 },
		Identity: func() notice.Identity { return notice.Identity{Ensemble: "e", History: d.history} },
	}
}

// ask delivers a notice. Those that only ask come from several goroutines.
func (d *disaster) ask(_ string, n notice.Notice) notice.Answer {
	s := d.server(zab.Sid(n.ID))
	if n.Stop {
		d.calm(d.rnd.Intn(20))
	}
	if s.peer == nil || d.distance[s.sid] {
		return notice.Silent
	}
	n, _ = notice.Parse[notice.Notice](notice.Frame(n))
	n.Age = time.Since(d.at)
	answer := s.witness.receiver.Hear(n, "recovered", time.Now())
	if n.Stop {
		d.sawIf(answer == notice.Unproven, "recover: no proof")
	}
	if n.Stop && s.witness.told {
		d.trace("%d obeys a notice", s.sid)
		d.judgeStop(s)
		s.saveRecord()
		d.switchOff(s)
	}
	return answer
}

// servedThen reports whether a server has served at the time of the recovery, and must remember that.
func (d *disaster) servedThen(sid zab.Sid) bool {
	sure := d.server(sid).witness.sure
	i := slices.IndexFunc(sure, func(t time.Time) bool { return !t.Before(d.at) })
	return i > 0 && sure[i].Sub(sure[i-1]) <= 2*notice.LookEvery
}

// wasDown reports whether a server has not served around the time of the recovery.
func (d *disaster) wasDown(s *server) bool {
	return !slices.ContainsFunc(s.witness.served, func(t time.Time) bool { return t.Sub(d.at).Abs() < 2*notice.LookEvery })
}

func (d *disaster) servedSince(s *server) bool {
	return slices.ContainsFunc(s.witness.served, d.at.Before)
}

func (d *disaster) heardSource(s *server) bool {
	return s.witness.knows[d.source.sid].After(d.at.Add(time.Second))
}

// judgeStop checks that a server had the proof that the manual demands.
func (d *disaster) judgeStop(s *server) {
	d.sawIf(d.servedSince(s), "recover: stops after it has served")
	d.sawIf(!d.servedSince(s), "recover: stops before it serves")
	switch {
	case d.servedThen(s.sid):
		d.fault("%d stops, but it served while recover ran", s.sid)
	case d.heardSource(s):
		d.fault("%d stops, but it has heard the source since", s.sid)
	case d.servedSince(s) && d.inForce().HasQuorum(d.servedThen):
		d.fault("%d is taken out of an ensemble that served while recover ran", s.sid)
	}
}

// conclude lets all machines run and reach each other.
func (d *disaster) conclude() {
	d.endFaults()
	others := slices.DeleteFunc(d.members(), func(s *server) bool { return s == d.source })
	for _, s := range d.members() {
		d.switchOn(s)
	}
	d.pass(d.rnd.Intn(5))
	if d.distance = nil; d.sender == nil {
		d.startSender()
	}
	d.sender.Round(d.ask)
	d.pass(2)
	for _, s := range others {
		if s.peer != nil && (d.servedThen(s.sid) || d.heardSource(s)) {
			d.sawIf(d.inForce().HasQuorum(d.servedThen), "recover: a quorum has served")
			d.sawIf(!d.servedThen(s.sid), "recover: source heard")
			d.sender.Round(d.ask)
			_, here := s.witness.receiver.Conditions.Get(condition.TwoHistories)
			if _, there := d.sender.Conditions.Get(condition.TwoHistories); !here || !there {
				d.fault("two histories are reported by %d: %t, and by the recovered server: %t", s.sid, here, there)
			}
		}
	}
	if d.rehearsal {
		d.revoke()
	} else if !slices.ContainsFunc(others, func(s *server) bool { return !d.wasDown(s) }) {
		d.saw("recover: all stop")
		if slices.ContainsFunc(others, func(s *server) bool { return s.peer != nil && (s.place.Serving || !d.servedSince(s)) }) {
			d.fault("a server that was down while recover ran goes on:\n    %s", d.describe())
		}
	}
}

// revoke is the way back from a rehearsal. The ensemble must then have all acknowledged writes, although the copy still runs.
func (d *disaster) revoke() {
	for _, s := range d.members() {
		file := filepath.Join(filepath.Dir(s.witness.file), givenup.RevokeName)
		d.demand(errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Now(), time.Now())))
		d.sawIf(s.witness.told, "recover: revoked")
		s.witness.told = false
		d.switchOn(s)
	}
	d.pass(2)
	d.startSender()
	d.sender.Round(d.ask)
	if i := slices.IndexFunc(d.members(), func(s *server) bool { return s.witness.told }); i >= 0 {
		d.fault("%d obeys a notice of a recovery that was revoked", d.members()[i].sid)
	}
	if d.heal(); !d.over() {
		d.linearizable()
	}
}
