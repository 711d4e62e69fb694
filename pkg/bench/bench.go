package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/client"
)

// Sizes are the smallest and the largest number of bytes in a value.
type Sizes struct{ Min, Max int }

// Config describes the ensemble, and how it is used. The default of Path is /, of Timeout 10 s, and of the counts 1.
type Config struct {
	// Client has the servers, the chroot and the credentials. Its Dial must be set, and adds TLS.
	Client client.Config
	// Path is the znode below which the run creates its own. It is created if it does not exist.
	Path        string
	Connections int
	Window      int // how many requests a connection has under way
	Size        Sizes
	Keys        int           // how many znodes are read and written
	Timeout     time.Duration // how long a connection waits for an answer before it is replaced
	Processes   []Process     // the servers, if they run here
	// Keep leaves the znodes of the run when the Bench is closed.
	Keep bool
}

// sessionTimeout is the timeout that the sessions ask for.
const sessionTimeout = 30 * time.Second

// needs are the permissions that a run needs for its znodes.
const needs = client.PermRead | client.PermWrite | client.PermDelete

// maxDials is how many connections are opened at the same time.
const maxDials = 100

// A Bench is a set of connections to an ensemble, with the znodes for its loads.
type Bench struct {
	cfg     Config
	acl     []client.ACL // of the znodes that the loads create
	epoch   time.Time
	control *client.Client
	// previous has the servers that have refused the password, and get the previous one.
	previous sync.Map
	created  []string // the path of the run, and parents that did not exist, the first created first
	root     string   // the path of the run as the servers know it
	noise    []byte   // values are parts of it
	dials    chan struct{}

	conns     []*conn
	connected atomic.Int64
	connErr   atomic.Pointer[error] // why a server was not reached, the last time
	cancel    context.CancelFunc
	running   sync.WaitGroup
	leaving   atomic.Bool // the sessions are being closed
	prepared  bool        // the znodes for reads and writes exist

	seenLock sync.Mutex
	seen     []usage // of cfg.Processes
}

// Open connects to an ensemble and creates the znode of the run. Close the Bench in any case to delete it.
func Open(ctx context.Context, cfg Config) (*Bench, error) {
	if cfg.Client.Dial == nil || cfg.Client.TLS != nil {
		return nil, errors.New("bench: Config.Client needs Dial, and cannot have TLS")
	}
	cfg.Path, cfg.Timeout = cmp.Or(cfg.Path, "/"), cmp.Or(cfg.Timeout, 10*time.Second)
	cfg.Connections, cfg.Window, cfg.Keys = max(cfg.Connections, 1), max(cfg.Window, 1), max(cfg.Keys, 1)
	for _, p := range cfg.Processes {
		if _, err := p.CPU(); err != nil {
			return nil, err
		}
	}
	limited, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	control, err := client.Open(limited, cfg.Client)
	if err != nil {
		return nil, err
	}
	b := &Bench{cfg: cfg, epoch: time.Now(), control: control, dials: make(chan struct{}, maxDials), seen: make([]usage, len(cfg.Processes))}
	b.noise = make([]byte, cfg.Size.Max+4096)
	for i := range b.noise {
		b.noise[i] = byte(rand.Uint32())
	}
	if err := b.createRoot(limited); err != nil {
		return nil, errors.Join(err, b.Close(ctx))
	}
	// The connections of the loads do not use the client, so its policy is asked once for all their znodes.
	first := []client.NewZnode{{Path: b.Root() + "/k", ACL: client.WorldACL(), Needs: needs}}
	if err := control.ChooseACLs(limited, first); err != nil {
		return nil, errors.Join(err, b.Close(ctx))
	}
	b.acl = first[0].ACL
	b.root = strings.TrimRight(cfg.Client.Chroot, "/") + b.Root()
	return b, nil
}

// now returns the time since the Bench was opened, in ns.
func (b *Bench) now() int64 { return int64(time.Since(b.epoch)) }

// Root returns the znode of the run. Everything that the Bench creates is below it.
func (b *Bench) Root() string { return b.created[len(b.created)-1] }

// createRoot creates the znode of the run, and its parents.
func (b *Bench) createRoot(ctx context.Context) error {
	for try := 1; ; try++ {
		var parents []string
		for p := b.cfg.Path; p != "/"; p = path.Dir(p) {
			parents = append(parents, p)
		}
		slices.Reverse(parents)
		for _, p := range parents {
			if _, err := b.control.Stat(ctx, p); err == nil {
				continue
			} else if !errors.Is(err, client.ErrNoNode) {
				return err
			}
			switch _, err := b.control.Create(ctx, p, nil, client.Inherit(needs)); {
			case err == nil:
				b.created = append(b.created, p)
			case !errors.Is(err, client.ErrNodeExists):
				return err
			}
		}
		p := path.Join(b.cfg.Path, fmt.Sprintf("run-%08x", rand.Uint32()))
		_, err := b.control.Create(ctx, p, nil, client.Inherit(needs))
		if err == nil {
			b.created = append(b.created, p)
			return nil
		}
		// Another run may have deleted the parent at its end.
		if !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNodeExists) || try == 5 {
			return err
		}
	}
}

