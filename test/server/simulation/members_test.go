package simulation

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/membership"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// changes holds the state of a run that is related to membership changes.
type changes struct {
	on      bool // reconfigEnabled
	rules   membership.Rules
	initial config.Membership
	leave   bool // when the faults end, servers that are not members are shut down
	moved   int  // how often a port was changed
}

// entry returns a server's line in a list. Each value of moved gives another
// port.
func (w *world) entry(sid zab.Sid, observer bool, moved int) config.Server {
	role := config.Participant
	if observer {
		role = config.Observer
	}
	return config.Server{
		ID: int64(sid), Role: role, ClientHost: "0.0.0.0", ClientPort: 2181,
		Addresses: []config.Address{{Host: fmt.Sprintf("10.0.0.%d", sid), QuorumPort: 20000 + moved, ElectionPort: 3888}},
	}
}

// found creates the initial membership, in some runs with groups and weights.
func (w *world) found(voters, observers int) {
	m := config.Membership{}
	for i := range voters + observers {
		m.Servers = append(m.Servers, w.entry(zab.Sid(i+1), i >= voters, 0))
	}
	if voters >= 3 && w.rnd.Intn(4) == 0 {
		w.group(&m)
	}
	w.changes.initial = m
	first := m.Zab()
	w.config.Ensemble, w.history.initial = first.Ensemble, first
	w.sawIf(observers >= 2, "ensemble: two observers")
	w.sawIf(voters == 1, "ensemble: one voter")
}

// group gives a list hierarchical quorums.
func (w *world) group(m *config.Membership) {
	groups := 2 + w.rnd.Intn(2)
	m.Groups, m.Weights = nil, map[int64]int64{}
	for g := range groups {
		m.Groups = append(m.Groups, config.Group{ID: int64(g + 1)})
	}
	for i, s := range m.Voters() {
		g := &m.Groups[i%groups]
		g.Servers = append(g.Servers, s.ID)
		m.Weights[s.ID] = int64(1 + w.rnd.Intn(2))
	}
	m.Groups = slices.DeleteFunc(m.Groups, func(g config.Group) bool { return len(g.Servers) == 0 })
	w.saw("ensemble: groups")
	if w.rnd.Intn(2) == 0 && len(m.Voters()) > 2 {
		m.Weights[m.Voters()[w.rnd.Intn(len(m.Voters()))].ID] = 0
		w.saw("ensemble: weight 0")
	}
}

// note records the membership that a proposal creates.
func (h *history) note(p zab.Proposal) error {
	m, err := (&quorum.Reconfig{}).MembersOf(p.Data)
	if m != nil {
		h.members[p.Zxid] = m
	}
	return err
}

// newestIn returns the newest membership in a history, or nil.
func (h *history) newestIn(order []zab.Proposal) *zab.Membership {
	if len(h.members) > 0 {
		for _, p := range slices.Backward(order) {
			if m := h.members[p.Zxid]; m != nil {
				return m
			}
		}
	}
	return nil
}

// inForce returns the membership of the last committed change.
func (h *history) inForce() *zab.Membership { return h.inForceAfter(h.order) }

func (h *history) inForceAfter(order []zab.Proposal) *zab.Membership {
	if m := h.newestIn(order); m != nil {
		return m
	}
	return h.initial
}

// changed checks every committed change of members: the change and all
// transactions before it must be on the disks of a quorum of the old membership
// and of a quorum of the new one.
func (h *history) changed(holds func(zab.Sid, []zab.Proposal) bool) error {
	for ; h.judged < len(h.order); h.judged++ {
		m := h.members[h.order[h.judged].Zxid]
		if m == nil {
			continue
		}
		order := h.order[:h.judged+1]
		on := func(sid zab.Sid) bool { return holds(sid, order) }
		if before := h.inForceAfter(h.order[:h.judged]); !before.HasQuorum(on) || !m.HasQuorum(on) {
			return fmt.Errorf("the change of members to %s is committed, but not on the disks of a quorum of it and of %s", m, before)
		}
	}
	return nil
}

// inForce returns the current membership of the ensemble.
func (w *world) inForce() *zab.Membership { return w.history.inForce() }

func lists(m *zab.Membership, sid zab.Sid) bool {
	return m != nil && (m.IsVoter(sid) || m.IsObserver(sid))
}

// wanted reports whether a server is needed: it is a member now, or belongs to
// a membership that some server has logged or still uses.
func (w *world) wanted(sid zab.Sid) bool {
	if lists(w.inForce(), sid) {
		return true
	}
	return slices.ContainsFunc(w.machines(), func(s *server) bool {
		return lists(w.history.newestIn(s.log), sid) || lists(w.history.newestIn(s.written), sid) ||
			s.usedMembers().IsVoter(sid) // that server could ask no other one for the newest membership
	})
}

