package report

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/internal/wire/apps"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// commands returns the commands of the AdminServer (Commands.java).
func (a *adminServer) commands() []admin.Command {
	data := func(f func() admin.Object) func(admin.Request) admin.Response {
		return func(admin.Request) admin.Response { return admin.Response{Data: f()} }
	}
	viewed := func(f func(*viewer) admin.Object) func(admin.Request) admin.Response {
		return func(r admin.Request) admin.Response { return admin.Response{Data: f(a.viewer(r.HTTP))} }
	}
	word := func(name string) func(admin.Request) admin.Response {
		return func(admin.Request) admin.Response { a.w.fixed(name); return admin.Response{} }
	}
	return []admin.Command{
		forSession("close_connection", a.w.s.Pipeline.Disconnect),
		forSession("close_session", a.w.s.Pipeline.CloseSession),
		{Name: apps.Command, Aliases: []string{apps.Word}, NeedsServer: true, Run: a.applications},
		{Name: "conditions", Run: data(a.conditions)},
		{Name: "configuration", Aliases: []string{"conf", "config"}, NeedsServer: true, Run: data(a.configuration)},
		{Name: "connection_stat_reset", Aliases: []string{"crst"}, NeedsServer: true, Restricted: true, Run: word(fourletter.Crst)},
		{Name: "connections", Aliases: []string{"cons"}, NeedsServer: true, Run: data(func() admin.Object { return a.connections(true) })},
		{Name: "dirs", NeedsServer: true, Run: a.dirs},
		{Name: "dump", NeedsServer: true, Run: viewed(a.dump)},
		{Name: "environment", Aliases: []string{"env", "envi"}, Run: viewed(a.environment)},
		{Name: "events", Run: a.events},
		{Name: "get_trace_mask", Aliases: []string{"gtmk"}, Run: data(func() admin.Object { return admin.Object{{Name: "tracemask", Value: a.w.traceMask.Load()}} })},
		{Name: "hash", NeedsServer: true, Run: data(a.hash)},
		{Name: "initial_configuration", Aliases: []string{"icfg"}, NeedsServer: true, Run: data(func() admin.Object { return admin.Object{{Name: "initial_configuration", Value: a.initial}} })},
		{Name: "is_read_only", Aliases: []string{"isro"}, NeedsServer: true, Run: data(func() admin.Object { return admin.Object{{Name: "read_only", Value: a.w.readOnly()}} })},
		{Name: "last_snapshot", Aliases: []string{"lsnp"}, NeedsServer: true, Run: data(a.lastSnapshot)},
		{Name: "leader", Aliases: []string{"lead"}, NeedsServer: true, Run: data(a.leader)},
		{Name: "logins", Aliases: []string{fourletter.Logn}, NeedsServer: true, Run: data(a.logins)},
		{Name: "monitor", Aliases: []string{"mntr"}, Run: viewed(a.monitor)},
		{Name: "observer_connection_stat_reset", Aliases: []string{"orst"}, NeedsServer: true, Restricted: true, Run: data(a.resetObservers)},
		{Name: "observers", Aliases: []string{"obsr"}, NeedsServer: true, Run: func(r admin.Request) admin.Response { return admin.Response{Data: a.observers(r.Context)} }},
		{Name: "restore", Aliases: []string{"rest"}, NeedsServer: true, Post: true, Restricted: true, Run: a.restore},
		{Name: "ruok", NeedsServer: true, Run: data(func() admin.Object { return nil })},
		{Name: "server_stats", Aliases: []string{"srvr"}, NeedsServer: true, Run: data(a.serverStats)},
		{Name: "set_trace_mask", Aliases: []string{"stmk"}, Run: a.setTraceMask},
		{Name: "shed_connections", Aliases: []string{"shed"}, NeedsServer: true, Post: true, Restricted: true, Run: a.shedConnections},
		{Name: "snapshot", Aliases: []string{"snap"}, NeedsServer: true, Despite: func() bool { return a.w.s.InMemory() != nil }, Restricted: true, Run: a.snapshot},
		{Name: "stat_reset", Aliases: []string{"srst"}, NeedsServer: true, Restricted: true, Run: word(fourletter.Srst)},
		{Name: "stats", Aliases: []string{"stat"}, NeedsServer: true, Run: data(func() admin.Object { return append(a.serverStats(), a.connections(false)...) })},
		{Name: "system_properties", Aliases: []string{"sysp"}, Run: data(a.properties)},
		{Name: "top_writers", Aliases: []string{"busy"}, NeedsServer: true, Run: viewed(a.topWriters)},
		{Name: "voting_view", NeedsServer: true, Run: data(a.votingView)},
		{Name: watchquery.Command, Aliases: []string{watchquery.Word}, NeedsServer: true, Run: a.watchQuery},
		{Name: "watch_summary", Aliases: []string{"wchs"}, NeedsServer: true, Run: data(a.watchSummary)},
		{Name: "watches", Aliases: []string{"wchc"}, NeedsServer: true, Run: viewed(a.watches)},
		{Name: "watches_by_path", Aliases: []string{"wchp"}, NeedsServer: true, Run: viewed(a.watchesByPath)},
		{Name: "zabstate", Run: data(a.zabState)},
	}
}

