package restart

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A mix is the load of a server.
type mix struct {
	znodes, clients int
	watches         int  // of each client
	ownPaths        bool // no two clients watch the same path
	writes, bytes   int  // the last transactions in the log, and the size of each
}

// server starts a standalone server with the load, and returns one more client of it.
func (m mix) server(t testing.TB) (*ensemble.Ensemble, *user) {
	t.Helper()
	e := ensemble.Start(t, ensemble.Options{Servers: 1, Direct: true,
		Config: map[string]string{"tickTime": "2000", "maxSessionTimeout": "600000", "maxClientCnxns": "0", "forceSync": "no"}})
	fill(t, e, m.znodes)
	for i := range m.clients {
		m.watch(t, rawconn.Session(t, e.Addr(1), 10*time.Minute, 10*time.Minute), i)
	}
	u, value := connect(t, e.Addr(1), client.Config{}), make([]byte, m.bytes)
	for range m.writes {
		_, err := u.Set(t.Context(), "/", value, -1)
		testutil.Must(t, err)
	}
	return e, u
}

func (m mix) watch(t testing.TB, conn net.Conn, number int) {
	t.Helper()
	set := proto.SetWatches{Data: []string{}, Exist: []string{}, Child: []string{}}
	for i := range m.watches {
		if m.ownPaths {
			i += number * m.watches
		}
		set.Exist = append(set.Exist, fmt.Sprint("/com.example.orders.Service", i))
	}
	rawconn.Ask(t, conn, set.Append(proto.RequestHeader{Xid: proto.XidSetWatches, Op: proto.OpSetWatches}.Append(nil), proto.OpSetWatches))
}

func forecast(t testing.TB, e *ensemble.Ensemble) (f inplace.Forecast) {
	t.Helper()
	answer, err := daemon.Ask(t.Context(), filepath.Join(e.Dir(1), "zkdata", daemon.ControlName), "forecast null")
	testutil.Must(t, err)
	testutil.Must(t, json.Unmarshal([]byte(answer), &f))
	return f
}

func TestForecastCountsWatches(t *testing.T) {
	e, u := mix{clients: 20, watches: 5000}.server(t)
	if got, least := forecast(t, e).Pause, (inplace.Load{Watches: 100_000, WatchedPaths: 5000}).Pause(); got < least {
		t.Errorf("the forecast is %v, and the watches alone take %v", got, least)
	}
	testutil.Must(t, e.RestartInPlace(1))
	if !u.kept(t) {
		t.Error("the client was not kept")
	}
	ensemble.Eventually(t, "all watches are back", func() bool { return e.Status(1).Watches == 100_000 })
}

// The watches are put into the tables while the server serves. The first write fires them all the same.
func TestWatchesRightAfterRestart(t *testing.T) {
	e, u := mix{clients: 40, watches: 5000}.server(t)
	var creates []client.Op
	for i := 0; i < 5000; i += 50 {
		creates = append(creates, client.CreateOp(fmt.Sprint("/com.example.orders.Service", i), nil))
	}
	restarted := make(chan error, 1)
	go func() { restarted <- e.RestartInPlace(1) }()
	ensemble.Eventually(t, "the restart begins", func() bool { return strings.Contains(e.Log(1), "passing the connections on") })
	_, err := u.Multi(t.Context(), creates...)
	testutil.Must(t, errors.Join(err, <-restarted))
	const left = 40 * (5000 - 100)
	ensemble.Eventually(t, "only the watches that have not fired are left", func() bool { return e.Status(1).Watches == left })
}

// A start reads the whole file that has the transactions after the newest snapshot.
func TestLargeLogIsLeft(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Direct: true, Config: map[string]string{"tickTime": "2000", "forceSync": "no"}})
	leader := e.WaitLeader()
	u := connect(t, e.Addr(leader), client.Config{})
	for range 40 {
		_, err := u.Set(t.Context(), "/", make([]byte, 500_000), -1)
		testutil.Must(t, err)
	}
	for _, sid := range []int{1 + leader%3, leader} {
		testutil.Must(t, connect(t, e.Addr(sid), client.Config{}).Sync(t.Context(), "/"))
		testutil.Must(t, e.RestartInPlace(sid))
		e.WaitServing(sid)
		snapshots, _, errData := storage.List(disk.OS{}, filepath.Join(e.Dir(sid), "zkdata", storage.VersionDir))
		_, logs, errLog := storage.List(disk.OS{}, filepath.Join(e.Dir(sid), "zkdatalog", storage.VersionDir))
		testutil.Must(t, errors.Join(errData, errLog))
		if len(logs) < 2 || logs[1].Zxid > snapshots[len(snapshots)-1].Zxid {
			t.Errorf("server %d has read its large log: it has %v and %v", sid, snapshots, logs)
		}
	}
}

// BenchmarkForecast reports the forecast of a restart in place beside the longest wait of a client. Use -benchtime 1x.
func BenchmarkForecast(b *testing.B) {
	for _, m := range []mix{
		{},
		{znodes: 100_000},
		{znodes: 1_000_000},
		{clients: 5000},
		{clients: 400, watches: 5000},
		{clients: 4000, watches: 500},
		{clients: 100, watches: 2000, ownPaths: true},
		{writes: 9000, bytes: 100},
		{writes: 1000, bytes: 500_000},
		{znodes: 200_000, clients: 1000, watches: 500, writes: 20_000, bytes: 1000},
	} {
		b.Run(fmt.Sprintf("%+v", m), func(b *testing.B) {
			e, u := m.server(b)
			b.ReportMetric(float64(forecast(b, e).Pause.Milliseconds()), "ms-forecast")
			restarted := make(chan error, 1)
			go func() { restarted <- e.RestartInPlace(1) }()
			var longest time.Duration
			for done := false; !done; time.Sleep(5 * time.Millisecond) {
				done = len(restarted) > 0
				began := time.Now()
				testutil.Must(b, u.Ping(b.Context()))
				longest = max(longest, time.Since(began))
			}
			testutil.Must(b, <-restarted)
			b.ReportMetric(float64(longest.Milliseconds()), "ms-longest-wait")
		})
	}
}