// usedMembers returns the membership that a server uses, or would start with.
func (s *server) usedMembers() *zab.Membership {
	if s.peer != nil {
		return s.peer.Status().Members
	}
	text, err := disk.ReadFile(s.fd, listFile, 1<<20)
	if err != nil {
		return &zab.Membership{}
	}
	list, err := config.ParseMembership(string(text))
	s.demand(err)
	return list.Zab()
}

// canDecide reports whether the servers that can start are a quorum of every
// membership that counts.
func (w *world) canDecide() bool {
	if !w.isQuorum((*server).able) {
		return false
	}
	// If the new list was not written, it is possible that no server knows that
	// this membership is in force. Then a quorum of the previous membership is
	// needed, too.
	var known *zab.Membership
	for _, s := range w.servers {
		if s.peer == nil || !s.able() {
			continue
		}
		if m := s.peer.Status().Members; known == nil || m.Version > known.Version {
			known = m
		}
	}
	return known == nil || known.Version >= w.inForce().Version ||
		known.HasQuorum(func(sid zab.Sid) bool { return w.server(sid).able() })
}

// isMembershipUnknown reports whether a change of members is in progress after
// a forced rejoin has removed the history of a server. The acknowledgement of
// this server may have committed the change, so a server with a longer history
// than the leader's may bind the leader forever. Then an operator has to decide
// who the members are.
func (w *world) isMembershipUnknown() bool {
	lost := slices.ContainsFunc(w.servers, func(s *server) bool { return s.mute })
	return lost && slices.ContainsFunc(w.machines(), func(s *server) bool {
		m := w.history.newestIn(s.log)
		return m != nil && m.Version > w.inForce().Version
	})
}

// isQuorum reports whether the servers selected by in are a quorum of the
// membership in force, and of each newer one that some server has logged.
func (w *world) isQuorum(in func(*server) bool) bool {
	are := func(sid zab.Sid) bool { return in(w.server(sid)) }
	return w.inForce().HasQuorum(are) && !slices.ContainsFunc(w.machines(), func(s *server) bool {
		m := w.history.newestIn(s.log)
		return m != nil && m.Version > w.inForce().Version && !m.HasQuorum(are)
	})
}

// members returns the servers that are members of the ensemble.
func (w *world) members() []*server {
	return slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return !lists(w.inForce(), s.sid) })
}

const (
	confDir  = "/conf"
	listFile = confDir + "/zoo.cfg.dynamic"
	nextFile = listFile + ".next"
)

// memberList reads the list that zoo.cfg refers to, a file that
// [config.ActivateMembership] replaces atomically. A server without this file
// is new, and its operator creates it.
func (s *server) memberList() (config.Membership, error) {
	text, err := disk.ReadFile(s.fd, listFile, 1<<20)
	if err == nil {
		return config.ParseMembership(string(text))
	}
	if !errors.Is(err, os.ErrNotExist) {
		return config.Membership{}, err
	}
	m := s.changes.initial
	if s.sid > zab.Sid(len(m.Servers)) || s.again {
		if m, err = s.firstList(); err != nil {
			return m, err
		}
	}
	if err := s.fd.MkdirAll(confDir, 0o755); err != nil {
		return m, err
	}
	return m, disk.WriteAtomic(s.fd, listFile, []byte(m.Text()), 0o644)
}

// firstList returns the list that an operator gives to a joining server: the
// current members, with or without the version, and with or without the new
// server.
func (s *server) firstList() (config.Membership, error) {
	m, err := s.present()
	if err != nil || len(m.Groups) > 0 {
		return m, err
	}
	k := s.world.rnd.Intn(3)
	if k == 0 {
		return m, nil
	}
	m.Version = 0
	if _, listed := m.Server(int64(s.sid)); k == 1 && !listed {
		m.Servers = append(m.Servers, s.entry(s.sid, true, 0))
		slices.SortFunc(m.Servers, func(a, b config.Server) int { return int(a.ID - b.ID) })
	}
	return m, nil
}

// present returns the membership in force.
func (w *world) present() (config.Membership, error) {
	if m := w.history.newestIn(w.history.order); m != nil {
		return config.ParseMembership(listText(m))
	}
	return w.changes.initial, nil
}

