package server

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
)

// The server uses the buffers of large writes again. If a buffer were still in use,
// a value or the digest of the tree would be wrong, and the latter stops the server.
func TestLargeValuesStayWhole(t *testing.T) {
	r := run(t, t.TempDir(), freePort(t), "forceSync=no\n")
	var wg sync.WaitGroup
	for i := range 8 {
		c, err := client.Open(t.Context(), client.Config{Servers: []string{r.address}})
		testutil.Must(t, err)
		defer c.Leave()
		_, _ = c.Create(t.Context(), "/shared", nil) // one client succeeds
		wg.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(i)))
			for range 30 {
				value := bytes.Repeat(fmt.Appendf(nil, "%08x", random.Uint32()), 9000+random.IntN(100))
				if err := useLargeValue(t.Context(), c, value); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// useLargeValue writes a value, changes the znodes in ways that need their value for the digest, and reads it.
func useLargeValue(ctx context.Context, c *client.Client, value []byte) error {
	if _, err := c.Set(ctx, "/shared", value, -1); err != nil {
		return err
	}
	path, err := c.Create(ctx, "/shared/"+string(value[:8]), value)
	if err != nil {
		return err
	}
	for reads := range int32(2) {
		if _, err := c.SetACL(ctx, path, client.WorldACL(), -1); err != nil {
			return err
		}
		got, stat, err := c.Get(ctx, path)
		if err != nil {
			return err
		}
		if !bytes.Equal(got, value) || stat.Aversion != 1+reads {
			return fmt.Errorf("read %d of %s has another value or stat: %+v", reads, path, stat)
		}
	}
	return c.Delete(ctx, path, -1)
}
