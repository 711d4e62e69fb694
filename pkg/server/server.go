package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/tuning"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/audit"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/internal/apacheproc"
	"github.com/zkctl/zkctl/pkg/server/internal/exposure"
	"github.com/zkctl/zkctl/pkg/server/internal/report"
	"github.com/zkctl/zkctl/pkg/server/membership"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// standaloneSid is the server id of a server without an ensemble, as in
// Apache; it shows in the first byte of session ids.
const standaloneSid zab.Sid = 1

// maxExtendedSid is the greatest server id with extendedTypesEnabled
// (EphemeralType.java, validateServerId).
const maxExtendedSid zab.Sid = 0xfe

// Options has the settings of a Server that are not in zoo.cfg. All of them are optional.
type Options struct {
	// Version is shown by srvr and mntr, such as
	// "3.9.7-zkctl-1.0.0, built on 2026-01-01 00:00 UTC". The default names only the compatible version.
	Version string
	// Logger receives the messages for operators; nil discards them.
	Logger *slog.Logger
	// ClientAddr, as host:port, replaces clientPortAddress and clientPort. With port 0 the system
	// chooses a port, which [Server.Addr] returns. In zoo.cfg, 0 means that there is no port.
	ClientAddr string
	// Ready is called once, after the ports are open and the database is loaded. The
	// ensemble may not have a leader yet: see [Server.WaitServing]. Ready may be nil.
	Ready func()
	// Events records what happens to the server; nil records nothing. The caller closes it
	// after Run.
	Events *events.Log
	// ScheduledPurge returns the number of snapshots that a purge outside of the server keeps, or
	// 0 if none is scheduled. The server then also keeps its disk from filling. It may be nil.
	ScheduledPurge func(context.Context) int
	// ScheduledKeepFor returns how much history that purge keeps in addition. It may be nil.
	ScheduledKeepFor func(context.Context) time.Duration
	// SpareFiles lists further files that such a server may delete as its last resort, the least valuable first. It may be nil.
	SpareFiles func() []SpareFile
	// ScheduledBackup returns the state of the scheduled backups on the host, or nil if there are none. The server
	// calls it every few seconds, and reports the result in envi and its metrics. It may be nil.
	ScheduledBackup func() *fourletter.Backup
	// OwnProcess means that the process runs nothing but this server. The server then sets the
	// memory limit of the garbage collector, and starts a collection when its tree has shrunk.
	OwnProcess bool
	// Suspended gets the state of a run that [Server.Suspend] has ended, right before Run returns. Resume is such a state
	// from the former program of this process, or nil. Both serve only zkctl's commands.
	Suspended func(*inplace.State)
	Resume    *inplace.State
}

// A Server is one ZooKeeper server, standalone or in an ensemble.
type Server struct {
	cfg   *config.Config
	opts  Options
	log   *slog.Logger
	start time.Time
	ended chan struct{} // closed when Run returns
	err   error         // the result of Run

	suspend   chan struct{} // see Suspend
	reloading sync.Mutex    // see ReloadUsers

	membership    atomic.Pointer[config.Membership] // the active one; nil means that of cfg
	lastListed    config.Server                     // this server's last entry in a member list; only for the disk's goroutine
	zooCfgMembers storage.Members                   // the list in zoo.cfg; likewise
	clientServer  atomic.Pointer[config.Server]     // has the current client address; nil means that of cfg
	secureServer  atomic.Pointer[config.Server]     // the same for the port with TLS
	firstPort     atomic.Pointer[front.Server]      // for Addr

	auth      *auth.Policy
	store     *storage.Store
	diskLog   *diskLog
	pipeline  *pipeline.Pipeline
	consensus consensus
	peer      *quorum.Peer     // the consensus of an ensemble; nil when standalone
	keys      *tlsconf.Keys    // of the client ports; nil without TLS
	fronts    []*front.Server  // one for each client port
	report    *report.Reporter // answers words and HTTP requests
	httpPorts []*admin.Server  // AdminServer and metrics
	adminKeys *tlsconf.Keys    // of the AdminServer; nil without TLS
	metrics   *metrics.Metrics
	samples   *report.Sampler // for the charts of the page; nil without the page

	metricsKeys *tlsconf.Keys // of the port for metrics with HTTPS; nil without it

	conditions *condition.Registry // the problems of this server
	record     recorder
	space      []*diskSpace
	keeper     atomic.Pointer[diskKeeper] // nil while the consensus does not run
	backup     atomic.Pointer[fourletter.Backup]
	memory     *memoryWatch
	recoveries *recoveries

	replays    kerberos.Replays // of all ports
	quorumSASL *quorum.SASL     // nil without SASL between servers
	quorumKeys *tlsconf.Keys    // of the ports between servers; nil without TLS

	audit     *audit.Log // nil without audit.enable
	auditUser string

	// These fields belong to Run's goroutine.
	started bool
	copying *stateCopy // nil unless the tree differed

	parts          atomic.Pointer[parts]             // nil while the consensus does not run
	inMemory       atomic.Pointer[report.MemoryCopy] // nil while the files are in place
	wrongDigestsOf atomic.Int64                      // the leader in condition.DigestsUnfit
}

