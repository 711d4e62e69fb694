package ensemble

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/need"
)

// The tests in this file take the files away from running servers.

// inDir runs a script in a server's directory.
func inDir(t *testing.T, e *Ensemble, sid int, script string) {
	t.Helper()
	testutil.RunIn(t, e.Dir(sid), "/bin/sh", "-ec", script)
}

// onServer runs a command of zkctl server.
func onServer(t *testing.T, e *Ensemble, sid int, args ...string) (string, error) {
	t.Helper()
	args = append(append([]string{"server"}, args...), "--config", filepath.Join(e.Dir(sid), "zoo.cfg"))
	return cli.Output(t, args...)
}

// waitFilesGone waits until a server reports files-gone, and returns the text.
func waitFilesGone(t *testing.T, e *Ensemble, sid int) (text string) {
	t.Helper()
	Eventually(t, fmt.Sprintf("server %d to report files-gone", sid), func() bool {
		if e.PID(sid) == 0 {
			t.Fatalf("server %d has ended", sid)
		}
		st := e.Status(sid)
		for _, c := range st.Conditions {
			if c.Code == "files-gone" && st.State == fourletter.NotServing {
				text = c.Text + "; " + c.Do
			}
		}
		return text != ""
	})
	return text
}

// rescue writes a server's data from its memory, and starts it again.
func rescue(t *testing.T, e *Ensemble, sid int, flags ...string) {
	t.Helper()
	if out, err := onServer(t, e, sid, append([]string{"stop", "--rescue"}, flags...)...); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	Eventually(t, "the process to end", func() bool { return e.PID(sid) == 0 })
	e.Restart(sid)
}

// keepCreating creates znodes through all servers until stop is called, which returns the acknowledged ones.
func keepCreating(t *testing.T, e *Ensemble, prefix string) (stop func() []string) {
	t.Helper()
	var mu sync.Mutex
	var acked []string
	var wg sync.WaitGroup
	var conns []*zk.Conn
	for i, addr := range e.Addrs() {
		c := client(t, addr)
		conns = append(conns, c)
		for j := range 4 {
			wg.Go(func() {
				for n := 0; ; n++ {
					path := fmt.Sprintf("/%s-%d-%d-%d", prefix, i, j, n)
					if _, err := c.Create(path, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
						return
					}
					mu.Lock()
					acked = append(acked, path[1:])
					mu.Unlock()
				}
			})
		}
	}
	Eventually(t, "some writes", func() bool { mu.Lock(); defer mu.Unlock(); return len(acked) >= 100 })
	return func() []string {
		for _, c := range conns {
			go c.Close() // it waits a second for a server that does not serve
		}
		wg.Wait()
		return acked
	}
}

func wantChildren(t *testing.T, addr string, names []string) {
	t.Helper()
	c := client(t, addr)
	defer c.Close()
	_, err := c.Sync("/")
	children, _, listErr := c.Children("/")
	if err != nil || listErr != nil {
		t.Fatal(err, listErr)
	}
	have := map[string]bool{}
	for _, name := range children {
		have[name] = true
	}
	for _, name := range names {
		if !have[name] {
			t.Fatalf("%s: /%s is lost, of %d acknowledged znodes", addr, name, len(names))
		}
	}
}

// busy makes logs roll and snapshots begin all the time.
func busy() map[string]string { return map[string]string{"snapCount": "40", "preAllocSize": "64"} }

// removeAll deletes both directories, also while the server creates files there.
const removeAll = "until rm -rf zkdata zkdatalog; do :; done"

func TestFilesGoneUnderStandalone(t *testing.T) {
	e := Start(t, Options{Config: busy()})
	var acked []string
	for i, script := range []string{removeAll, "mv zkdatalog moved", "mv zkdata former; mkdir -p zkdata/version-2"} {
		stop := keepCreating(t, e, fmt.Sprint(i))
		inDir(t, e, 1, script)
		if text := waitFilesGone(t, e, 1); !strings.Contains(text, e.Dir(1)) || !strings.Contains(text, "--rescue") {
			t.Errorf("%s: %s", script, text)
		}
		acked = append(acked, stop()...)
		for _, verb := range []string{"stop", "restart", "start"} {
			if out, err := onServer(t, e, 1, verb); err == nil || !strings.Contains(out, "server stop --rescue") {
				t.Fatalf("%s: server %s: %v\n%s", script, verb, err, out)
			}
		}
		rescue(t, e, 1)
		e.WaitAll()
		wantChildren(t, e.Addr(1), acked)
	}
	if out, err := onServer(t, e, 1, "stop", "--rescue"); err == nil || !strings.Contains(out, "nothing to rescue") {
		t.Errorf("a server with its files: %v\n%s", err, out)
	}
}

