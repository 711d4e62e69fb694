package restart

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// BenchmarkPause restarts three servers in turn, the leader last. 1,000 clients each write and read once a second.
// It reports the longest time that any request has taken, and the connections that were lost.
func BenchmarkPause(b *testing.B) {
	for _, znodes := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(znodes, " znodes"), func(b *testing.B) {
			e := ensemble.Start(b, ensemble.Options{Servers: 3, Direct: true, Config: map[string]string{"tickTime": "2000", "preAllocSize": "65536"}})
			fill(b, e, znodes)
			ctx, stop := context.WithCancel(b.Context())
			var longest atomic.Int64
			var working sync.WaitGroup
			users := make([]*user, 1000)
			for i := range users {
				users[i] = connect(b, e.Addr(1+i%3), client.Config{})
			}
			for i, u := range users {
				working.Go(func() { keepBusy(ctx, u, i, &longest) })
			}
			for b.Loop() {
				leader := e.WaitLeader()
				for _, sid := range []int{1 + leader%3, 1 + (leader+1)%3, leader} {
					testutil.Must(b, e.RestartInPlace(sid))
					e.WaitServing(sid)
				}
			}
			lost := 0
			for _, u := range users {
				if !u.kept(b) {
					lost++
				}
			}
			stop()
			working.Wait()
			b.ReportMetric(float64(time.Duration(longest.Load()).Milliseconds()), "ms-longest-wait")
			b.ReportMetric(float64(lost), "lost-connections")
		})
	}
}

// fill creates znodes with 100 bytes.
func fill(b testing.TB, e *ensemble.Ensemble, znodes int) {
	const batch = 10
	u, value := connect(b, e.Addr(e.WaitLeader()), client.Config{}), []byte(strings.Repeat("x", 100))
	var next atomic.Int64
	var filling sync.WaitGroup
	for range 100 {
		filling.Go(func() {
			for at := next.Add(batch); at <= int64(znodes); at = next.Add(batch) {
				ops := []client.Op{client.CreateOp(fmt.Sprint("/", at), value)}
				for i := 1; i < batch; i++ {
					ops = append(ops, client.CreateOp(fmt.Sprint("/", at, "/", i), value))
				}
				if _, err := u.Multi(b.Context(), ops...); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	filling.Wait()
}

// keepBusy writes and reads one znode with a watch, and keeps the longest wait.
func keepBusy(ctx context.Context, u *user, i int, longest *atomic.Int64) {
	const pause = 500 * time.Millisecond
	path := fmt.Sprint("/", 10*(i+1))
	<-time.After(pause * time.Duration(i) / 1000)
	for n := 0; ctx.Err() == nil; n++ {
		began := time.Now()
		if n%2 == 0 {
			_, _, _, _ = u.GetW(ctx, path) // a lost connection is counted
		} else {
			_, _ = u.Set(ctx, path, nil, -1)
		}
		for took, was := int64(time.Since(began)), longest.Load(); took > was && !longest.CompareAndSwap(was, took); {
			was = longest.Load()
		}
		<-time.After(pause)
	}
}
