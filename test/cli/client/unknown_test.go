package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestUnknownRequestAmongOthers sends requests that Apache ZooKeeper 3.4 does not know while the same client reads and writes.
// The server refuses them before it answers earlier requests, and then closes the connection. No other request may fail.
func TestUnknownRequestAmongOthers(t *testing.T) {
	launch := ensemble.JavaOf(t, ensemble.Line34)
	e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher { return launch }})
	refused := func(err error) error {
		if errors.Is(err, client.ErrUnimplemented) {
			return nil
		}
		return errors.Join(errors.New("the request was not refused as unknown"), err)
	}
	for name, request := range map[string]func(ctx context.Context, c *client.Client, path string) error{
		"removeWatches": func(ctx context.Context, c *client.Client, path string) error {
			_, w, err := c.StatW(ctx, path)
			if w == nil {
				return err
			}
			w.Close()
			_, err = c.Stat(ctx, "/") // follows the removal
			return err
		},
		"multiRead": func(ctx context.Context, c *client.Client, path string) error {
			_, err := c.MultiRead(ctx, client.GetOp(path))
			return refused(err)
		},
		"addWatch": func(ctx context.Context, c *client.Client, path string) error {
			_, err := c.AddWatch(ctx, path, false)
			return refused(err)
		},
		"createContainer": func(ctx context.Context, c *client.Client, path string) error {
			_, err := c.Create(ctx, path, nil, client.Container)
			return refused(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := patient(t)
			c := zkclient.Open(t, client.Config{Servers: e.Addrs()})
			parent, err := c.Create(ctx, "/"+name, nil)
			testutil.Must(t, err)
			const callers, writes = 8, 5
			var wg sync.WaitGroup
			for i := range callers {
				wg.Go(func() {
					if err := request(ctx, c, fmt.Sprint("/missing", i)); err != nil {
						t.Error(err)
					}
				})
				wg.Go(func() {
					for range writes {
						created, err := c.Create(ctx, parent+"/n-", nil, client.Sequential)
						if err == nil {
							_, _, err = c.Get(ctx, created)
						}
						if err != nil {
							t.Error(err)
						}
					}
				})
			}
			wg.Wait()
			stat, err := c.Stat(ctx, parent)
			testutil.Must(t, err)
			if stat.NumChildren != callers*writes {
				t.Errorf("%d znodes were created, want %d", stat.NumChildren, callers*writes)
			}
		})
	}
}
