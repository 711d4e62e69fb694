package limits

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var (
	fullPast = flag.Bool("limits.past", sample.All(), "measure the reading of history at 200,000 and 2 million znodes")
	pastJob  = flag.String("limits.past.job", "", "used by TestCostOfHistory for the process that asks")
)

// A question is asked by a process of its own, so that its memory can be measured.
type question struct {
	Binary, Dir string
	Path        string
	Changes     bool
	At, Last    past.Zxid

	Found              int
	Took               time.Duration
	HostCPU, CallerCPU time.Duration
	HostKiB, CallerKiB int64
	Sent               int64
}

// TestCostOfHistory prints the table of docs/reference/limits.md. The memory on the host must not grow with the tree.
func TestCostOfHistory(t *testing.T) {
	need.Integration(t)
	if *pastJob != "" {
		answer(t, *pastJob)
		return
	}
	sizes, subtree := []int{2000, 300_000}, 1000
	if *fullPast {
		sizes, subtree = []int{200_000, 2_000_000}, 100_000
	}
	var host []int64
	for _, size := range sizes {
		q := question{Binary: ensemble.Binary(t), Dir: t.TempDir()}
		q.At, q.Last = writeHistory(t, q.Dir, size, subtree)
		for _, row := range []struct {
			what, path string
			changes    bool
			want       int
		}{{"one znode", "/app/0/0", false, 1}, {"the subtree", "/app", false, subtree}, {"its deletes", "/app", true, subtree}, {"the whole tree", "/", false, size}} {
			if row.path != "/" && !*fullPast {
				continue
			}
			q.Path, q.Changes = row.path, row.changes
			a := ask(t, q)
			if a.Found != row.want {
				t.Errorf("%s: %d znodes with a value, want %d", row.what, a.Found, row.want)
			}
			t.Logf("| %d | %s | %.1f s | %.1f s | %d MiB | %.1f s | %d MiB | %.1f MiB |", size, row.what, a.Took.Seconds(),
				a.HostCPU.Seconds(), a.HostKiB>>10, a.CallerCPU.Seconds(), a.CallerKiB>>10, float64(a.Sent)/(1<<20))
			if host = append(host, a.HostKiB); a.HostKiB > host[0]+32<<10 {
				t.Errorf("%s of %d znodes needs %d MiB on the host, and the first question %d MiB", row.what, size, a.HostKiB>>10, host[0]>>10)
			}
		}
	}
}

func ask(t *testing.T, q question) question {
	file := filepath.Join(t.TempDir(), "question")
	text, err := json.Marshal(q)
	check(t, err)
	check(t, os.WriteFile(file, text, 0o600))
	testutil.Run(t, exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCostOfHistory$", "-limits.past.job="+file))
	text = testutil.ReadFile(t, file)
	check(t, json.Unmarshal(text, &q))
	return q
}

// answer asks the question in a file, and replaces it by the result.
func answer(t *testing.T, file string) {
	var q question
	text, err := os.ReadFile(file)
	check(t, err)
	check(t, json.Unmarshal(text, &q))
	src := past.HostList{{Name: "host", Serving: true, Applied: q.Last, Stream: q.stream}}
	start := time.Now()
	count := func(z *past.Znode) {
		if z != nil && len(z.Data) == valueSize {
			q.Found++
		}
	}
	if q.Changes {
		_, err = past.Changes(t.Context(), src, q.Path, true, past.AtZxid(q.At+1), past.Point{}, func(c past.Change) error { count(c.Old); return nil })
		check(t, err)
	} else {
		tree, err := past.TreeAt(t.Context(), src, q.Path, past.AtZxid(q.At))
		check(t, err)
		for z := range tree.All() {
			count(&z)
		}
	}
	var usage syscall.Rusage
	check(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	q.Took, q.CallerCPU = time.Since(start), time.Duration(usage.Utime.Nano()+usage.Stime.Nano())
	status := testutil.ReadFile(t, "/proc/self/status") // the peak in usage includes that of the parent
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &q.CallerKiB)
	check(t, err)
	text, err = json.Marshal(q)
	check(t, err)
	check(t, os.WriteFile(file, text, 0o600))
}

func (q *question) stream(ctx context.Context, request []byte, w io.Writer) error {
	cmd := exec.CommandContext(ctx, q.Binary, "server", install.PastCommand, string(request), q.Dir)
	cmd.Stdout, cmd.Stderr = countingWriter{w, &q.Sent}, os.Stderr
	if err := cmd.Run(); err != nil {
		return err
	}
	q.HostCPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		q.HostKiB = max(q.HostKiB, int64(usage.Maxrss)) //nolint:unconvert // it has 32 bits on some machines
	}
	return nil
}

type countingWriter struct {
	w io.Writer
	n *int64
}

func (c countingWriter) Write(b []byte) (int, error) {
	*c.n += int64(len(b))
	return c.w.Write(b)
}

const (
	valueSize = 100
	perParent = 1000
)

func leaf(top string, i int) string { return fmt.Sprintf("%s/%d/%d", top, i/perParent, i%perParent) }

// wideTree is a snapshot with so many values below /app and /other. It is not kept in memory.
type wideTree struct{ app, other int }

func (wideTree) Zxid() int64 { return 1<<32 | 1 }

func (s wideTree) WriteTo(out io.Writer) (int64, error) {
	w := bufio.NewWriter(out)
	_, _ = w.Write(make([]byte, 8)) // no sessions and no ACLs
	var b []byte
	node := func(path string, size int) {
		b = jute.AppendLong(jute.AppendBuffer(jute.AppendString(b[:0], path), make([]byte, size)), -1)
		_, _ = w.Write(append(jute.AppendLong(b, s.Zxid()), make([]byte, 52)...))
	}
	node("", 0)
	for top, count := range map[string]int{"/app": s.app, "/other": s.other} {
		node(top, 0)
		for i := range count {
			if i%perParent == 0 {
				node(fmt.Sprint(top, "/", i/perParent), 0)
			}
			node(leaf(top, i), valueSize)
		}
	}
	_, _ = w.Write(jute.AppendString(nil, "/"))
	return 0, w.Flush()
}

// writeHistory writes a snapshot and a log. The log has as many writes below /other as /app has values, and then the
// deletes of these values. It returns the zxid before the first delete, and the last one.
func writeHistory(t *testing.T, dir string, size, subtree int) (before, last past.Zxid) {
	store, _ := stored.Recover(t, storage.Options{DataDir: dir})
	defer func() { check(t, store.Close()) }()
	zxid := int64(1 << 32)
	write := func(op proto.Op, body txn.Body) {
		zxid++
		x := txn.Txn{Header: txn.Header{ClientID: 1, Zxid: zxid, Time: time.Now().UnixMilli(), Type: op}, Body: body}
		check(t, store.Append([]storage.Record{{Zxid: zxid, Data: x.Encode(0)}}))
		if zxid%1000 == 0 {
			check(t, store.Sync())
		}
	}
	write(proto.OpCreateSession, &txn.CreateSession{Timeout: 4000})
	check(t, store.Sync())
	_, err := store.WriteSnapshot(wideTree{subtree, size - subtree}, new(uint64(1)))
	check(t, err)
	for i := range subtree {
		write(proto.OpSetData, &txn.SetData{Path: leaf("/other", i), Data: make([]byte, valueSize), Version: 1})
	}
	before = past.Zxid(zxid)
	for i := range subtree {
		write(proto.OpDelete, &txn.Delete{Path: leaf("/app", i)})
	}
	check(t, store.Sync())
	return before, past.Zxid(zxid)
}
