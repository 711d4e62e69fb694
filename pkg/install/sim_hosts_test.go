package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

const (
	simMachines = 8 // machine N has the address 127.0.0.N; the last one is for replacements
	simHistory  = 0xa
	simZxid     = 0x200000050

	simPort, simSecurePort = 12181, 12281
)

// A simHost is a fakeHost with a model of its server, which answers four-letter words.
type simHost struct {
	*fakeHost
	id      int
	away    bool   // zkctl cannot log in
	lost    bool   // for good
	apache  bool   // the data are those of Apache ZooKeeper
	java    bool   // that server runs
	keyDir  string // see newKey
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
	c.running, c.linked, c.daemon, c.knock, c.reread = maps.Clone(h.running), maps.Clone(h.linked), h.daemon, h.knock, h.reread
	return &c
}

func (h *simHost) runs() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.java || h.daemon || len(h.units()) > 0
}

func isServerUnit(unit string) bool {
	return path.Ext(unit) == ".service" && !strings.Contains(unit, "-backup") && !strings.Contains(unit, "-purge")
}

// units returns the units of servers that run.
func (h *simHost) units() (names []string) {
	for unit, runs := range h.running {
		if runs && isServerUnit(unit) {
			names = append(names, unit)
		}
	}
	return names
}

func (h *simHost) setRuns(runs bool) {
	h.java, runs = runs && h.apache, runs && !h.apache
	h.running["zkctl-"+h.name+".service"], h.daemon = runs && h.facts.Systemd, runs && !h.facts.Systemd
}

func (h *simHost) text(file string) string {
	text, _ := h.ReadFile(context.Background(), file) // a missing file is empty
	return string(text)
}

func (h *simHost) put(file, text string, mode os.FileMode) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mkdir(path.Dir(file)); strings.Contains(file, "/version-2") {
		h.files[path.Dir(file)].owner = "zookeeper"
	}
	h.files[file] = &fakeFile{data: text, mode: mode, owner: "zookeeper", group: "zookeeper"}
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
	data, logs := fakeData+"/version-2", fakeData+"log/version-2"
	if h.apache {
		data, logs = simApacheData+"/version-2", simApacheData+"/version-2"
	}
	h.mkdir(data)
	h.mkdir(logs)
	h.files[fmt.Sprintf("%s/log.%x", logs, zxid>>32<<32+1)] = &fakeFile{}
	origin := fmt.Sprintf("database %x\n", history)
	if len(h.voters) == 1 {
		origin += "alone\n"
	}
	for name, text := range map[string]string{"snapshot.0": "", "currentEpoch": fmt.Sprint(zxid >> 32), "zkctl.origin": origin} {
		h.files[data+"/"+name] = &fakeFile{data: text}
	}
}

func (h *simHost) Root(context.Context) (transport.Host, error) { return h, nil }

// Run adds the commands that depend on the model.
func (h *simHost) Run(ctx context.Context, cmd transport.Command) (_ transport.Result, err error) {
	out, known := h.runApache(cmd.Argv)
	switch has := func(word string) bool { return slices.Contains(cmd.Argv, word) }; {
	case known:
	case has("new-key"):
		out, err = h.newKey()
	case has("new-certificate"):
		err = h.newCertificate(cmd.Stdin)
	case has(gather.StoreScript):
		out = h.store(cmd.Argv[5])
	case has(transport.TemporaryTag + "former"): // the copy of a key store
	case has("server") && has("check"):
		out = h.readiness()
	case has("server") && has("forecast"):
		out = `{"running": true}`
	case has("server") && has("reload"):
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
		h.mu.Lock()
		h.voters, h.role = []int{h.id}, fourletter.ModeStandalone
		h.mu.Unlock()
		h.setData(simHistory+1, simZxid+1<<40)
	default:
		return h.fakeHost.Run(ctx, cmd)
	}
	return transport.Result{Stdout: []byte(out)}, err
}

// model returns the present state of the server. zkctl asks the servers while it changes a host.
func (h *simHost) model() simHost {
	h.mu.Lock()
	defer h.mu.Unlock()
	return *h
}

func (h *simHost) answer(word string) string {
	switch m := h.model(); {
	case !h.runs():
		return ""
	case word == fourletter.Envi && m.memory:
		key, value := condition.Condition{Code: condition.FilesGone, Gravity: condition.Error, Text: fmt.Sprintf("it keeps its data up to %#x in memory", m.zxid)}.Pair()
		return "Environment:\nzookeeper.version=3.9.0\n" + key + "=" + value + "\n"
	case word == fourletter.Envi:
		return "Environment:\nzookeeper.version=3.9.0\n"
	case m.role == "":
		return fourletter.NotServingAnswer
	case word == fourletter.Srvr:
		return fmt.Sprintf("Zookeeper version: 3.9.0, built on x\nLatency min/avg/max: 0/0.0/0\nReceived: 1\nSent: 1\nConnections: 1\nOutstanding: 0\nZxid: %#x\nMode: %s\nNode count: 5\n", m.zxid, m.role)
	case word == fourletter.Logn:
		var b strings.Builder
		if err := (fourletter.LognAnswer{Logins: m.clients}).Write(&b); err != nil {
			h.t.Error(err)
		}
		return b.String()
	}
	return word + " is not executed because it is not in the whitelist.\n"
}

// A simulation has hosts, a network and a clock in memory. So no answer depends on the speed of the machine.
type simulation struct {
	t           *testing.T
	programs    map[string]*Binary
	installed   map[string]simWorld // by setup
	parsed      map[string]*inventory.Inventory
	oneByOne    bool // see gather.OneByOne
	generalized map[string]string
}

// simEpoch is the time at which a simulation begins. A new epoch follows from the date.
var simEpoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func newSimulation(t *testing.T) *simulation {
	return &simulation{t: t, installed: make(map[string]simWorld), parsed: make(map[string]*inventory.Inventory), generalized: make(map[string]string),
		programs: map[string]*Binary{older: smallBinary(t, older), newer: smallBinary(t, newer)}}
}

func simulate(t *testing.T, run func(*simulation)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(simEpoch))
		run(newSimulation(t))
	})
}

func (w simWorld) connect(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	if h := w.machines[simNumber(v.Address)-1]; !h.away {
		return h, nil
	}
	return nil, &problem.Problem{Op: "connect to", On: v.Name, Err: errors.New("no route to host"), Do: "make the host reachable"} // as package transport
}

// simNumber returns the number of the machine with a name or an address.
func simNumber(name string) int { return int(name[len(name)-1] - '0') }