// adoptList sets the membership in zab's configuration, based on the list and
// the recovered data.
func (s *server) adoptList(c *zab.Config, r *storage.Recovered) (config.Membership, error) {
	list, err := s.memberList()
	if err != nil {
		return list, err
	}
	m := list.Zab()
	c.Ensemble, c.Addresses, c.Text = m.Ensemble, m.Addresses, m.Text
	self := config.Membership{Servers: []config.Server{s.entry(s.sid, false, 0)}}
	c.Alone = self.Zab()
	c.Served, c.ServedNext = s.parsed(r.Origin.Served), s.parsed(r.Origin.ServedNext)
	s.reconfig, s.version = nil, 0
	if !s.changes.on {
		return list, nil
	}
	c.Reconfig, c.Version, s.version = true, m.Version, m.Version
	s.reconfig = &quorum.Reconfig{}
	inForce, next, err := membership.NewerThan(list, r)
	if err != nil {
		return list, err
	}
	if inForce != nil {
		c.InForce = inForce.Zab()
		s.saw("members: starts with the list of the data directory")
	}
	if next != nil {
		c.Next = next.Zab()
		s.saw("members: starts with an old list")
	}
	if r.Empty && s.twin(s.sid) != nil && len(m.Observers) == 0 && slices.Equal(m.Voters, []zab.Sid{s.sid}) {
		s.trace("%d starts empty, and its list has no other server that could tell it of its twin", s.sid)
		s.undecided = true
	}
	if s.damaged(storage.MembersName) && !s.mute {
		s.trace("%d starts; what told of its members is gone", s.sid)
		s.undecided = true
	}
	if s.onFile = membership.MembersFor(list, r); list.Version == 0 {
		err = s.store.KeepMembers(s.onFile)
	}
	return list, err
}

// parsed parses a member list that was received or stored. It returns nil for
// an empty text.
func (s *server) parsed(text string) *zab.Membership {
	if text == "" {
		return nil
	}
	m, err := config.ParseMembership(text)
	s.demand(err)
	return m.Zab()
}

// heard parses the membership in a packet, like package quorum does.
func (s *server) heard(p zab.Packet) zab.Packet {
	told := p.Members
	p.Members = nil
	if p.Kind == zab.Notification && p.Role == zab.Leading && told != nil {
		by, err := config.ParseMembership(told.Text)
		s.demand(err)
		p.LeadsBy = by.Zab().Ensemble
	}
	if s.reconfig == nil {
		if p.Kind == zab.NewLeader || p.Kind == zab.LeaderInfo {
			p.Members = s.parsed(told.Text)
		}
		return p
	}
	var err error
	switch p.Kind {
	case zab.Propose, zab.Inform, zab.InformAndActivate:
		p.Members, err = s.reconfig.MembersOf(p.Data)
	case zab.Snap:
		p.Members, err = s.reconfig.Read(s.pipe.MembersIn(s.received.staged), s.version)
	case zab.NewLeader, zab.Notification:
		if told != nil {
			p.Members, err = s.reconfig.Read(fmt.Sprintf("%sversion=%x", told.Text, int64(told.Version)), s.version)
		}
	case zab.FollowerInfo, zab.ObserverInfo:
		if told != nil {
			p.Members = &zab.Membership{Version: told.Version}
		}
	}
	if err != nil {
		s.fault("%d cannot read the membership in %s: %v", s.sid, p.Kind, err)
	}
	return p
}

// takeMembers switches to a membership that has come into force.
func (s *server) takeMembers(r zab.Ready) {
	if r.Activate != nil {
		s.version = r.Activate.Version
	}
}

// keepMembers stores memberships in files. If that fails, they are still in the
// log.
func (s *server) keepMembers(r zab.Ready) error {
	if r.Seen == nil && r.Activate == nil {
		return nil
	}
	if err := s.sync(); err != nil { // a membership must not be stored before its proposal
		return err
	}
	if m := r.Seen; m != nil {
		if _, err := s.keepList(nextFile, m); err != nil {
			return err
		}
	}
	m := r.Activate
	if m == nil {
		return nil
	}
	s.pipe.SetMembership(m.Text+fmt.Sprintf("version=%x", int64(m.Version)), int64(m.Version))
	written, err := s.keepList(listFile, m)
	if err != nil {
		return err
	}
	kept := storage.Members{}
	if written {
		s.onFile = storage.Members{Listed: listText(m)}
	} else {
		kept = s.onFile
		kept.InForce = listText(m)
	}
	return s.store.KeepMembers(kept)
}

func listText(m *zab.Membership) string { return fmt.Sprintf("%sversion=%x", m.Text, int64(m.Version)) }

