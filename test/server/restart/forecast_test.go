package restart

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/proto"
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
	if kept, watches := u.kept(t), e.Status(1).Watches; !kept || watches != 100_000 {
		t.Errorf("%d watches after the restart; the client was kept: %t", watches, kept)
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