// connect opens the connections for the loads.
func (b *Bench) connect(ctx context.Context) error {
	if b.conns == nil {
		running, cancel := context.WithCancel(context.WithoutCancel(ctx))
		b.cancel = cancel
		for i := range b.cfg.Connections {
			b.conns = append(b.conns, newConn(b, i))
		}
		for _, c := range b.conns {
			b.running.Go(func() { c.run(running) })
		}
		b.running.Go(func() { b.supervise(running) })
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	most, since := int64(0), time.Now()
	for {
		n := b.connected.Load()
		if n == int64(len(b.conns)) {
			return nil
		}
		if n > most {
			most, since = n, time.Now()
		}
		if time.Since(since) > b.cfg.Timeout {
			why := errors.New("no answer")
			if err := b.connErr.Load(); err != nil {
				why = *err
			}
			return fmt.Errorf("%d of %d connections are open after %v: %w", n, len(b.conns), b.cfg.Timeout, why)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// supervise sends pings on idle connections, replaces those without answers, and looks at the processes.
func (b *Bench) supervise(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := b.now()
		for _, c := range b.conns {
			c.watch(now)
		}
		b.measure()
	}
}

// leavePatience is how long the servers may take to end the sessions.
const leavePatience = 5 * time.Second

// disconnect ends the sessions of the loads.
func (b *Bench) disconnect() {
	if b.conns == nil {
		return
	}
	b.cancel()
	b.leaving.Store(true)
	for _, c := range b.conns {
		c.leave()
	}
	force := time.AfterFunc(leavePatience, func() {
		for _, c := range b.conns {
			c.drop()
		}
	})
	b.running.Wait()
	force.Stop()
}

// Close ends the sessions and deletes the znodes of the run. If ctx ends before, the error names the znode that is left.
func (b *Bench) Close(ctx context.Context) error {
	b.disconnect()
	defer func() { _ = b.control.Close() }() // the session has nothing that must be deleted
	if b.cfg.Keep || len(b.created) == 0 {
		return nil
	}
	for try := 1; ; try++ {
		err := b.deleteTree(ctx, b.Root())
		if err == nil {
			break
		}
		lost := errors.Is(err, client.ErrConnectionLost) || errors.Is(err, client.ErrNoNode) // some of it may have been deleted
		if errors.Is(err, client.ErrSessionExpired) {                                        // during an outage
			var control *client.Client
			if control, err = client.Open(ctx, b.cfg.Client); err == nil {
				b.control, lost = control, true
			}
		}
		if !lost || try == maxDeletes {
			return &LeftoverError{Path: b.Root(), Err: err}
		}
	}
	for _, p := range slices.Backward(b.created[:len(b.created)-1]) {
		if b.control.Delete(ctx, p, -1) != nil {
			break // another run uses it
		}
	}
	return nil
}

// LeftoverError says that znodes of a run could not be deleted.
type LeftoverError struct {
	Path string
	Err  error
}

func (e *LeftoverError) Error() string {
	return fmt.Sprintf("the znodes below %s were not deleted: %v", e.Path, e.Err)
}

// Unwrap returns why.
func (e *LeftoverError) Unwrap() error { return e.Err }

// maxDeletes is how often the znodes of a run are deleted, if connections are lost meanwhile.
const maxDeletes = 20

// Znodes are deleted in transactions of deleteBatch, and deleteWorkers directories at the same time.
const deleteBatch, deleteWorkers = 1000, 16

// deleteTree deletes a znode of the run, its directories and the znodes in them.
func (b *Bench) deleteTree(ctx context.Context, root string) error {
	for {
		dirs, _, err := b.control.Children(ctx, root)
		if errors.Is(err, client.ErrNoNode) {
			return nil
		} else if err != nil {
			return err
		}
		errs := make([]error, len(dirs))
		parallel.Do(dirs, deleteWorkers, func(i int, dir string) { errs[i] = b.deleteDir(ctx, path.Join(root, dir)) })
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		// A server may have carried out a late request of a connection that was lost.
		if err := b.control.Delete(ctx, root, -1); !errors.Is(err, client.ErrNotEmpty) {
			return err
		}
	}
}

// deleteDir deletes a znode and its children, which have none.
func (b *Bench) deleteDir(ctx context.Context, dir string) error {
	names, _, err := b.control.Children(ctx, dir)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(names, deleteBatch) {
		ops := make([]client.Op, len(batch))
		for i, name := range batch {
			ops[i] = client.DeleteOp(path.Join(dir, name), -1)
		}
		if _, err := b.control.Multi(ctx, ops...); err != nil {
			return err
		}
	}
	if err := b.control.Delete(ctx, dir, -1); !errors.Is(err, client.ErrNotEmpty) {
		return err
	}
	return b.deleteDir(ctx, dir)
}

// shardCount returns how many histograms a load has.
func (b *Bench) shardCount() int { return min(b.cfg.Connections, 4*runtime.GOMAXPROCS(0)) }