func TestFilesGoneUnderEnsemble(t *testing.T) {
	e := Start(t, Options{Servers: 3, Config: busy()})
	createMany(t, e.Addr(1), "before", 5)

	// The others go on without the leader, and it joins them when its directory is back.
	leader := e.WaitLeader()
	inDir(t, e, leader, "mv zkdata moved")
	waitFilesGone(t, e, leader)
	createMany(t, e.Addr(e.WaitLeader(leader)), "without", 5)
	inDir(t, e, leader, "mv moved zkdata")
	e.WaitAll()
	wantAll(t, e.Addr(leader), "without", 5)

	// All lose their files under load. The followers alone have every acknowledged write.
	leader = e.WaitLeader()
	stop := keepCreating(t, e, "n")
	for sid := 1; sid <= 3; sid++ {
		inDir(t, e, sid, removeAll)
	}
	for sid := 1; sid <= 3; sid++ {
		waitFilesGone(t, e, sid)
		inDir(t, e, sid, "! ls -d zkdata*")
	}
	acked := stop()
	if out, code := status(t, e); code == 0 || !strings.Contains(out, "files-gone (error)") {
		t.Errorf("status exits with %d:\n%s", code, out)
	}
	for sid := 1; sid <= 3; sid++ {
		if sid != leader {
			rescue(t, e, sid)
		}
	}
	wantChildren(t, e.Addr(e.WaitLeader()), acked)
	rescue(t, e, leader)
	e.WaitAll()
	wantChildren(t, e.Addr(leader), acked)
}

func TestPurgeIsNoLoss(t *testing.T) {
	e := Start(t, Options{Config: map[string]string{"snapCount": "20", "preAllocSize": "64", "tickTime": "10", "maxSessionTimeout": "20000"}})
	stop := keepCreating(t, e, "n")
	Eventually(t, "more snapshots than a purge keeps", func() bool {
		files, _ := filepath.Glob(filepath.Join(e.Dir(1), "zkdata", "version-2", "snapshot.*"))
		return len(files) > 4
	})
	for range 10 {
		cli.Must(t, "purge", "--config", filepath.Join(e.Dir(1), "zoo.cfg"))
	}
	stop()
	inDir(t, e, 1, "[ ! -e zkdata/version-2/snapshot.0 ]")
	if log := e.Log(1); strings.Contains(log, "files-gone") {
		t.Error(log)
	}
}

func TestDiskUnmounted(t *testing.T) {
	need.Root(t)
	e := Start(t, Options{Idle: true})
	dir := filepath.Join(e.Dir(1), "zkdata")
	mount := func() error { return syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m") }
	if err := mount(); err != nil {
		t.Fatalf("this user cannot mount: %v", err)
	}
	t.Cleanup(func() {
		for syscall.Unmount(dir, syscall.MNT_DETACH) == nil {
		}
	})
	e.RestartAll()
	createMany(t, e.Addr(1), "n", 5)

	// Another mount hides the directory for a while.
	e.check(mount())
	waitFilesGone(t, e, 1)
	e.check(syscall.Unmount(dir, syscall.MNT_DETACH))
	e.WaitAll()

	e.check(syscall.Unmount(dir, syscall.MNT_DETACH))
	if text := waitFilesGone(t, e, 1); !strings.Contains(text, "unmounted") {
		t.Error(text)
	}
	if out, err := onServer(t, e, 1, "stop", "--rescue"); err == nil || !strings.Contains(out, "--new-disk") {
		t.Fatalf("%v\n%s", err, out)
	}
	testutil.WantEntries(t, dir, 1) // myid was there before the mount
	rescue(t, e, 1, "--new-disk")
	e.WaitAll()
	wantAll(t, e.Addr(1), "n", 5)
}