// conditions lists the problems of this server. Apache has no such command.
func (a *adminServer) conditions() admin.Object {
	list := []admin.Object{}
	for _, c := range a.w.s.Conditions.List() {
		list = append(list, admin.Object{
			{Name: "code", Value: string(c.Code)}, {Name: "gravity", Value: string(c.Gravity)}, {Name: "text", Value: c.Text}, {Name: "do", Value: c.Do},
		})
	}
	return admin.Object{{Name: "conditions", Value: list}}
}

// topWriters lists the sessions and paths with most writes over the last minutes. Apache has no such command.
func (a *adminServer) topWriters(v *viewer) admin.Object {
	busy := a.w.busy(v)
	sessions, paths := []admin.Object{}, []admin.Object{}
	for _, s := range busy.Sessions {
		sessions = append(sessions, admin.Object{{Name: "session_id", Value: int64(s.ID)}, {Name: "writes", Value: s.Count}, {Name: "bytes", Value: s.Bytes}})
	}
	for _, p := range busy.Paths {
		paths = append(paths, admin.Object{{Name: "path", Value: p.Path}, {Name: "writes", Value: p.Count}, {Name: "bytes", Value: p.Bytes}, {Name: "below", Value: p.Below}})
	}
	return admin.Object{
		{Name: "counted_ms", Value: busy.Over.Milliseconds()}, {Name: "writes", Value: busy.Total.Count}, {Name: "bytes", Value: busy.Total.Bytes},
		{Name: "sessions", Value: sessions}, {Name: "paths", Value: paths}, {Name: "hidden", Value: busy.Hidden},
	}
}

func (a *adminServer) configuration() admin.Object {
	c := a.w.s.Config
	id := int64(0)
	if c.Distributed() {
		id = c.MyID
	}
	_, clientPort := a.w.s.ClientAddress()
	return admin.Object{
		{Name: "client_port", Value: portOrMinusOne(clientPort)},
		{Name: "data_dir", Value: absolute(c.DataDir) + "/version-2"},
		{Name: "data_log_dir", Value: absolute(c.DataLogDir) + "/version-2"},
		{Name: "tick_time", Value: c.TickTime.Milliseconds()},
		{Name: "max_client_cnxns", Value: c.MaxClientCnxns},
		{Name: "min_session_timeout", Value: c.MinSessionTimeout.Milliseconds()},
		{Name: "max_session_timeout", Value: c.MaxSessionTimeout.Milliseconds()},
		{Name: "server_id", Value: id},
		{Name: "client_port_listen_backlog", Value: c.ClientPortListenBacklog},
	}
}

// connections lists the connections with and without TLS separately, with all fields or
// only the first ones.
func (a *adminServer) connections(full bool) admin.Object {
	plain, secure := []admin.Object{}, []admin.Object{}
	list := a.w.s.Pipeline.Connections()
	slices.SortFunc(list, func(a, b pipeline.ConnInfo) int { return cmp.Compare(a.Remote, b.Remote) })
	for _, c := range list {
		o := admin.Object{
			{Name: "remote_socket_address", Value: c.Remote}, {Name: "interest_ops", Value: 1},
			{Name: "outstanding_requests", Value: c.Queued}, {Name: "packets_received", Value: c.Received},
			{Name: "packets_sent", Value: c.Sent},
		}
		if full {
			o = append(o, a.session(c)...)
		}
		if c.Secure {
			secure = append(secure, o)
		} else {
			plain = append(plain, o)
		}
	}
	return admin.Object{{Name: "connections", Value: plain}, {Name: "secure_connections", Value: secure}}
}

