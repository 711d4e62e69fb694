package restart

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/pki"
)

// Each case changes settings or users, and names the clients that must then be closed. The others stay.
func TestWhoStays(t *testing.T) {
	const users = `user_ann="a" user_bob="b" previous_bob="old"`
	clients := map[string]client.Config{
		"nobody": {}, "other digest": digest("eve:e"), "ann by SASL": sasl("ann", "a"), "ann by digest": digest("ann:a"),
		"bob": sasl("bob", "b"), "bob before": sasl("bob", "old"),
	}
	for name, c := range map[string]struct {
		set      map[string]string
		users    string
		closed   []string
		foreseen bool // the forecast counts them
	}{
		"nothing":             {},
		"another setting":     {foreseen: true, set: map[string]string{"snapCount": "5000"}},
		"a new user":          {users: users + ` user_cy="c"`},
		"a removed user":      {users: `user_bob="b" previous_bob="old"`, closed: []string{"ann by SASL", "ann by digest"}},
		"a new password":      {users: `user_ann="a" user_bob="new" previous_bob="b"`, closed: []string{"bob before"}},
		"no digest for users": {set: map[string]string{"sasl.acceptDigestLogin": "false"}, closed: []string{"ann by digest"}},
		"another hash":        {set: map[string]string{"DigestAuthenticationProvider.digestAlg": "SHA-256"}, closed: []string{"ann by digest", "other digest"}},
		"logins are required": {set: map[string]string{"sessionRequireClientSASLAuth": "true"}, closed: []string{"nobody", "other digest"}},
		"a shorter session":   {foreseen: true, set: map[string]string{"maxSessionTimeout": "20000"}, closed: slices.Collect(maps.Keys(clients))},
		"another super user":  {foreseen: true, set: map[string]string{"superUser": "bob"}, closed: []string{"ann by SASL", "ann by digest"}},
		"the same session":    {foreseen: true, set: map[string]string{"maxSessionTimeout": "40000"}},
		"another port":        {set: map[string]string{"clientPort": "2182"}, closed: slices.Collect(maps.Keys(clients))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := writeUsers(t, filepath.Join(t.TempDir(), "jaas.conf"), users)
			config := withUsers(file)
			config["superUser"] = "ann"
			e, connected := start(t, 1, config), make(map[string]*user)
			logins := make(map[string][]string)
			for who, cfg := range clients {
				connected[who] = connect(t, e.Addr(1), cfg)
				logins[who] = connected[who].logins(t)
			}
			for key, value := range c.set {
				set(t, e, 1, key, value)
			}
			if c.users != "" {
				writeUsers(t, file, c.users)
			}
			if out, _ := cli.Output(t, "server", "forecast", filepath.Join(e.Dir(1), "zoo.cfg")); c.foreseen && !strings.HasPrefix(out, fmt.Sprint(len(clients)-len(c.closed), " of ")) {
				t.Errorf("the forecast is %q", out)
			}
			testutil.Must(t, e.RestartInPlace(1))
			for who, u := range connected {
				if kept := u.kept(t); kept == slices.Contains(c.closed, who) {
					t.Errorf("%s: kept is %v", who, kept)
				} else if kept && c.set["superUser"] == "" && !slices.Equal(u.logins(t), logins[who]) {
					t.Errorf("%s is %q, and was %q", who, u.logins(t), logins[who])
				}
			}
			if ev := lastEvent(t, e, 1, events.Kept, "restart"); int(ev.Of) != len(clients) || int(ev.Count) != len(clients)-len(c.closed) || (ev.Cause == "") != (c.closed == nil) {
				t.Errorf("the event is %+v", ev)
			}
		})
	}
}

