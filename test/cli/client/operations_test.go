package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// An operation is one method of the client, on znodes below dir.
type operation struct {
	name    string
	since   string // the first version of Apache's server that has it, if that is not 3.4
	prepare func(ctx context.Context, c *client.Client, dir string) error
	do      func(ctx context.Context, c *client.Client, dir string) (string, error)
	want    string
	// done reports whether a write has happened; nil for reads.
	done func(ctx context.Context, c *client.Client, dir string) (bool, error)
}

func operations() []operation {
	node := func(ctx context.Context, c *client.Client, dir string) error {
		_, err := c.Create(ctx, dir+"/a", []byte("x"))
		return err
	}
	exists := func(name string) func(context.Context, *client.Client, string) (bool, error) {
		return func(ctx context.Context, c *client.Client, dir string) (bool, error) {
			names, _, err := c.Children(ctx, dir)
			return slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, name) }), err
		}
	}
	create := func(options ...client.CreateOption) func(ctx context.Context, c *client.Client, dir string) (string, error) {
		return func(ctx context.Context, c *client.Client, dir string) (string, error) {
			path, err := c.Create(ctx, dir+"/n", []byte("data"), options...)
			return strings.TrimPrefix(path, dir), err
		}
	}
	return []operation{
		{name: "create", do: create(), want: "/n", done: exists("n")},
		{name: "create ephemeral", do: create(client.Ephemeral), want: "/n", done: exists("n")},
		{name: "create sequential", do: create(client.Sequential), want: "/n0000000000", done: exists("n")},
		{name: "create ephemeral sequential", do: create(client.Ephemeral, client.Sequential), want: "/n0000000000", done: exists("n")},
		{name: "create container", since: "3.5", do: create(client.Container), want: "/n", done: exists("n")},
		{name: "create with TTL", since: "3.5", do: create(client.TTL(time.Hour)), want: "/n", done: exists("n")},
		{name: "get", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			data, stat, err := c.Get(ctx, dir+"/a")
			return fmt.Sprint(string(data), stat.Version, stat.DataLength), err
		}, want: "x0 1"},
		{name: "stat", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			stat, err := c.Stat(ctx, dir+"/a")
			return fmt.Sprint(stat.Version, stat.DataLength), err
		}, want: "0 1"},
		{name: "children", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			names, stat, err := c.Children(ctx, dir)
			return fmt.Sprint(names, stat.NumChildren), err
		}, want: "[a] 1"},
		{name: "set", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			stat, err := c.Set(ctx, dir+"/a", []byte("yy"), 0)
			return fmt.Sprint(stat.Version, stat.DataLength), err
		}, want: "1 2", done: func(ctx context.Context, c *client.Client, dir string) (bool, error) {
			stat, err := c.Stat(ctx, dir+"/a")
			return stat.Version == 1, err
		}},
		{name: "delete", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			return "", c.Delete(ctx, dir+"/a", client.AnyVersion)
		}, done: func(ctx context.Context, c *client.Client, dir string) (bool, error) {
			there, err := exists("a")(ctx, c, dir)
			return !there, err
		}},
		{name: "get ACL", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			list, stat, err := c.ACL(ctx, dir+"/a")
			return fmt.Sprint(list, stat.Aversion), err
		}, want: "[{31 {world anyone}}] 0"},
		{name: "set ACL", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			stat, err := c.SetACL(ctx, dir+"/a", []client.ACL{{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}}}, 0)
			return fmt.Sprint(stat.Aversion), err
		}, want: "1", done: func(ctx context.Context, c *client.Client, dir string) (bool, error) {
			stat, err := c.Stat(ctx, dir+"/a")
			return stat.Aversion == 1, err
		}},
		{name: "sync", do: func(ctx context.Context, c *client.Client, dir string) (string, error) { return "", c.Sync(ctx, dir) }},
		{name: "ping", do: func(ctx context.Context, c *client.Client, _ string) (string, error) { return "", c.Ping(ctx) }},
		{name: "multi", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			results, err := c.Multi(ctx, client.CheckOp(dir+"/a", 0), client.CreateOp(dir+"/b", nil), client.CreateOp(dir+"/s-", nil, client.Ephemeral, client.Sequential),
				client.SetOp(dir+"/a", []byte("new"), 0), client.DeleteOp(dir+"/b", client.AnyVersion))
			if err != nil {
				return "", err
			}
			return fmt.Sprint(len(results), strings.TrimPrefix(results[1].Path, dir), strings.TrimPrefix(results[2].Path, dir), results[3].Stat.Version), nil
		}, want: "5/b/s-00000000021", done: exists("s-")},
		{name: "multi-read", since: "3.6", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			r, err := c.MultiRead(ctx, client.GetOp(dir+"/a"), client.GetOp(dir+"/missing"), client.ChildrenOp(dir))
			if err != nil {
				return "", err
			}
			return fmt.Sprint(string(r[0].Data), errors.Is(r[1].Err, client.ErrNoNode), r[2].Children), nil
		}, want: "xtrue [a]"},
		{name: "ephemerals", since: "3.6", prepare: func(ctx context.Context, c *client.Client, dir string) error {
			_, err := c.Create(ctx, dir+"/e", nil, client.Ephemeral)
			return err
		}, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			list, err := c.Ephemerals(ctx, dir)
			return strings.ReplaceAll(fmt.Sprint(list), dir, ""), err
		}, want: "[/e]"},
		{name: "all children", since: "3.6", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			n, err := c.AllChildrenNumber(ctx, dir)
			return fmt.Sprint(n), err
		}, want: "1"},
		{name: "who am I", since: "3.7", do: func(ctx context.Context, c *client.Client, _ string) (string, error) {
			list, err := c.WhoAmI(ctx)
			return fmt.Sprint(list), err
		}, want: "[{ip 127.0.0.1}]"},
		{name: "add credentials", do: func(ctx context.Context, c *client.Client, _ string) (string, error) {
			return "", c.AddAuth(ctx, "digest", []byte("u:p"))
		}},
		{name: "members", since: "3.5", do: func(ctx context.Context, c *client.Client, _ string) (string, error) {
			_, stat, err := c.Members(ctx)
			return fmt.Sprint(stat.Mzxid), err
		}, want: "0"},
		{name: "one-time watch", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			_, _, data, err := c.GetW(ctx, dir+"/a")
			if err != nil {
				return "", err
			}
			_, _, children, err := c.ChildrenW(ctx, dir)
			if err != nil {
				return "", err
			}
			return changed(ctx, c, dir, data, children)
		}, want: "/a data changed, / children changed"},
		{name: "persistent watch", since: "3.6", prepare: node, do: func(ctx context.Context, c *client.Client, dir string) (string, error) {
			w, err := c.AddWatch(ctx, dir, true)
			if err != nil {
				return "", err
			}
			defer w.Close()
			return changed(ctx, c, dir, w, w)
		}, want: "/a data changed, /b created"},
	}
}

