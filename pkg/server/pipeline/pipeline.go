// Package pipeline processes the requests of clients. A write goes
//
//	Conn -> prepare (on the leader) -> Consensus (propose, log, commit) -> apply -> Conn
//
// A read is answered from the tree of the server to which the client is connected. Three
// rules keep ZooKeeper's consistency guarantees:
//
//   - One goroutine applies all transactions, in zxid order, with Pipeline.mu locked for writing.
//     It queues the watch events of a transaction, and the reply to its client, before it unlocks
//     Pipeline.mu. A read queues its reply before it releases the read lock. A client therefore
//     never sees a reply that reflects a change before the watch event for that change.
//   - A connection's requests are answered in the order in which they were received. A request
//     that waits for its transaction delays all later requests of that connection, and a write
//     never overtakes a read: see order.go.
//   - No lock is held while waiting for the disk or the network.
//
// Goroutines: one for each connection (executes reads, and submits writes), one that
// prepares writes while this server leads, one that applies transactions, one that expires
// sessions while this server leads, and one for each snapshot that is being written. The
// goroutine of a client that brings a write also prepares and applies, if no other one
// does so at that time: see package workqueue.
//
// Lock order: Pipeline.mu, Pipeline.conns.mu, Conn.mu, term.mu, then the locks inside the
// watch tables, the session table, the inboxes, the consensus and a connection's output.
//
// Work for the consensus and for the prepare goroutine is submitted with term.do, which
// holds term.mu. After a term has ended, nothing more is submitted for it. Its connections may
// continue in the next term: see hold.go.
//
// Source: the chain of RequestProcessors in Apache ZooKeeper (PrepRequestProcessor.java,
// ProposalRequestProcessor.java, CommitProcessor.java, FinalRequestProcessor.java),
// arranged differently.
package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/internal/account"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/session"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/watch"
	"github.com/zkctl/zkctl/pkg/server/workqueue"
	"github.com/zkctl/zkctl/pkg/server/writers"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A Pipeline serves clients from a replicated tree. It implements
// [quorum.Machine]; its other methods are safe for concurrent use.
type Pipeline struct {
	accounted
	cfg       Config
	store     *storage.Store
	log       *slog.Logger
	consensus quorum.Consensus

	compatibleWith apache.Version
	ids            *session.IDs
	start          atomic.Pointer[time.Time] // tests move it to imitate a pause

	mu         sync.RWMutex // the tree, and the order of replies and events
	reading    atomic.Int64 // clients' reads that hold mu
	tree       *tree.Tree
	applied    atomic.Int64 // see Applied
	replaced   atomic.Int64 // likewise
	treeLimit  atomic.Int64 // see LimitTree
	diskLimits atomic.Pointer[DiskLimits]
	fuzzy      bool // the tree may be newer than its zxid; see checkDigest
	membership atomic.Pointer[membership]
	writers    writers.Writers // counted with mu locked
	// preparerWaits says that the preparer waits for mu; see preparerLock.
	preparerWaits atomic.Bool

	watches    *watch.Manager[*Conn] // read them through watchesAt or allWatches
	restoring  restoration
	memory     memory
	frames     sync.Pool     // of *reusedFrame
	encoders   sync.Pool     // of *replyEncoder
	paths      sync.Pool     // of *[][]byte, for Expect
	multiReads chan struct{} // a semaphore: limits the multiReads that run at the same time
	bucket     *bucket       // nil without a ConnThrottle
	throttle   *throttle     // nil without a RequestThrottle
	conns      connTable
	pinned     atomic.Int64  // reads; see order.go
	claims     atomic.Uint32 // see resume.go
	stats      Stats
	m          *metrics.Metrics

	helpers    *workqueue.Helpers
	applying   *workqueue.Queue[applyItem]
	batchStats batchStats
	batch      txn.Batch  // empty; memory for applyItems
	result     treeResult // of the transaction that is being applied
	broken     bool       // applying has failed, and nothing more is applied; only for its handler
	writes     *workqueue.Queue[prepItem]
	preparing  *leaderTerm // nil unless this server leads; only for the handler of writes
	delayed    []prepItem  // they wait for room in the window; likewise
	windowFull atomic.Bool // see room
	answers    answers
	shared     sharedTable

	differs atomic.Pointer[DigestMismatchError] // why clients are not served any more; nil while the tree is right
	leader  atomic.Int64                        // sid of the current leader, or of the last one
	source  source

	term         atomic.Pointer[term]        // nil while clients are not served
	expected     atomic.Pointer[expectation] // what a client can expect while there is no term
	epochStart   atomic.Int64                // the zxid at which the current epoch begins
	hold         atomic.Pointer[hold]        // nil unless connections wait for the next term
	heldBytes    atomic.Int64                // of all heldOutputs
	leaving      atomic.Bool                 // see Leave
	patientUntil time.Time                   // handshakes wait for a term until then; see Resume
	contact      contact
	touched      session.Touches
	snapshot     snapshotState
	wg           sync.WaitGroup
	failed       chan error // the first error after which the server must stop
}

