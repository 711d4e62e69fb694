package load

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/pki"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// steady describes three servers that keep their leader on a busy machine, and do not wait for the disk.
func steady() ensemble.Options {
	return ensemble.Options{Servers: 3, Config: map[string]string{"fastFailover": "false", "syncLimit": "50", "forceSync": "no"}}
}

// config describes a small run on the ensemble.
func config(e *ensemble.Ensemble) bench.Config {
	return bench.Config{
		Client: client.Config{Servers: e.Addrs(), Dial: new(net.Dialer).DialContext}, Path: "/users/bench",
		Connections: 5, Window: 3, Size: bench.Sizes{Min: 0, Max: 300}, Keys: 150, Timeout: ensemble.Patience,
	}
}

// connect returns a client for the test itself.
func connect(t *testing.T, e *ensemble.Ensemble) *client.Client {
	t.Helper()
	return zkclient.Open(t, client.Config{Servers: e.Addrs()})
}

// checkChildren checks the names below a znode.
func checkChildren(t *testing.T, c *client.Client, path string, want ...string) {
	t.Helper()
	names, _, err := c.Children(t.Context(), path)
	slices.Sort(names)
	if err != nil || strings.Join(names, " ") != strings.Join(want, " ") {
		t.Errorf("%s has %q (%v), want %q", path, names, err, want)
	}
}

// measure adds up rounds of a load, with their errors, until the server has worked in one. A stall can outlast a round.
func measure(t *testing.T, b *bench.Bench, l bench.Load) *bench.Result {
	t.Helper()
	sum := new(bench.Result)
	for end := time.Now().Add(ensemble.Patience); time.Now().Before(end); {
		r, err := b.Run(t.Context(), l)
		if err != nil {
			t.Fatalf("%+v: %v", l, err)
		}
		sum.Add(r)
		if sum.Latency.Count() > 0 && sum.CPU > 0 && (l.Kind != bench.Mix || sum.Reads.Count() > 0 && sum.Writes.Count() > 0) {
			break
		}
	}
	return sum
}

// TestLoads runs each load on servers of zkctl and of Apache ZooKeeper, and checks that the znodes of the run are deleted, and no
// others.
func TestLoads(t *testing.T) {
	for _, kind := range []struct {
		name   string
		launch func(testing.TB) ensemble.Launcher
	}{{"zkctl", ensemble.Zkctl}, {"Apache", ensemble.Java}} {
		t.Run(kind.name, func(t *testing.T) {
			launch := kind.launch(t)
			e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher { return launch }})
			c := connect(t, e)
			if _, err := c.Create(t.Context(), "/users", nil); err != nil {
				t.Fatal(err)
			}
			cfg := config(e)
			cfg.Processes = []bench.Process{bench.Process(e.PID(1))}
			b, err := bench.Open(t.Context(), cfg)
			testutil.Must(t, err)
			for _, l := range []bench.Load{
				{Kind: bench.Create}, {Kind: bench.Set}, {Kind: bench.Get}, {Kind: bench.Mix, Reads: 50}, {Kind: bench.Multi, Ops: 7},
				{Kind: bench.Multi, Ops: 7, Creates: true}, {Kind: bench.Watch, Watched: 100}, {Kind: bench.Session}, {Kind: bench.Set, Rate: 200},
				{Kind: bench.Watch, Watched: 1, Rate: 50}, {Kind: bench.Session, Rate: 50},
			} {
				l.Duration = 300 * time.Millisecond
				r := measure(t, b, l)
				if r.Latency.Count() == 0 || len(r.Errors) > 0 || r.CPU <= 0 || r.Memory <= 0 || r.Latency.Max() <= 0 {
					t.Errorf("%+v: %d answers, max %v, errors %v, CPU %v, memory %d", l, r.Latency.Count(), r.Latency.Max(), r.Errors, r.CPU, r.Memory)
				}
				if l.Kind == bench.Mix && (r.Reads.Count() == 0 || r.Writes.Count() == 0) {
					t.Errorf("mix has %d reads and %d writes", r.Reads.Count(), r.Writes.Count())
				}
			}
			checkChildren(t, c, "/users", "bench")
			testutil.Must(t, b.Close(t.Context()))
			checkChildren(t, c, "/users")
			checkChildren(t, c, "/", "users", "zookeeper")
		})
	}
}

