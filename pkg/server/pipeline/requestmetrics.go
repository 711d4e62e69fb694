package pipeline

import (
	"errors"
	"time"

	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/internal/claim"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// Metrics returns the metrics to which this pipeline adds.
func (p *Pipeline) Metrics() *metrics.Metrics { return p.m }

// replied counts a reply, and measures the time since the request was received.
func (p *Pipeline) replied(req *request, took time.Duration) {
	p.stats.Sent.Add(1)
	ms := took.Milliseconds()
	if kindOf(req.Op) == writeOp {
		p.m.UpdateLatency.Observe(ms)
		p.m.Applying.WriteWait.Observe(ms)
		return
	}
	p.m.ReadLatency.Observe(ms)
	if ms > 0 { // CountQuickReads adds the others
		p.m.Applying.ReadWait.Observe(req.delay.Milliseconds())
		p.m.Applying.ReadTime.Observe((took - req.delay).Milliseconds())
	}
}

// countStale counts a reply if the client cannot be interested in it any more.
func (c *Conn) countStale(req *request) {
	if stale(&c.p.cfg.RequestThrottle, c, req) {
		c.p.m.StaleReplies.Inc()
	}
}

// countEnsemble counts a client that has sent the name of its ensemble
// (EnsembleAuthenticationProvider.java).
func (p *Pipeline) countEnsemble(name []byte, err error) {
	switch {
	case errors.Is(err, auth.ErrOtherEnsemble):
		p.m.EnsembleWrong.Inc()
	case err != nil: // the scheme is not offered
	case len(name) == 0 || !p.cfg.Auth.HasEnsembleName():
		p.m.EnsembleUnnamed.Inc()
	default:
		p.m.EnsembleRight.Inc()
	}
}

// responded counts the bytes of a reply.
func (p *Pipeline) responded(size int) {
	p.stats.Responses.add(int64(size))
	p.m.ResponseBytes.Add(int64(size))
}

// notified counts the bytes of an event.
func (p *Pipeline) notified(size int) {
	p.stats.Responses.add(int64(size))
	p.m.WatchBytes.Add(int64(size))
}

// Latency returns the times from the receipt of requests to their replies.
func (p *Pipeline) Latency() Latency {
	r, u := &p.m.ReadLatency, &p.m.UpdateLatency
	l := Latency{Max: max(r.Max(), u.Max())}
	switch reads, updates := r.Count(), u.Count(); {
	case reads > 0 && updates > 0:
		l.Min = min(r.Min(), u.Min())
		l.Avg = float64(r.Sum()+u.Sum()) / float64(reads+updates)
	case reads > 0:
		l.Min, l.Avg = r.Min(), r.Avg()
	case updates > 0:
		l.Min, l.Avg = u.Min(), u.Avg()
	}
	return l
}

// Latency sums up latencies in ms.
type Latency struct {
	Min, Max int64
	Avg      float64
}

// statBytes is the size of a znode's stat in the metrics by namespace (DataTree.java,
// STAT_OVERHEAD_BYTES).
const statBytes = 6*8 + 5*4

// readBytes counts a read of a znode by namespace, with n bytes of data.
func (p *Pipeline) readBytes(path string, n int) {
	if ns := namespace(path); ns != "" {
		p.m.ReadBytes.Observe(ns, int64(len(path)+n+statBytes))
	}
}

// wroteBytes counts a write by namespace, with n bytes of data.
func (p *Pipeline) wroteBytes(path string, n int) {
	if ns := namespace(path); ns != "" {
		p.m.WriteBytes.Observe(ns, int64(len(path)+n+statBytes))
	}
}

// countWrite counts the writes of an applied transaction by namespace and by path. It returns their bytes.
func (p *Pipeline) countWrite(body txn.Body) (bytes int) {
	switch b := body.(type) {
	case *txn.Create:
		p.wroteBytes(b.Path, len(b.Data))
		bytes = len(b.Path) + len(b.Data)
		p.writers.Child(b.Path, bytes)
	case *txn.SetData:
		p.wroteBytes(b.Path, len(b.Data))
		bytes = len(b.Path) + len(b.Data)
		p.writers.Data(b.Path, bytes)
	case *txn.SetACL:
		bytes = len(b.Path)
		p.writers.Data(b.Path, bytes)
	case *txn.Delete:
		p.wroteBytes(b.Path, 0)
		bytes = len(b.Path)
		p.writers.Child(b.Path, bytes)
	case *txn.Multi:
		for i := range b.Parts {
			bytes += p.countWrite(b.Parts[i].Body)
		}
	}
	return bytes
}

// countCommitted measures transactions when this server learns of their commit. It compares
// its own clock with the leader's.
func (p *Pipeline) countCommitted(ts []*txn.Txn) { observeAges(&p.m.CommitLatency, ts) }

// observeAges adds the age of each transaction. Most have the time of their neighbour, and are added together.
func observeAges(s *metrics.Summary, ts []*txn.Txn) {
	now, n := time.Now().UnixMilli(), 0
	for i, t := range ts {
		if n++; i == len(ts)-1 || ts[i+1].Time != t.Time {
			s.ObserveN(now-t.Time, n)
			n = 0
		}
	}
}

// countApplied measures transactions that have been applied, like countCommitted.
func (p *Pipeline) countApplied(ts []*txn.Txn) {
	observeAges(&p.m.PropagationLatency, ts)
	p.writers.Advance(p.clock())
	for _, t := range ts {
		bytes := p.countWrite(t.Body)
		if t.Type != proto.OpCreateSession && t.Type != proto.OpCloseSession && !claim.Is(t.Cxid) {
			p.writers.Session(t.ClientID, bytes)
		}
	}
}

// countFired measures the number of watches that one change has fired; 0 is not counted
// (WatchManager.java, triggerWatch).
func (p *Pipeline) countFired(typ proto.EventType, n int) {
	if n == 0 {
		return
	}
	switch typ {
	case proto.EventCreated:
		p.m.WatchesCreated.Observe(int64(n))
	case proto.EventDeleted:
		p.m.WatchesDeleted.Observe(int64(n))
	case proto.EventDataChanged:
		p.m.WatchesChanged.Observe(int64(n))
	case proto.EventChildrenChanged:
		p.m.WatchesChildren.Observe(int64(n))
	}
}