func (a *adminServer) session(c pipeline.ConnInfo) admin.Object {
	return admin.Object{
		{Name: "session_id", Value: c.Session}, {Name: "last_operation", Value: lastOp(c.LastOp)},
		{Name: "established", Value: c.Opened.UnixMilli()}, {Name: "session_timeout", Value: c.Timeout.Milliseconds()},
		{Name: "last_cxid", Value: c.LastXid}, {Name: "last_zxid", Value: c.LastZxid},
		{Name: "last_response_time", Value: c.LastResponse.Sub(a.w.s.Start).Milliseconds()},
		{Name: "last_latency", Value: c.LastLatency}, {Name: "min_latency", Value: c.Latency.Min()},
		{Name: "avg_latency", Value: int64(c.Latency.Avg())}, {Name: "max_latency", Value: c.Latency.Max()},
	}
}

func (a *adminServer) dirs(admin.Request) admin.Response {
	data, logs, err := a.w.s.Store.DirSizes()
	if err != nil {
		return admin.Response{Error: err.Error()}
	}
	return admin.Response{Data: admin.Object{{Name: "datadir_size", Value: data}, {Name: "logdir_size", Value: logs}}}
}

func (a *adminServer) environment(v *viewer) (out admin.Object) {
	for _, p := range a.w.envi(v).Pairs {
		out.Add(p.Key, p.Value)
	}
	return out
}

func (a *adminServer) hash() admin.Object {
	list := []admin.Object{}
	for _, d := range a.w.hash().Digests {
		list = append(list, admin.Object{
			{Name: "zxid", Value: int64(d.Zxid)}, {Name: "digest", Value: int64(d.Digest)}, {Name: "digest_version", Value: tree.DigestVersion},
		})
	}
	return admin.Object{{Name: "digests", Value: list}}
}

func (a *adminServer) lastSnapshot() admin.Object {
	info := a.w.s.Store.Stats().LastSnapshot
	if info.Path == "" {
		return admin.Object{{Name: "zxid", Value: "ffffffffffffffff"}, {Name: "timestamp", Value: int64(0)}}
	}
	return admin.Object{{Name: "zxid", Value: strconv.FormatInt(info.Zxid, 16)}, {Name: "timestamp", Value: fileTime(info.Path)}}
}

func (a *adminServer) leader() admin.Object {
	p := a.w.s.Peer
	if p == nil {
		return admin.Object{{Name: "error", Value: "server is not initialized"}}
	}
	st := p.Status()
	leader, _ := a.w.s.Members().Server(int64(st.Leader))
	host := ""
	if len(leader.Addresses) > 0 {
		host = ipOf(leader.Addresses[0].Host)
	}
	return admin.Object{
		{Name: "is_leader", Value: st.Role == zab.Leading}, {Name: "leader_id", Value: int64(st.Leader)}, {Name: "leader_ip", Value: host},
	}
}

// monitor is mntr with JSON numbers.
func (a *adminServer) monitor(to *viewer) admin.Object {
	out := admin.Object{{Name: "version", Value: a.w.s.Version}, {Name: "server_state", Value: a.w.mode()}}
	if p := a.w.s.Peer; p != nil {
		st := p.Status()
		out.Add("peer_state", peerState(st.Status))
		if st.Role == zab.Observing {
			out.Add("observer_master_id", int64(st.Leader))
		}
	}
	to.eachMetric(metrics.FlatVisitor(func(name string, v float64, whole bool) {
		if whole {
			out.Add(name, int64(v))
		} else {
			out.Add(name, v)
		}
	}))
	return out
}

// observers lists the observers that follow this leader.
func (a *adminServer) observers(ctx context.Context) admin.Object {
	list, synced := []admin.Object{}, 0
	if p := a.w.s.Peer; p != nil {
		st := p.Status()
		synced = st.SyncedObservers
		for _, l := range p.Links(ctx) {
			if l.Observer {
				list = append(list, admin.Object{
					{Name: "remote_socket_address", Value: "/" + l.Remote}, {Name: "sid", Value: int64(l.Sid)},
					{Name: "established", Value: l.Since.UnixMilli()}, {Name: "queued_packets", Value: l.Queued},
					{Name: "queued_packets_size", Value: l.QueuedBytes}, {Name: "packets_received", Value: l.Received},
					{Name: "packets_sent", Value: l.Sent}, {Name: "requests", Value: l.Requests},
					{Name: "last_zxid", Value: int64(l.Acked)},
				})
			}
		}
	}
	return admin.Object{{Name: "synced_observers", Value: synced}, {Name: "observers", Value: list}}
}