// TestServerDies kills a server while it gets requests. The run goes on with the others.
func TestServerDies(t *testing.T) {
	e := ensemble.Start(t, steady())
	for _, kind := range []bench.Kind{bench.Create, bench.Get, bench.Watch} {
		t.Run(string(kind), func(t *testing.T) {
			cfg := config(e)
			cfg.Connections, cfg.Timeout = 9, 5*time.Second
			b, err := bench.Open(t.Context(), cfg)
			testutil.Must(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			type outcome struct {
				r   *bench.Result
				err error
			}
			done := make(chan outcome, 1)
			go func() {
				r, err := b.Run(ctx, bench.Load{Kind: kind, Watched: 3, Duration: time.Hour})
				done <- outcome{r, err}
			}()
			victim := e.WaitLeader()
			count := func(sid int) int64 { return e.Status(sid).Received }
			before := count(victim)
			ensemble.Eventually(t, "requests", func() bool { return count(victim) > before+200 })
			e.Kill(victim)
			leader := e.WaitLeader(victim)
			before = count(leader)
			ensemble.Eventually(t, "requests after the election", func() bool { return count(leader) > before+200 })
			cancel()
			got := <-done
			if !errors.Is(got.err, context.Canceled) || got.r == nil {
				t.Fatalf("%v, %v", got.r, got.err)
			}
			if got.r.Latency.Count() == 0 || got.r.Reconnects == 0 || got.r.Pause <= 0 {
				t.Errorf("%d answers, %d lost connections, longest pause %v", got.r.Latency.Count(), got.r.Reconnects, got.r.Pause)
			}
			if err := b.Close(t.Context()); err != nil {
				t.Error(err)
			}
			checkChildren(t, connect(t, e), "/", "zookeeper")
			e.RestartAll()
		})
	}
}

// TestServerHangs suspends a server, which keeps its connections open. They are replaced by others.
func TestServerHangs(t *testing.T) {
	e := ensemble.Start(t, steady())
	cfg := config(e)
	cfg.Client.Servers, cfg.Connections, cfg.Timeout = cfg.Client.Servers[:2], 50, 2*time.Second
	b, err := bench.Open(t.Context(), cfg)
	testutil.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	results := make(chan *bench.Result, 1)
	go func() {
		r, _ := b.Run(ctx, bench.Load{Kind: bench.Get, Duration: time.Hour}) // the error is that of ctx
		results <- r
	}()
	ensemble.Eventually(t, "requests", func() bool { return e.Status(1).Received > 1000 && e.Status(2).Received > 1000 })
	e.Pause(1)
	ensemble.Eventually(t, "all connections on the other server", func() bool { return e.Status(2).Connections >= int64(cfg.Connections) })
	e.Resume(1)
	cancel()
	r := <-results
	if r == nil {
		t.Fatal("no result")
	}
	if r.Reconnects == 0 || len(r.Errors) == 0 || !strings.Contains(r.Errors[0].First, "no answer for 2s") {
		t.Errorf("%+v", r.Errors)
	}
	if err := b.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestRateCountsLateRequests suspends the only server while requests are due. They are sent later and counted, so the pause
// shows in the latencies.
func TestRateCountsLateRequests(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	b, err := bench.Open(t.Context(), config(e))
	testutil.Must(t, err)
	defer b.Close(t.Context())
	_, err = b.Run(t.Context(), bench.Load{Kind: bench.Get, Duration: time.Millisecond}) // creates the znodes
	testutil.Must(t, err)
	const rate, pause = 1000, 300 * time.Millisecond
	suspended := make(chan struct{})
	time.AfterFunc(100*time.Millisecond, func() {
		defer close(suspended)
		_ = syscall.Kill(e.PID(1), syscall.SIGSTOP)
		time.Sleep(pause)
		_ = syscall.Kill(e.PID(1), syscall.SIGCONT)
	})
	r, err := b.Run(t.Context(), bench.Load{Kind: bench.Get, Rate: rate, Duration: time.Second})
	<-suspended
	testutil.Must(t, err)
	if n := r.Latency.Count(); n < rate-1 || n > rate+1 {
		t.Errorf("%d requests, want %d", n, rate)
	}
	// A generator that waits for the answers before it sends the next requests would count 15 slow ones.
	slow := uint64(0)
	for _, bin := range r.Latency.Bins() {
		if bin.Below > 50*time.Millisecond {
			slow += bin.Count
		}
	}
	if slow < 100 {
		t.Errorf("only %d requests were slow, although the server was suspended for %v", slow, pause)
	}
}

// startCommand starts zkctl bench.
func startCommand(t *testing.T, e *ensemble.Ensemble, args ...string) (cmd *exec.Cmd, out *bytes.Buffer) {
	t.Helper()
	cmd = exec.Command(ensemble.Binary(t), append([]string{"bench", "--servers", e.ConnectString(), "--warmup", "0s"}, args...)...)
	out = new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = out, out
	testutil.Must(t, cmd.Start())
	return cmd, out
}

// TestInterrupt ends zkctl bench with Ctrl-C and with SIGTERM. It prints what it has measured, and leaves no znodes.
func TestInterrupt(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	c := connect(t, e)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		cmd, out := startCommand(t, e, "create", "--duration", "1h")
		ensemble.Eventually(t, "znodes of the run", func() bool {
			runs, _, err := c.Children(t.Context(), "/zkctl-bench")
			if err != nil || len(runs) == 0 {
				return false
			}
			n, err := c.AllChildrenNumber(t.Context(), "/zkctl-bench/"+runs[0])
			return err == nil && n > 1000
		})
		testutil.Must(t, cmd.Process.Signal(sig))
		err := cmd.Wait()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != 1 || !strings.Contains(out.String(), "\ncreate ") {
			t.Errorf("%v: %v\n%s", sig, err, out)
		}
		checkChildren(t, c, "/", "zookeeper")
	}
}

// TestCredentials measures an ensemble that allows only users with a password, over TLS.
func TestCredentials(t *testing.T) {
	authority := pki.NewAuthority(t, "CA")
	dir := t.TempDir()
	file := func(name string, data []byte) string {
		return testutil.WriteFile(t, filepath.Join(dir, name), string(data), 0o600)
	}
	server := file("server.pem", authority.Issue(t, pki.Request{Name: "server", Hosts: []string{"127.0.0.1"}}).StorePEM(t))
	ca, users := file("ca.pem", authority.CertPEM()), file("ann", []byte("digest:ann:secret\n"))
	port := strconv.Itoa(freeport.One(t))
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{
		"secureClientPort": port, "secureClientPortAddress": "127.0.0.1", "ssl.clientAuth": "none",
		"ssl.keyStore.location": server, "ssl.trustStore.location": ca,
	}})
	c := connect(t, e)
	testutil.Must(t, c.AddAuth(t.Context(), "digest", []byte("ann:secret")))
	_, err := c.Create(t.Context(), "/ann", nil, client.WithACL(client.CreatorACL()...))
	testutil.Must(t, err)
	run := func(args ...string) (string, error) {
		args = append([]string{"bench", "--servers", "127.0.0.1:" + port, "--tls-ca", ca, "--path", "/ann/bench", "--duration", "200ms", "--warmup", "0s"}, args...)
		return cli.Output(t, args...)
	}
	if out, err := run("--auth-file", users); err != nil || !strings.Contains(out, "\nset ") {
		t.Errorf("%v\n%s", err, out)
	}
	var exit *exec.ExitError
	if out, err := run(); !errors.As(err, &exit) || exit.ExitCode() != 6 || !strings.Contains(out, "--auth-file") {
		t.Errorf("without a password: %v\n%s", err, out)
	}
	checkChildren(t, c, "/ann")
}
