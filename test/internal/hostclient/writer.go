package hostclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/sample"
)

// A Write is a znode whose creation was acknowledged.
type Write struct {
	Path, Server string
	Began, At    time.Time // of the request, and of its answer
}

// A Report says what a writer has seen.
type Report struct {
	Writes  int           // that were acknowledged
	Unknown int           // writes that failed, or had no answer
	Expired int           // sessions; the writer goes on with a new one
	Dropped int           // connections
	Longest time.Duration // between two acknowledgements
}

// Options describe a writer.
type Options struct {
	Client client.Config // without OnState
	Root   string        // the parent of the znodes; the writer creates it if it is missing
	Pause  time.Duration // the least time between two writes

	// Steady keeps to Pause in every tier. Otherwise, see [sample.Pace].
	Steady bool
	// Value returns the data of a znode. By default, that is its path.
	Value func(path string) []byte
	// Then is called after each acknowledged write. If it returns an error, the writer goes on with a new session.
	Then func(context.Context, *client.Client, Write) error
}

// A Writer is a client that creates one znode after the other, and records which of them were acknowledged. Each of its
// sessions also has an ephemeral znode. It uses only operations that Apache ZooKeeper 3.4 has.
type Writer struct {
	Options
	pace sample.Pace
	halt context.CancelFunc
	done sync.WaitGroup

	mu      sync.Mutex
	session *client.Client
	alive   string // the ephemeral znode of the session, if it has been created
	acked   []Write
	report  Report
	last    error
}

// NewWriter starts a writer. The caller must close it.
func NewWriter(o Options) *Writer {
	ctx, halt := context.WithCancel(context.Background())
	w := &Writer{Options: o, halt: halt}
	w.Client.OnState = func(s client.State) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if s == client.Connecting && w.alive != "" {
			w.report.Dropped++
		}
	}
	w.done.Go(func() {
		for ok := true; ok; ok = w.wait(ctx, max(w.Pause, 100*time.Millisecond)) {
			w.fail(w.writeInSession(ctx))
		}
	})
	return w
}

// StartWriter starts a writer that lasts as long as the test, and returns after its first writes.
func StartWriter(t *testing.T, o Options) *Writer {
	t.Helper()
	w := NewWriter(o)
	t.Cleanup(w.Close)
	w.Progress(t)
	return w
}

// wait pauses, and reports whether the writer goes on.
func (w *Writer) wait(ctx context.Context, pause time.Duration) bool {
	next := w.pace.Next
	if w.Steady {
		next = time.After
	}
	select {
	case <-ctx.Done():
	case <-next(pause):
	}
	return ctx.Err() == nil
}

func (w *Writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = err
}

