package overload

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

const (
	// largest is the size of the data in the largest request that
	// jute.maxbuffer allows.
	largest = 0xfffff - 200
	// memoryBound limits the memory of the process in bytes. Requests may use
	// 64 MiB, and answers that wait for slow readers 256 MiB. The rest is for
	// the copies of a request (frame, transaction, log) and for the garbage
	// collector.
	memoryBound = 1 << 30
	clients     = 100 // per attack
)

// An attack is the behaviour of one of many clients. run gets the connection and the number of the client.
type attack struct {
	name    string
	connect func(address string) (*client, error)
	run     func(c *client, n int) error
	// answered: the client sends valid requests and reads the answers, so the
	// server has to serve it. Others may be disconnected at any time.
	answered bool
}

func attacks() []attack {
	announcement := binary.BigEndian.AppendUint32(nil, largest)
	return []attack{
		{"garbage instead of a handshake", dial, func(c *client, n int) error { return c.send(noise(n)) }, false},
		{"garbage behind a handshake", open, garbageInFrames, false},
		{"half a handshake", dial, sends([]byte{0, 0, 0, 45, 0}), false},
		{"the largest requests announced and not sent", open, sends(announcement), false},
		{"the largest requests, half sent", open, sends(slices.Concat(announcement, make([]byte, largest/2))), false},
		{"the largest writes without reading the answers", open, writes, false},
		{"the largest writes, and the connection is closed at once", open, writesAndGone, false},
		{"large answers that are not read", openSlow, unread, false},
		{"one znode asked for a thousand times in a request", openSlow, multiReads, false},
		{"reads that wait behind a write", openSlow, readsBehindWrite, false},
		{"byte after byte", open, byteByByte, true},
		{"a million watches, and a hundred thousand events", open, watches, true},
	}
}

func TestOverload(t *testing.T) {
	testutil.Long(t, "takes a gigabyte of memory")
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{
		"maxClientCnxns": "0", "tickTime": "2000", "snapCount": "1000000", "maxSessionTimeout": fmt.Sprint(sessionTimeout.Milliseconds()),
	}})
	address := e.Addr(1)
	seed(t, address)
	for _, a := range attacks() {
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan served, 1)
		go func() { served <- serve(ctx, address) }()
		a.start(t, address)
		cancel()
		s := <-served
		t.Logf("%-55s peak %4d MiB; another client was served %4d times, in %v at most", a.name, peak(t, e.PID(1))>>20, s.rounds, s.slowest.Round(time.Millisecond))
		if s.err != nil {
			t.Errorf("another client, after %d rounds: %v", s.rounds, s.err)
		}
	}
	if got := peak(t, e.PID(1)); got > memoryBound {
		t.Errorf("the server took %d MiB, at most %d may be", got>>20, memoryBound>>20)
	}
	after(t, address)
}

// start runs an attack with all its clients, and keeps their connections open
// until all of them have finished.
func (a attack) start(t *testing.T, address string) {
	t.Helper()
	var finished, closed sync.WaitGroup
	finished.Add(clients)
	for n := range clients {
		closed.Go(func() {
			c, err := a.connect(address)
			if err == nil {
				defer c.Close()
				err = a.run(c, n)
			}
			if a.answered && err != nil {
				t.Errorf("%s: client %d: %v", a.name, n, err)
			}
			finished.Done()
			finished.Wait()
		})
	}
	closed.Wait()
}

// seed creates the znodes that the attacks use.
func seed(t *testing.T, address string) {
	t.Helper()
	c := connect(t, address)
	defer c.Close()
	for path, size := range map[string]int{"/big": largest, "/half": 500 << 10, "/small": 10} {
		c.create(t, path, make([]byte, size))
	}
	for n := range 10 {
		c.create(t, fmt.Sprintf("/w%d", n), nil)
	}
}

type served struct {
	rounds  int
	slowest time.Duration
	err     error
}

// serve is a client that must not be affected. It sends small and large
// requests, one after another.
func serve(ctx context.Context, address string) (s served) {
	c, err := open(address)
	if err != nil {
		return served{err: err}
	}
	defer c.Close()
	data := bytes.Repeat([]byte("d"), 20<<10)
	for ; s.rounds == 0 || ctx.Err() == nil; s.rounds++ {
		start := time.Now()
		if _, s.err = c.do(proto.OpPing, nil); s.err != nil {
			return s
		}
		if _, s.err = c.do(proto.OpSetData, setData("/small", data)); s.err != nil {
			return s
		}
		d, err := c.do(proto.OpGetData, getData("/small"))
		if err != nil {
			s.err = err
			return s
		}
		if got := d.Buffer(); !bytes.Equal(got, data) {
			s.err = fmt.Errorf("read %d bytes that were not written", len(got))
			return s
		}
		s.slowest = max(s.slowest, time.Since(start))
	}
	return s
}

