package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/freeport"
)

const (
	simMachines = 8 // machine N has the address 127.0.0.N; the last one is for replacements
	simHistory  = 0xa
	simZxid     = 0x200000050
)

// A simHost is a fakeHost with a model of its server, which answers four-letter words.
type simHost struct {
	*fakeHost
	id      int
	away    bool   // zkctl cannot log in
	voters  []int  // in its member list
	history int    // 0 without data
	zxid    int64  // of its last transaction
	memory  bool   // its files are gone
	role    string // while it runs; "" without a quorum
	clients []fourletter.ConnectionLogin
}

func (h *simHost) clone() *simHost {
	c := *h
	c.fakeHost = newFakeHost(h.t, h.name, h.facts.Systemd)
	for name, f := range h.files {
		file := *f
		c.files[name] = &file
	}
	c.users, c.groups, c.enabled = maps.Clone(h.users), maps.Clone(h.groups), maps.Clone(h.enabled)
	c.running, c.linked, c.daemon, c.knock = maps.Clone(h.running), maps.Clone(h.linked), h.daemon, h.knock
	return &c
}

func (h *simHost) runs() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.daemon || h.running["zkctl-"+h.name+".service"]
}

func (h *simHost) setRuns(runs bool) {
	h.running["zkctl-"+h.name+".service"], h.daemon = runs && h.facts.Systemd, runs && !h.facts.Systemd
}

// setData replaces the snapshots and logs. As on a real host, their names do not tell the last transaction.
func (h *simHost) setData(history int, zxid int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history, h.zxid = history, zxid
	maps.DeleteFunc(h.files, func(name string, _ *fakeFile) bool { return strings.Contains(name, "/version-2") })
	if history == 0 {
		return
	}
	h.write(fmt.Sprintf("%x", zxid>>32<<32+1))
	origin := fmt.Sprintf("database %x\n", history)
	if len(h.voters) == 1 {
		origin += "alone\n"
	}
	for name, text := range map[string]string{"snapshot.0": "", "currentEpoch": fmt.Sprint(zxid >> 32), "zkctl.origin": origin} {
		h.files[fakeData+"/version-2/"+name] = &fakeFile{data: text}
	}
}

func (h *simHost) Root(context.Context) (transport.Host, error) { return h, nil }

// Run adds the commands that depend on the model.
func (h *simHost) Run(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	out := ""
	switch has := func(word string) bool { return slices.Contains(cmd.Argv, word) }; {
	case has("4lw") && h.runs():
		out = h.answer(cmd.Argv[len(cmd.Argv)-1])
	case has("txnlog") && has("verify"):
		out = fmt.Sprintf(`{"files": [{"file": "log.%x", "last": "%#x"}]}`, h.zxid>>32<<32+1, h.zxid)
	case has("txnlog"):
		out = "{}"
	case has("du"):
		out = "100\t" + cmd.Argv[len(cmd.Argv)-1] + "\n"
	case has("--help"):
		out = "--expire-sessions --epoch --history"
	case has("force-new-ensemble"):
		h.voters, h.role = []int{h.id}, fourletter.ModeStandalone
		h.setData(simHistory+1, simZxid+1<<40)
	default:
		return h.fakeHost.Run(ctx, cmd)
	}
	return transport.Result{Stdout: []byte(out)}, nil
}

func (h *simHost) answer(word string) string {
	switch {
	case !h.runs():
		return ""
	case word == fourletter.Envi && h.memory:
		key, value := condition.Condition{Code: condition.FilesGone, Gravity: condition.Error, Text: fmt.Sprintf("it keeps its data up to %#x in memory", h.zxid)}.Pair()
		return "Environment:\nzookeeper.version=3.9.0\n" + key + "=" + value + "\n"
	case word == fourletter.Envi:
		return "Environment:\nzookeeper.version=3.9.0\n"
	case h.role == "":
		return fourletter.NotServingAnswer
	case word == fourletter.Srvr:
		return fmt.Sprintf("Zookeeper version: 3.9.0, built on x\nLatency min/avg/max: 0/0.0/0\nReceived: 1\nSent: 1\nConnections: 1\nOutstanding: 0\nZxid: %#x\nMode: %s\nNode count: 5\n", h.zxid, h.role)
	case word == fourletter.Logn:
		var b strings.Builder
		if err := (fourletter.LognAnswer{Logins: h.clients}).Write(&b); err != nil {
			h.t.Error(err)
		}
		return b.String()
	}
	return word + " is not executed because it is not in the whitelist.\n"
}

// A simulation has hosts in memory. Only the client ports of their servers are real.
type simulation struct {
	t                *testing.T
	dir              string // of the inventory
	port, securePort int
	programs         map[string]*Binary
	installed        map[string][]*simHost // by setup

	// stalled means that a plan of this case took so long that a server may have counted as silent. The installer then saw
	// another state than the case describes.
	stalled bool

	mu    sync.Mutex
	hosts []*simHost // those that answer now
}

func newSimulation(t *testing.T) *simulation {
	s := &simulation{t: t, dir: t.TempDir(), port: freeport.One(t), securePort: freeport.One(t), installed: make(map[string][]*simHost),
		programs: map[string]*Binary{older: smallBinary(t, older), newer: smallBinary(t, newer)}}
	createFiles(t, s.dir, map[string]string{"admin": "admin secret", "first": "first secret", "second": "second secret", "backup": "a backup"})
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for i := range simMachines {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%d", i+1, s.port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		wg.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				wg.Go(func() { s.answer(i, conn) })
			}
		})
	}
	return s
}

func (s *simulation) answer(machine int, conn net.Conn) {
	word := make([]byte, 4)
	if _, err := io.ReadFull(conn, word); err == nil {
		_, _ = io.WriteString(conn, s.host(machine).answer(string(word))) // the client reports a failure
	}
	_ = conn.Close()
}

func (s *simulation) host(machine int) *simHost {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hosts[machine]
}

func (s *simulation) use(hosts []*simHost) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hosts = hosts
}

func (s *simulation) connect(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	if h := s.host(simNumber(v.Address) - 1); !h.away {
		return h, nil
	}
	return nil, errors.New("connect to " + v.Name + ": no route to host")
}

// simNumber returns the number of the machine with a name or an address.
func simNumber(name string) int { return int(name[len(name)-1] - '0') }
