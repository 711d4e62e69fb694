// Package harness is what the tests on a testbed share. It boots and repairs hosts, runs scripts on them,
// and records what a test did. Its functions end the test on an error.
package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// hostPatience limits the time for an operation on hosts, on a busy machine.
const hostPatience = 3 * time.Minute

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	testutil.Must(t, err)
}

// Boot boots hosts, and removes them when the test ends. Their system follows from the name of the test, unless the options
// have one: see [testbed.Options.SystemFor].
func Boot(t *testing.T, o testbed.Options) *testbed.Testbed {
	t.Helper()
	testbed.Need(t)
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	o.System = o.SystemFor(t.Name())
	began := time.Now()
	tb, err := testbed.New(t.Context(), o)
	Must(t, err)
	t.Cleanup(func() { Must(t, tb.Close()) })
	t.Logf("%d hosts with %s=%s booted in %v", o.Hosts-o.Spare, testbed.SystemVariable, o.System, time.Since(began).Round(time.Millisecond))
	return tb
}

// Operator makes the last host the operator's machine, and returns it. Its root can log in to all hosts, and
// has the program bin at the path to.
func Operator(t *testing.T, tb *testbed.Testbed, bin, to string) *testbed.Host {
	t.Helper()
	h := tb.Host(len(tb.Hosts()) - 1)
	CopyIn(t, h, bin, to, "755")
	CopyIn(t, h, tb.KeyFile(), "/root/.ssh/id_ed25519", "600")
	CopyIn(t, h, tb.KnownHosts(), "/root/.ssh/known_hosts", "600")
	return h
}

// CopyIn copies a file to a host.
func CopyIn(t *testing.T, h *testbed.Host, from, to, mode string) {
	t.Helper()
	f, err := os.Open(from)
	Must(t, err)
	defer func() { _ = f.Close() }()
	WriteFile(t, h, f, to, mode)
}

// WriteFile writes a file on a host. Its path is absolute.
func WriteFile(t *testing.T, h *testbed.Host, text io.Reader, to, mode string) {
	t.Helper()
	_, err := h.ExecInput(t.Context(), text, "sh", "-c", `mkdir -p "${1%/*}/" && cat >"$1" && chmod "$2" "$1"`, "sh", to, mode)
	Must(t, err)
}

// Exec runs a shell script on a host, and returns its output without surrounding space.
func Exec(t *testing.T, h *testbed.Host, script string, args ...string) string {
	t.Helper()
	out, err := h.Exec(t.Context(), append([]string{"sh", "-c", script, "sh"}, args...)...)
	if err != nil {
		t.Fatalf("%s: %v", h.Name, err)
	}
	return strings.TrimSpace(out)
}

// Each calls do for all hosts concurrently.
func Each[Host any](t *testing.T, hosts []Host, do func(Host) error) {
	t.Helper()
	errs := make([]error, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() { errs[i] = do(h) })
	}
	wg.Wait()
	Must(t, errors.Join(errs...))
}

// ExecAll runs a shell script on all hosts concurrently.
func ExecAll(t *testing.T, hosts []*testbed.Host, script string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hostPatience)
	defer cancel()
	Each(t, hosts, func(h *testbed.Host) error {
		_, err := h.Exec(ctx, "sh", "-c", script)
		return err
	})
}

// Repair ends the faults of the network, boots all hosts and frees their disks. It also works in a cleanup.
func Repair(t *testing.T, tb *testbed.Testbed) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hostPatience)
	defer cancel()
	Must(t, tb.Heal(ctx))
	Each(t, tb.Hosts(), func(h *testbed.Host) error { return errors.Join(h.Boot(ctx), h.FreeDisk(ctx, "/var/lib")) })
}

// Logs returns what a shell script prints on each host, for the report of a failed test. It also works in
// a cleanup, and on hosts that are off.
func Logs(hosts []*testbed.Host, script string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	texts := make([]string, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() {
			out, err := h.Exec(ctx, append([]string{"sh", "-c", script, "sh"}, args...)...)
			texts[i] = fmt.Sprintf("==== %s (%v)\n%s\n", h.Name, err, out)
		})
	}
	wg.Wait()
	return strings.Join(texts, "")
}

// Connect creates a client on the controller for the servers of some hosts. It is closed with the test. One
// attempt to connect takes at most dial.
func Connect(t *testing.T, tb *testbed.Testbed, log *Transcript, hosts []*testbed.Host, session, dial time.Duration) *zk.Conn {
	t.Helper()
	conn, _ := hostclient.Start(t, tb, log, hosts, session, dial)
	return conn
}

// Within returns a function that calls look until it returns no error, for at most patience. The interval
// between the calls grows, because each call starts some processes.
func Within(patience time.Duration) func(t *testing.T, what string, look func() error) {
	next := func(last, _ time.Duration) time.Duration { return min(2*last, 400*time.Millisecond) }
	return func(t *testing.T, what string, look func() error) {
		t.Helper()
		testutil.Waiter{Limit: patience, Pause: 50 * time.Millisecond, Next: next}.NoError(t, what, look)
	}
}

// A Transcript records the steps of a test, which are printed if it fails. It is safe for concurrent use.
type Transcript struct {
	mu sync.Mutex
	b  strings.Builder
}

// Printf adds a paragraph. With this method, a transcript can be a client's logger.
func (l *Transcript) Printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(&l.b, time.Now().UTC().Format("15:04:05.000 ")+strings.TrimRight(format, "\n")+"\n", args...)
}

// Take returns the text and empties the transcript.
func (l *Transcript) Take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	return l.b.String()
}