// Clients may send their logins before the server has any. They get what a new connection would.
func TestLoginsAreSwitchedOn(t *testing.T) {
	t.Parallel()
	e := start(t, 1, nil)
	byDigest, bySASL := connect(t, e.Addr(1), digest("ann:a")), connect(t, e.Addr(1), sasl("ann", "a"))
	for key, value := range withUsers(writeUsers(t, filepath.Join(t.TempDir(), "jaas.conf"), `user_ann="a"`)) {
		set(t, e, 1, key, value)
	}
	testutil.Must(t, e.RestartInPlace(1))
	if !byDigest.kept(t) || bySASL.kept(t) {
		t.Error("only the client that has tried SASL must connect again")
	}
	for _, u := range []*user{byDigest, bySASL} {
		if testutil.Must(t, u.WaitConnected(t.Context())); !slices.Contains(u.logins(t), "sasl:ann") {
			t.Errorf("it is %q", u.logins(t))
		}
	}
}

// A rolling restart ends like this. The leader has not pinged the others since the follower started.
func TestLeaderChangeRightAfterRestart(t *testing.T) {
	t.Parallel()
	e := start(t, 5, map[string]string{"tickTime": "4000", "fastFailover": "false", "clientHoldTime": "10000"})
	e.WaitAll()
	follower := e.Follower()
	u := connect(t, e.Addr(follower), client.Config{})
	testutil.Must(t, e.RestartInPlace(follower))
	e.WaitServing(follower)
	if !u.kept(t) {
		t.Fatal("the restart has closed the connection")
	}
	if e.MoveLeader(follower); !u.kept(t) {
		t.Error("the leader change has closed the connection")
	}
}

// withTLS adds TLS to the port for clients, and returns the configuration of a client.
func withTLS(t *testing.T, config map[string]string) *tls.Config {
	t.Helper()
	ca := pki.NewAuthority(t, "ca")
	id := ca.Issue(t, pki.Request{Name: "zk", Hosts: []string{"zk"}})
	maps.Copy(config, map[string]string{"client.portUnification": "true", "ssl.clientAuth": "none",
		"ssl.keyStore.location": pki.Write(t, t.TempDir(), "zk.pem", id.StorePEM(t))})
	return &tls.Config{RootCAs: ca.Pool(), ServerName: "zk"}
}

func TestTLSReconnects(t *testing.T) {
	t.Parallel()
	config := make(map[string]string)
	trust := withTLS(t, config)
	e := start(t, 1, config)
	secure, plain := connect(t, e.Addr(1), client.Config{TLS: trust}), connect(t, e.Addr(1), client.Config{})
	testutil.Must(t, e.RestartInPlace(1))
	if secure.kept(t) || !plain.kept(t) {
		t.Error("only the client with TLS must connect again")
	}
	if ev := lastEvent(t, e, 1, events.Kept, "restart"); ev.Text != "kept 1 of 2 clients connected through the restart" || ev.Cause != "it uses TLS (1)" {
		t.Errorf("the event is %+v", ev)
	}
}

func TestReload(t *testing.T) {
	t.Parallel()
	file := writeUsers(t, filepath.Join(t.TempDir(), "jaas.conf"), `user_ann="a" user_bob="b"`)
	config := withUsers(file)
	trust := withTLS(t, config)
	e := start(t, 1, config)
	login := func(name, password string) *user {
		cfg := sasl(name, password)
		cfg.TLS = trust
		return connect(t, e.Addr(1), cfg)
	}
	reload := func() (string, error) { return cli.Output(t, "server", "reload", filepath.Join(e.Dir(1), "zoo.cfg")) }
	ann, bob := login("ann", "a"), login("bob", "b")

	testutil.WriteFile(t, file, "Server {", 0o600)
	if out, err := reload(); err == nil || !strings.Contains(out, file) || !ann.kept(t) || !bob.kept(t) {
		t.Fatalf("a broken file: %v: %s", err, out)
	}
	writeUsers(t, file, `user_ann="new" previous_ann="a" user_cy="c"`)
	if out, err := reload(); err != nil || !strings.Contains(out, "closed 1 connection") || !ann.kept(t) || bob.kept(t) {
		t.Fatalf("%v: %s", err, out)
	}
	if got := login("cy", "c").logins(t); !slices.Equal(got, []string{"sasl:cy"}) {
		t.Errorf("the new user is %q", got)
	}
	testutil.Contains(t, rawconn.Word(t, e.Addr(1), []byte("logn"), ensemble.Patience), "previous")
	fresh := login("ann", "new")
	writeUsers(t, file, `user_ann="new"`)
	if out, err := reload(); err != nil || ann.kept(t) || !fresh.kept(t) {
		t.Errorf("without the previous password: %v: %s", err, out)
	}
	lastEvent(t, e, 1, events.Users, "")
}