// after checks that the server works as before.
func after(t *testing.T, address string) {
	t.Helper()
	ensemble.Eventually(t, "nobody but who asks is connected", func() bool {
		c, err := open(address)
		if err != nil {
			return false
		}
		defer c.Close()
		answer, err := fourletter.Ask(t.Context(), address, fourletter.Mntr)
		return err == nil && strings.Contains(string(answer), "zk_num_alive_connections\t2\n") && strings.Contains(string(answer), "zk_outstanding_requests\t0\n")
	})
}

// peak returns the maximum memory use of a process so far, in bytes.
func peak(t *testing.T, pid int) int64 {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skip(err) // not Linux
	}
	_, line, _ := strings.Cut(string(b), "VmHWM:")
	var kb int64
	_, err = fmt.Sscanf(line, "%d kB", &kb)
	testutil.Must(t, err)
	return kb << 10
}

func noise(n int) []byte {
	r := rand.New(rand.NewPCG(uint64(n), 1))
	b := make([]byte, 256<<10)
	for i := range len(b) / 8 {
		binary.BigEndian.PutUint64(b[8*i:], r.Uint64())
	}
	return b
}

// sends returns an attack that sends some bytes.
func sends(b []byte) func(*client, int) error {
	return func(c *client, _ int) error { return c.send(b) }
}

func garbageInFrames(c *client, n int) error {
	b := noise(n)
	for i := 0; i+1004 < len(b); i += 1004 { // in frames with a valid length
		binary.BigEndian.PutUint32(b[i:], 1000)
		binary.BigEndian.PutUint32(b[i+8:], uint32(b[i+8])%25)
	}
	return c.send(b)
}

// write sends the largest write some times.
func write(c *client, n, times int) (err error) {
	body := setData(fmt.Sprintf("/w%d", n%10), make([]byte, largest))
	for ; times > 0 && err == nil; times-- {
		err = c.send(c.request(proto.OpSetData, body))
	}
	return err
}

func writes(c *client, n int) error {
	err := write(c, n, 4)
	if err == nil {
		_, err = c.read()
	}
	return err
}

func writesAndGone(c *client, n int) error {
	defer c.Close()
	return write(c, n, 2)
}

// largeReads returns requests for fifty megabytes.
func largeReads(c *client) (b []byte) {
	for range 100 {
		b = append(b, c.request(proto.OpGetData, getData("/half"))...)
	}
	return b
}

func unread(c *client, _ int) error { return c.send(largeReads(c)) }

func multiReads(c *client, _ int) error {
	ops := slices.Repeat([]proto.MultiOp{{Op: proto.OpGetData, Body: &proto.PathWatch{Path: "/big"}}}, 1000)
	return c.send(c.request(proto.OpMultiRead, proto.AppendMulti(nil, ops)))
}

// readsBehindWrite causes many answers to become ready at the same time.
func readsBehindWrite(c *client, n int) error {
	b := c.request(proto.OpSetData, setData(fmt.Sprintf("/w%d", n%10), []byte("x")))
	return c.send(append(b, largeReads(c)...))
}

func byteByByte(c *client, _ int) error {
	for _, b := range c.request(proto.OpGetData, getData("/small")) {
		if err := c.send([]byte{b}); err != nil {
			return err
		}
	}
	_, err := c.read()
	return err
}

const (
	watched = 10_000 // names that each client watches
	created = 1000   // of them, by all clients together
)

// watches sets a watch on each name, and then creates its share of the znodes.
// The names are the same for all clients, so each client gets an event for each
// znode.
func watches(c *client, n int) error {
	set := proto.SetWatches{Data: []string{}, Child: []string{}} // a server refuses a missing list
	for i := range watched {
		set.Exist = append(set.Exist, fmt.Sprintf("/watched-%d", i))
	}
	var share []proto.MultiOp
	for i := n; i < created; i += clients {
		share = append(share, proto.MultiOp{Op: proto.OpCreate, Body: &proto.CreateRequest{Path: set.Exist[i], ACL: proto.WorldAnyone()}})
	}
	b := c.request(proto.OpSetWatches, set.Append(nil, proto.OpSetWatches))
	b = append(b, c.request(proto.OpMulti, proto.AppendMulti(nil, share))...)
	if err := c.send(b); err != nil {
		return err
	}
	return c.events(2, created)
}
