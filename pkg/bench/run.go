package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Kind is what the requests of a load do.
type Kind string

// The loads.
const (
	Create Kind = "create" // create znodes
	Set    Kind = "set"    // write znodes
	Get    Kind = "get"    // read znodes
	Mix    Kind = "mix"    // read and write znodes
	Multi  Kind = "multi"  // write or create several znodes in a transaction
	// Watch writes to znodes that all other clients watch. Its latencies are those of the events, from the write on.
	Watch   Kind = "watch"
	Session Kind = "session" // connect, open a session and close it
)

// Load describes requests, and how long they are sent.
type Load struct {
	Kind    Kind
	Reads   int     // the share of reads of Mix, in percent
	Ops     int     // how many znodes a transaction of Multi writes
	Creates bool    // the transactions of Multi create znodes
	Watched int     // how many znodes each client of Watch watches
	Keys    int     // how many of the znodes (Config.Keys) are read and written; 0 for all
	Rate    float64 // requests per second of all connections; 0 sends the next request after an answer
	Warmup  time.Duration
	// Duration is how long requests are counted, after the warm-up.
	Duration time.Duration
}

// ErrorCount tells how many requests failed for one reason.
type ErrorCount struct {
	Kind  string
	Count uint64
	First string // the first error, with the server
	order int
}

// Result is what a load has measured.
type Result struct {
	Load        Load
	Connections int
	Window      int
	Elapsed     time.Duration
	// Answers is how many answers arrived within Elapsed.
	Answers uint64
	// Latency has the answered requests that were sent within Elapsed, from the sending to the answer. With Load.Rate, it begins at the time at which the
	// request was to be sent.
	Latency Histogram
	// Reads and Writes are the two parts of Latency.
	Reads, Writes Histogram
	Errors        []ErrorCount // the most frequent first
	// Reconnects is how many connections were lost.
	Reconnects int
	// Pause is the longest time in which no connection got an answer.
	Pause time.Duration
	// Processes is the number of Config.Processes, and CPU and Memory are theirs: the processor time within Elapsed, and the resident memory at its end.
	Processes int
	CPU       time.Duration
	Memory    int64
	// Ended is how many of the processes have ended.
	Ended int
	// OwnCPU is the processor time of this process within Elapsed.
	OwnCPU time.Duration
}

// PerSecond returns how many requests were answered per second.
func (r *Result) PerSecond() float64 {
	if r.Elapsed <= 0 {
		return 0
	}
	return float64(r.Answers) / r.Elapsed.Seconds()
}

// Failed returns how many requests got an error or no answer.
func (r *Result) Failed() (n uint64) {
	for _, e := range r.Errors {
		n += e.Count
	}
	return n
}

// CPUPerRequest returns the processor time of the servers for a request, or 0 if none was answered.
func (r *Result) CPUPerRequest() time.Duration { return perRequest(r.CPU, r) }

// OwnCPUPerRequest returns the processor time of the load generator for a request, or 0 if none was answered.
func (r *Result) OwnCPUPerRequest() time.Duration { return perRequest(r.OwnCPU, r) }

func perRequest(cpu time.Duration, r *Result) time.Duration {
	return cpu / time.Duration(max(r.Answers, 1))
}

// Add adds the result of another round of the same load.
func (r *Result) Add(next *Result) {
	r.Elapsed, r.Answers = r.Elapsed+next.Elapsed, r.Answers+next.Answers
	r.Latency.Merge(&next.Latency)
	r.Reads.Merge(&next.Reads)
	r.Writes.Merge(&next.Writes)
	for _, e := range next.Errors {
		if at := slices.IndexFunc(r.Errors, func(o ErrorCount) bool { return o.Kind == e.Kind }); at >= 0 {
			r.Errors[at].Count += e.Count
			continue
		}
		e.order = len(r.Errors)
		r.Errors = append(r.Errors, e)
	}
	sortErrors(r.Errors)
	r.Reconnects += next.Reconnects
	r.Pause = max(r.Pause, next.Pause)
	r.CPU, r.OwnCPU = r.CPU+next.CPU, r.OwnCPU+next.OwnCPU
	r.Memory, r.Ended = next.Memory, next.Ended
}

