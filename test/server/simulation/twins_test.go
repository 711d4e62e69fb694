package simulation

import (
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A twin is a second machine with the id of a server: the one that was
// replaced, or a copy. It gets the votes for that id, has clients, and is dialed
// by servers with an old list. The usual checks apply to all that it does.

// twinHosts is added to an id to give the machine of its twin.
const twinHosts = 50

func sidOf(host zab.Sid) zab.Sid { return host % twinHosts }

// twin returns the twin with an id, or nil. Each id gets at most one.
func (w *world) twin(sid zab.Sid) *server {
	if i := slices.IndexFunc(w.twins, func(s *server) bool { return s.sid == sid }); i >= 0 {
		return w.twins[i]
	}
	return nil
}

func (w *world) machines() []*server {
	if len(w.twins) == 0 {
		return w.servers
	}
	return slices.Concat(w.servers, w.twins)
}

func (w *world) anyMachine() *server {
	all := w.machines()
	return all[w.rnd.Intn(len(all))]
}

// resolve returns the machine that is dialed for an id.
func (w *world) resolve(sid zab.Sid) zab.Sid {
	if twin := w.twin(sid); twin != nil && !w.healing && twin.place.Role == zab.Leading && w.rnd.Intn(4) > 0 {
		return twin.host
	}
	return sid
}

// identify adds the incarnations to zab's configuration.
func (s *server) identify(c *zab.Config) {
	c.Run = s.rnd.Uint64() | 1
	if text, err := s.store.ReadIncarnations(); err == nil && text != "" {
		c.Roster, err = zab.ParseRoster(text)
		s.demand(err)
	}
	// Some twins have the address of the server in their list, as if that were
	// a wildcard. Without a number, only the address can tell the two apart.
	if s.host != s.sid && (s.sid%2 == 1 || c.Roster.Servers[s.sid].Number == 0) {
		c.Addresses = maps.Clone(c.Addresses)
		c.Addresses[s.sid] = fmt.Sprintf("10.0.0.%d:20000", s.host)
	}
}

// accepts screens the first packet of a connection, as package quorum does.
func (s *server) accepts(p zab.Packet, from zab.Sid) bool {
	if s.peer == nil {
		return false
	}
	s.witnessHears(p)
	answer, err := s.peer.Screen(s.heard(p))
	if answer != nil {
		s.post(route{s.host, from}, *answer)
	}
	if s.collect(); err != nil {
		s.trace("%s %d>%d is refused: %v", p.Kind, from, s.host, err)
		s.sawIf(from > twinHosts && errors.Is(err, zab.ErrDuplicate), "twin: refused")
	}
	return err == nil && (p.Kind == zab.Notification || s.place.Role == zab.Leading)
}

func (s *server) retired() bool { return s.peer != nil && s.peer.Status().ReplacedBy != nil }

// judgeIdentity checks that no server is kept out without a reason.
func (s *server) judgeIdentity() {
	if s.place.Role == zab.Looking && s.twin(s.sid) == nil && !s.forgot && s.retired() {
		s.fault("%d is kept out for %+v, but no other server has its id", s.sid, *s.peer.Status().ReplacedBy)
	}
}

// duplicate gives a server a twin, or causes a fault that concerns a twin.
func (w *world) duplicate(s *server) {
	if len(w.twins) > 0 && (w.twin(s.sid) != nil || w.rnd.Intn(2) == 0) {
		w.troubleTwin(w.twins[w.rnd.Intn(len(w.twins))])
		return
	}
	if len(w.servers) < 3 || !s.whole() || !w.quorumWithout(s) || !lists(w.inForce(), s.sid) {
		return
	}
	if w.rnd.Intn(3) == 0 {
		w.clone(s)
		return
	}
	if s.peer != nil {
		s.crash(s.keep())
	}
	disk := s.fd
	twin := s.copyTo(disk)
	if w.replaceDisk(s); s.fd != disk {
		w.saw("twin: of a replaced server")
		w.twins = append(w.twins, twin)
		if w.rnd.Intn(2) == 0 { // the twin stays away until its successor is a member
			s.start()
			w.runUntil(func() bool { return s.place.Serving })
		}
	}
}

// copyTo returns a twin that is down, with a disk that has the server's files.
func (s *server) copyTo(fd *faultdisk.Disk) *server {
	return &server{
		world: s.world, sid: s.sid, host: s.sid + twinHosts, fd: fd, rnd: rand.New(rand.NewSource(s.rnd.Int63())),
		log: s.log, written: s.written, synced: s.synced, before: s.before, instead: s.instead, epochs: s.epochs,
		committedLog: upTo(s.log, max(s.applied, lastOf(s.committedLog))), again: s.again,
	}
}

// troubleTwin restarts a twin, or divides the network between it and the server
// with its id.
func (w *world) troubleTwin(twin *server) {
	if w.rnd.Intn(3) == 0 {
		if twin.peer != nil {
			w.trace("crash %d", twin.host)
			twin.crash(twin.keep())
		}
		twin.start()
		return
	}
	w.trace("the network is divided between %d and %d", twin.sid, twin.host)
	clear(w.cuts)
	withTwin := map[*server]bool{}
	for _, s := range w.machines() {
		withTwin[s] = s == twin || s.sid != twin.sid && w.rnd.Intn(2) == 0
	}
	for _, a := range w.machines() {
		for _, b := range w.machines() {
			if withTwin[a] != withTwin[b] {
				w.cut(a.host, b.host)
			}
		}
	}
	ticks := 0
	w.runUntil(func() bool {
		w.clients[w.rnd.Intn(len(w.clients))].act()
		ticks++
		return ticks > 2*w.config.SyncLimit
	})
}

// runUntil lets time pass without new faults, and reports whether done became true.
func (w *world) runUntil(done func() bool) bool {
	for range 2 * w.config.InitLimit {
		if w.settle(); w.over() || done() {
			return !w.over()
		}
		w.ticks()
	}
	return false
}

// clone copies the disk of a server while all members serve. The copy starts at
// once, or after the server has restarted. A copy that starts while the server
// is away cannot be told from a moved disk, so there are no faults until then.
func (w *world) clone(s *server) {
	w.endFaults()
	if !w.runUntil(w.leaderStays) || !s.place.Serving {
		return
	}
	w.trace("%d is copied", s.sid)
	twin, restarts := s.copyTo(s.diskCopy()), w.rnd.Intn(2) == 0
	if restarts {
		s.crash(s.keep())
		s.start()
		if !w.runUntil(w.together) || !s.place.Serving {
			return
		}
	}
	if len(w.inForce().Voters) == 1 { // a copy of it would lead, as it has no other voter to ask
		return
	}
	w.sawIf(restarts, "twin: a copy from before a restart")
	w.sawIf(!restarts, "twin: a copy of a running server")
	w.twins = append(w.twins, twin)
	place, members := s.place, w.inForce()
	twin.start()
	switch retired := w.runUntil(twin.retired); {
	case w.inForce() != members || s.place != place && w.config.EpochSize != 0: // an election had another cause
		w.undecided = true
	case s.place != place:
		w.fault("%d was %+v, and is %+v since its copy has started", s.sid, place, s.place)
	case !retired:
		w.fault("the copy of %d is not retired:\n    %s", s.sid, w.describe())
	}
}

// settleTwins does what docs/disasters.md says after the faults have ended. A
// retired twin goes on running.
func (w *world) settleTwins() {
	for _, twin := range w.twins {
		w.sawIf(twin.place.Serving, "twin: serves before its successor")
		// The twin has become the only voter, and its successor has no data. To stop the twin would be to start a new ensemble.
		if slices.Equal(w.inForce().Voters, []zab.Sid{twin.sid}) && lastOf(w.servers[twin.sid-1].written) == 0 && lastOf(twin.written) != 0 {
			w.undecided = true
			return
		}
		if twin.peer != nil && !twin.retired() {
			twin.crash(faultdisk.All)
		}
	}
	for _, s := range w.servers {
		if !s.retired() {
			continue
		}
		if s.crash(faultdisk.All); !s.mute {
			s.why = "another server has its id"
			if len(s.synced) > len(s.damage.lost) {
				s.damage.lost = s.synced
			}
		}
	}
}