// The leader's log has more than the window in memory and more than a snapshot, and the follower still gets it.
func TestEventsOfEveryKindOfWatch(t *testing.T) {
	t.Parallel()
	e, ctx := start(t, 3, map[string]string{"syncLimit": "100", "snapshotSizeFactor": "0.01"}), t.Context()
	sid := e.Follower()
	writer, watcher := connect(t, e.Addr(e.WaitLeader()), client.Config{}), connect(t, e.Addr(sid), client.Config{})
	for _, path := range []string{"/data", "/children", "/persistent", "/deep"} {
		_, err := watcher.Create(ctx, path, nil)
		testutil.Must(t, err)
	}
	_, _, data, err1 := watcher.GetW(ctx, "/data")
	_, _, children, err2 := watcher.ChildrenW(ctx, "/children")
	_, exists, _ := watcher.StatW(ctx, "/new")
	persistent, err3 := watcher.AddWatch(ctx, "/persistent", false)
	deep, err4 := watcher.AddWatch(ctx, "/deep", true)
	testutil.Must(t, errors.Join(err1, err2, err3, err4))

	e.Cut(sid, e.WaitLeader()) // so that it misses the writes
	ops := []client.Op{client.SetOp("/data", nil, -1), client.CreateOp("/children/a", nil), client.CreateOp("/new", nil), client.CreateOp("/deep/a", nil), client.CreateOp("/deep/a/b", nil)}
	_, err := writer.Multi(ctx, ops...)
	testutil.Must(t, err)
	const sets = 600
	failed := make(chan error, sets)
	for range sets {
		go func() { _, err := writer.Set(ctx, "/persistent", nil, -1); failed <- err }()
	}
	for range sets {
		testutil.Must(t, <-failed)
	}
	testutil.Must(t, e.RestartInPlace(sid))
	e.Reset(sid, e.WaitLeader())
	e.Heal()
	if !watcher.kept(t) {
		t.Fatalf("the connection was closed; syncs: %q", e.Syncs(e.WaitLeader(), sid))
	}
	for name, w := range map[string]struct {
		*client.Watch
		want int
	}{"data": {data, 1}, "children": {children, 1}, "exists": {exists, 1}, "persistent": {persistent, sets}, "recursive": {deep, 2}} {
		for i := range w.want {
			select {
			case <-w.Events():
			case <-time.After(ensemble.Patience):
				t.Fatalf("the %s watch got %d of %d events", name, i, w.want)
			}
		}
	}
}

// A server that cannot join again sends nothing, and closes the connection while the session still has its lock. The
// client here has no timeout of its own.
func TestClosedBeforeTheSessionExpires(t *testing.T) {
	t.Parallel()
	e := start(t, 3, nil)
	sid := e.Follower()
	conn := rawconn.Session(t, e.Addr(sid), 9*time.Second, ensemble.Patience)
	create := proto.CreateRequest{Path: "/lock", ACL: proto.WorldAnyone(), Flags: proto.ModeEphemeral}
	rawconn.Ask(t, conn, create.Append(proto.RequestHeader{Xid: 1, Op: proto.OpCreate}.Append(nil), proto.OpCreate))
	other := connect(t, e.Addr(e.WaitLeader()), client.Config{})
	e.Isolate(sid)
	testutil.Must(t, e.RestartInPlace(sid))
	_, _ = conn.Write(rawconn.Frame(proto.RequestHeader{Xid: proto.XidPing, Op: proto.OpPing}.Append(nil)))
	if got, err := io.ReadAll(conn); len(got) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the client got %q, %v", got, err)
	}
	if _, err := other.Stat(t.Context(), "/lock"); err != nil {
		t.Errorf("the lock was gone before its holder was told: %v", err)
	}
}

