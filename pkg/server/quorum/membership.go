package quorum

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Reconfig lets the membership change (reconfigEnabled).
type Reconfig struct {
	// InForce came into force after Config.Membership; it is activated when the peer runs.
	// Next was proposed after both and may be committed. Either may be nil.
	InForce, Next *config.Membership
	// Self describes this server if no membership lists it, because it has yet to join or
	// was removed.
	Self config.Server
	// Seen stores a proposed membership and Activate the one in force from now on. They are
	// called from the disk goroutine and may block. If Seen fails to store one, the log
	// still has it. An error of Activate counts as a failure of the disk.
	Seen     func(config.Membership)
	Activate func(config.Membership) error

	// Version is that of the members with which the peer starts.
	//
	// Deprecated: use Config.Membership.Version.
	Version zab.Zxid
	// Parse replaces [config.ParseMembership]. Seen and Activate get its results. It must be safe for
	// concurrent use.
	//
	// Deprecated: leave it nil.
	Parse func(text string) (Membership, error)
}

// zabOf is [config.Membership.Zab] for a pointer that may be nil.
func zabOf(m *config.Membership) *zab.Membership {
	if m == nil {
		return nil
	}
	return m.Zab()
}

// directory holds the addresses of servers. It is safe for concurrent use.
type directory struct {
	self zab.Sid

	mu      sync.RWMutex
	own     config.Server // this server's last known entry
	members map[zab.Sid]config.Server
}

func newDirectory(self zab.Sid, members ...[]config.Server) *directory {
	d := &directory{self: self}
	d.set(members...)
	return d
}

// set replaces all entries; of two entries for a server the later one counts.
func (d *directory) set(members ...[]config.Server) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.members = map[zab.Sid]config.Server{}
	for _, m := range slices.Concat(members...) {
		d.members[zab.Sid(m.ID)] = m
	}
	if m, ok := d.members[d.self]; ok {
		d.own = m
	}
}

// member returns a server's entry, or nil. A server that left the ensemble keeps its own
// entry.
func (d *directory) member(sid zab.Sid) *config.Server {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if sid == d.self {
		own := d.own
		return &own
	}
	m, ok := d.members[sid]
	if !ok {
		return nil
	}
	return &m
}

// versionKey begins the last line of a membership's text.
const versionKey = "version="

// withVersion returns a membership's text with its version, as it is sent; "" for nil.
func withVersion(m *zab.Membership) string {
	if m == nil {
		return ""
	}
	return fmt.Sprintf("%s%s%x", m.Text, versionKey, uint64(m.Version))
}

// cutVersion removes the version line from a membership's text.
func cutVersion(text string) (rest string, version zab.Zxid, err error) {
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		value, ok := strings.CutPrefix(strings.TrimSpace(line), versionKey)
		if !ok {
			continue
		}
		v, err := strconv.ParseUint(value, 16, 64)
		if err != nil {
			return "", 0, fmt.Errorf("%w: version %q of a configuration", errWire, value)
		}
		return strings.Join(slices.Delete(lines, i, i+1), ""), zab.Zxid(v), nil
	}
	return text, 0, nil
}

// Read parses a membership that another server sent. It returns nil if there is no text or
// r is nil. Of a membership that is not newer than the one in force it returns only the
// version.
func (r *Reconfig) Read(text string, inForce zab.Zxid) (*zab.Membership, error) {
	if r == nil || text == "" {
		return nil, nil
	}
	_, version, err := cutVersion(text)
	if err != nil || version <= inForce {
		return &zab.Membership{Version: version}, err
	}
	m, err := parse(r.Parse, text)
	if err != nil {
		return nil, fmt.Errorf("%w: configuration of version %s: %w", errWire, version, err)
	}
	return m.Zab(), nil
}

// reconfigOffset is where the type of a transaction is in its header.
const reconfigOffset = txn.HeaderSize - 4

// MembersOf returns the membership that a transaction makes; nil if it makes none, or r is
// nil.
func (r *Reconfig) MembersOf(data []byte) (*zab.Membership, error) {
	if r == nil || len(data) < txn.HeaderSize || data[reconfigOffset+3] != byte(proto.OpReconfig) {
		return nil, nil
	}
	t, err := txn.Decode(data)
	if err != nil {
		return nil, err
	}
	set, ok := t.Body.(*txn.SetData)
	if !ok || t.Type != proto.OpReconfig {
		return nil, nil
	}
	m, err := r.Read(string(set.Data), -1)
	if err == nil && m.Version != zab.Zxid(t.Zxid) {
		err = fmt.Errorf("%w: transaction %#x makes the configuration %s", errWire, t.Zxid, m.Version)
	}
	return m, err
}