// Run runs a load. If ctx ends meanwhile, it returns what was measured until then, or nil, and the cause.
func (b *Bench) Run(ctx context.Context, spec Load) (*Result, error) {
	if spec.Kind == Session {
		return b.sessions(ctx, spec)
	}
	if err := b.connect(ctx); err != nil {
		return nil, err
	}
	if spec.Kind != Create && !(spec.Kind == Multi && spec.Creates) {
		if err := b.prepare(ctx); err != nil {
			return nil, fmt.Errorf("create the znodes for the load: %w", err)
		}
	}
	l := &load{}
	switch spec.Kind {
	case Watch:
		return b.watch(ctx, spec)
	case Create:
		l.send = sendCreate
	case Set:
		l.send = sendSet
	case Get:
		l.send = sendGet
	case Mix:
		l.send = sendMix(spec.Reads)
	case Multi:
		l.send = sendMulti(spec.Ops, spec.Creates)
	default:
		return nil, fmt.Errorf("no load %q", spec.Kind)
	}
	return b.carry(ctx, l, spec, b.cfg.Window)
}

// schedule begins a load. observe decides later when the measurement begins and when the load ends.
func (b *Bench) schedule(l *load, spec Load) {
	l.began = b.now()
	l.from.Store(math.MaxInt64)
	l.to.Store(math.MaxInt64)
	l.among, l.keys = b.cfg.Connections, spec.Keys
	if spec.Rate > 0 {
		l.interval = float64(time.Second) / spec.Rate
	}
	l.shards, l.pauses, l.errors = make([]shard, b.shardCount()), newTimeline(spec.Duration), make(map[string]*ErrorCount)
}

// carry sends the requests of a load, and measures.
func (b *Bench) carry(ctx context.Context, l *load, spec Load, window int) (*Result, error) {
	b.schedule(l, spec)
	for _, c := range b.conns {
		c.start(l, window)
	}
	var pacer sync.WaitGroup
	if l.interval > 0 {
		pacer.Go(func() { b.pace(l) })
	}
	return b.observe(ctx, l, spec, window, &pacer) // the pacer may have to catch up
}

// observe waits for the end of a load, and measures the processes meanwhile. The warm-up begins when it is called, because
// thousands of connections need a moment to send their first requests. The result has the requests that senders and the
// connections complete after the end.
func (b *Bench) observe(ctx context.Context, l *load, spec Load, window int, senders *sync.WaitGroup) (*Result, error) {
	own := Process(syscall.Getpid())
	b.sleepUntil(ctx, b.now()+int64(spec.Warmup))
	before := b.measure()
	ownBefore, _ := own.CPU() // the own process is there
	from := b.now()
	l.to.Store(from + int64(spec.Duration))
	l.from.Store(from)
	b.sleepUntil(ctx, l.to.Load())
	if ctx.Err() != nil {
		l.to.Store(min(b.now(), l.to.Load()))
	}
	after := b.measure()
	ownAfter, _ := own.CPU()
	senders.Wait()
	b.drain()
	r := &Result{
		Load: spec, Connections: b.cfg.Connections, Window: window, Elapsed: time.Duration(l.to.Load() - l.from.Load()),
		Processes: len(b.cfg.Processes), CPU: after.cpu - before.cpu, Memory: after.memory, Ended: after.gone, OwnCPU: ownAfter - ownBefore,
	}
	r.collect(l)
	return r, context.Cause(ctx)
}

// collect takes over what the connections have recorded.
func (r *Result) collect(l *load) {
	for i := range l.shards {
		l.shards[i].kinds[read].histogram(&r.Reads)
		l.shards[i].kinds[write].histogram(&r.Writes)
		r.Answers += l.shards[i].answers.Load()
	}
	r.Latency.Merge(&r.Reads)
	r.Latency.Merge(&r.Writes)
	r.Errors, r.Reconnects, r.Pause = l.failures(), l.reconnects, l.pauses.longest(r.Elapsed)
}

func (b *Bench) sleepUntil(ctx context.Context, at int64) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Duration(at - b.now())):
	}
}

// pace wakes each connection when its next request is due.
func (b *Bench) pace(l *load) {
	for n := 0; ; n++ {
		at := l.began + int64(float64(n)*l.interval)
		if at >= l.to.Load() {
			return
		}
		for wait := at - b.now(); wait > 0 && b.now() < l.to.Load(); wait = at - b.now() {
			sleepExactly(min(time.Duration(wait), 100*time.Millisecond))
		}
		b.conns[n%len(b.conns)].kick()
	}
}

// drain waits until all requests have an answer or have failed.
func (b *Bench) drain() {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for _, c := range b.conns {
		for !c.idle() {
			<-tick.C
		}
	}
}