// consensus is a [quorum.Peer] or a [quorum.Standalone].
type consensus interface {
	quorum.Consensus
	Run(context.Context) error
	Alive(context.Context) error
}

// New returns a Server for a valid configuration whose myid has been read.
func New(cfg *config.Config, opts Options) *Server {
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	opts.Version = cmp.Or(opts.Version, apache.Compatible+"-zkctl-embedded, built on unknown")
	s := &Server{cfg: cfg, opts: opts, log: opts.Logger, start: time.Now(), ended: make(chan struct{}), suspend: make(chan struct{}), metrics: metrics.New(), conditions: condition.New(opts.Logger), record: recorder{log: opts.Events}, space: diskSpaces(cfg)}
	s.memory = newMemoryWatch(s)
	if cfg.Admin.Enabled && cfg.Admin.PageEnabled {
		s.samples = report.NewSampler()
	}
	return s
}

// refuseApache returns an error if Apache ZooKeeper runs on the data. Opening the store would take a record that it is
// still writing for a torn end, and cut it.
func (s *Server) refuseApache() error {
	if s.opts.Resume != nil { // this process had the data a moment ago, and clients are waiting
		return nil
	}
	for _, dir := range s.dirs() {
		if pid := apacheproc.Configured(dir); pid != 0 {
			return fmt.Errorf("%s is in use: Apache ZooKeeper runs on it as process %d; stop it first", dir, pid)
		}
	}
	return nil
}

// Run serves until ctx ends, and then returns nil. It returns an error if the server cannot
// continue. It must be called only once.
func (s *Server) Run(ctx context.Context) (err error) {
	ctx = exposure.WithOnlyIPv4(ctx, s.cfg.OnlyIPv4)
	defer func() {
		s.err = err
		close(s.ended)
	}()
	if s.cfg.ExtendedTypesEnabled && s.self() > maxExtendedSid {
		return fmt.Errorf("myid %d: with extendedTypesEnabled it is at most %d, as sessions of greater ones look like TTL znodes", s.self(), maxExtendedSid)
	}
	if s.auth, err = s.newPolicy(); err != nil {
		return err
	}
	if err := s.loadKeys(); err != nil {
		return err
	}
	if err := s.loadQuorumSecurity(); err != nil {
		return err
	}
	if err := s.refuseApache(); err != nil {
		return err
	}
	store, err := storage.Open(s.storageOptions())
	if err != nil {
		return err
	}
	s.store = store
	end, err := s.openAudit()
	if err != nil {
		return errors.Join(err, store.Close())
	}
	defer func() { end(s.started) }()
	for {
		err := s.runStored(ctx)
		var differs *pipeline.DigestMismatchError
		switch {
		case errors.As(err, &differs):
			err = s.restartWithoutHistory(differs)
		case errors.Is(err, errFilesBack), errors.Is(err, errRevoked):
			err = s.restartFromFiles()
		default:
			return err
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return s.store.Close()
		}
	}
}

// runStored calls run, and closes the store afterwards.
func (s *Server) runStored(ctx context.Context) error {
	err := s.run(ctx)
	cerr := s.store.Close()
	if _, gone := s.FilesGone(); gone || err != nil && errors.Is(cerr, storage.ErrFailed) {
		cerr = nil // the condition or err already has the reason
	}
	return errors.Join(err, cerr)
}

