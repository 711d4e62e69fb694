package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// fakes has the in-memory hosts of an ensemble by name. A missing host cannot be reached.
type fakes map[string]*fakeHost

func newFakes(t *testing.T, n int) fakes {
	f := make(fakes)
	for i := range n {
		name := fmt.Sprintf("zk%d", i+1)
		f[name] = newFakeHost(t, name, true)
	}
	return f
}

func (f fakes) connect(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	if h := f[v.Name]; h != nil {
		return h, nil
	}
	return nil, errors.New("no route to host")
}

// inventory returns an inventory of the first n hosts. Nothing listens on their ports.
func (f fakes) inventory(t *testing.T, n int) *inventory.Inventory {
	t.Helper()
	var hosts []string
	for i := 1; i <= n; i++ {
		hosts = append(hosts, fmt.Sprintf("id: %d, name: zk%d", i, i))
	}
	return fakeHosts(t, hosts...)
}

// fakeHosts returns an inventory of hosts. Each argument has the first keys of a host and ends with its name.
func fakeHosts(t *testing.T, hosts ...string) *inventory.Inventory {
	t.Helper()
	var b strings.Builder
	b.WriteString("name: test\nconfig:\n  clientPortAddress: 127.0.0.1\nhosts:\n")
	for _, h := range hosts {
		i := h[len(h)-1:]
		fmt.Fprintf(&b, "  - {%s, address: 127.0.0.1, ssh: {address: host%s}, ports: {client: %s0, quorum: %s1, election: %s2}}\n", h, i, i, i, i)
	}
	return parse(t, b.String())
}

func (f fakes) session(t *testing.T, inv *inventory.Inventory, change func(*Options)) *Session {
	return session(t, inv, func(o *Options) {
		o.Connect, o.Timeout, o.Binary = f.connect, time.Second, smallBinary(t, "a program")
		if change != nil {
			change(o)
		}
	})
}

const fakeData = "/var/lib/zkctl/zkdata"

// write adds a transaction that was logged by a member of an ensemble.
func (h *fakeHost) write(zxid string) {
	h.mkdir(fakeData + "/version-2")
	h.files[fakeData+"/version-2/currentEpoch"] = &fakeFile{data: "1"}
	h.writeAlone(zxid)
}

// writeAlone adds a transaction that was logged by a standalone server.
func (h *fakeHost) writeAlone(zxid string) {
	h.mkdir("/var/lib/zkctl/zkdatalog/version-2")
	h.files["/var/lib/zkctl/zkdatalog/version-2/log."+zxid] = &fakeFile{}
}

// lose deletes a server's data but keeps its configuration.
func (h *fakeHost) lose(t *testing.T) {
	t.Helper()
	must(t, h.RemoveAll(t.Context(), "/var/lib/zkctl"))
	clear(h.running)
}

// about returns the lines of a plan that concern new ensembles and empty servers, with the name of the host.
func about(p Plan) string {
	var out []string
	for i, h := range p.Hosts {
		for _, l := range lines(Plan{Hosts: p.Hosts[i : i+1]}) {
			if strings.Contains(l, "ensemble") {
				out = append(out, h.Host+": "+l)
			}
		}
	}
	return strings.Join(out, "\n")
}

func only(names ...string) func(*Options) { return func(o *Options) { o.Only = names } }

