package simulation

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// damage records what happened to the files of a stopped server, until its
// operator lets it copy the leader's state.
type damage struct {
	done []string       // "flip log.1", "lose snapshot.0" ...
	lost []zab.Proposal // history on the disk before the damage
}

// whole reports whether a server is reliable: its disk has what was written to
// it, and it has a vote.
func (s *server) whole() bool { return s.why == "" && !s.tampered() && !s.mute }

func (s *server) tampered() bool { return len(s.damage.done) > 0 }

func (s *server) damaged(name string) bool {
	return slices.ContainsFunc(s.damage.done, func(what string) bool { return strings.HasSuffix(what, name) })
}

// able reports whether a server may take part in decisions. A server without a
// vote may do so if no voter has a history, because they create the ensemble
// together.
func (s *server) able() bool { return s.why == "" && (!s.mute || s.hasNoHistory()) }

// hasNoHistory reports whether no voter has a history yet, and none knows of an observer that may have one.
func (w *world) hasNoHistory() bool {
	return !slices.ContainsFunc(w.inForce().Voters, func(sid zab.Sid) bool {
		s := w.server(sid)
		return s.why != "" || !s.empty && (s.mute || lastOf(s.written) != 0) || s.peer != nil && len(s.peer.Status().Witnesses) > 0
	})
}

// quorumWithout reports whether the other servers that are whole are a quorum.
func (w *world) quorumWithout(s *server) bool {
	return w.isQuorum(func(o *server) bool { return o != s && o.whole() })
}

// holds reports whether a disk has a history, or had it before it was damaged.
func (w *world) holds(sid zab.Sid, h []zab.Proposal) bool {
	s := w.server(sid)
	twin := w.twin(sid)
	return isPrefix(h, s.synced) || isPrefix(h, s.damage.lost) || twin != nil && isPrefix(h, twin.synced)
}

// damageFiles damages files of a server: bits flip, and files are emptied or
// lost. If the server is running, it loses power first. In most cases, a quorum
// of the other servers is whole.
func (w *world) damageFiles(s *server) {
	if s.mute || len(w.servers) < 3 || !w.quorumWithout(s) && w.rnd.Intn(10) > 0 {
		return
	}
	if s.peer != nil {
		s.crash(s.keep())
	}
	count := 1
	if w.rnd.Intn(3) == 0 {
		count += w.rnd.Intn(4)
	}
	for range count {
		if what := w.damageOne(s); what != "" {
			if len(s.synced) >= len(s.damage.lost) {
				s.damage.lost = s.synced
			}
			s.damage.done = append(s.damage.done, what)
			s.forgot = s.forgot || s.damaged(storage.IncarnationsName)
			if _, err := s.fd.Stat(path.Join(dataDir, storage.VersionDir, storage.ReachedName)); err != nil {
				s.damage.done = append(s.damage.done, "nothing tells of missing files")
			}
			w.trace("%d: %s", s.sid, what)
			w.saw("fault: files damaged")
		}
	}
}

func (w *world) damageOne(s *server) string {
	dir := path.Join(dataDir, storage.VersionDir)
	infos, err := s.fd.ReadDir(dir)
	if err != nil || len(infos) == 0 {
		return ""
	}
	in := infos[w.rnd.Intn(len(infos))]
	name, ok := path.Join(dir, in.Name), false
	what := "flip"
	switch k := w.rnd.Intn(8); {
	case in.Name == storage.IncarnationsName && len(w.twins) > 0: // it may be all that keeps a twin out
	case k == 0:
		what, ok = "lose", s.fd.Lose(name)
	case k == 1:
		what, ok = "empty", s.fd.Empty(name)
	case in.Size < 8:
		// The first acceptedEpoch of a new directory is written in Apache's
		// format, without a checksum, so nobody can detect a flipped bit in it.
	case in.Size > 0:
		at := w.rnd.Intn(int(in.Size))
		if k > 2 && in.Size > 600 && strings.HasPrefix(in.Name, "log.") {
			at = w.rnd.Intn(600) // in most cases not in the zeros after the records
		}
		ok = s.fd.Flip(name, at, uint(w.rnd.Intn(8)))
		what = fmt.Sprintf("flip at %d of %d,", at, in.Size)
	}
	if !ok {
		return ""
	}
	return what + " " + in.Name
}

// replaceDisk does what an operator does after a disk has died: the server gets
// an empty disk and is started as before. In most cases, the installer would
// have allowed the old data to be deleted.
func (w *world) replaceDisk(s *server) {
	if s.mute || len(w.servers) < 3 || !w.mayDelete(s) && w.rnd.Intn(10) > 0 {
		return
	}
	if s.peer != nil {
		s.crash(s.keep())
	}
	w.trace("%d gets an empty disk", s.sid)
	w.saw("members: got an empty disk")
	lost := s.synced
	if len(s.damage.lost) > len(lost) {
		lost = s.damage.lost
	}
	s.renew()
	s.damage.lost, s.mute = lost, true
	if !slices.ContainsFunc(w.servers, func(o *server) bool { return w.inForce().IsVoter(o.sid) && lastOf(o.written) != 0 }) {
		w.undecided = true // no voter has any data left, so they start a new ensemble
	}
}

// mayDelete runs the check of zkctl uninstall --delete-data with the state that
// it would see on the hosts.
func (w *world) mayDelete(s *server) bool {
	var all []safety.Server
	for _, o := range w.servers {
		data := safety.Held
		if lastOf(o.written) == 0 {
			data = safety.None
		}
		var members []int
		for _, sid := range o.usedMembers().Voters {
			members = append(members, int(sid))
		}
		all = append(all, safety.Server{
			Name: fmt.Sprint(o.sid), ID: int(o.sid), Reached: true, Data: data, Started: true,
			Runs: o.peer != nil, Serves: o.place.Serving, Mode: o.place.Role.String(), Zxid: int64(lastOf(o.written)), Members: members,
		})
	}
	return safety.Check(all, safety.Step{Kind: safety.Delete, Servers: []string{fmt.Sprint(s.sid)}}).Safe()
}

