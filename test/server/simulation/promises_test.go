package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// The checks are functions of a history and of the behaviour of a server or
// client, so that TestHistoryChecks can call each of them with wrong input.

// lead records the leader of an epoch and its history. An epoch must have only
// one leader, which must have all committed transactions. The transactions that
// it starts with become committed.
func (h *history) lead(epoch int64, sid zab.Sid, mine []zab.Proposal) error {
	if other, ok := h.leaders[epoch]; ok {
		return fmt.Errorf("epoch %d is led by %d and by %d", epoch, other, sid)
	}
	h.leaders[epoch] = sid
	if !isPrefix(h.order, mine) {
		return fmt.Errorf("leader %d of epoch %d has %s, committed is %s", sid, epoch, lastOf(mine), lastOf(h.order))
	}
	h.order = slices.Clone(mine)
	return nil
}

// follow checks a learner that starts to serve: it must not show transactions
// that are not committed.
func (h *history) follow(sid zab.Sid, mine []zab.Proposal) error {
	if !isPrefix(mine, h.order) {
		return fmt.Errorf("%d serves up to %s, committed is %s", sid, lastOf(mine), lastOf(h.order))
	}
	return nil
}

// commit checks a transaction that a server commits; mine is the server's log.
// The commits of an established leader define the ensemble's history.
func (h *history) commit(sid zab.Sid, p zab.Proposal, mine []zab.Proposal, place zab.RoleChange) error {
	if h.proposed[p.Zxid] != string(p.Data) {
		return fmt.Errorf("%d commits %s, which is not what was proposed", sid, p.Zxid)
	}
	if place.Role == zab.Leading && place.Serving {
		h.order = append(h.order, p)
	}
	if mine = upTo(mine, p.Zxid); lastOf(mine) != p.Zxid || place.Serving && !isPrefix(mine, h.order) {
		return fmt.Errorf("%d commits %s, all have %s", sid, p.Zxid, lastOf(h.order))
	}
	return nil
}

// durable checks that all committed transactions are on the disks of a quorum.
func (h *history) durable(hasQuorum func(func(zab.Sid) bool) bool, holds func(zab.Sid, []zab.Proposal) bool) error {
	if !hasQuorum(func(sid zab.Sid) bool { return holds(sid, h.order) }) {
		return fmt.Errorf("%s is committed, but not on a quorum's disks", lastOf(h.order))
	}
	return nil
}

// tree checks that a tree has the digest that belongs to its zxid.
func (h *history) tree(sid zab.Sid, z zab.Zxid, digest uint64) error {
	if want, ok := h.digests[z]; !ok || want != digest {
		return fmt.Errorf("%d: the tree at %s has digest %#x, want %#x", sid, z, digest, want)
	}
	return nil
}

// told checks the zxid of an answer or event that a client receives; seen is
// the newest zxid that it had seen before.
func (h *history) told(client int, seen, zxid int64, answer bool) error {
	if zxid < seen && answer {
		return fmt.Errorf("client %d sees %#x after %#x", client, zxid, seen)
	}
	if !h.has(zxid) {
		return fmt.Errorf("client %d is told of %#x, committed is %s", client, zxid, lastOf(h.order))
	}
	return nil
}

// recovery is the state with which a server starts, and what its disk had
// confirmed before.
type recovery struct {
	last, synced zab.Zxid
	epochs, kept zab.Epochs // as read; as confirmed by the disk
	known        bool       // the server wrote a history that ends with last
	changing     bool       // a truncation or an install was in progress
}

// check checks that everything that the disk had confirmed is still there.
func (r recovery) check(sid zab.Sid) error {
	switch {
	case !r.known:
		return fmt.Errorf("%d recovers up to %s, which it never wrote", sid, r.last)
	case !r.changing && r.last < r.synced:
		return fmt.Errorf("%d recovers up to %s: %s was on its disk", sid, r.last, r.synced)
	case r.epochs.Accepted < r.kept.Accepted || r.epochs.Current < r.kept.Current:
		return fmt.Errorf("%d starts with the epochs %v: %v was on its disk", sid, r.epochs, r.kept)
	}
	return nil
}

// oneLeader reports whether all servers serve under one leader.
func oneLeader(places []zab.RoleChange) bool {
	for _, p := range places {
		if !p.Serving || p.Leader != places[0].Leader {
			return false
		}
	}
	return len(places) > 0
}

// sameTrees checks that all servers hold the same data: znodes with their
// stats, data and ACLs, sessions, and the owners of ephemerals.
func sameTrees(trees map[zab.Sid]*tree.Tree) error {
	var first string
	sids := slices.Sorted(maps.Keys(trees))
	for _, sid := range sids {
		var b strings.Builder
		describe(trees[sid], &b)
		if first == "" {
			first = b.String()
		}
		if first != b.String() {
			return fmt.Errorf("%d has another tree than %d: %s", sid, sids[0], difference(first, b.String()))
		}
	}
	return nil
}

// checkOrder checks that the answers to the clients are linearizable for each
// znode.
func checkOrder(calls []porcupine.Operation) error {
	byKey := map[string][]porcupine.Operation{}
	for _, op := range calls {
		key := op.Input.(call).key
		byKey[key] = append(byKey[key], op)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if porcupine.CheckOperationsTimeout(registers, byKey[key], timeout) == porcupine.Illegal {
			return fmt.Errorf("what clients were answered about %s fits no order", key)
		}
	}
	return nil
}