func (s *Server) storageOptions() storage.Options {
	c := s.cfg
	return storage.Options{
		DataDir: c.DataDir, LogDir: c.DataLogDir,
		NoAutoCreate: !c.DBAutocreate, Member: c.Distributed(), NoMakeDirs: !c.DatadirAutocreate,
		PreAllocKB: c.PreAllocSize, ForceSync: c.ForceSync, FsyncWarn: c.FsyncWarningThreshold, CheckEvery: c.TickTime,
		TrustEmpty: c.SnapshotTrustEmpty, MaxRecord: maxTxn(c), WindowCount: c.CommitLogCount, WindowBytes: int64(s.memory.buffers.window),
		Compression: storage.Compression(c.SnapshotCompression),
		Tree:        tree.Options{ExtendedTypes: c.ExtendedTypesEnabled, Emulate353TTL: c.Emulate353TTLNodes},
		Logger:      s.log, Metrics: s.metrics,
		Reserve: func(size int64) (func(), error) { return s.keeper.Load().reserveSnapshot(size) },
	}
}

func (s *Server) run(ctx context.Context) error {
	recovered, err := s.store.Recover(ctx)
	if err != nil {
		return err
	}
	for _, w := range recovered.Warnings {
		s.log.Warn(w)
	}
	s.log.Info("data loaded", "zxid", fmt.Sprintf("0x%x", recovered.LastZxid), "znodes", recovered.Tree.NodeCount(), "transactions replayed", recovered.Replayed)
	if err := s.checkRecovered(recovered); err != nil {
		return err
	}
	c := s.pipelineConfig()
	c.CopiedFrom, c.OnWrongDigests, c.Began = s.copiedFrom(recovered), s.digestsAreWrong, s.termBegan
	if c.CopiedFrom == nil {
		if c.Fuzzy, err = s.checkTree(recovered); err != nil {
			return err
		}
	}
	s.pipeline = pipeline.New(c, s.store, recovered)
	s.recoveries = s.newRecoveries(recovered)
	if err := s.newConsensus(recovered); err != nil {
		return err
	}
	if s.cfg.Distributed() {
		s.pipeline.SetMembership(s.members().Text(), s.cfg.Version)
	}
	s.newReport()
	s.countRecovery(recovered)
	if err := s.listen(ctx); err != nil {
		return err
	}
	s.report.Fronts = s.fronts
	if s.httpPorts, err = s.openHTTP(ctx); err != nil {
		return errors.Join(err, s.closePorts())
	}
	defer s.removeToken()
	s.resume()
	return s.serve(ctx)
}

// checkRecovered returns an error if the server must not continue with the recovered state.
func (s *Server) checkRecovered(r *storage.Recovered) error {
	if r.LastZxid < 0 {
		return fmt.Errorf("%s has no data, and db.autocreate=false: mount its disk, or restore a backup; to begin without data, run zkctl install --start-empty, or create the file %s",
			s.cfg.DataDir, filepath.Join(s.cfg.DataDir, "initialize"))
	}
	switch {
	case s.cfg.Distributed() && r.EpochsErr == nil && r.Rejoin && r.Empty:
		s.log.Warn("this server has no data: it has no vote until it has copied the state from a leader", "may found an ensemble", s.cfg.DBAutocreate)
	case s.cfg.Distributed() && r.EpochsErr == nil && r.Rejoin:
		s.log.Warn("this server's history was set aside: it has no vote until it has copied the state from a leader that the others elected")
	case s.cfg.Distributed():
		return r.EpochsErr
	case r.Rejoin:
		return fmt.Errorf("the history in %s was set aside to be copied from a leader, but %s names no other server; move the files back from beside it, and remove %s",
			s.cfg.DataDir, s.cfg.File, storage.RejoinName)
	}
	return nil
}