// Connections before and within their handshake go on.
func TestUnfinishedHandshakes(t *testing.T) {
	t.Parallel()
	e := start(t, 1, nil)
	hello := rawconn.Frame(rawconn.Hello{Timeout: 30 * time.Second}.Bytes())
	conns := make(map[int]net.Conn)
	for _, sent := range []int{0, 2, 4, 9} {
		conns[sent] = rawconn.Dial(t, e.Addr(1), ensemble.Patience)
		_, err := conns[sent].Write(hello[:sent])
		testutil.Must(t, err)
	}
	e.WaitAll() // they are accepted by now
	testutil.Must(t, e.RestartInPlace(1))
	for sent, conn := range conns {
		_, err := conn.Write(hello[sent:])
		if _, readErr := rawconn.Read(conn); err != nil || readErr != nil {
			t.Errorf("after %d bytes: %v, %v", sent, err, readErr)
		}
	}
}

// Data that differ from the tree close all connections, because their clients would miss events.
func TestOtherData(t *testing.T) {
	t.Parallel()
	e := start(t, 1, nil)
	u := connect(t, e.Addr(1), client.Config{})
	data := t.TempDir()
	testutil.Must(t, restartWith(t, e, withData(t, e, data)))
	ensemble.Eventually(t, "the reason in an event", func() bool {
		all, _ := events.Read(data)
		return slices.ContainsFunc(all, func(ev events.Event) bool { return strings.Contains(ev.Cause, "the data on disk differ") })
	})
	if u.kept(t) {
		t.Error("the connection was kept")
	}
}

// For systemd the server runs all the time, so the next program feeds the watchdog before it has started. A FIFO in the place
// of a file holds it there.
func TestWatchdogWhileLoading(t *testing.T) {
	t.Parallel()
	name := fmt.Sprint("@zkctl-test-", rand.Uint64())
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	testutil.Must(t, err)
	t.Cleanup(func() { _ = systemd.Close() })
	var fed, stopping atomic.Int32
	go func() {
		b := make([]byte, 100)
		for n, err := systemd.Read(b); err == nil; n, err = systemd.Read(b) {
			fed.Add(int32(strings.Count(string(b[:n]), "WATCHDOG=1")))
			stopping.Add(int32(strings.Count(string(b[:n]), "STOPPING")))
		}
	}()
	program := filepath.Join(t.TempDir(), "zkctl")
	e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher {
		return func(config string) *exec.Cmd {
			cmd := ensemble.Zkctl(t)(config)
			cmd.Args[0] = program // as in its unit
			cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+name, "WATCHDOG_USEC=60000")
			return cmd
		}
	}})
	data := t.TempDir()
	fifo := filepath.Join(data, "version-2", "snapshot.0")
	testutil.Must(t, errors.Join(os.Mkdir(filepath.Dir(fifo), 0o755), syscall.Mkfifo(fifo, 0o600)))
	testutil.Must(t, os.Rename(withData(t, e, data), program))
	testutil.Must(t, restartWith(t, e, program))
	ensemble.Eventually(t, "the next program", func() bool {
		pid, _ := daemon.Running(filepath.Join(data, daemon.PIDFileName))
		return pid != 0
	})
	before := fed.Load()
	ensemble.Eventually(t, "the watchdog to be fed", func() bool { return fed.Load() > before+20 })
	if stopping.Load() != 0 || strings.Count(e.Log(1), "msg=started") != 1 {
		t.Errorf("the server has stopped for systemd (%d times), or has not waited for its snapshot", stopping.Load())
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	e := start(t, 1, nil)
	u, config := connect(t, e.Addr(1), client.Config{}), filepath.Join(e.Dir(1), "zoo.cfg")
	for program, want := range map[string]string{
		script(t, "exit 2"): "cannot take over", // as every release before 0.5.0 does
		script(t, fmt.Sprintf(`%q "$@"; exit`, ensemble.Binary(t))): "as another process",
		"/no/such/program": "no such file",
	} {
		if err := restartWith(t, e, program); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if out, err := cli.Output(t, "server", "restart", "--keep-connections", "--log-level", "debug", config); err == nil || !strings.Contains(out, "takes no --log-level") {
		t.Errorf("with a flag: %v: %s", err, out)
	}
	taken, text := testutil.Listen(t).Addr().(*net.TCPAddr), string(testutil.ReadFile(t, config))
	for lines, want := range map[string]string{
		"java.security.auth.login.config=/no/such/jaas.conf":               "would not start",
		"dataLogDir=" + filepath.Join(t.TempDir(), "mistyped"):             "dataDir or dataLogDir has changed",
		fmt.Sprint("clientPortAddress=127.0.0.1\nclientPort=", taken.Port): "the port is held by",
	} {
		testutil.WriteFile(t, config, text+lines+"\n", 0o644)
		if err := e.RestartInPlace(1); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "ordinary restart") {
			t.Errorf("with %s: %v", lines, err)
		}
	}
	if !u.kept(t) || strings.Contains(e.Log(1), "restarting in place") {
		t.Error("the server has not served on")
	}
}