func (a *adminServer) resetObservers() admin.Object {
	if p := a.w.s.Peer; p != nil {
		p.ResetLinks()
	}
	return nil
}

func sizes(last, least, greatest int64) admin.Object {
	return admin.Object{{Name: "last_buffer_size", Value: last}, {Name: "min_buffer_size", Value: least}, {Name: "max_buffer_size", Value: greatest}}
}

func (a *adminServer) serverStats() admin.Object {
	s := a.w.s
	srvr, r := a.w.srvr(), &s.Pipeline.Stats().Responses
	responses := sizes(r.Last(), r.Min(), r.Max())
	stats := admin.Object{
		{Name: "packets_sent", Value: srvr.Sent}, {Name: "packets_received", Value: srvr.Received},
		{Name: "fsync_threshold_exceed_count", Value: s.Store.Stats().SlowSyncs},
		{Name: "client_response_stats", Value: responses},
	}
	if data, logs, err := s.Store.DirSizes(); err == nil {
		stats = append(stats, admin.Object{{Name: "data_dir_size", Value: data}, {Name: "log_dir_size", Value: logs}}...)
	}
	stats = append(stats, admin.Object{
		{Name: "last_processed_zxid", Value: int64(srvr.Zxid)}, {Name: "provider_null", Value: false},
		{Name: "server_state", Value: a.w.mode()}, {Name: "outstanding_requests", Value: srvr.Outstanding},
		{Name: "avg_latency", Value: srvr.Latency.Avg}, {Name: "max_latency", Value: srvr.Latency.Max},
		{Name: "min_latency", Value: srvr.Latency.Min}, {Name: "num_alive_client_connections", Value: srvr.Connections},
		{Name: "auth_failed_count", Value: s.Pipeline.Stats().AuthFailed.Load()},
		{Name: "non_mtlsremote_conn_count", Value: s.Pipeline.Stats().PlainRemote.Load()},
		{Name: "non_mtlslocal_conn_count", Value: s.Pipeline.Stats().PlainLocal.Load()},
		{Name: "uptime", Value: time.Since(s.Start).Milliseconds()},
	}...)
	out := admin.Object{
		{Name: "version", Value: s.Version}, {Name: "read_only", Value: a.w.readOnly()},
		{Name: "server_stats", Value: stats}, {Name: "client_response", Value: responses},
	}
	if p := srvr.Proposals; p != nil {
		out.Add("proposal_stats", sizes(p.Last, p.Min, p.Max))
	}
	out.Add("node_count", srvr.NodeCount)
	return out
}

func (a *adminServer) setTraceMask(r admin.Request) admin.Response {
	text := r.Query.Get("traceMask")
	mask, err := strconv.ParseInt(text, 10, 64)
	switch {
	case !r.Query.Has("traceMask"):
		return admin.Response{Data: admin.Object{{Name: "error", Value: "setTraceMask requires long traceMask argument"}}}
	case err != nil:
		return admin.Response{Data: admin.Object{{Name: "error", Value: "setTraceMask requires long traceMask argument, got " + text}}}
	}
	a.w.traceMask.Store(mask)
	return admin.Response{Data: admin.Object{{Name: "tracemask", Value: mask}}}
}