// addMembers adds the membership that a packet of the quorum port carries.
func (p *Peer) addMembers(out *zab.Packet, in *packet, staged Staged) (err error) {
	if p.cfg.Reconfig == nil {
		text := ""
		switch out.Kind {
		case zab.LeaderInfo:
			text = leadsIn(in.data)
		case zab.NewLeader:
			text = string(in.data)
		}
		if text != "" {
			if m, err := parse(p.cfg.Parse, text); err == nil { // otherwise it uses our members, like servers before 3.5
				out.Members = m.Zab()
			}
		}
		return nil
	}
	switch out.Kind {
	case zab.Propose, zab.Inform, zab.InformAndActivate:
		out.Members, err = p.cfg.Reconfig.MembersOf(out.Data)
	case zab.NewLeader:
		out.Members, err = p.cfg.Reconfig.Read(string(in.data), p.inForce())
	case zab.Snap:
		out.Members, err = p.cfg.Reconfig.Read(p.machine.MembersIn(staged), p.inForce())
	}
	return err
}

// inForce returns the version of the membership in force.
func (p *Peer) inForce() zab.Zxid { return zab.Zxid(p.version.Load()) }

// takeMembers handles memberships that are proposed or now in force.
func (p *Peer) takeMembers(seen, active *zab.Membership) {
	if m, ok := p.parsed(seen); ok {
		p.next = m
	}
	if m, ok := p.parsed(active); ok {
		p.members = m
		p.version.Store(int64(active.Version))
		p.log.Info("membership", "version", active.Version.String(), "voters", fmt.Sprint(active.Voters), "observers", fmt.Sprint(active.Observers))
		if zab.Zxid(p.next.Version) <= active.Version {
			p.next = config.Membership{}
		}
	}
	before := p.directory.member(p.cfg.Self).ElectionAddresses()
	p.directory.set(p.next.Servers, p.members.Servers)
	p.keepAcceptor(p.place.Role)
	if after := p.directory.member(p.cfg.Self).ElectionAddresses(); !slices.Equal(before, after) && p.election != nil {
		p.running.Go(func() { p.election.rebind(after) })
	}
}

// parsed parses a membership from zab; false for nil.
func (p *Peer) parsed(m *zab.Membership) (config.Membership, bool) {
	if m == nil {
		return config.Membership{}, false
	}
	parsed, err := parse(p.cfg.Reconfig.Parse, withVersion(m))
	if err != nil { // unexpected, since it was parsed before
		p.log.Error("configuration cannot be read", "version", m.Version.String(), "err", err)
		return config.Membership{}, false
	}
	return parsed, true
}

// keep returns a function that stores the memberships and the origin of a Ready.
func (p *Peer) keep(r zab.Ready) func() error {
	keepOrigin := r.Origin != nil && p.cfg.KeepOrigin != nil
	if r.Seen == nil && r.Activate == nil && !keepOrigin {
		return nil
	}
	origin, seen, activate := r.Origin, r.Seen, r.Activate // or else each Ready moves to the heap
	return func() error {
		if keepOrigin {
			if err := p.cfg.KeepOrigin(*origin); err != nil {
				return err
			}
		}
		if m, ok := p.parsed(seen); ok {
			p.cfg.Reconfig.Seen(m)
		}
		if m, ok := p.parsed(activate); ok {
			return p.cfg.Reconfig.Activate(m)
		}
		return nil
	}
}

// rebind moves the election port to other addresses.
func (e *election) rebind(addresses []string) {
	e.log.Info("the election port moves", "to", addresses)
	for wait := true; wait; wait = pause(e.ctx, bindPause) {
		fresh, err := listenOnAll(e.ctx, addresses, e.cfg.ListenOnAllIPs)
		if err == nil {
			e.exchange(fresh)
			return
		}
		if e.ctx.Err() == nil {
			e.log.Warn("cannot open the election port, trying again", "err", err)
		}
	}
}

// exchange replaces the listeners.
func (e *election) exchange(fresh []net.Listener) {
	e.mu.Lock()
	old := e.listeners
	e.listeners = fresh
	over := e.ctx.Err() != nil
	e.mu.Unlock()
	closeAll(old)
	if over {
		closeAll(fresh)
		return
	}
	for _, l := range fresh {
		e.running.Go(func() { accept(e.ctx, l, e.accepted) })
	}
}

// CheckReconfig returns why a membership cannot be proposed now, see [Consensus].
func (p *Peer) CheckReconfig(epoch int64, text string) error {
	if p.cfg.Reconfig == nil {
		return zab.ErrReconfig
	}
	m, err := parse(p.cfg.Reconfig.Parse, text)
	if err != nil {
		return err
	}
	answer := make(chan error, 1)
	p.inbox.put(func() {
		if !p.leads(epoch) {
			answer <- zab.ErrNotLeader
			return
		}
		answer <- p.zab.CheckReconfig(m.Zab().Ensemble)
	})
	select {
	case err := <-answer:
		return err
	case <-p.ctx.Done():
		return zab.ErrNotLeader
	}
}