// startProgram starts three servers with a program.
func startProgram(t *testing.T, program string) *ensemble.Ensemble {
	t.Helper()
	return ensemble.Start(t, ensemble.Options{Servers: 3, Config: ensemble.Steady(nil), Launch: func(int) ensemble.Launcher {
		return func(config string) *exec.Cmd {
			return exec.Command(program, "server", "start-foreground", "--config", config)
		}
	}})
}

// A release before 0.5.0 neither takes connections over, nor passes them on.
func TestOlderRelease(t *testing.T) {
	t.Parallel()
	old := ensemble.Released(t, "0a0c0bc3")
	if err := restartWith(t, start(t, 1, nil), old); err == nil || !strings.Contains(err.Error(), "cannot take over") {
		t.Errorf("to the release: %v", err)
	}
	if err := startProgram(t, old).RestartInPlace(1); err == nil || !strings.Contains(err.Error(), "the server runs an older zkctl") {
		t.Errorf("from the release: %v", err)
	}
}

// The last release passes a connection on to this program, and takes it back.
func TestLastRelease(t *testing.T) {
	t.Parallel()
	releases := ensemble.Releases()
	last := ensemble.Released(t, releases[len(releases)-1])
	e := startProgram(t, last)
	u := connect(t, e.Addr(1), client.Config{})
	_, err := u.AddWatch(t.Context(), "/", true)
	testutil.Must(t, err)
	for i, program := range []string{ensemble.Binary(t), last} {
		testutil.Must(t, restartWith(t, e, program))
		ensemble.Eventually(t, "the restart with "+program, func() bool {
			all, _ := events.Read(filepath.Join(e.Dir(1), "zkdata"))
			return len(slices.DeleteFunc(all, func(ev events.Event) bool { return ev.Kind != events.Kept || ev.Code != "restart" })) > i
		})
		pid, _ := daemon.Running(filepath.Join(e.Dir(1), "zkdata", daemon.PIDFileName))
		runs, errRuns := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
		want, errWant := os.Stat(program)
		if testutil.Must(t, errors.Join(errRuns, errWant)); !os.SameFile(runs, want) {
			t.Fatalf("the server does not run %s", program)
		}
		if !u.kept(t) {
			t.Fatalf("the restart with %s has closed the connection", program)
		}
		if n := e.Status(1).Watches; n != 1 {
			t.Fatalf("the restart with %s has left %d of 1 watches", program, n)
		}
	}
}
