package pipeline

import (
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/pkg/server/watch"
	"github.com/zkctl/zkctl/pkg/server/writers"
)

// ConnInfo describes a connection.
type ConnInfo struct {
	Remote         string // "ip:port"
	Queued         int    // requests without an answer
	Received, Sent int64  // packets
	Session        int64  // 0 before the handshake
	Timeout        time.Duration
	LastOp         proto.Op // 0 before the first one; createSession after the handshake
	LastXid        int32    // -1 before the first one
	LastZxid       int64
	LastResponse   time.Time
	LastLatency    int64 // ms
	Latency        *Summary
	Opened         time.Time
	Secure         bool // uses TLS
}

// Connections returns all connections, in no particular order.
func (p *Pipeline) Connections() []ConnInfo {
	var out []ConnInfo
	for _, c := range p.conns.list() {
		s := &c.stat
		out = append(out, ConnInfo{
			Remote: c.remote, Queued: c.Waiting(), Received: s.recv.Load(), Sent: s.sent.Load(),
			Session: c.session.Load(), Timeout: c.SessionTimeout(), LastOp: proto.Op(s.lastOp.Load()),
			LastXid: s.lastXid.Load(), LastZxid: s.lastZxid.Load(), LastResponse: p.wallTime(s.lastResponse.Load()),
			LastLatency: s.lastLatency.Load(), Latency: &s.latency, Opened: c.opened, Secure: c.secure,
		})
	}
	return out
}

// wallTime converts ns on the pipeline's clock to the current wall clock. 0 becomes the Unix epoch.
func (p *Pipeline) wallTime(ns int64) time.Time {
	if ns == 0 {
		return time.UnixMilli(0)
	}
	now := time.Now()
	return time.UnixMilli(now.Add(time.Duration(ns) - now.Sub(*p.start.Load())).UnixMilli())
}

// ConnectionCount returns the number of connections.
func (p *Pipeline) ConnectionCount() int { return p.conns.len() }

// WatchCounts counts the watches set by exists and getData (wchs).
func (p *Pipeline) WatchCounts() watch.Summary { return p.allWatches().Summary(watch.Data) }

// WatchCount returns the number of all watches, for mntr (DataTree.java, getWatchCount).
func (p *Pipeline) WatchCount() int {
	return p.watches.Count(watch.Data) + p.watches.Count(watch.Child) + int(p.restoring.missing.Load())
}

// MostWatches returns the session with the most watches, the address of its client, and their number, if it has at least
// the given number.
func (p *Pipeline) MostWatches(least int) (session int64, remote string, n int) {
	c, n := p.watches.Most(least)
	if n == 0 {
		return 0, "", 0
	}
	return c.session.Load(), c.remote, n
}

// ClientOf returns the address of a session's client, or "" if it is not connected to this server.
func (p *Pipeline) ClientOf(session int64) string {
	for _, c := range p.conns.list() {
		if c.session.Load() == session {
			return c.remote
		}
	}
	return ""
}

// WatchCountBySession returns the number of all watches of each session.
func (p *Pipeline) WatchCountBySession() map[int64]int {
	out := make(map[int64]int)
	for c, n := range p.allWatches().CountByWatcher() {
		out[c.session.Load()] += n
	}
	return out
}

// WatchedPaths returns, for each session, the paths watched with exists and getData.
func (p *Pipeline) WatchedPaths() map[int64][]string {
	out := make(map[int64][]string)
	for c, paths := range p.allWatches().ByWatcher(watch.Data) {
		out[c.session.Load()] = paths
	}
	return out
}

// ResetConnectionStats resets the statistics of all connections (crst).
func (p *Pipeline) ResetConnectionStats() {
	for _, c := range p.conns.list() {
		c.stat.recv.Store(0)
		c.stat.sent.Store(0)
		c.stat.latency.reset()
	}
}

// ExpiryBuckets returns the sessions by the time at which they expire, or nil on a learner,
// which does not know them. at converts the time of a bucket to wall clock time.
func (p *Pipeline) ExpiryBuckets() (buckets []session.Bucket, at func(session.Bucket) time.Time) {
	at = func(b session.Bucket) time.Time { return p.start.Load().Add(time.Duration(b.At) * time.Millisecond) }
	if cur := p.term.Load(); cur != nil && cur.leading() {
		buckets = cur.sessions.Buckets()
	}
	return buckets, at
}

// LocalSessions returns the number of local sessions. It reports false if they are
// disabled.
func (p *Pipeline) LocalSessions() (int, bool) {
	if cur := p.term.Load(); cur != nil && cur.local != nil {
		return cur.local.Len(), true
	}
	return 0, false
}

// LocalExpiryBuckets is [Pipeline.ExpiryBuckets] for local sessions.
func (p *Pipeline) LocalExpiryBuckets() (buckets []session.Bucket, at func(session.Bucket) time.Time) {
	_, at = p.ExpiryBuckets()
	if cur := p.term.Load(); cur != nil && cur.local != nil {
		buckets = cur.local.Buckets()
	}
	return buckets, at
}

// Writers reports who wrote over the last minutes, and where. Every server applies all writes, so the
// clients of other servers are included.
func (p *Pipeline) Writers() writers.Report {
	p.mu.RLock()
	c := p.writers.Copy(p.clock())
	p.mu.RUnlock()
	return c.Report()
}
