package checker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestOrderAtLimits runs servers with small buffers, queues and batches under faults. Clients pipeline
// reads and writes of mixed sizes, read slowly, and leave connections open when they move. The test goes on
// until every limit has been reached.
func TestOrderAtLimits(t *testing.T) {
	r := random(t)
	seed, zkctl := uint64(r.Uint32()), ensemble.Zkctl(t)
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Launch: func(sid int) ensemble.Launcher {
		return func(config string) *exec.Cmd {
			cmd := zkctl(config)
			cmd.Env = append(cmd.Environ(), fmt.Sprint(tuning.SeedVariable, "=", seed+uint64(sid)))
			return cmd
		}
	}})
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range uint64(9) {
		m := &mover{rand: rand.New(rand.NewPCG(seed, i))}
		clients.Go(func() {
			if err := m.run(ctx, e.Addrs()); err != nil {
				t.Errorf("client %d: %v", i, err)
			}
		})
	}
	disturb(t, processes{e}, r, allFaults(e), *flags.duration)
	defer func() { t.Logf("reached at least so often: %v", limitsReached(e)) }()
	for limit := range tuning.Small(seed) {
		if limit != tuning.Poller || runtime.GOOS == "linux" {
			ensemble.Eventually(t, "a server reaches the limit "+string(limit), func() bool { return t.Failed() || limitsReached(e)[limit] > 0 })
		}
	}
}

var reachedLine = regexp.MustCompile(`limit reached.* limit=(\S+) times=(\d+)`)

func limitsReached(e *ensemble.Ensemble) map[tuning.Limit]int {
	counts := map[tuning.Limit]int{}
	for sid := 1; sid <= e.Len(); sid++ {
		for _, m := range reachedLine.FindAllStringSubmatch(e.Log(sid), -1) {
			n, _ := strconv.Atoi(m[2])
			counts[tuning.Limit(m[1])] = max(counts[tuning.Limit(m[1])], n)
		}
	}
	return counts
}

// A mover is a session that goes from server to server. Its xids begin again with each connection.
type mover struct {
	stream
	rand    *rand.Rand
	session proto.ConnectResponse
}

// run returns the first wrong answer.
func (m *mover) run(ctx context.Context, addresses []string) error {
	closeFormer := func() {}
	defer func() { closeFormer() }()
	for ctx.Err() == nil {
		<-time.After(pace)
		conn, err := net.DialTimeout("tcp", addresses[m.rand.IntN(len(addresses))], sessionTimeout)
		if err != nil {
			continue
		}
		err = m.visit(conn)
		closeFormer()
		closeFormer = func() { _ = conn.Close() }
		if errors.Is(err, errWrong) {
			return err
		}
	}
	return nil
}

// visit uses one connection, and leaves requests on it.
func (m *mover) visit(conn net.Conn) error {
	if err := m.resume(conn); err != nil {
		return err
	}
	for range m.rand.IntN(30) { // for the poller
		if err := m.exchange(m.set(1)); err != nil {
			return err
		}
	}
	if err := m.exchange(m.burst()...); err != nil {
		return err
	}
	_, err := conn.Write(m.frames([]request{m.set(1), m.get(), m.set(1)}))
	return err
}

// resume resumes the session, or begins one. From then on, no write of an earlier connection may take effect.
func (m *mover) resume(conn net.Conn) error {
	m.stream = stream{conn: conn, in: bufio.NewReader(conn), own: m.own, view: view{zxid: m.view.zxid, version: m.view.version}}
	d, err := m.greet(rawconn.Hello{Session: m.session.SessionID, Password: m.session.Password, Zxid: m.view.zxid})
	if err != nil {
		return err
	}
	if m.session.Decode(d); m.session.SessionID == 0 {
		m.own, m.view.version = "", 0
		return proto.ErrSessionExpired
	}
	if m.own == "" {
		return m.exchange(m.createOwn())
	}
	return m.exchange(request{proto.OpExists, proto.PathWatch{Path: m.own}.Append(nil), func(d *jute.Decoder) error {
		version := versionIn(d)
		return m.view.sawOwn(version, max(version-m.view.version, 0))
	}})
}

func (m *mover) burst() (requests []request) {
	for range 20 {
		requests = append(requests, m.set([]int{10, 2000, 7000, 40000}[m.rand.IntN(4)]))
		for range []int{0, 1, 2, 30}[m.rand.IntN(4)] {
			requests = append(requests, m.get())
		}
	}
	return requests
}

func (m *mover) set(size int) request {
	body := proto.SetDataRequest{Path: m.own, Data: make([]byte, size), Version: -1}.Append(nil)
	return request{proto.OpSetData, body, func(d *jute.Decoder) error { return m.view.sawOwn(versionIn(d), 1) }}
}

func (m *mover) get() request {
	return request{proto.OpGetData, proto.PathWatch{Path: m.own}.Append(nil), func(d *jute.Decoder) error {
		if m.rand.IntN(50) == 0 { // a slow reader
			<-time.After(20 * time.Millisecond)
		}
		d.Buffer()
		return m.view.sawOwn(versionIn(d), 0)
	}}
}