// Empty servers may vote only if no host has data and no server was ever started.
func TestNewEnsemble(t *testing.T) {
	const founds, copies = "/initialize: the ensemble is new", "it copies the data from the ensemble before it votes"
	for _, tc := range []struct {
		name    string
		prepare func(t *testing.T, f fakes)
		only    []string
		want    []string // all such lines of the plan, in order
		refused string
	}{
		{name: "all are bare", want: []string{"zk1: create " + fakeData + founds, "zk2: create " + fakeData + founds, "zk3: create " + fakeData + founds}},
		{name: "one of bare ones", only: []string{"zk2"}, want: []string{"zk2: create " + fakeData + founds}},
		{name: "one of three has data, and was a member", prepare: func(_ *testing.T, f fakes) { f["zk1"].write("5") },
			refused: "a leader needs 2 of 3 voters running with data, and there is only zk1"},
		{name: "one stood alone, two are bare", prepare: func(_ *testing.T, f fakes) { f["zk1"].writeAlone("5") },
			want: []string{"zk2: start server zk2 (it is empty: " + copies + ")", "zk3: start server zk3 (it is empty: " + copies + ")"}},
		{name: "the same, and one is not started", only: []string{"zk1", "zk2"}, prepare: func(_ *testing.T, f fakes) { f["zk1"].writeAlone("5") },
			refused: "zk2 is empty and must copy the data from a leader, but a leader needs 2 of 3 voters running with data, and there is only zk1"},
		{name: "two have data, one is bare", prepare: func(_ *testing.T, f fakes) { f["zk1"].write("5"); f["zk2"].write("5") },
			want: []string{"zk3: start server zk3 (it is empty: " + copies + ")"}},
		{name: "one is away", only: []string{"zk1"}, prepare: func(_ *testing.T, f fakes) { delete(f, "zk3") }, refused: "zk1 is empty"},
		{name: "one lost its disk", prepare: func(t *testing.T, f fakes) {
			installFakes(t, f, 3)
			f["zk1"].write("5")
			f["zk3"].write("5")
			f["zk2"].lose(t)
		}, want: []string{"zk2: start server zk2 (it is empty: " + copies + ")"}},
		{name: "the one with the writes is down", only: []string{"zk2"}, prepare: func(t *testing.T, f fakes) {
			installFakes(t, f, 3)
			f["zk1"].write("5")
			f["zk1"].running["zkctl-zk1.service"] = false
			f["zk3"].write("3")
			f["zk2"].lose(t)
		}, refused: "a leader needs 2 of 3 voters running with data, and there is only zk3"},
		{name: "all lost their disks", prepare: func(t *testing.T, f fakes) {
			installFakes(t, f, 3)
			for _, h := range f {
				h.lose(t)
			}
		}, refused: "no running server has data"},
		{name: "a file from a first run that was cut short", prepare: func(_ *testing.T, f fakes) {
			f["zk1"].write("5")
			f["zk2"].write("5")
			f["zk3"].mkdir(fakeData)
			f["zk3"].files[fakeData+"/initialize"] = &fakeFile{}
		}, want: []string{"zk3: remove " + fakeData + "/initialize: the ensemble is not new", "zk3: start server zk3 (it is empty: " + copies + ")"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFakes(t, 3)
			if tc.prepare != nil {
				tc.prepare(t, f)
			}
			s := f.session(t, f.inventory(t, 3), only(tc.only...))
			plan, err := s.Plan(t.Context())
			var unsafe *UnsafeError
			switch {
			case tc.refused != "" && (!errors.As(err, &unsafe) || !strings.Contains(err.Error(), tc.refused)):
				t.Fatalf("got %v, want a refusal: %s", err, tc.refused)
			case tc.refused == "" && err != nil:
				t.Fatal(err)
			case tc.refused == "" && about(plan) != strings.Join(tc.want, "\n"):
				t.Errorf("the plan says\n%s\nwant\n%s", about(plan), strings.Join(tc.want, "\n"))
			}
		})
	}
}

// restore replaces a server's data with a snapshot, as described in docs/backup.md.
func (h *fakeHost) restore(t *testing.T, content string) {
	t.Helper()
	h.lose(t)
	h.mkdir(fakeData + "/version-2")
	h.files[fakeData+"/version-2/snapshot.100000035"] = &fakeFile{data: content}
}