// serve runs all parts until ctx ends or one of them fails.
func (s *Server) serve(outer context.Context) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(outer))
	defer cancel(nil)
	if !s.started {
		s.record.begin(s.opts.Version, s.members())
	}
	s.memory.check() // the limit applies from the first write
	s.pipeline.Start(s.consensus)
	var wg sync.WaitGroup
	run := func(name string, f func(context.Context) error) {
		wg.Go(func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				cancel(fmt.Errorf("%s: %w", name, err))
			}
		})
	}
	closePorts := s.servePorts(ctx, cancel)
	for _, h := range s.httpPorts {
		run("HTTP", h.Serve)
	}
	for _, k := range []*tlsconf.Keys{s.keys, s.adminKeys, s.metricsKeys, s.quorumKeys} {
		if k != nil {
			run("certificates", k.Watch)
		}
	}
	run("expiry of certificates", s.watchExpiry)
	s.parts.Store(&parts{s.cfg, s.consensus, s.pipeline, s.diskLog, s.peer})
	run("consensus", s.runWithFiles)
	if s.copying != nil {
		run("copy", s.copying.watch)
	}
	if s.peer != nil {
		run("outages", s.keepOutages)
	}
	if s.recoveries.sender != nil {
		run("notices", s.sendNotices)
	}
	run("pipeline", s.watchFailure)
	run("memory", s.memory.run)
	run("pauses", s.watchPauses)
	run("throttling", s.watchThrottling)
	run("events", s.watchEvents)
	run("subtrees", s.report.WatchTree)
	go s.watchBackups(ctx)
	for _, d := range s.space {
		go d.watch(ctx) // not waited for, because the disk may hang
	}
	if s.samples != nil {
		run("samples", s.report.WatchSamples)
	}
	if s.peer == nil { // a standalone server serves when its loops have answered; a failure ends ctx
		limited, stop := context.WithTimeout(ctx, 10*time.Second)
		_ = s.Alive(limited)
		stop()
	}
	s.reportReady()
	var paused *inplace.State
	select {
	case <-ctx.Done():
	case <-outer.Done():
		s.stepAside()
		cancel(context.Cause(outer))
	case <-s.suspend:
		paused = s.pause(ctx)
		cancel(inplace.ErrRestart)
	}
	if inplace.Asked(ctx) {
		wg.Wait()
		s.passOn(paused)
	}
	closePorts()
	wg.Wait()
	s.pipeline.Stop()
	if inplace.Asked(ctx) {
		return nil
	}
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	if d := s.pipeline.DigestMismatch(); d != nil { // detected while the pipeline stopped
		return d
	}
	return nil
}

// reportReady reports the start to the audit log and to Options.Ready, once.
func (s *Server) reportReady() {
	if s.started {
		return
	}
	s.started = true
	s.audit.Write(audit.Event{User: s.auditUser, Operation: audit.ServerStart, Result: audit.Success})
	if s.opts.Ready != nil {
		s.opts.Ready()
	}
}

// parts are the components that other goroutines than Run's use.
type parts struct {
	cfg       *config.Config
	consensus consensus
	pipeline  *pipeline.Pipeline
	log       *diskLog
	peer      *quorum.Peer // nil when standalone
}

// Alive checks the goroutine that applies transactions and the consensus loop. It returns
// nil after both have answered. If that does not happen before ctx ends, the error names
// the one that has not answered. It may be called after [Options.Ready].
func (s *Server) Alive(ctx context.Context) error {
	p := s.parts.Load()
	if p == nil {
		return nil // the server is restarting, or its files are gone
	}
	return errors.Join(p.consensus.Alive(ctx), p.pipeline.Alive(ctx))
}

// WaitServing returns nil when the server accepts reads and writes. A member of an ensemble needs a
// leader for that. It returns an error if ctx ends first, or if [Server.Run] has returned.
func (s *Server) WaitServing(ctx context.Context) error {
	return s.await(ctx, func(p *pipeline.Pipeline) bool { return p.Serving() && !p.ReadOnly() })
}

// CloseSession ends a session as if it had expired, and waits until this server has applied that. Only a
// leader or a standalone server can do so. Errors: [pipeline.ErrNotLeader], [pipeline.ErrNoSession].
func (s *Server) CloseSession(ctx context.Context, id int64) error {
	p := s.parts.Load()
	if p == nil {
		return pipeline.ErrNotLeader
	}
	if err := p.pipeline.CloseSession(id); err != nil {
		return err
	}
	if err := p.pipeline.Alive(ctx); err != nil { // a follower may be ahead, and our tree may not have the session yet
		return err
	}
	return s.await(ctx, func(p *pipeline.Pipeline) bool {
		var open bool
		p.View(func(t *tree.Tree) { _, open = t.SessionTimeout(id) })
		return !open
	})
}