// checkStartError checks the error of a server that does not start: it must say
// what is damaged and what to do.
func (s *server) checkStartError(err error) error {
	if !s.tampered() {
		return fmt.Errorf("%d does not start, or stops, on a disk that nobody damaged: %w", s.sid, err)
	}
	if text := err.Error(); !strings.Contains(text, dataDir) || !strings.Contains(text, "zkctl server rejoin") {
		return fmt.Errorf("%d does not say what is damaged (%s), or what to do: %w", s.sid, strings.Join(s.damage.done, ", "), err)
	}
	return nil
}

// isUndetectable reports whether the state of a server is acceptable because
// the damage has also removed all evidence of what is missing.
func (s *server) isUndetectable(r recovery) bool {
	return s.tampered() && (len(s.damage.done) > 1 || r.known && r.last >= s.before && r.epochsKept())
}

func (r recovery) epochsKept() bool {
	return r.epochs.Accepted >= r.kept.Accepted && r.epochs.Current >= r.kept.Current
}

// rejoin runs `zkctl server rejoin` like an operator: it sets damaged data
// aside, either while the others serve or, with --force, at any time. If the
// command fails or is killed, it is run again.
func (s *server) rejoin() {
	epoch, ok := s.leaderWithout(s)
	if s.peer != nil || !ok && s.world.rnd.Intn(4) > 0 {
		return
	}
	s.trace("%d rejoins, epoch %d, forced %t", s.sid, epoch, !ok)
	s.fd.Restart()
	if !s.healing && s.world.rnd.Intn(3) == 0 {
		s.fd.StopAfter(s.world.rnd.Intn(20))
	}
	s.saw("members: history set aside")
	_, err := inspect.SetAside(s.fd, epoch, time.Now(), dataDir)
	switch {
	case err == nil:
		s.why, s.mute, s.empty = "", true, false
		s.log, s.written, s.synced, s.instead, s.committedLog = nil, nil, nil, nil, nil
	case isDiskFault(err):
		s.trace("  %v", err)
		s.mend(s.fd.Crash(s.keep()))
		if s.world.rnd.Intn(2) == 0 {
			s.why = "" // the server is started before the command is run again
		}
	default:
		s.fault("%d: rejoin: %v", s.sid, err)
	}
}

func isDiskFault(err error) bool {
	return errors.Is(err, faultdisk.ErrStopped) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC)
}

// leaderWithout finds a leader that is followed by a quorum without s, like the
// command does.
func (w *world) leaderWithout(s *server) (epoch int64, ok bool) {
	for _, l := range w.servers {
		if l == s || !l.place.Serving || l.place.Role != zab.Leading {
			continue
		}
		if w.inForce().HasQuorum(func(sid zab.Sid) bool {
			o := w.server(sid)
			return o != s && o.place.Serving && o.place.Leader == l.sid
		}) {
			return l.pipe.LastZxid() >> 32, true
		}
	}
	return 0, false
}

// copied gives the server its vote back: the leader's history is on its disk.
func (s *server) copied() {
	if s.mute {
		s.trace("%d has a vote again", s.sid)
		s.sawIf(s.empty, "members: voted first with the leader's history")
		s.sawIf(!s.empty, "members: rejoined")
		s.mute, s.empty, s.damage = false, false, damage{}
	}
}

// mend replaces a disk with a working one that has what a crash leaves of the
// old one.
func (s *server) mend(fd *faultdisk.Disk) { s.fd = fd }

// slowness describes how long a disk delays a server. The zero value is a fast
// disk.
type slowness struct {
	sync    time.Duration // average duration of a sync
	stuck   bool          // until well is called
	due     time.Time     // when the current work is done
	writing []job         // written, but not synced
}

// slow makes a disk slow or stuck, or restores its speed.
func (w *world) slow(s *server) {
	switch k := w.rnd.Intn(4); {
	case k == 0:
		s.slowness.stuck = true
		w.saw("fault: disk stuck")
		w.trace("%d: the disk is stuck", s.sid)
	case k == 1 || s.slowness.stuck || s.slowness.sync > 0:
		w.trace("%d: the disk is well again", s.sid)
		s.well()
	default:
		s.slowness.sync = time.Duration(1+w.rnd.Intn(60)) * tick
		w.saw("fault: disk slow")
		w.trace("%d: a sync takes %s", s.sid, s.slowness.sync)
	}
}

func (s *server) well() { s.slowness.sync, s.slowness.stuck, s.slowness.due = 0, false, time.Time{} }

// waits reports whether the disk is still busy.
func (s *server) waits() bool {
	if s.slowness.stuck {
		return true
	}
	if s.slowness.sync > 0 && s.slowness.due.IsZero() {
		s.slowness.due = time.Now().Add(time.Duration(s.rnd.Int63n(2 * int64(s.slowness.sync))))
	}
	if time.Now().Before(s.slowness.due) {
		return true
	}
	s.slowness.due = time.Time{}
	return false
}

// trouble causes a fault in a disk that is in use.
func (w *world) trouble(s *server) {
	switch w.rnd.Intn(4) {
	case 0:
		n, err := w.rnd.Intn(4000), []error{syscall.EIO, syscall.ENOSPC}[w.rnd.Intn(2)]
		w.saw("fault: short write")
		w.trace("%d: a write will end short after %d bytes: %v", s.sid, n, err)
		s.fd.Short(n, err)
	default:
		w.slow(s)
	}
}