// After a restore, `zkctl start` starts the servers that have the same snapshot together.
func TestStartRestored(t *testing.T) {
	const same = "a snapshot"
	for _, tc := range []struct {
		name    string
		data    []string // contents of each server's snapshot; empty for none
		change  func(f fakes)
		refused string
	}{
		{name: "on all", data: []string{same, same, same}},
		{name: "on a majority", data: []string{same, same, ""}},
		{name: "on one", data: []string{same, "", ""}},
		{name: "another snapshot of the same size", data: []string{same, "b snapshot", ""}, refused: "zk2 has data of another history than zk1"},
		{name: "another snapshot", data: []string{same, same, "another one"}, refused: "data of another history"},
		{name: "a log on one", data: []string{same, same, ""}, change: func(f fakes) { f["zk2"].writeAlone("100000036") }, refused: "data of another history"},
		{name: "one was in an ensemble since", data: []string{same, same, ""}, change: func(f fakes) {
			f["zk2"].files[fakeData+"/version-2/currentEpoch"] = &fakeFile{data: "1"}
		}, refused: "data of another history"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := installedFakes(t, 3)
			for i, content := range tc.data {
				if h := f[fmt.Sprintf("zk%d", i+1)]; content != "" {
					h.restore(t, content)
				} else {
					h.lose(t)
				}
			}
			if tc.change != nil {
				tc.change(f)
			}
			plan, err := f.session(t, f.inventory(t, 3), nil).PlanAction(t.Context(), StartServers)
			var unsafe *UnsafeError
			switch {
			case tc.refused != "" && (!errors.As(err, &unsafe) || !strings.Contains(err.Error(), tc.refused)):
				t.Errorf("got %v, want a refusal: %s", err, tc.refused)
			case tc.refused == "" && (err != nil || len(lines(plan)) != 3):
				t.Errorf("got %v and the plan %q, want three starts", err, lines(plan))
			}
		})
	}
}

// installFakes installs on the first n hosts and simulates the first start of their servers.
func installFakes(t *testing.T, f fakes, n int) {
	t.Helper()
	s := f.session(t, f.inventory(t, n), nil)
	applyAll(t, s)
	for _, v := range s.Servers() {
		if h := f[v.Name]; h.files[fakeData+"/initialize"] != nil || h.files[fakeData+"/version-2/snapshot.0"] == nil {
			t.Fatalf("%s did not begin a database", v.Name)
		}
	}
}

// If all servers have lost their data, a new ensemble is created only on request.
func TestNewEnsembleOnRequest(t *testing.T) {
	f := installedFakes(t, 3)
	for _, h := range f {
		h.lose(t)
	}
	told := func(o *Options) { o.StartEmpty = true }
	plan, err := f.session(t, f.inventory(t, 3), told).Plan(t.Context())
	if err != nil || strings.Count(about(plan), "the ensemble is new") != 3 {
		t.Errorf("%v: %s", err, about(plan))
	}
	f["zk2"].write("5")
	if plan, err = f.session(t, f.inventory(t, 3), told).Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "zk2 has data") || strings.Contains(about(plan), "the ensemble is new") {
		t.Errorf("zk2 has data, and: %v: %s", err, about(plan))
	}
}

// Servers with data start before the empty ones.
func TestEmptyServersStartLast(t *testing.T) {
	f := newFakes(t, 3)
	f["zk2"].write("5")
	f["zk3"].write("5")
	told := &events{}
	s := f.session(t, f.inventory(t, 3), func(o *Options) { o.Reporter = told })
	applyAll(t, s)
	var order []string
	for _, e := range told.list {
		if e.Phase == PhaseStart && e.Kind == Begin && strings.HasPrefix(e.What, "start server") {
			order = append(order, e.Host)
		}
	}
	if len(order) != 3 || order[2] != "zk1" || !slices.Contains(order, "zk2") {
		t.Errorf("started in the order %s", order)
	}
}

func installedFakes(t *testing.T, n int) fakes {
	t.Helper()
	f := newFakes(t, n)
	installFakes(t, f, n)
	return f
}