// changed changes /a, creates /b, and returns the next event of each watch.
func changed(ctx context.Context, c *client.Client, dir string, watches ...*client.Watch) (string, error) {
	if _, err := c.Set(ctx, dir+"/a", nil, client.AnyVersion); err != nil {
		return "", err
	}
	if _, err := c.Create(ctx, dir+"/b", nil); err != nil {
		return "", err
	}
	var events []string
	for _, w := range watches {
		select {
		case e := <-w.Events():
			path := strings.TrimPrefix(e.Path, dir)
			if path == "" {
				path = "/"
			}
			events = append(events, path+" "+e.Type.String())
		case <-ctx.Done():
			return strings.Join(events, ", "), ctx.Err()
		}
	}
	return strings.Join(events, ", "), nil
}

// TestOperations runs each operation: undisturbed, and with a connection that breaks before the request has reached the
// server, and before the client gets the answer.
func TestOperations(t *testing.T) {
	servers := []struct {
		name, version string
		launch        func(*testing.T) ensemble.Launcher
		rare          bool
	}{
		{"zkctl", "3.9", func(*testing.T) ensemble.Launcher { return nil }, false},
		{"Apache", "3.8", func(t *testing.T) ensemble.Launcher {
			return ensemble.JavaOf(t, "", "zookeeper.extendedTypesEnabled=true")
		}, false},
		{"Apache 3.4", "3.4", func(t *testing.T) ensemble.Launcher { return ensemble.JavaOf(t, ensemble.Line34) }, true},
		{"Apache 3.9", "3.9", func(t *testing.T) ensemble.Launcher {
			return ensemble.JavaOf(t, ensemble.Line39, "zookeeper.extendedTypesEnabled=true")
		}, true},
	}
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			sample.Case(t, !s.rare)
			t.Parallel()
			launch := s.launch(t)
			e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher { return launch }, Config: map[string]string{"extendedTypesEnabled": "true"}})
			b := new(breaker)
			c := zkclient.Open(t, client.Config{Servers: e.Addrs(), Timeout: 30 * time.Second, Dial: b.dial})
			for _, op := range operations() {
				if op.since > s.version {
					continue
				}
				for moment, when := range []string{never: "", beforeServer: "the request is lost", beforeAnswer: "the answer is lost"} {
					t.Run(strings.TrimSuffix(op.name+", "+when, ", "), func(t *testing.T) { op.check(t, c, b, int32(moment)) })
				}
			}
		})
	}
}

func (op operation) check(t *testing.T, c *client.Client, b *breaker, moment int32) {
	ctx := patient(t)
	dir, err := c.Create(ctx, "/test-", nil, client.Sequential)
	if err == nil && op.prepare != nil {
		err = op.prepare(ctx, c, dir)
	}
	testutil.Must(t, err)
	b.next.Store(moment)
	got, err := op.do(ctx, c, dir)
	if op.done == nil || moment == never {
		if err != nil || got != op.want {
			t.Fatalf("got %q, %v; want %q", got, err, op.want)
		}
		if op.done == nil {
			return
		}
	} else if !errors.Is(err, client.ErrMaybeWritten) || !errors.Is(err, client.ErrConnectionLost) {
		t.Fatalf("got %q, %v; want %v", got, err, client.ErrMaybeWritten)
	}
	if done, err := op.done(ctx, c, dir); err != nil || done != (moment != beforeServer) {
		t.Fatalf("the change was made: %v, %v", done, err)
	}
}
