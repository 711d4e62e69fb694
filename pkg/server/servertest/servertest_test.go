package servertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/need"
)

var must = testutil.Must

func connect(t *testing.T, addrs ...string) *client.Client {
	t.Helper()
	return zkclient.Open(t, client.Config{Servers: addrs, Timeout: time.Minute})
}

func TestStopAndStart(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint("servers=", n), func(t *testing.T) {
			t.Parallel()
			e := New(t, n, "extendedTypesEnabled=true")
			c := connect(t, e.Addrs()...)
			_, err := c.Create(t.Context(), "/kept", nil, client.TTL(time.Hour))
			must(t, errors.Join(err, c.Close()))
			former := e.Leader()
			e.Stop(former)
			if n > 1 && e.Leader() == former {
				t.Error("the stopped server leads")
			}
			for i := range n {
				e.Stop(i)
			}
			for i := range n {
				e.Start(i)
			}
			for _, addr := range e.Addrs() {
				_, err := connect(t, addr).Stat(t.Context(), "/kept")
				must(t, err)
			}
		})
	}
}

func TestExpireSession(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint("servers=", n), func(t *testing.T) {
			t.Parallel()
			e := New(t, n)
			addr := e.Addrs()[(e.Leader()+1)%n]
			c, other := connect(t, addr), connect(t, addr)
			_, err := c.Create(t.Context(), "/e", nil, client.Ephemeral)
			must(t, err)
			e.ExpireSession(c.Session().ID)
			if _, err := other.Stat(t.Context(), "/e"); !errors.Is(err, client.ErrNoNode) {
				t.Errorf("the ephemeral znode: %v", err)
			}
			must(t, poll(func(context.Context) (bool, error) { return errors.Is(c.Err(), client.ErrSessionExpired), nil }))
		})
	}
}

// The port of a stopped server refuses clients, and is not free.
func TestPortIsKept(t *testing.T) {
	e := New(t, 1)
	e.Stop(0)
	if _, err := net.Dial("tcp", e.Addrs()[0]); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connect: %v", err)
	}
	bound, err := syscall.Getsockname(e.ports[0])
	must(t, err)
	if addr := fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port); addr != e.Addrs()[0] {
		t.Errorf("%s is reserved, want %s", addr, e.Addrs()[0])
	}
}

func TestMistakes(t *testing.T) {
	e := New(nil, 1)
	defer e.Close()
	for _, c := range []struct {
		want string
		do   func()
	}{
		{"too few", func() { New(nil, 0) }},
		{"tickTime", func() { New(nil, 3, "tickTime=soon") }},
		{"ssl.keyStore.location", func() { New(nil, 1, "client.portUnification=true") }},
		{"no such session", func() { e.ExpireSession(7) }},
		{"no majority", func() { e.Stop(0); e.Leader() }},
		{"is closed", func() { e.Close(); e.Start(0) }},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, c.want) {
					t.Errorf("got %s, want a panic with %q", got, c.want)
				}
			}()
			c.do()
		}()
	}
}

func TestLeavesNothing(t *testing.T) {
	New(t, 1).Close() // the runtime opens its own files at the first use of the network
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // finalizers would close forgotten files
	state := func() string {
		open, err := os.ReadDir("/proc/self/fd")
		files, err2 := os.ReadDir(tmp)
		must(t, errors.Join(err, err2))
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		return fmt.Sprintf("%d descriptors, files %v, %d goroutines, GOGC %d, memory limit %d",
			len(open), files, strings.Count(string(stacks), "created by github.com/zkctl/"), debug.SetGCPercent(-1), debug.SetMemoryLimit(-1))
	}
	var want string
	must(t, poll(func(context.Context) (bool, error) {
		want = state()
		return strings.Contains(want, " 0 goroutines"), nil
	}))
	t.Run("use", func(t *testing.T) {
		e := New(t, 3, "memoryLimitInMb=1024")
		leader := e.Leader()
		e.Stop(leader)
		e.Start(leader)
		e.ExpireSession(connect(t, e.Addrs()...).Session().ID)
	})
	must(t, poll(func(context.Context) (bool, error) {
		if got := state(); got != want {
			return false, fmt.Errorf("%s; want %s", got, want)
		}
		return true, nil
	}))
}

// TestOtherModule runs testdata/module outside the checkout, without a network.
func TestOtherModule(t *testing.T) {
	need.Integration(t)
	dir := t.TempDir()
	root, err := filepath.Abs("../../..")
	must(t, err)
	must(t, os.CopyFS(dir, os.DirFS("testdata/module")))
	for _, name := range []string{"go.mod", "go.sum"} { // with these versions, all modules are in the cache
		text, err := os.ReadFile(filepath.Join(root, name))
		must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600)))
	}
	const ours = "github.com/zkctl/zkctl"
	for _, args := range [][]string{
		{"mod", "edit", "-module=example.com/app", "-require=" + ours + "@v0.0.0", "-replace=" + ours + "=" + root},
		{"test", "-vet=off", "."},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOPROXY=off", "GOWORK=off")
		testutil.Run(t, cmd)
	}
}

// BenchmarkNew measures the time until all servers serve, and separately that of Close.
func BenchmarkNew(b *testing.B) {
	for _, n := range []int{1, 3} {
		b.Run(fmt.Sprint("servers=", n), func(b *testing.B) {
			var closing time.Duration
			for b.Loop() {
				e := New(b, n)
				b.StopTimer()
				began := time.Now()
				e.Close()
				closing += time.Since(began)
				b.StartTimer()
			}
			b.ReportMetric(closing.Seconds()*1000/float64(b.N), "close-ms/op")
		})
	}
}