func (s *server) keepList(name string, m *zab.Membership) (written bool, err error) {
	if s.world.rnd.Intn(20) == 0 {
		s.saw("members: list not written")
		return false, nil
	}
	err = disk.WriteAtomic(s.fd, name, []byte(listText(m)), 0o644)
	if errors.Is(err, faultdisk.ErrStopped) {
		return false, err
	}
	s.sawIf(err != nil, "members: list not written")
	return err == nil, nil
}

// CheckReconfig implements [quorum.Consensus].
func (s *server) CheckReconfig(epoch int64, text string) error {
	if s.reconfig == nil {
		return zab.ErrReconfig
	}
	m, err := config.ParseMembership(text)
	if err != nil {
		return err
	}
	answer, down := make(chan error, 1), s.down
	s.put(func() {
		if !s.leads(epoch) {
			answer <- zab.ErrNotLeader
			return
		}
		answer <- s.peer.CheckReconfig(m.Zab().Ensemble)
	})
	select {
	case err := <-answer:
		return err
	case <-down:
		return zab.ErrNotLeader
	}
}

// stopPipe stops the goroutines of the pipeline.
func (s *server) stopPipe() {
	close(s.down)
	s.pipe.Stop()
}

// maintain does the work of an operator on one server: a purge, or the
// reinstallation of a server that is not a member.
func (w *world) maintain(s *server) {
	if s.peer == nil && w.changes.on && w.rnd.Intn(2) == 0 {
		if !w.wanted(s.sid) && lastOf(s.written) != 0 {
			s.reinstall()
		}
		return
	}
	s.purge()
}

// reinstall empties a server that is not a member. It may be asked to join
// again.
func (s *server) reinstall() {
	s.trace("%d is installed anew", s.sid)
	s.saw("members: reinstalled")
	s.renew()
}

// renew gives a server an empty disk.
func (s *server) renew() {
	s.fd, s.why, s.again, s.before = faultdisk.New(), "", true, 0
	s.damage, s.mute, s.empty = damage{}, false, false
	s.log, s.written, s.synced, s.instead, s.committedLog, s.epochs = nil, nil, nil, nil, nil, zab.Epochs{}
}

// agree checks that all members use the membership in force. It is called when
// there is no activity.
func (w *world) agree() {
	want := w.members()[0].peer.Status().Members
	if m := w.inForce(); m.Version > 0 && m.Version != want.Version {
		want = m
	}
	for _, s := range w.members() {
		m := s.peer.Status().Members
		if m.Version != want.Version || m.Text != want.Text {
			w.fault("%d goes by %s, others by %s", s.sid, m, want)
		}
		if s.place.Role == zab.Leading && !w.inForce().IsVoter(s.sid) {
			w.fault("%d leads and is no voter of %s", s.sid, w.inForce())
		}
	}
}

// sawStart records how a server joins the ensemble.
func (s *server) sawStart(fresh bool) {
	switch member := lists(s.inForce(), s.sid); {
	case !s.changes.on:
	case fresh && len(s.history.order) > 0 && s.sid > zab.Sid(len(s.changes.initial.Servers)):
		s.saw("members: joined with an empty directory")
	case !fresh && member && s.absent:
		s.saw("members: came back with old data")
		s.absent = false
	case !member:
		s.absent = true
	}
}

// sawCrash records the stage of a membership change at which a server ended.
func (s *server) sawCrash() {
	if m := s.history.newestIn(s.log); m != nil && m.Version > s.applied {
		s.saw("reconfig: crash between proposal and commit")
	}
	for _, j := range s.jobs {
		s.sawIf(j.Activate != nil && j.Activate.Version.Counter() != 0, "reconfig: crash between commit and activation")
	}
}

// sawChange records the effects of a committed change, which was proposed by
// the leader of its epoch.
func (w *world) sawChange(p zab.Proposal, leader *server) {
	m, before := w.history.members[p.Zxid], w.history.inForceAfter(upTo(w.history.order, p.Zxid-1))
	if m == nil || before == nil {
		return
	}
	w.saw("reconfig: committed")
	w.sawIf(p.Zxid.Epoch() != leader.place.Epoch, "reconfig: committed by a later leader")
	w.sawIf(!lists(m, leader.sid), "reconfig: leader removed")
	w.sawIf(lists(m, leader.sid) && m.Addresses[leader.sid] != before.Addresses[leader.sid], "reconfig: leader moves")
	w.sawIf(len(m.Groups) > 0, "reconfig: groups")
	w.sawIf(!slices.ContainsFunc(before.Voters, m.IsVoter), "reconfig: no voter stays")
	for _, s := range w.servers {
		w.sawIf(before.IsObserver(s.sid) && m.IsVoter(s.sid), "reconfig: observer promoted")
		w.sawIf(before.IsVoter(s.sid) && m.IsObserver(s.sid), "reconfig: voter demoted")
	}
	w.trace("members: %s", m)
}