// await waits until done returns true for the pipeline of the running server.
func (s *Server) await(ctx context.Context, done func(*pipeline.Pipeline) bool) error {
	for pause := time.Duration(0); ; pause = min(pause+time.Millisecond, 50*time.Millisecond) {
		select {
		case <-s.ended:
		case <-ctx.Done():
		case <-time.After(pause):
		}
		select {
		case <-s.ended:
			return cmp.Or(s.err, errors.New("the server has stopped"))
		default:
		}
		if p := s.parts.Load(); p != nil && done(p.pipeline) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// Addr returns the address of the client port, or that of the port for TLS if there is no other one. It
// is nil until the port is open, which is before [Options.Ready] is called and [Server.WaitServing] succeeds.
func (s *Server) Addr() net.Addr {
	if f := s.firstPort.Load(); f != nil {
		return f.Addr()
	}
	return nil
}

func (s *Server) watchFailure(ctx context.Context) error {
	select {
	case err := <-s.pipeline.Failed():
		return err
	case <-ctx.Done():
		return nil
	}
}

// maxTxn returns the length of the longest transaction that an Apache server with these settings
// reads (BinaryInputArchive.java, checkLength).
func maxTxn(c *config.Config) int {
	return min(c.JuteMaxBuffer+cmp.Or(c.JuteExtraSize, c.JuteMaxBuffer), math.MaxInt32)
}

func (s *Server) self() zab.Sid {
	if s.cfg.Distributed() {
		return zab.Sid(s.cfg.MyID)
	}
	return standaloneSid
}

func (s *Server) pipelineConfig() pipeline.Config {
	c := s.cfg
	out := pipeline.Config{
		Self: s.self(), TickTime: c.TickTime,
		MinSessionTimeout: c.MinSessionTimeout, MaxSessionTimeout: c.MaxSessionTimeout,
		SnapCount: c.SnapCount, SnapSize: max(c.SnapSizeLimitInKb, 0) << 10,
		ExtendedTypes: c.ExtendedTypesEnabled, Emulate353TTL: c.Emulate353TTLNodes, Digests: c.DigestEnabled,
		LocalSessions: c.LocalSessionsEnabled && c.Distributed(), LocalUpgrade: c.LocalSessionsUpgradingEnabled,
		Auth: s.auth, EagerACL: c.EagerACLCheck && c.Distributed(), // a standalone Apache server ignores it
		ContainerCheck: c.ContainerCheckInterval, ContainerMaxNeverUsed: c.ContainerMaxNeverUsed,
		ContainersPerMinute: c.ContainerMaxPerMinute, NoClosePaths: !c.CloseSessionTxnEnabled,
		Standalone: !c.Distributed(),
		LeaderIdle: !c.LeaderServes && c.Distributed(), EnforceQuota: c.EnforceQuota,
		ConnThrottle:    c.ConnThrottle,
		RequestThrottle: c.RequestThrottle,

		MultiReadMaxOps: c.MultiReadMaxOps, MultiReadMaxResponseBytes: c.MultiReadMaxResponseBytes,

		RequestMemory:  s.memory.buffers.requests,
		MaxTxn:         maxTxn(c),
		Tuning:         tuning.FromEnvironment(s.log),
		MaxBuffer:      c.JuteMaxBuffer,
		CompatibleWith: c.CompatibleWith,
		Logger:         s.log, Metrics: s.metrics,
		Audit: s.audit, AuditUser: s.auditUser, Released: s.record.released,
	}
	if c.Distributed() {
		out.HoldTime = c.ClientHoldTime
	}
	if c.ReconfigEnabled {
		out.Reconfigure = membership.Rules{MultiAddress: c.MultiAddressEnabled, Standalone: c.StandaloneEnabled}.Reconfigure
	}
	return out
}

// frontConfig returns the common configuration of both client ports.
func (s *Server) frontConfig() front.Config {
	c := s.cfg
	return s.report.WithWords(front.Config{
		MaxPerIP: c.MaxClientCnxns, MaxConns: c.MaxCnxns, MaxFrame: c.JuteMaxBuffer,
		SilentTimeout: c.SessionlessTimeout, OutstandingLimit: s.outstandingLimit(), Backlog: c.ClientPortListenBacklog,
		KeepAlive: c.ClientTCPKeepAlive, Tuning: tuning.FromEnvironment(s.log), Logger: s.log, Drops: &s.record.drops,
	})
}

// outstandingLimit returns this server's share of globalOutstandingLimit
// (ZooKeeperServer.getInProcess and its overrides: with more than two voters, a voter has
// limit/(voters-1)).
func (s *Server) outstandingLimit() int {
	limit, voters := s.cfg.GlobalOutstandingLimit, len(s.cfg.Voters())
	if !s.cfg.Distributed() || voters <= 2 || s.cfg.PeerType == config.Observer {
		return limit
	}
	return max(limit/(voters-1), 1)
}
