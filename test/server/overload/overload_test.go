package overload

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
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

// An attack is the behaviour of one of many clients. run returns the connection
// that it opened.
type attack struct {
	name string
	run  func(address string, n int) (io.Closer, error)
	// answered: the client sends valid requests and reads the answers, so the
	// server has to serve it. Others may be disconnected at any time.
	answered bool
}

func attacks() []attack {
	return []attack{
		{name: "garbage instead of a handshake", run: garbage},
		{name: "garbage behind a handshake", run: garbageInSession},
		{name: "half a handshake", run: func(a string, _ int) (io.Closer, error) { return send(dial, a, []byte{0, 0, 0, 45, 0}) }},
		{name: "the largest requests announced and not sent", run: announced},
		{name: "the largest requests, half sent", run: halfSent},
		{name: "the largest writes without reading the answers", run: writes},
		{name: "the largest writes, and the connection is closed at once", run: writesAndGone},
		{name: "large answers that are not read", run: unread},
		{name: "one znode asked for a thousand times in a request", run: multiReads},
		{name: "reads that wait behind a write", run: readsBehindWrite},
		{name: "byte after byte", run: byteByByte, answered: true},
		{name: "a million watches, and a hundred thousand events", run: watches, answered: true},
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
	var all sync.WaitGroup
	var mu sync.Mutex
	var open []io.Closer
	for n := range clients {
		all.Go(func() {
			c, err := a.run(address, n)
			mu.Lock()
			defer mu.Unlock()
			if c != nil {
				open = append(open, c)
			}
			if a.answered && err != nil {
				t.Errorf("%s: client %d: %v", a.name, n, err)
			}
		})
	}
	all.Wait()
	for _, c := range open {
		_ = c.Close()
	}
}

// seed creates the znodes that the attacks use.
func seed(t *testing.T, address string) {
	t.Helper()
	c, err := open(address)
	testutil.Must(t, err)
	defer c.Close()
	for path, size := range map[string]int{"/big": largest, "/half": 500 << 10, "/small": 10} {
		_, err := c.do(proto.OpCreate, create(path, make([]byte, size)))
		testutil.Must(t, err)
	}
	for n := range 10 {
		_, err := c.do(proto.OpCreate, create(fmt.Sprintf("/w%d", n), nil))
		testutil.Must(t, err)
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
		answer, err := word(address, "mntr")
		return err == nil && strings.Contains(answer, "zk_num_alive_connections\t2\n") && strings.Contains(answer, "zk_outstanding_requests\t0\n")
	})
}

func word(address, w string) (string, error) {
	c, err := dial(address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := io.WriteString(c, w); err != nil {
		return "", err
	}
	b, err := io.ReadAll(c)
	return string(b), err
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

// send connects and sends the bytes in b.
func send(connect func(string) (*client, error), address string, b []byte) (io.Closer, error) {
	c, err := connect(address)
	if err != nil {
		return nil, err
	}
	_, err = c.Write(b)
	return c, err
}

func noise(n int) []byte {
	r := rand.New(rand.NewPCG(uint64(n), 1))
	b := make([]byte, 256<<10)
	for i := range len(b) / 8 {
		binary.BigEndian.PutUint64(b[8*i:], r.Uint64())
	}
	return b
}

func garbage(address string, n int) (io.Closer, error) { return send(dial, address, noise(n)) }

func garbageInSession(address string, n int) (io.Closer, error) {
	b := noise(n)
	for i := 0; i+1004 < len(b); i += 1004 { // in frames with a valid length
		binary.BigEndian.PutUint32(b[i:], 1000)
		binary.BigEndian.PutUint32(b[i+8:], uint32(b[i+8])%25)
	}
	return send(open, address, b)
}

func announced(address string, _ int) (io.Closer, error) {
	return send(open, address, binary.BigEndian.AppendUint32(nil, largest))
}

func halfSent(address string, _ int) (io.Closer, error) {
	return send(open, address, append(binary.BigEndian.AppendUint32(nil, largest), make([]byte, largest/2)...))
}

func writes(address string, n int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	data := make([]byte, largest)
	for range 4 {
		if _, err := c.Write(c.request(proto.OpSetData, setData(fmt.Sprintf("/w%d", n%10), data))); err != nil {
			return c, err
		}
	}
	_, err = c.read()
	return c, err
}

func writesAndGone(address string, n int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for range 2 {
		if _, err := c.Write(c.request(proto.OpSetData, setData(fmt.Sprintf("/w%d", n%10), make([]byte, largest)))); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// unread requests fifty megabytes without reading the answers.
func unread(address string, _ int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(4 << 10)
	var b []byte
	for range 100 {
		b = append(b, c.request(proto.OpGetData, getData("/half"))...)
	}
	_, err = c.Write(b)
	return c, err
}

func multiReads(address string, n int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(4 << 10)
	var ops []proto.MultiOp
	for range 1000 {
		ops = append(ops, proto.MultiOp{Op: proto.OpGetData, Body: &proto.PathWatch{Path: "/big"}})
	}
	_, err = c.Write(c.request(proto.OpMultiRead, proto.AppendMulti(nil, ops)))
	return c, err
}

// readsBehindWrite causes many answers to become ready at the same time.
func readsBehindWrite(address string, n int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(4 << 10)
	b := c.request(proto.OpSetData, setData(fmt.Sprintf("/w%d", n%10), []byte("x")))
	for range 100 {
		b = append(b, c.request(proto.OpGetData, getData("/half"))...)
	}
	_, err = c.Write(b)
	return c, err
}

func byteByByte(address string, _ int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
	for _, b := range c.request(proto.OpGetData, getData("/small")) {
		if _, err := c.Write([]byte{b}); err != nil {
			return c, err
		}
	}
	_, err = c.read()
	return c, err
}

const (
	watched = 10_000 // names that each client watches
	created = 1000   // of them, by all clients together
)

// watches sets a watch on each name, and then creates its share of the znodes.
// The names are the same for all clients, so each client gets an event for each
// znode.
func watches(address string, n int) (io.Closer, error) {
	c, err := open(address)
	if err != nil {
		return nil, err
	}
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
	if _, err := c.Write(b); err != nil {
		return c, err
	}
	return c, c.events(2, created)
}