// writeInSession writes until the session or ctx ends. In the second case, the session stays open.
func (w *Writer) writeInSession(ctx context.Context) error {
	c, err := client.Open(ctx, w.Client)
	if err != nil {
		return err
	}
	w.use(c, "")
	prefix := fmt.Sprintf("%s/%x-", w.Root, uint64(c.Session().ID))
	for n, alive := 0, false; c.Err() == nil && ctx.Err() == nil; n++ {
		if !alive {
			if alive = w.create(ctx, c, prefix+"alive", client.Ephemeral); alive {
				w.use(c, prefix+"alive")
				continue
			}
		} else if write, ok := w.write(ctx, c, fmt.Sprint(prefix, n)); ok && w.Then != nil {
			if err := w.Then(ctx, c, write); err != nil && ctx.Err() == nil {
				c.Leave()
				return err
			}
		}
		w.wait(ctx, w.Pause)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.Err() != nil {
		w.report.Expired++
		w.alive = ""
	}
	return c.Err()
}

func (w *Writer) use(c *client.Client, alive string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.session, w.alive = c, alive
}

// create makes one attempt, and reports whether the znode exists. Only this writer uses its name.
func (w *Writer) create(ctx context.Context, c *client.Client, path string, mode client.Mode) bool {
	data := []byte(path)
	if w.Value != nil {
		data = w.Value(path)
	}
	_, err := c.Create(ctx, path, data, mode)
	if errors.Is(err, client.ErrNoNode) {
		_, _ = c.Create(ctx, w.Root, nil) // another writer may be faster
		_, err = c.Create(ctx, path, data, mode)
	}
	w.fail(err)
	return err == nil || errors.Is(err, client.ErrNodeExists)
}

func (w *Writer) write(ctx context.Context, c *client.Client, path string) (Write, bool) {
	began := time.Now()
	ok := w.create(ctx, c, path, client.Persistent)
	write := Write{path, c.Session().Server, began, time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !ok {
		if ctx.Err() == nil {
			w.report.Unknown++
		}
		return write, false
	}
	if n := len(w.acked); n > 0 {
		w.report.Longest = max(w.report.Longest, write.At.Sub(w.acked[n-1].At))
	}
	w.report.Writes++
	w.acked = append(w.acked, write)
	return write, true
}

// Halt ends the writes. The session stays.
func (w *Writer) Halt() {
	w.halt()
	w.done.Wait()
}

// Close ends the writes and the session.
func (w *Writer) Close() {
	if w.Halt(); w.session != nil && w.session.Session().State == client.Connected {
		_ = w.session.Close() // otherwise the session expires
	}
	w.Leave()
}

// Leave ends the writes without a word to the server, which may be gone. The session is left to expire.
func (w *Writer) Leave() {
	if w.Halt(); w.session != nil {
		w.session.Leave()
	}
}

// Session returns the present session, or nil before the first one.
func (w *Writer) Session() *client.Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.session
}

// Acked returns the writes that were acknowledged until now.
func (w *Writer) Acked() []Write {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// Report returns what the writer has seen since its start.
func (w *Writer) Report() Report {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.report
}

// Await waits until n more writes are acknowledged.
func (w *Writer) Await(ctx context.Context, n int) error {
	for want := w.Report().Writes + n; w.Report().Writes < want; {
		w.pace.Hurry(time.Second)
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			w.mu.Lock()
			defer w.mu.Unlock()
			return errors.Join(fmt.Errorf("%d of %d further writes were not acknowledged", want-w.report.Writes, n), w.last)
		}
	}
	return nil
}

// Progress waits until more writes are acknowledged.
func (w *Writer) Progress(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := w.Await(ctx, 20); err != nil {
		t.Fatalf("the writer makes no progress: %v", err)
	}
}

// ErrLost says that a server lacks what it or another server has acknowledged.
var ErrLost = errors.New("lost")

// Check returns an error that wraps [ErrLost] if the server of a client lacks one of some writes, or the ephemeral znode of
// the writer's session. It also refuses more znodes than the writer has asked for.
func (w *Writer) Check(ctx context.Context, c *client.Client, acked []Write) error {
	w.mu.Lock()
	session, alive := w.session, w.alive
	w.mu.Unlock()
	have, err := List(ctx, c, w.Root)
	if err != nil {
		return err
	}
	if lost := slices.DeleteFunc(slices.Clone(acked), func(write Write) bool { return have[write.Path] }); len(lost) > 0 {
		return fmt.Errorf("%d of %d acknowledged writes are %w, first %s, which %s acknowledged at %s",
			len(lost), len(acked), ErrLost, lost[0].Path, lost[0].Server, lost[0].At.UTC().Format("15:04:05.000"))
	}
	if alive != "" && !have[alive] && session.Session().State == client.Connected && session.Sync(ctx, "/") == nil {
		return fmt.Errorf("the ephemeral znode %s is %w, and its session goes on", alive, ErrLost)
	}
	if r := w.Report(); len(have) > r.Writes+r.Unknown+r.Expired+2 { // the ephemeral znodes, and a write that is under way
		return fmt.Errorf("there are %d znodes after %d writes", len(have), r.Writes+r.Unknown)
	}
	return nil
}

// List returns the paths that the server of a client has below root, after a sync.
func List(ctx context.Context, c *client.Client, root string) (map[string]bool, error) {
	if err := c.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	names, _, err := c.Children(ctx, root)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return nil, err
	}
	have := make(map[string]bool, len(names))
	for _, name := range names {
		have[root+"/"+name] = true
	}
	return have, nil
}
