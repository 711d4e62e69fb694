package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/writers"
)

// lastOp returns the name of an operation in the word cons (Request.op2String,
// ServerCnxn.java).
func lastOp(op proto.Op) string {
	names := map[proto.Op]string{
		proto.OpPing: "PING", proto.OpCreateSession: "SESS", proto.OpMulti: "MULT", proto.OpMultiRead: "MLTR",
		proto.OpCreate: "CREA", proto.OpCreate2: "CREA", proto.OpCreateContainer: "CREA", proto.OpCreateTTL: "CREA",
		proto.OpDelete: "DELE", proto.OpDeleteContainer: "DELE", proto.OpSetData: "SETD", proto.OpReconfig: "RECO",
		proto.OpSetACL: "SETA", proto.OpCloseSession: "CLOS", proto.OpSync: "SYNC", proto.OpCheck: "CHEC",
		proto.OpExists: "EXIS", proto.OpGetData: "GETD", proto.OpSetWatches: "SETW", proto.OpSetWatches2: "STW2",
		proto.OpAddWatch: "ADDW", proto.OpGetACL: "GETA", proto.OpGetChildren: "GETC", proto.OpGetChildren2: "GETC",
		proto.OpGetAllChildrenNumber: "GETACN", proto.OpCheckWatches: "CHKW", proto.OpRemoveWatches: "REMW",
		proto.OpWhoAmI: "HOMI", proto.OpGetEphemerals: "GETE",
	}
	if name, ok := names[op]; ok {
		return name
	}
	return "NA"
}

// connections lists the connections; with sessions for the word cons.
func (w *words) connections(sessions bool) []fourletter.Connection {
	list := w.s.Pipeline.Connections()
	slices.SortFunc(list, func(a, b pipeline.ConnInfo) int { return cmp.Compare(a.Remote, b.Remote) })
	out := w.unidentifiedConns()
	for _, c := range list {
		fc := fourletter.Connection{Address: c.Remote, Interest: 1, Queued: int64(c.Queued), Received: c.Received, Sent: c.Sent}
		if sessions && c.Session != 0 {
			fc.Session = w.sessionStats(c)
		}
		out = append(out, fc)
	}
	return out
}

// unidentifiedConns lists the connections without a session: the one that sent this word, and
// those that have sent nothing yet (NIOServerCnxn.java, dumpConnectionInfo).
func (w *words) unidentifiedConns() []fourletter.Connection {
	var out []fourletter.Connection
	for _, c := range w.s.unidentifiedConns() {
		fc := fourletter.Connection{Address: c.Remote, Interest: 1}
		if c.Asking { // its word is the packet that was received
			fc.Interest, fc.Received = 0, 1
		}
		out = append(out, fc)
	}
	slices.SortFunc(out, func(a, b fourletter.Connection) int { return cmp.Compare(a.Address, b.Address) })
	return out
}

func (w *words) sessionStats(c pipeline.ConnInfo) *fourletter.SessionStats {
	return &fourletter.SessionStats{
		ID: fourletter.SessionID(c.Session), LastOp: lastOp(c.LastOp), Established: c.Opened, Timeout: c.Timeout,
		LastCxid: uint64(uint32(c.LastXid)), HasCxid: c.LastXid >= 0, LastZxid: fourletter.Zxid(c.LastZxid),
		LastResponse: c.LastResponse.Sub(w.s.Start).Milliseconds(), LastLatency: c.LastLatency,
		MinLatency: c.Latency.Min(), AvgLatency: int64(c.Latency.Avg()), MaxLatency: c.Latency.Max(),
	}
}

// readOnly reports whether this server is read-only.
func (w *words) readOnly() bool { return w.s.Pipeline.ReadOnly() }

func (w *words) hash() (a fourletter.HashAnswer) {
	w.s.Pipeline.View(func(t *tree.Tree) {
		for _, d := range t.DigestLog() {
			a.Digests = append(a.Digests, fourletter.ZxidDigest{Zxid: fourletter.Zxid(d.Zxid), Digest: d.Digest})
		}
	})
	return a
}

