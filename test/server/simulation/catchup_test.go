package simulation

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

const logTrace = "%d: %d transactions from the log for %d"

// catchUp replaces the snapshot that is next on a link with transactions from
// the leader's log, if the log has what the learner needs. As in package
// quorum, the log is read long after this was planned. If the leader has closed
// the link, the log is not read any more.
func (w *world) catchUp(l *link) {
	plan, leader := l.toLearner[0].packet, w.server(l.leader)
	if plan == nil || plan.Log == nil || len(l.downAt) > 0 || leader.store == nil {
		return
	}
	proposals, err := leader.fromLog(plan.Log)
	if err != nil {
		w.trace("%d: a snapshot for %d: %v", l.leader, l.learner, err)
		return
	}
	own := upTo(leader.log, plan.Zxid)
	if own = own[len(upTo(own, plan.Log.After)):]; !slices.EqualFunc(own, proposals, same) {
		w.fault("%d sends %d transactions up to %s from its log, it has %d", l.leader, len(proposals), plan.Zxid, len(own))
	}
	w.trace(logTrace, l.leader, len(proposals), l.learner)
	items := []item{{packet: &zab.Packet{Kind: zab.Diff, From: plan.From, To: plan.To, Zxid: plan.Zxid}}}
	for _, p := range proposals {
		items = append(items,
			item{packet: &zab.Packet{Kind: zab.Propose, From: plan.From, To: plan.To, Zxid: p.Zxid, Data: p.Data, Members: p.Members}},
			item{packet: &zab.Packet{Kind: zab.Commit, From: plan.From, To: plan.To, Zxid: p.Zxid}})
	}
	l.toLearner = append(items, l.toLearner[1:]...)
	w.saw("sync: from the log")
	leader.peer.SentLog(sidOf(l.learner))
}

// TestLearnersGetTheLog checks that there are seeds in which a learner that is
// too old for the window gets the log.
func TestLearnersGetTheLog(t *testing.T) {
	logs := 0
	for seed := int64(2); seed < 100 && logs < 3; seed++ {
		synctest.Test(t, func(*testing.T) {
			_ = simulate(seed, func(format string, _ ...any) {
				if format == logTrace {
					logs++
				}
			})
		})
	}
	if logs < 3 {
		t.Errorf("only %d learners got the log", logs)
	}
}

// fromLog reads the log on the disk twice, like package quorum does.
func (s *server) fromLog(plan *zab.CatchUp) ([]zab.Proposal, error) {
	reader, err := s.store.OpenHistory(int64(plan.After))
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	base := zab.Zxid(reader.Base())
	marked := false
	for walk := plan.Walk(base); !walk.Done(); {
		r, err := reader.Next()
		if err != nil {
			return nil, err
		}
		send, err := walk.Take(zab.Proposal{Zxid: zab.Zxid(r.Zxid), Data: r.Data})
		if err != nil {
			return nil, err
		}
		if !marked && (send || walk.Done()) {
			reader.Mark()
			marked = true
		}
	}
	reader.Rewind()
	var found []zab.Proposal
	for walk := plan.Resume(base); !walk.Done(); {
		r, err := reader.Next()
		if err != nil {
			return nil, err
		}
		p := zab.Proposal{Zxid: zab.Zxid(r.Zxid), Data: append([]byte(nil), r.Data...)}
		send, err := walk.Take(p)
		if err != nil {
			return nil, err
		}
		if send {
			found = append(found, p)
		}
	}
	return append(found, plan.Tail...), nil
}
