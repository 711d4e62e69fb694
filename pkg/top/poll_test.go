package top

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/clients"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A recorded server answers words as a Java server did, and counts them. A silent one accepts connections and never
// answers.
type recorded struct {
	clients.Server
	dir    string
	silent bool

	mu     sync.Mutex
	words  map[string]int
	atOnce int // connections that are open
	most   int
}

func record(t *testing.T, name, dir string) *recorded {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	r := &recorded{dir: dir, silent: dir == "", words: make(map[string]int)}
	r.Server = clients.Server{Name: name, Address: l.Addr().String(), Client: fourletter.Client{Timeout: 10 * time.Second}}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { r.serve(c) })
		}
	})
	t.Cleanup(func() { l.Close(); wg.Wait() })
	return r
}

func (r *recorded) serve(c net.Conn) {
	defer c.Close()
	r.count(1, "")
	defer r.count(-1, "")
	var word [4]byte
	if _, err := io.ReadFull(c, word[:]); err != nil {
		return
	}
	r.count(0, string(word[:]))
	if r.silent {
		_, _ = c.Read(word[:]) // until the client gives up
		return
	}
	text, err := os.ReadFile(filepath.Join("..", "four-letter", "testdata", r.dir, string(word[:])+".txt"))
	if err == nil {
		_, _ = c.Write(text)
	}
}

func (r *recorded) count(connections int, word string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.atOnce += connections
	r.most = max(r.most, r.atOnce)
	if word != "" {
		r.words[word]++
	}
}

func (r *recorded) asked(word string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.words[word]
}

// watching starts a poller for the servers.
func watching(t *testing.T, servers ...*recorded) (*model, *poller) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	o := Options{Interval: time.Second, Judge: func(answers []Answers) (fourletter.Ensemble, []doctor.Finding) {
		var all []fourletter.Status
		for _, a := range answers {
			all = append(all, a.Status)
		}
		return fourletter.Evaluate(all, 0), nil
	}}
	for _, s := range servers {
		o.Servers = append(o.Servers, s.Server)
	}
	return newModel(o, time.Now()), newPoller(ctx, o.Servers)
}

// until passes results to the model until done returns true.
func until(t *testing.T, m *model, p *poller, done func() bool) {
	t.Helper()
	patience := time.After(time.Minute)
	for !done() {
		select {
		case change := <-p.results:
			change(m)
		case <-patience:
			t.Fatal("no answer")
		}
	}
}

// A server that hangs holds up no other, and gets no second question.
func TestSilentServer(t *testing.T) {
	hangs, answers := record(t, "zk1", ""), record(t, "zk2", "3.9/leader")
	m, p := watching(t, hangs, answers)
	for range 5 {
		p.tick(m)
		until(t, m, p, func() bool { return !p.figures[1].asked })
	}
	if n := answers.asked(fourletter.Mntr); n != 5 {
		t.Errorf("%d answers", n)
	}
	until(t, m, p, func() bool { return hangs.asked(fourletter.Srvr) == 1 || !p.figures[0].asked })
	hangs.mu.Lock()
	most := hangs.most
	hangs.mu.Unlock()
	if most != 1 || !p.figures[0].asked {
		t.Errorf("%d connections to the silent server", most)
	}
	page := strings.Join(m.page(0, time.Now().Add(3*time.Second)), "\n")
	if !strings.Contains(page, "no answer 3s") || !strings.Contains(page, "zk2") {
		t.Error(page)
	}
}

// Envi, conf and the clients are asked only when they are needed.
func TestFewQuestions(t *testing.T) {
	for _, line := range []string{"3.4", "3.8", "3.9"} {
		s := record(t, "zk1", line+"/leader")
		m, p := watching(t, s)
		ask := func() {
			p.tick(m)
			until(t, m, p, func() bool { return !p.waits() })
		}
		ask()
		ask()
		want := map[string]int{"srvr": 2, "mntr": 2, "envi": 1, "conf": 1, "cons": 0, "busy": 0}
		for word, n := range want {
			if got := s.asked(word); got != n {
				t.Errorf("%s: %s was asked %d times, not %d", line, word, got, n)
			}
		}
		m.press("2", time.Now())
		ask()
		if s.asked("cons") != 1 || s.asked("busy") != 0 { // Java servers do not know busy, and log it as an error
			t.Errorf("%s: cons %d, busy %d", line, s.asked("cons"), s.asked("busy"))
		}
		if rows := m.table().rows; len(rows) == 0 || m.busyErr == nil {
			t.Errorf("%s: %d clients, error %v", line, len(rows), m.busyErr)
		}
	}
}

// An error in a goroutine becomes a panic of the loop, which restores the terminal.
func TestPanicReachesTheLoop(t *testing.T) {
	m, p := watching(t, record(t, "zk1", "3.9/leader"))
	p.ask(&p.writes, time.Second, func(context.Context) func(*model) { panic("a mistake") })
	defer func() {
		if text, _ := recover().(string); !strings.Contains(text, "a mistake") {
			t.Errorf("recovered %q", text)
		}
	}()
	(<-p.results)(m)
}