// sawRefusal records why a request to change members was refused.
func (w *world) sawRefusal(code proto.Code) {
	switch code {
	case proto.ErrNewConfigNoQuorum:
		w.saw("reconfig: refused, no quorum of the new")
	case proto.ErrReconfigInProgress:
		w.saw("reconfig: refused, another under way")
	case proto.ErrBadVersion:
		w.saw("reconfig: refused, bad version")
	case proto.ErrBadArguments:
		w.saw("reconfig: refused, bad list")
	}
}

// populate chooses a random ensemble and returns the number of servers: 1 to 5
// voters, observers, and possibly some that may join later.
func (w *world) populate() int {
	voters, observers, spare := []int{1, 2, 3, 3, 3, 3, 5}[w.rnd.Intn(7)], []int{0, 0, 0, 1, 2}[w.rnd.Intn(5)], 0
	w.changes.on = w.rnd.Intn(3) > 0
	w.changes.leave = w.rnd.Intn(2) == 0
	w.changes.rules.Standalone = w.rnd.Intn(2) == 0
	if w.changes.on {
		spare = w.rnd.Intn(3)
	}
	if w.rnd.Intn(6) == 0 {
		w.config.EpochSize = uint32(30 + w.rnd.Intn(60))
	}
	w.auth, _ = auth.New(auth.Config{SkipACL: true})
	w.found(voters, observers)
	return voters + observers + spare
}

// reconfigure returns the function that creates new member lists, or nil if
// members cannot change.
func (s *server) reconfigure() func(string, proto.ReconfigRequest, int64) (string, error) {
	if !s.changes.on {
		return nil
	}
	return s.changes.rules.Reconfigure
}

// startWanted starts the servers that are needed after the faults have ended.
// The others keep running or are shut down.
func (w *world) startWanted() {
	for _, s := range w.servers {
		if s.cannotFindVoters() {
			s.giveList()
		}
		switch wanted := w.wanted(s.sid); {
		case wanted || !w.changes.leave:
			s.start()
		case s.peer != nil:
			w.trace("%d is shut down", s.sid)
			s.crash(faultdisk.All)
		}
	}
}

// cannotFindVoters reports whether a member looks for a leader with a list
// whose other voters have all left.
func (s *server) cannotFindVoters() bool {
	if s.peer == nil || s.place.Role != zab.Looking || !lists(s.inForce(), s.sid) {
		return false
	}
	m := s.peer.Status().Members
	return m.Version < s.inForce().Version && !slices.ContainsFunc(m.Voters, func(sid zab.Sid) bool { return sid != s.sid && s.inForce().IsVoter(sid) })
}

// giveList follows docs/disasters.md for this case: the server is stopped and
// gets the list of a server that serves.
func (s *server) giveList() {
	s.trace("%d is given the list of %s", s.sid, s.inForce())
	s.saw("members: got a list from an operator")
	s.crash(faultdisk.All)
	s.demand(disk.WriteAtomic(s.fd, listFile, []byte(listText(s.inForce())), 0o644))
}

// entitled checks that a serving leader has a vote in the membership in force.
func (h *history) entitled(sid zab.Sid) error {
	if m := h.inForce(); m != nil && !m.IsVoter(sid) {
		return fmt.Errorf("%d leads, and has no vote in %s", sid, m)
	}
	return nil
}

// mayCommit checks that the leader that commits a transaction has a vote. It
// may commit the change that removes its own vote.
func (s *server) mayCommit(p zab.Proposal) error {
	if s.place.Role != zab.Leading || !s.place.Serving {
		return nil
	}
	if m := s.history.members[p.Zxid]; m != nil {
		s.sawChange(p, s)
	}
	return s.history.entitled(s.sid)
}

// sawLeader records special conditions of a successful election.
func (s *server) sawLeader(before *zab.Membership) {
	s.saw("election: won")
	s.sawIf(s.place.Epoch > 5, "epoch: later than the fifth")
	for _, p := range s.history.order[max(0, len(s.history.order)-20):] {
		if m := s.history.members[p.Zxid]; m != nil && m.Version > before.Version {
			s.saw("election: won with a membership in flight")
			s.saw("reconfig: committed by a later leader")
		}
	}
}
