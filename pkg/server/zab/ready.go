package zab

import "slices"

// Ready is work for the driver, to be done in the order of the fields, except that a Role
// that does not serve comes before everything else. The driver must process Readys in the
// order in which it got them.
type Ready struct {
	// Mark numbers the Readys, from 1. Pass it to [Peer.Durable] when everything from
	// Roster to Epochs, of this and all earlier Readys, is on disk.
	Mark uint64

	// Roster is to be stored beside the history.
	Roster *Roster
	// Truncate cuts the log after this zxid. The tree must then be rebuilt from the disk up
	// to there.
	Truncate *Zxid
	// Install makes the snapshot of this zxid, which was received from the leader, the
	// durable state and the tree. The log continues after it.
	Install *Zxid
	// Append is to be appended to the log.
	Append []Proposal
	// Seen is a proposed membership, to be stored beside the one in force (Apache's file
	// zoo.cfg.dynamic.next). The log contains it as well.
	Seen *Membership
	// Activate is the membership in force from now on.
	Activate *Membership
	// Origin is to be stored beside the history, after everything above is synced.
	Origin *Origin
	// Epochs are to be written after Origin.
	Epochs *Epochs

	// Commit is to be applied to the tree, each proposal once. This need not wait for the
	// disk: a proposal may be committed before it is durable here.
	Commit []Proposal
	// Send is for other servers, in this order for each of them. After a Snap packet, the
	// driver sends a snapshot of the tree exactly as it is after Commit.
	Send []Packet
	// Hangup closes the links to these servers, and cancels dialing them.
	Hangup []Sid
	// Dial requests a connection to this leader's quorum port. The driver answers with
	// LinkUp or LinkDown.
	Dial *Sid
	// Role is the peer's new role; nil if it did not change.
	Role *RoleChange
}

// NeedsDisk reports whether the Ready contains work that must become durable.
func (r Ready) NeedsDisk() bool {
	return r.Truncate != nil || r.Install != nil || len(r.Append) > 0 || r.Epochs != nil || r.Seen != nil || r.Activate != nil || r.Origin != nil || r.Roster != nil
}

// RoleChange is a peer's new role in the ensemble.
type RoleChange struct {
	Role    Role
	Phase   Phase
	Leader  Sid   // None while looking
	Epoch   int64 // the leader's epoch; 0 until it is known
	Serving bool  // clients may be served
}

// outbox collects work into Readys. Since a Ready has a fixed order of execution, work that
// would have to precede what the newest Ready already contains starts another Ready.
type outbox struct {
	queue []Ready
	mark  uint64   // of the newest Ready opened
	disk  uint64   // mark of the newest Ready that needs the disk
	snap  uint64   // mark of the newest Ready that sends a snapshot
	taken uint64   // mark of the newest Ready handed over
	spare []Packet // memory for the next Ready.Send; see Peer.Sent

	appends, commits draft // for Ready.Append and Ready.Commit
}

// take removes and returns the oldest Ready.
func (o *outbox) take() Ready {
	if len(o.queue) == 0 {
		return Ready{}
	}
	r := o.queue[0]
	o.queue = slices.Delete(o.queue, 0, 1)
	o.taken = r.Mark
	r.Append, r.Commit = o.appends.finish(r.Append), o.commits.finish(r.Commit)
	return r
}

// newest returns the newest Ready, or a new one if the work must follow what that one
// contains.
func (o *outbox) newest(mustFollow func(*Ready) bool) *Ready {
	if n := len(o.queue); n > 0 && !mustFollow(&o.queue[n-1]) {
		return &o.queue[n-1]
	}
	o.mark++
	o.queue = append(o.queue, Ready{Mark: o.mark})
	return &o.queue[len(o.queue)-1]
}

func never(*Ready) bool  { return false }
func always(*Ready) bool { return true }

// newestForDisk is newest for work that Durable confirms.
func (o *outbox) newestForDisk(mustFollow func(*Ready) bool) *Ready {
	r := o.newest(mustFollow)
	o.disk = r.Mark
	return r
}

func (o *outbox) truncate(z Zxid) {
	o.newestForDisk(func(r *Ready) bool { return r.NeedsDisk() || len(r.Commit) > 0 }).Truncate = &z
}

func (o *outbox) install(z Zxid) {
	o.newestForDisk(func(r *Ready) bool { return r.NeedsDisk() || len(r.Commit) > 0 }).Install = &z
}

func (o *outbox) append(p Proposal) {
	r := o.newestForDisk(func(r *Ready) bool { return r.Epochs != nil || r.Origin != nil })
	r.Append = o.appends.append(r.Append, p)
}

// A draft is reused memory in which a list of proposals grows until its length is known.
type draft []Proposal

// append appends p. A new list takes the memory of the draft.
func (d *draft) append(list []Proposal, p Proposal) []Proposal {
	if list == nil {
		list, *d = *d, nil
	}
	return append(list, p)
}

// finish returns a list that the caller may keep, and takes the memory back.
func (d *draft) finish(list []Proposal) []Proposal {
	if list == nil || cap(list) > keepPackets {
		return list
	}
	kept := slices.Clone(list)
	clear(list)
	*d = list[:0]
	return kept
}

func (o *outbox) seen(m *Membership) {
	o.newestForDisk(func(r *Ready) bool { return r.Seen != nil || r.Activate != nil || r.Origin != nil || r.Epochs != nil }).Seen = m
}

func (o *outbox) activate(m *Membership) {
	o.newestForDisk(func(r *Ready) bool { return r.Activate != nil || r.Origin != nil || r.Epochs != nil }).Activate = m
}

func (o *outbox) origin(g Origin) {
	o.newestForDisk(func(r *Ready) bool { return r.Epochs != nil }).Origin = &g
}

func (o *outbox) roster(r Roster) { o.newestForDisk(never).Roster = &r }

func (o *outbox) epochs(e Epochs) { o.newestForDisk(never).Epochs = &e }

func (o *outbox) commit(p Proposal) {
	r := o.newest(func(r *Ready) bool { return r.Mark == o.snap }) // that snapshot is without this commit
	r.Commit = o.commits.append(r.Commit, p)
}

func (o *outbox) send(p Packet) {
	r := o.newest(func(r *Ready) bool { return p.Kind != Notification && slices.Contains(r.Hangup, p.To) })
	if r.Send == nil {
		r.Send, o.spare = o.spare, nil
	}
	r.Send = append(r.Send, p)
	if p.Kind == Snap {
		o.snap = r.Mark
	}
}

func (o *outbox) hangup(sid Sid) {
	r := o.newest(never)
	r.Hangup = append(r.Hangup, sid)
}

func (o *outbox) dial(sid Sid) {
	o.newest(func(r *Ready) bool { return r.Dial != nil }).Dial = &sid
}

func (o *outbox) role(c RoleChange) {
	mustFollow := always
	if c.Serving {
		mustFollow = func(r *Ready) bool { return r.Role != nil }
	}
	o.newest(mustFollow).Role = &c
}

// forgetLink removes what is still queued for a link that another one has replaced.
func (o *outbox) forgetLink(sid Sid) {
	for i := range o.queue {
		r := &o.queue[i]
		r.Send = slices.DeleteFunc(r.Send, func(p Packet) bool { return p.Kind != Notification && p.To == sid })
		r.Hangup = slices.DeleteFunc(r.Hangup, func(s Sid) bool { return s == sid })
	}
}
