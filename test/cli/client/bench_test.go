package client

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// BenchmarkClients compares this client with github.com/go-zookeeper/zk: a program that waits for each answer, and 64
// goroutines that share one session. The server runs on the same machine and does not sync its log.
func BenchmarkClients(b *testing.B) {
	e := ensemble.Start(b, ensemble.Options{Config: map[string]string{"forceSync": "no"}})
	c := zkclient.Open(b, client.Config{Servers: e.Addrs()})
	other := gozk.Client{Timeout: 10 * time.Second}.Dial(b, e.Addrs()...)
	data := make([]byte, 100)
	_, err := c.Create(b.Context(), "/bench", data)
	testutil.Must(b, err)
	for _, bench := range []struct {
		name string
		do   func() error
	}{
		{"get/zkctl", func() error { _, _, err := c.Get(b.Context(), "/bench"); return err }},
		{"get/go-zookeeper", func() error { _, _, err := other.Get("/bench"); return err }},
		{"set/zkctl", func() error { _, err := c.Set(b.Context(), "/bench", data, client.AnyVersion); return err }},
		{"set/go-zookeeper", func() error { _, err := other.Set("/bench", data, -1); return err }},
	} {
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				testutil.Must(b, bench.do())
			}
		})
		b.Run(bench.name+"/64", func(b *testing.B) {
			b.ReportAllocs()
			b.SetParallelism(64)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if err := bench.do(); err != nil {
						b.Error(err)
						return
					}
				}
			})
		})
	}
}