// dump returns the answer to dump without the ephemerals.
func (w *words) dump() fourletter.DumpAnswer {
	a := fourletter.DumpAnswer{HasConnections: true}
	a.Learner = w.mode() != fourletter.ModeLeader && w.mode() != fourletter.ModeStandalone
	a.Sets = sessionSets(w.s.Pipeline.ExpiryBuckets())
	if _, a.HasLocal = w.s.Pipeline.LocalSessions(); a.HasLocal {
		a.LocalSets = sessionSets(w.s.Pipeline.LocalExpiryBuckets())
	}
	if a.Learner {
		w.s.Pipeline.View(func(t *tree.Tree) {
			for id, timeout := range t.Sessions {
				a.Global = append(a.Global, fourletter.SessionTimeout{ID: fourletter.SessionID(id), Timeout: time.Duration(timeout) * time.Millisecond})
			}
		})
	}
	slices.SortFunc(a.Global, func(a, b fourletter.SessionTimeout) int { return cmp.Compare(a.ID, b.ID) })
	a.Connections = w.connectionSets()
	return a
}

func sessionSets(buckets []session.Bucket, at func(session.Bucket) time.Time) (sets []fourletter.SessionSet) {
	for _, b := range buckets {
		set := fourletter.SessionSet{At: at(b)}
		for _, id := range b.IDs {
			set.Sessions = append(set.Sessions, fourletter.SessionID(id))
		}
		sets = append(sets, set)
	}
	return sets
}

// connectionSets groups the connections by the time at which they are closed if the client
// stays silent, rounded to nio.sessionlessCnxnTimeout (NIOServerCnxnFactory.java,
// touchCnxn).
func (w *words) connectionSets() []fourletter.ConnectionSet {
	unit := max(w.s.Config.SessionlessTimeout, time.Second)
	sets := make(map[int64][]fourletter.DumpConnection)
	add := func(heard time.Time, timeout time.Duration, c fourletter.DumpConnection) {
		at := heard.Add(timeout).Truncate(unit).Add(unit).Unix()
		sets[at] = append(sets[at], c)
	}
	for _, c := range w.s.unidentifiedConns() {
		add(time.Now(), unit, fourletter.DumpConnection{Address: c.Remote})
	}
	for _, c := range w.s.Pipeline.Connections() {
		heard := c.Opened
		if c.LastResponse.After(heard) {
			heard = c.LastResponse
		}
		timeout := cmp.Or(c.Timeout, unit)
		add(heard, timeout, fourletter.DumpConnection{Address: c.Remote, Session: fourletter.SessionID(c.Session)})
	}
	var out []fourletter.ConnectionSet
	for _, at := range slices.Sorted(maps.Keys(sets)) {
		out = append(out, fourletter.ConnectionSet{At: time.Unix(at, 0), Connections: sets[at]})
	}
	return out
}

// longestList limits the sessions and paths in the answer to busy.
const longestList = 50

// busy lists those that wrote most over the last minutes.
func (w *words) busy(v *viewer) fourletter.BusyAnswer {
	r := w.s.Pipeline.Writers()
	a := fourletter.BusyAnswer{Over: r.Over, Total: fourletter.Writes{Count: r.Total.Writes, Bytes: r.Total.Bytes}}
	for _, s := range r.Sessions[:min(len(r.Sessions), longestList)] {
		a.Sessions = append(a.Sessions, fourletter.SessionWrites{ID: fourletter.SessionID(s.ID), Writes: fourletter.Writes{Count: s.Writes, Bytes: s.Bytes}})
	}
	a.Paths, a.Hidden = v.writtenPaths(r.Paths)
	a.Paths = a.Paths[:min(len(a.Paths), longestList)]
	return a
}

// writtenPaths returns the paths that the viewer may see, and the number of writes to the others. The ACL of a deleted znode
// is unknown, so its writes count as those below the znode above it, unless the viewer may read everything.
func (v *viewer) writtenPaths(all []writers.Path) (list []fourletter.PathWrites, hidden int64) {
	at := make(map[string]int)
	for _, p := range all {
		path, may := p.Path, true
		if !v.seesAll() {
			path, may = v.look(p.Path)
		}
		if !may {
			hidden += p.Writes
			continue
		}
		if path != p.Path {
			p.Below = p.Writes
		}
		i, listed := at[path]
		if !listed {
			i, at[path] = len(list), len(list)
			list = append(list, fourletter.PathWrites{Path: path})
		}
		list[i].Count += p.Writes
		list[i].Bytes += p.Bytes
		list[i].Below += p.Below
	}
	slices.SortStableFunc(list, func(a, b fourletter.PathWrites) int { return cmp.Compare(b.Count, a.Count) })
	return list, hidden
}

// unidentifiedConns returns the connections of all client ports that have no session.
func (s *Reporter) unidentifiedConns() (out []front.UnidentifiedConn) {
	return lists.Flat(s.Fronts, (*front.Server).UnidentifiedConns)
}
