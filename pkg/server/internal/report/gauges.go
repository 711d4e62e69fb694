package report

import (
	"errors"
	"math"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Gauges reads the current values of the server's gauges.
//
// Source: ZooKeeperServer.java (registerMetrics), LeaderZooKeeperServer.java,
// QuorumZooKeeperServer.java.
func (s *Reporter) Gauges(g *metrics.Gauges) {
	s.Pipeline.CountQuickReads()
	s.requestGauges(g)
	st := s.words.state()
	g.Int("znode_count", st.znodes)
	g.Int("watch_count", int64(s.Pipeline.WatchCount()))
	g.Int("ephemerals_count", st.ephemerals)
	g.Int("approximate_data_size", st.dataSize)
	g.Int("global_sessions", st.global)
	local, _ := s.Pipeline.LocalSessions()
	g.Int("local_sessions", int64(local))
	stats := s.Pipeline.Stats()
	g.Int("auth_failed_count", stats.AuthFailed.Load())
	g.Int("non_mtls_local_conn_count", stats.PlainLocal.Load())
	g.Int("non_mtls_remote_conn_count", stats.PlainRemote.Load())
	g.Int("uptime", time.Since(s.Start).Milliseconds())
	g.Int("fsync_threshold_exceed_count", s.Store.Stats().SlowSyncs)
	if open, limit, ok := fileDescriptors(); ok {
		g.Int("open_file_descriptor_count", open)
		g.Int("max_file_descriptor_count", limit)
	}
	g.Int("goroutines", int64(runtime.NumGoroutine()))
	g.Int("outstanding_tls_handshake", s.handshakes())
	g.Float("connection_drop_probability", s.Pipeline.DropProbability())
	s.HostGauges(g)
	s.quorumGauges(g)
	for _, code := range condition.Codes() {
		_, set := s.Conditions.Get(code)
		g.Int(code.Metric(), b2i(set))
	}
	for ns, q := range s.Pipeline.QuotaByNamespace() {
		g.Keyed("quota_count_limit_per_namespace", ns, q.CountLimit)
		g.Keyed("quota_bytes_limit_per_namespace", ns, q.BytesLimit)
		g.Keyed("quota_count_usage_per_namespace", ns, q.Count)
		g.Keyed("quota_bytes_usage_per_namespace", ns, q.Bytes)
	}
}

func b2i(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (s *Reporter) requestGauges(g *metrics.Gauges) {
	stats, latency := s.Pipeline.Stats(), s.Pipeline.Latency()
	g.Float("avg_latency", math.Round(latency.Avg*1e4)/1e4)
	g.Int("max_latency", latency.Max)
	g.Int("min_latency", latency.Min)
	g.Int("packets_received", stats.Received.Load())
	g.Int("packets_sent", stats.Sent.Load())
	g.Int("num_alive_connections", int64(s.connectionCount()))
	g.Int("outstanding_requests", stats.Outstanding())
	g.Int("last_client_response_size", stats.Responses.Last())
	g.Int("max_client_response_size", stats.Responses.Max())
	g.Int("min_client_response_size", stats.Responses.Min())
}

func (s *Reporter) quorumGauges(g *metrics.Gauges) {
	if s.Peer == nil {
		return
	}
	st := s.Peer.Status()
	g.Int("quorum_size", int64(st.QuorumSize))
	if st.Role != zab.Leading {
		return
	}
	g.Int("learners", int64(st.Followers+st.Observers))
	g.Int("synced_followers", int64(st.SyncedFollowers))
	g.Int("synced_non_voting_followers", int64(st.SyncedNonVoting))
	g.Int("synced_observers", int64(st.SyncedObservers))
	toleranceGauges(g, st)
	g.Int("pending_syncs", int64(st.PendingSyncs))
	if !st.LeadingSince.IsZero() {
		g.Int("leader_uptime", time.Since(st.LeadingSince).Milliseconds())
	}
	g.Int("last_proposal_size", int64(st.LastProposal))
	g.Int("max_proposal_size", int64(st.MaxProposal))
	g.Int("min_proposal_size", int64(st.MinProposal))
}

// toleranceGauges adds how many more voters may fail by what a leader knows, and how many the members allow. A follower whose
// quorum port is closed to the leader counts as one that cannot lead.
func toleranceGauges(g *metrics.Gauges, st quorum.Status) {
	l := majority.Links{
		Votes: majority.VotesIn(st.Members.Ensemble), Voters: lists.Map(st.Members.Voters, func(sid zab.Sid) int { return int(sid) }),
		Closed: func(_, leader int) bool { return slices.Contains(st.Links.Closed, leader) },
	}
	g.Int("tolerated_failures", int64(l.Tolerates(func(id int) bool {
		return zab.Sid(id) == st.Self || slices.ContainsFunc(st.Learners, func(f zab.LearnerStatus) bool { return f.Synced && f.Sid == zab.Sid(id) })
	})))
	g.Int("tolerated_failures_limit", int64(l.Allows()))
}

// connectionCount returns the number of connections to all client ports. Like Apache, it
// includes the connection that requests the number.
func (s *Reporter) connectionCount() (n int) {
	for _, f := range s.Fronts {
		n += f.Count()
	}
	return n
}

func fileDescriptors() (open, limit int64, ok bool) {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0, 0, false
	}
	limit = int64(min(l.Cur, math.MaxInt64))
	entries, err := os.ReadDir("/proc/self/fd")
	if errors.Is(err, syscall.EMFILE) { // counting needs a descriptor too
		return limit, limit, true
	}
	return int64(len(entries)), limit, err == nil
}

// state is the part of the tree that srvr and mntr show, read at one moment.
type state struct {
	zxid                                 int64
	znodes, ephemerals, dataSize, global int64
}

func (w *words) state() (s state) {
	w.s.Pipeline.View(func(t *tree.Tree) {
		s = state{
			zxid: t.LastZxid(), znodes: int64(t.NodeCount()), ephemerals: int64(t.EphemeralCount()),
			dataSize: t.DataSize(), global: int64(t.SessionCount()),
		}
	})
	if w.s.Peer == nil {
		return s
	}
	// While a server serves, its zxid belongs to the current epoch, even before the epoch's
	// first transaction (Leader.java, startZkServer).
	if st := w.s.Peer.Status(); w.s.Pipeline.Serving() && !w.s.Pipeline.ReadOnly() {
		s.zxid = max(s.zxid, int64(zab.MakeZxid(st.Epochs.Current, 0)))
	}
	return s
}

// handshakes returns the number of TLS handshakes in progress.
func (s *Reporter) handshakes() (n int64) {
	for _, f := range s.Fronts {
		n += f.Handshakes()
	}
	return n
}