// prepare creates the znodes that are read and written.
func (b *Bench) prepare(ctx context.Context) error {
	if b.prepared {
		return nil
	}
	for dir := 0; dir*dirSize < b.cfg.Keys; dir++ {
		if _, err := b.control.Create(ctx, path.Join(b.Root(), fmt.Sprintf("k%04d", dir)), nil, client.Inherit(needs)); err != nil && !errors.Is(err, client.ErrNodeExists) {
			return err
		}
	}
	batch := min(max(prepareBytes/(b.cfg.Size.Max+len(b.root)+100), 1), 1000)
	var next atomic.Int64
	var failed atomic.Pointer[error]
	l := &load{
		send: func(c *conn, at int64) bool {
			from := int(next.Add(int64(batch))) - batch
			to := min(from+batch, b.cfg.Keys)
			if from >= to || failed.Load() != nil {
				return false
			}
			start := c.begin(proto.OpMulti)
			for key := from; key < to; key++ {
				c.out = proto.AppendMultiHeader(c.out, proto.OpCreate, false, -1)
				c.out = b.keyPath(c.out, key)
				c.endCreate()
			}
			c.out = proto.AppendMultiHeader(c.out, -1, true, -1)
			c.end(start, request{at: at, kind: service, multi: true})
			return true
		},
		done: func(c *conn, _ request, code proto.Code) {
			if code != proto.OK {
				err := fmt.Errorf("%s: %w", c.server, code)
				failed.CompareAndSwap(nil, &err)
			}
		},
	}
	b.schedule(l, Load{})
	stop := context.AfterFunc(ctx, func() { l.to.Store(0) })
	defer stop()
	for _, c := range b.conns {
		c.start(l, prepareWindow)
	}
	b.drain()
	if err := failed.Load(); err != nil {
		return *err
	}
	if err := b.catchUp(ctx); err != nil {
		return err
	}
	b.prepared = true
	return nil
}

// catchUp waits until the server of each connection has all earlier writes. A follower that lags would otherwise not find
// the znodes that another connection has created.
func (b *Bench) catchUp(ctx context.Context) error {
	synced := make([]bool, len(b.conns)) // the mutex of a connection guards its element
	all := make(chan struct{})
	var answers atomic.Int64
	l := &load{
		send: func(c *conn, at int64) bool {
			if synced[c.id] {
				return false
			}
			start := c.begin(proto.OpSync)
			c.out = jute.AppendString(c.out, b.root)
			c.end(start, request{at: at, kind: service})
			return true
		},
		done: func(c *conn, _ request, code proto.Code) {
			if synced[c.id] = code != proto.ErrConnectionLoss; synced[c.id] && answers.Add(1) == int64(len(synced)) {
				close(all)
			}
		},
	}
	b.schedule(l, Load{})
	for _, c := range b.conns {
		c.start(l, 1)
	}
	select {
	case <-all:
	case <-ctx.Done():
	case <-time.After(b.cfg.Timeout): // the load reports the connections that are missing
	}
	l.to.Store(0)
	b.drain()
	return context.Cause(ctx)
}

// The znodes are created in transactions of about prepareBytes, and each connection sends prepareWindow at a time.
const prepareBytes, prepareWindow = 64 << 10, 2

// Alternate runs a load on several ensembles in turn, in rounds, so that whatever else the machine does meets all of them.
// It returns the results of all rounds for each Bench.
func Alternate(ctx context.Context, benches []*Bench, spec Load, rounds int) ([][]*Result, error) {
	results := make([][]*Result, len(benches))
	part := spec
	part.Duration = max(spec.Duration/time.Duration(rounds), time.Millisecond)
	for round := range rounds {
		for i := range benches {
			if round%2 == 1 { // none is always the first
				i = len(benches) - 1 - i
			}
			r, err := benches[i].Run(ctx, part)
			if r != nil {
				results[i] = append(results[i], r)
			}
			if err != nil {
				return results, err
			}
		}
		part.Warmup = min(spec.Warmup, part.Duration/10) // the servers have seen this load
	}
	return results, nil
}

// Sum returns the result of all rounds.
func Sum(rounds []*Result) *Result {
	sum := *cmp.Or(rounds[0], new(Result))
	sum.Errors = append([]ErrorCount(nil), sum.Errors...)
	for _, r := range rounds[1:] {
		sum.Add(r)
	}
	return &sum
}
