package client

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

var cacheSeeds = flag.Uint64("client.seeds", 12, "seeds of TestCacheFromWatches for each server")

// A relay passes frames between a client and a server, and cuts the connection before a chosen one.
type relay struct {
	left   atomic.Int64 // frames until the cut; it cuts when that becomes 0
	events atomic.Bool  // count only events
	cuts   atomic.Int64
}

func (r *relay) dial(ctx context.Context, network, address string) (net.Conn, error) {
	server, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	own, other := net.Pipe()
	go r.pass(server, other)
	go r.pass(other, server)
	return own, nil
}

func (r *relay) pass(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	for {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(from, frame); err != nil {
			return
		}
		frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
		if _, err := io.ReadFull(from, frame[4:]); err != nil {
			return
		}
		event := int32(binary.BigEndian.Uint32(frame[4:])) == -1
		if (event || !r.events.Load()) && r.left.Add(-1) == 0 {
			r.cuts.Add(1)
			return
		}
		if _, err := to.Write(frame); err != nil {
			return
		}
	}
}

// A cache has the children of the root with their data. It reads a znode again only after the event of a watch.
type cache struct {
	c       *client.Client
	data    map[string]string
	watches map[string]*client.Watch // by path
}

// refresh handles the events that have arrived, and reports whether there were any.
func (k *cache) refresh(ctx context.Context) (bool, error) {
	for _, path := range slices.Sorted(maps.Keys(k.watches)) {
		if w := k.watches[path]; w != nil && !w.Ended() {
			continue
		}
		var err error
		if path == "/" {
			var names []string
			names, _, k.watches[path], err = k.c.ChildrenW(ctx, path)
			for _, name := range names {
				if _, known := k.watches["/"+name]; !known {
					k.watches["/"+name] = nil
				}
			}
			return true, err
		}
		var data []byte
		if data, _, k.watches[path], err = k.c.GetW(ctx, path); err == nil {
			k.data[path] = string(data)
		} else if errors.Is(err, client.ErrNoNode) {
			delete(k.data, path)
			delete(k.watches, path)
			err = nil
		}
		return true, err
	}
	return false, nil
}

// settle refreshes the cache until it has handled the events of all changes so far.
func (k *cache) settle(t *testing.T) {
	t.Helper()
	ctx := patient(t)
	for again := true; again; {
		err := k.c.Sync(ctx, "/")
		if err == nil {
			again, err = k.refresh(ctx)
		}
		testutil.Must(t, err)
	}
}

// change makes a transaction that creates, writes and deletes several znodes, and applies it to tree.
func change(t *testing.T, c *client.Client, rnd *rand.Rand, tree map[string]string) {
	t.Helper()
	var ops []client.Op
	for _, n := range rnd.Perm(6)[:2+rnd.IntN(3)] {
		path, data := fmt.Sprint("/", n), fmt.Sprint(rnd.Uint32())
		_, exists := tree[path]
		switch tree[path] = data; {
		case !exists:
			ops = append(ops, client.CreateOp(path, []byte(data)))
		case rnd.IntN(4) > 0:
			ops = append(ops, client.SetOp(path, []byte(data), client.AnyVersion))
		default:
			ops = append(ops, client.DeleteOp(path, client.AnyVersion))
			delete(tree, path)
		}
	}
	_, err := c.Multi(patient(t), ops...)
	testutil.Must(t, err)
}

// TestCacheFromWatches cuts the connection of a cache at any frame, and often between two events of one transaction. The
// cache must always end equal to the tree.
func TestCacheFromWatches(t *testing.T) {
	t.Parallel()
	for name, launcher := range map[string]func(testing.TB) ensemble.Launcher{
		"zkctl":      ensemble.Zkctl,
		"Apache 3.9": func(t testing.TB) ensemble.Launcher { return ensemble.JavaOf(t, ensemble.Line39) }, // its events have zxids
	} {
		t.Run(name, func(t *testing.T) {
			launch := launcher(t)
			e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"tickTime": "2000"}, Launch: func(int) ensemble.Launcher { return launch }})
			var seeds sync.WaitGroup
			slots := make(chan struct{}, 12)
			for seed := range *cacheSeeds {
				slots <- struct{}{}
				seeds.Go(func() {
					defer func() { <-slots }()
					t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { followChanges(t, e, seed) })
				})
			}
			seeds.Wait()
		})
	}
}

func followChanges(t *testing.T, e *ensemble.Ensemble, seed uint64) {
	rnd, root := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("/seed", seed)
	cfg := client.Config{Servers: e.Addrs(), Timeout: 40 * time.Second}
	_, err := zkclient.Open(t, cfg).Create(patient(t), root, nil)
	testutil.Must(t, err)
	cfg.Chroot = root
	writer, r, tree := zkclient.Open(t, cfg), new(relay), make(map[string]string)
	cfg.Dial = r.dial
	k := &cache{c: zkclient.Open(t, cfg), data: make(map[string]string), watches: map[string]*client.Watch{"/": nil}}
	for round := range 12 {
		between := rnd.IntN(2) == 0
		r.events.Store(between)
		if r.left.Store(1 + rnd.Int64N(12)); between {
			r.left.Store(2 + rnd.Int64N(2))
		}
		for range 1 + rnd.IntN(2) {
			change(t, writer, rnd, tree)
		}
		if rnd.IntN(3) == 0 { // the next frames are those of the new connection, with its repeated events
			_, err := k.refresh(patient(t))
			testutil.Must(t, err)
			r.left.Store(1 + rnd.Int64N(6))
		}
		if k.settle(t); !maps.Equal(k.data, tree) {
			t.Fatalf("round %d: the cache has\n%v\nand the tree\n%v", round, k.data, tree)
		}
	}
	if r.left.Store(0); r.cuts.Load() == 0 {
		t.Error("the connection was never cut")
	}
}
