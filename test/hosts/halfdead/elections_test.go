package halfdead

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestUnreachableWinner: server 3 has the best vote after a restart of all servers, but nobody can connect to its quorum port.
func TestUnreachableWinner(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(t *testing.T, e *Ensemble, verb string){
		"drop": func(t *testing.T, e *Ensemble, verb string) { rule(t, e, 3, verb+" ipproto tcp sport 2888 blackhole") },
		"reject": func(t *testing.T, e *Ensemble, verb string) {
			for _, node := range []int{1, 2} {
				rule(t, e, node, fmt.Sprintf("%s to %s ipproto tcp dport 2888 prohibit", verb, e.net.Node(3).Addr))
			}
		},
		"loopback": func(t *testing.T, e *Ensemble, verb string) {
			names := []string{e.net.Node(3).Addr.String() + ":", "127.0.1.1:"}
			if verb == "del" {
				slices.Reverse(names)
			}
			testutil.EditFile(t, e.servers[3].path("zoo.cfg"), func(text string) string { return strings.Replace(text, names[0], names[1], 1) })
			if verb == "del" {
				e.servers[3].kill()
				must(t, e.run(3))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			sample.Case(t, name == "drop")
			t.Parallel()
			e, ctx := start(t, Options{Servers: 3}), t.Context()
			for sid := range e.servers {
				e.servers[sid].kill()
			}
			block(t, e, "add")
			must(t, e.run(3))
			must(t, e.run(1)) // with this one alone, server 3 takes part in each election
			serveAfter(t, e, term{epoch: 1}, []int{1, 3})
			must(t, e.run(2))

			address := e.net.Node(3).Addr.String() + ":2888"
			reported := func() bool { return reportsPortOf(t, e, 3) }
			must(t, await(ctx, "status to name "+address, reported))
			testutil.Contains(t, e.log(t, 1), "quorum port of server 3 at "+address)
			block(t, e, "del")
			must(t, await(ctx, "the warning to go", func() bool { return !reported() }))
		})
	}
}

// TestWinnerWithWrongMTU: the leader has logged a large write that it could not send, and wins again after a restart of all
// servers. It must not wait for initLimit.
func TestWinnerWithWrongMTU(t *testing.T) {
	testbed.Need(t)
	need.Program(t, "nft", "nftables")
	sample.Omit(t)
	t.Parallel()
	e, ctx := start(t, Options{Servers: 3, config: "initLimit=1000\n"}), t.Context()
	before := e.leader(t, 0)
	rest := e.without(before.sid)
	elections := func(verb string) { // another leader would have the write truncated
		for _, sid := range rest {
			rule(t, e, sid, verb+" ipproto tcp sport 3888 blackhole")
			rule(t, e, sid, verb+" ipproto tcp dport 3888 blackhole")
		}
	}
	elections("add")
	for _, sid := range rest {
		must(t, e.net.Node(sid).Command(ctx, "nft", fmt.Sprintf("table ip t { chain in { type filter hook input priority 0; "+
			"ip saddr %s tcp sport 2888 ip length > 1400 drop; }; }", e.net.Node(before.sid).Addr)).Run())
	}
	const large = 50_000
	write := e.net.Node(0).Command(ctx, ensemble.Binary(t), "znode", "create", "--servers", e.addr(before.sid), "/large", strings.Repeat("x", large))
	must(t, write.Start())
	must(t, await(ctx, "the leader to log the write", func() bool {
		logs, _ := filepath.Glob(e.servers[before.sid].path("version-2/log.*"))
		return slices.ContainsFunc(logs, func(file string) bool {
			return bytes.Contains(testutil.ReadFile(t, file), []byte("/large"))
		})
	}))
	for sid := range e.servers {
		e.servers[sid].kill()
	}
	_ = write.Process.Kill()
	_ = write.Wait()
	elections("del")
	for _, sid := range append([]int{before.sid}, rest...) {
		must(t, e.run(sid))
	}
	serveAfter(t, e, before, rest)
}

// TestClosedPortIsFoundEarly: the servers report a closed port before any election needs it.
func TestClosedPortIsFoundEarly(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	e := start(t, Options{Servers: 3, config: quorumTLS(t)})
	rule(t, e, 1, "add ipproto tcp sport 2888 blackhole")
	must(t, await(t.Context(), "status to name the port", func() bool { return reportsPortOf(t, e, 1) }))
	testutil.Lacks(t, e.log(t, 2), "refused") // the tries of an open port are not logged
}

// rule changes the routing rules of a node, which serve as its firewall.
func rule(t *testing.T, e *Ensemble, node int, rule string) {
	t.Helper()
	testutil.Run(t, e.net.Node(node).Command(t.Context(), strings.Fields("ip rule "+rule)...))
}

func reportsPortOf(t *testing.T, e *Ensemble, sid int) bool {
	t.Helper()
	host := e.net.Node(sid).Addr.String()
	return slices.ContainsFunc(ask(t, e, "status").Findings, func(f finding) bool { // in a server's words, or in those of status
		return f.Code == "quorum-port-closed" && (strings.Contains(f.What, host+":2888") || strings.Contains(f.What, "2888 at "+host))
	})
}

// TestLeaderKeepsOneFollower: of five servers one is dead, and the leader is cut off from two others.
func TestLeaderKeepsOneFollower(t *testing.T) {
	sample.Case(t, true)
	t.Parallel()
	e, ctx := start(t, Options{Servers: 5}), t.Context()
	before := e.leader(t, 0)
	rest := e.without(before.sid)
	e.servers[rest[0]].kill()
	for _, sid := range rest[1:3] {
		must(t, e.net.Shape(ctx, before.sid, sid, testbed.Shape{Loss: 1}))
		must(t, e.net.Shape(ctx, sid, before.sid, testbed.Shape{Loss: 1}))
	}
	serveAfter(t, e, before, rest[1:])
}

// serveAfter waits until all these servers serve, and one of them is in a later term.
func serveAfter(t *testing.T, e *Ensemble, before term, sids []int) {
	t.Helper()
	began := time.Now()
	must(t, await(t.Context(), fmt.Sprint("the servers ", sids, " to serve in a new epoch"), func() (later bool) {
		for _, sid := range sids {
			a, err := hostclient.Srvr(t.Context(), e.net.Node(0), e.addr(sid), answerLimit)
			if err != nil {
				return false
			}
			later = later || a.Zxid.Epoch() > before.epoch
		}
		return later
	}))
	t.Logf("they serve after %v", time.Since(began))
}
