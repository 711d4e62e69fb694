package simulation

import (
	"fmt"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// changeTo returns a transaction that makes these servers the voters.
func changeTo(z zab.Zxid, voters ...zab.Sid) zab.Proposal {
	var text string
	for _, sid := range voters {
		text += fmt.Sprintf("server.%d=10.0.0.%d:2888:3888:participant;0.0.0.0:2181\n", sid, sid)
	}
	text += fmt.Sprintf("version=%x", int64(z))
	t := txn.Txn{Header: txn.Header{Zxid: int64(z), Type: proto.OpReconfig}, Body: &txn.SetData{Path: tree.ConfigPath, Data: []byte(text), Version: -1}}
	return zab.Proposal{Zxid: z, Data: t.Append(nil)}
}

// TestMembershipChecks calls the checks of memberships with correct
// and with wrong input. The voters are 1, 2 and 3, and transaction 1.2 replaces
// them with 3, 4 and 5.
func TestMembershipChecks(t *testing.T) {
	change := changeTo(z2, 3, 4, 5)
	begun := func(t *testing.T) *history {
		h := historyOf(z1)
		h.initial = &zab.Membership{Ensemble: zab.Ensemble{Voters: []zab.Sid{1, 2, 3}}}
		if err := h.note(change); err != nil {
			t.Fatal(err)
		}
		h.order = append(h.order, change)
		return &h
	}
	on := func(sids ...zab.Sid) func(zab.Sid, []zab.Proposal) bool {
		return func(sid zab.Sid, order []zab.Proposal) bool {
			for _, s := range sids {
				if s == sid {
					return lastOf(order) <= z2
				}
			}
			return false
		}
	}
	for _, c := range []struct {
		name  string
		check func(h *history) error
		want  string
	}{
		{"a change on quorums of both", func(h *history) error { return h.changed(on(1, 3, 4)) }, ""},
		{"a change only on a quorum of the old members", func(h *history) error { return h.changed(on(1, 2, 3)) }, "the change of members"},
		{"a change only on a quorum of the new members", func(h *history) error { return h.changed(on(3, 4, 5)) }, "the change of members"},
		{"later transactions need only a quorum of the new members", func(h *history) error {
			return h.durable(h.inForce().HasQuorum, on(4, 5))
		}, ""},
		{"a quorum of the old members is not enough for later transactions", func(h *history) error {
			return h.durable(h.inForce().HasQuorum, on(1, 2, 3))
		}, "not on a quorum's disks"},
		{"a leader with a vote", func(h *history) error { return h.entitled(4) }, ""},
		{"a leader that was removed", func(h *history) error { return h.entitled(1) }, "1 leads, and has no vote"},
	} {
		t.Run(c.name, func(t *testing.T) { wants(t, c.check(begun(t)), c.want) })
	}
	if m, err := config.ParseMembership(string(begun(t).members[z2].Text)); err != nil || len(m.Servers) != 3 {
		t.Errorf("the text of a change: %v, %v", m, err)
	}
}