// New returns a Pipeline for the state that was recovered from the store. Call Start before
// using it.
func New(cfg Config, store *storage.Store, recovered *storage.Recovered) *Pipeline {
	cfg.applyDeprecated()
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.TickTime = cmp.Or(cfg.TickTime, 3*time.Second)
	cfg.MaxSessionTimeout = cmp.Or(cfg.MaxSessionTimeout, 20*cfg.TickTime)
	if cfg.Auth == nil {
		cfg.Auth = auth.Default()
	}
	p := &Pipeline{
		cfg: cfg, store: store, log: cfg.Logger, m: metrics.OrNew(cfg.Metrics),
		ids:     session.NewIDs(int64(cfg.Self), time.Now().UnixMilli()),
		tree:    recovered.Tree,
		watches: watch.New[*Conn](),
		helpers: new(workqueue.Helpers),
		failed:  make(chan error, 1),
		fuzzy:   cfg.Fuzzy,
		source:  source{installed: zab.None, matched: zab.None},

		multiReads: make(chan struct{}, max(4, runtime.GOMAXPROCS(0))),
	}
	p.accounted = account.HandleOf(account.New(p.ownerOf))
	p.start.Store(new(time.Now()))
	p.applying = workqueue.New(p.helpers, p.applyItems, p.answers.write)
	p.writes = workqueue.New(p.helpers, p.prepareItems, nil)
	p.helpers.Add(p.writes) // the consensus adds its own ones, and Start the last one
	if cfg.CopiedFrom != nil {
		p.source.installed = *cfg.CopiedFrom
	}
	p.memory.limit, p.memory.evict = cfg.RequestMemory, p.evictArrivals
	p.memory.largeThreshold, p.memory.maxLarge = cfg.RequestThrottle.LargeThreshold, int64(cfg.RequestThrottle.LargeMaxBytes)
	if p.memory.limit <= 0 {
		p.memory.limit = defaultRequestMemory
	}
	p.memory.limit, p.memory.tuning = int64(cfg.Tuning.Value(tuning.RequestMemory, int(p.memory.limit))), cfg.Tuning
	cfg.RequestThrottle.MaxRequests = cfg.Tuning.Value(tuning.Throttle, cfg.RequestThrottle.MaxRequests)
	p.bucket = newBucket(cfg.ConnThrottle, p.monotonic)
	p.throttle = newThrottle(cfg.RequestThrottle, p)
	p.treeLimit.Store(math.MaxInt64)
	p.conns.init()
	p.stats.Guards = &p.m.Guards
	p.stats.Responses.reset()
	p.snapshot.schedule(cfg)
	p.snapshot.replay.Store(recovered.Replayed)
	return p
}

// Start starts the goroutines that prepare and apply. Writes are submitted to c, which can
// be any [quorum.Consensus].
//
//lint:ignore SA1019 its type must not change for programs that use an earlier release
func (p *Pipeline) Start(c quorum.Order) {
	p.consensus = c
	p.resumeWatches()
	p.compatibleWith, _ = apache.ParseVersion(p.cfg.CompatibleWith)
	p.helpers.Add(p.applying)
	p.wg.Go(p.applying.Run)
	p.wg.Go(p.writes.Run)
	if p.throttle != nil {
		p.wg.Go(p.throttle.queue.Run)
	}
}

// Stop closes all connections and ends all goroutines. It first applies everything that has
// been committed.
func (p *Pipeline) Stop() {
	p.endTerm()
	p.closeHeld("the server stops")
	if p.throttle != nil {
		p.throttle.close()
	}
	p.writes.Close()
	p.applying.Close()
	p.store.StopSnapshots()
	p.wg.Wait()
}

// Failed returns a channel that receives an error when the server must stop.
func (p *Pipeline) Failed() <-chan error { return p.failed }

func (p *Pipeline) fail(err error) {
	p.m.Unrecoverable.Inc()
	p.log.Error("unrecoverable error: the server stops", "err", err)
	select {
	case p.failed <- err:
	default:
	}
}

// Stats returns the counters.
func (p *Pipeline) Stats() *Stats { return &p.stats }

// Serving reports whether clients are served. It is also true for a read-only server, and false for one
// that has not heard from a quorum for so long that its consensus may be blocked.
func (p *Pipeline) Serving() bool {
	cur := p.term.Load()
	return cur != nil && p.outOfContact(cur, p.clock()) <= 25*cur.Heartbeat
}

// ReadOnly reports whether only read-only clients are served.
func (p *Pipeline) ReadOnly() bool {
	cur := p.term.Load()
	return cur != nil && cur.ReadOnly
}

// clock returns the time since the pipeline was made. It is monotonic.
func (p *Pipeline) clock() time.Duration { return time.Since(*p.start.Load()) }

// monotonic returns clock in ms.
func (p *Pipeline) monotonic() int64 { return p.clock().Milliseconds() }

// LastZxid returns the zxid of the last applied transaction, or the start of the epoch if
// that is greater. A client that was connected to an Apache leader has seen the latter
// (Leader.java, startZkServer), and must not be refused as ahead of this server. Our own
// replies contain zxids of transactions only, so that no Apache follower refuses our
// clients.
func (p *Pipeline) LastZxid() int64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return max(p.tree.LastZxid(), p.epochStart.Load())
}

// Alive returns nil after the apply goroutine has answered. It returns an error if that
// does not happen before ctx ends.
func (p *Pipeline) Alive(ctx context.Context) error {
	done := make(chan struct{})
	if !p.applying.Put(applyItem{run: func() {
		p.mu.Lock() // so that a lock that is never released is detected, too
		defer p.mu.Unlock()
		close(done)
	}}) {
		return errStopped
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the apply goroutine does not answer: %w", ctx.Err())
	}
}

// View calls f with the tree. f must be quick, as nothing is applied while it runs, and
// must not keep the tree.
func (p *Pipeline) View(f func(*tree.Tree)) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	f(p.tree)
}

// errStopped ends a connection whose server stops serving.
var errStopped = errors.New("the server stopped serving")

// kinds returns the options that determine which owners mark containers and TTL znodes.
func (p *Pipeline) kinds() tree.Options {
	return tree.Options{ExtendedTypes: p.cfg.ExtendedTypes, Emulate353TTL: p.cfg.Emulate353TTL}
}