// properties lists the configured settings with the names of Java's system properties.
func (a *adminServer) properties() (out admin.Object) {
	for _, e := range a.w.s.Config.Explain() {
		if _, given := a.w.s.Config.Raw[e.Key]; given {
			out.Add("zookeeper."+e.Key, config.Shown(e.Key, e.Value))
		}
	}
	slices.SortFunc(out, func(a, b admin.Member) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func (a *adminServer) votingView() admin.Object {
	view := admin.Object{}
	for _, m := range a.w.s.Members().Servers {
		if m.Role == config.Observer {
			continue
		}
		var quorum, election []string
		for _, addr := range m.Addresses {
			quorum = append(quorum, hostPort(addr.Host, addr.QuorumPort))
			election = append(election, hostPort(addr.Host, addr.ElectionPort))
		}
		client := ""
		switch {
		case m.ClientPort != 0:
			client = hostPort(m.ClientHost, m.ClientPort)
		case m.ID == a.w.s.Config.MyID:
			client = a.clientAddress()
		}
		view.Add(strconv.FormatInt(m.ID, 10), admin.Object{
			{Name: "server_addresses", Value: quorum}, {Name: "election_addresses", Value: election},
			{Name: "client_address", Value: client}, {Name: "learner_type", Value: m.Role.String()},
		})
	}
	return admin.Object{{Name: "current_config", Value: view}}
}

func (a *adminServer) clientAddress() string {
	host, port := a.w.s.ClientAddress()
	if port == 0 {
		return ""
	}
	return hostPort(cmp.Or(host, "0.0.0.0"), port)
}

func (a *adminServer) watchSummary() admin.Object {
	c := a.w.s.Pipeline.WatchCounts()
	return admin.Object{{Name: "num_connections", Value: c.Watchers}, {Name: "num_paths", Value: c.Paths}, {Name: "num_total_watches", Value: c.Watches}}
}

// zabState shows the state of a member in the protocol.
func (a *adminServer) zabState() admin.Object {
	p := a.w.s.Peer
	if p == nil {
		return admin.Object{{Name: "voting", Value: false}, {Name: "zabstate", Value: ""}}
	}
	st, zxid := p.Status(), a.w.state().zxid
	self, listed := a.w.s.Members().Server(a.w.s.Config.MyID)
	if !listed { // it has left the ensemble, or has not joined yet
		self = a.w.s.Config.Self()
	}
	return admin.Object{
		{Name: "myid", Value: self.ID}, {Name: "is_leader", Value: st.Role == zab.Leading},
		{Name: "quorum_address", Value: addressBean(self, func(a config.Address) int { return a.QuorumPort })},
		{Name: "election_address", Value: addressBean(self, func(a config.Address) int { return a.ElectionPort })},
		{Name: "client_address", Value: a.clientAddress()}, {Name: "voting", Value: listed && self.Role == config.Participant},
		{Name: "last_zxid", Value: fmt.Sprintf("0x%x", uint64(zxid))}, {Name: "zab_epoch", Value: zab.Zxid(zxid).Epoch()},
		{Name: "zab_counter", Value: int64(zab.Zxid(zxid).Counter())}, {Name: "zabstate", Value: st.Phase.String()},
	}
}

// addressBean has the fields of MultipleAddresses.java. The addresses belong to this
// server, so an address is reachable if the host has it.
func addressBean(m config.Server, port func(config.Address) int) admin.Object {
	all, reached, wild, hosts := []string{}, []string{}, []string{}, []string{}
	ports := []int64{}
	for _, a := range m.Addresses {
		address := hostPort(a.Host, port(a))
		all = append(all, address)
		if local(a.Host) {
			reached = append(reached, address)
		}
		wild = append(wild, hostPort("0.0.0.0", port(a)))
		hosts = append(hosts, a.Host)
		ports = append(ports, int64(port(a)))
	}
	reachedOrAll := reached
	if len(reached) == 0 {
		reachedOrAll = all
	}
	return admin.Object{
		{Name: "empty", Value: len(all) == 0}, {Name: "all_addresses", Value: all}, {Name: "all_reachable_addresses", Value: reached},
		{Name: "one", Value: cmp.Or(all...)}, {Name: "reachable_address", Value: cmp.Or(reachedOrAll...)},
		{Name: "wildcard_addresses", Value: wild}, {Name: "all_ports", Value: ports}, {Name: "all_host_strings", Value: hosts},
		{Name: "all_reachable_addresses_or_all", Value: reachedOrAll}, {Name: "reachable_or_one", Value: cmp.Or(reachedOrAll...)},
	}
}

// local reports whether a host name or address belongs to this host: only then can a socket
// be bound to it.
func local(host string) bool {
	c, err := net.ListenPacket("udp", hostPort(host, 0))
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// ipOf returns the address of a host, like Java's getHostAddress, or the name itself if it
// cannot be resolved.
func ipOf(host string) string {
	if ip := net.ParseIP(strings.Trim(host, "[]")); ip != nil {
		return ip.String()
	}
	addrs, err := net.LookupIP(host)
	if err != nil || len(addrs) == 0 {
		return host
	}
	return addrs[0].String()
}
