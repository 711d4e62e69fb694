package recipes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/test/ensemble"
)

var duration = flag.Duration("recipes.duration", 10*time.Second, "how long the holders of a lock work under faults")

// sessionTimeout is short, because tests wait until sessions expire.
const sessionTimeout = 20 * ensemble.TickTime

// exitLost is the status of zkctl when its lock was lost.
const exitLost = 9

// TestHoldersUnderFaults lets holders of a lock write their tokens to a file, while they and the servers fail. A token may not
// be written after a greater one.
func TestHoldersUnderFaults(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Servers: 3})
	e.WaitAll()
	history := filepath.Join(t.TempDir(), "history")
	// A holder writes for about a second.
	work := "for i in 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9; do echo $ZKCTL_LOCK_TOKEN >> " + history + "; sleep 0.03; done"
	var holders sync.WaitGroup
	working, stop := context.WithCancel(t.Context())
	defer holders.Wait()
	defer stop()
	for range 3 {
		holders.Go(func() {
			for working.Err() == nil {
				var stderr bytes.Buffer
				cmd := zkctl(t, "lock", "/lock", "--servers", e.ConnectString(), "--timeout", "60s", "--session-timeout", sessionTimeout.String(), "--", "sh", "-c", work)
				cmd.Stderr = &stderr
				err := cmd.Run()
				var exit *exec.ExitError
				if errors.As(err, &exit) && (exit.ExitCode() == exitLost || exit.ExitCode() == -1) { // -1: killed by this test
					continue
				}
				if err != nil {
					t.Errorf("zkctl lock: %v\n%s", err, stderr.String())
					return
				}
			}
		})
	}
	c := open(t, e)
	faults := []func(){
		func() { // a holder that is suspended for longer than its session
			pid := holder(t, c)
			_ = syscall.Kill(pid, syscall.SIGSTOP)
			time.Sleep(sessionTimeout * 5 / 4)
			_ = syscall.Kill(pid, syscall.SIGCONT)
		},
		func() {
			leader := e.WaitLeader()
			e.Kill(leader)
			e.WaitLeader(leader)
			e.Restart(leader)
		},
		func() { // a leader that does not know that there is another one
			leader := e.WaitLeader()
			e.Isolate(leader)
			e.WaitLeader(leader)
			e.Heal()
		},
		func() { _ = syscall.Kill(holder(t, c), syscall.SIGKILL) },
		func() {
			leader := e.WaitLeader()
			e.Pause(leader)
			e.WaitLeader(leader)
			e.Resume(leader)
		},
	}
	for i, end := 0, time.Now().Add(*duration); i < len(faults) || time.Now().Before(end); i++ {
		faults[i%len(faults)]()
		e.WaitAll()
	}
	ensemble.Eventually(t, "three holders to have written", func() bool {
		text, _ := os.ReadFile(history) // the first one creates it
		return len(slices.Compact(strings.Split(string(text), "\n"))) > 3
	})
	stop()
	holders.Wait()
	text := testutil.ReadFile(t, history)
	var last, number int64
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		token, err := strconv.ParseInt(line, 10, 64)
		if err != nil || token < last {
			t.Fatalf("line %d: token %s after %d, %v", i+1, line, last, err)
		}
		if token > last {
			number++
		}
		last = token
	}
	t.Logf("%d holders", number)
}

func open(t *testing.T, e *ensemble.Ensemble) *client.Client {
	t.Helper()
	return zkclient.Open(t, client.Config{Servers: e.Addrs()})
}

// holder waits until a process holds the lock, and returns it.
func holder(t *testing.T, c *client.Client) int {
	ctx, cancel := context.WithTimeout(t.Context(), ensemble.Patience)
	defer cancel()
	var data []byte
	ensemble.Eventually(t, "a holder", func() bool {
		if list, err := recipes.Queue(ctx, c, "/lock"); err == nil && len(list) > 0 {
			data = list[0].Data
		}
		return data != nil
	})
	var who struct{ PID int }
	if err := json.Unmarshal(data, &who); err != nil || who.PID <= 0 {
		t.Fatalf("%s: %v", data, err)
	}
	return who.PID
}

// TestRegistrationComesBack suspends a registered service until its session has expired.
func TestRegistrationComesBack(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Servers: 3})
	e.WaitAll()
	c := open(t, e)
	lists := make(chan []recipes.Member, 100)
	go func() {
		_ = recipes.WatchMembers(t.Context(), c, "/services/web", func(list []recipes.Member) error {
			lists <- list
			return nil
		})
	}()
	next := func(want string) recipes.Member {
		t.Helper()
		select {
		case list := <-lists:
			names := ""
			for _, m := range list {
				names += m.Name + "=" + string(m.Data) + " "
			}
			if strings.TrimSpace(names) != want {
				t.Fatalf("members %q, not %q", names, want)
			}
			if len(list) > 0 {
				return list[0]
			}
		case <-time.After(ensemble.Patience):
			t.Fatalf("the members never were %q", want)
		}
		return recipes.Member{}
	}
	next("")
	cmd := zkctl(t, "register", "/services/web", "--name", "a", "--data", "10.0.0.1", "--servers", e.ConnectString(), "--session-timeout", sessionTimeout.String(), "--", "sleep", "1000")
	must(t, cmd.Start())
	first := next("a=10.0.0.1")
	leader := e.WaitLeader()
	e.Kill(leader)
	e.WaitLeader(leader)
	e.Restart(leader)
	e.WaitAll()
	must(t, cmd.Process.Signal(syscall.SIGSTOP))
	next("")
	must(t, cmd.Process.Signal(syscall.SIGCONT))
	if again := next("a=10.0.0.1"); again.Session == first.Session {
		t.Errorf("the session %x did not expire", first.Session)
	}
	must(t, cmd.Process.Signal(syscall.SIGTERM))
	_ = cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != syscall.SIGTERM {
		t.Errorf("ended with %v after SIGTERM", cmd.ProcessState)
	}
	next("")
}
