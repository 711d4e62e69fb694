package install

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// withTLS returns an inventory of three servers on this machine. Its authority is in dir/hosts-tls.
func withTLS(t *testing.T, dir string, ports []int, managed bool) *inventory.Inventory {
	t.Helper()
	return sameDir(t, dir, localText(dir, 3, ports, fmt.Sprintf("  tickTime: 500\ntls: {managed: %t}\n", managed)))
}

// sameDir parses an inventory in dir.
func sameDir(t *testing.T, dir, text string) *inventory.Inventory {
	t.Helper()
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: dir, Text: []byte(text)})
	must(t, err)
	return inv
}

// tlsOf returns how the servers connect to each other.
func tlsOf(t *testing.T, inv *inventory.Inventory) string {
	t.Helper()
	status, err := session(t, inv, nil).TLS(t.Context())
	must(t, err)
	var out []string
	for _, v := range status.Servers {
		out = append(out, v.Between)
	}
	return strings.Join(append(out, status.Warnings...), ", ")
}

// keepsKeys fails the test if a private key of a server is read over the connection.
type keepsKeys struct {
	transport.Host
	t *testing.T
}

func (h keepsKeys) ReadFile(ctx context.Context, path string) ([]byte, error) {
	text, err := h.Host.ReadFile(ctx, path)
	h.check(path, text)
	return text, err
}

func (h keepsKeys) WriteFile(ctx context.Context, path string, data []byte, meta transport.FileMeta) error {
	h.check(path, data)
	return h.Host.WriteFile(ctx, path, data, meta)
}

func (h keepsKeys) Run(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	res, err := h.Host.Run(ctx, cmd)
	h.check(strings.Join(cmd.Argv, " "), res.Stdout)
	return res, err
}

func (h keepsKeys) check(what string, text []byte) {
	if strings.Contains(string(text), "PRIVATE KEY") {
		h.t.Errorf("a private key is sent: %s", what)
	}
}

// The switch to TLS and back is interrupted again and again while a client writes. Each run goes on from where the hosts
// are.
func TestManagedTLSInterrupted(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	dir, ports := t.TempDir(), freePorts(t, 9)
	plain, secure := withTLS(t, dir, ports, false), withTLS(t, dir, ports, true)
	uninstallAtEnd(t, plain)
	install(t, plain, nil)
	servers := mustResolve(t, plain)
	w := startWriter(t, servers)
	for _, to := range []*inventory.Inventory{secure, plain} {
		runs := 1
		for ; ; runs++ {
			connect, _ := cutAfter(15*runs, func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
				h, err := Connector{}.Connect(ctx, v, name)
				return keepsKeys{h, t}, err
			})
			s := session(t, to, func(o *Options) { o.Connect, o.Owner.PID, o.Revert = connect, gonePID+runs, true })
			_, err := s.Apply(t.Context(), mustPlan(t, s))
			if err != nil && !errors.Is(err, errCut) || runs > 20 {
				t.Fatalf("run %d: %v", runs, err)
			}
			_ = s.Close()
			w.progress(t)
			if err == nil {
				break
			}
		}
		if runs < 2 {
			t.Errorf("only %d runs", runs)
		}
		if again := install(t, to, nil); !again.Empty() {
			t.Errorf("another run would %q", lines(again))
		}
		if got, want := tlsOf(t, to), map[bool]string{true: "TLS, TLS, TLS", false: "plain, plain, plain"}[to == secure]; got != want {
			t.Errorf("the servers have %s, want %s", got, want)
		}
	}
	w.check(t, servers)
	if left, _ := filepath.Glob(filepath.Join(dir, "zk*", "conf", "managed-tls")); len(left) > 0 {
		t.Errorf("left: %s", left)
	}
}

// A new ensemble starts with TLS. Its certificates are renewed without a restart, a host whose directories have its name
// can be renamed, and nothing is left after the removal.
func TestNewEnsembleWithManagedTLS(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	dir, ports := t.TempDir(), freePorts(t, 9)
	inv := withTLS(t, dir, ports, true)
	uninstallAtEnd(t, inv)
	if plan := install(t, inv, nil); len(plan.Then) > 0 {
		t.Errorf("a new ensemble needs %d further stages", len(plan.Then))
	}
	if got := tlsOf(t, inv); got != "TLS, TLS, TLS" {
		t.Errorf("the servers have %s", got)
	}
	conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[2]))) // the election port
	must(t, err)
	defer conn.Close()
	_, _ = conn.Write(make([]byte, 64))
	if n, err := conn.Read(make([]byte, 1)); err == nil {
		t.Errorf("a server answers without TLS: %d bytes", n)
	}

	s := session(t, inv, nil)
	if plan, err := s.PlanCertificates(t.Context(), true); err != nil || !plan.Empty() {
		t.Errorf("due: %q, %v", lines(plan), err)
	}
	s.events.Now = func() time.Time { return time.Now().Add(250 * 24 * time.Hour) }
	plan, err := s.PlanCertificates(t.Context(), true)
	if err != nil || plan.Len() != 4 || len(plan.Here) != 1 || !strings.Contains(lines(plan)[0], "the former one expires on") {
		t.Errorf("after 250 days: %q, %v", lines(plan), err)
	}
	if status, err := s.TLS(t.Context()); err != nil || len(status.Warnings) != 4 || !strings.Contains(status.Warnings[1], "expires in 114 days: zkctl tls rotate --due") {
		t.Errorf("after 250 days: %q, %v", status.Warnings, err)
	}
	s.events.Now = time.Now
	before, _ := s.prober.Handshake(t.Context(), s.hosts.Servers[0])
	if plan, err = s.PlanCertificates(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, plan)
	if after, _ := s.prober.Handshake(t.Context(), s.hosts.Servers[0]); before == nil || after == nil || before[0].PublicKey.(*ecdsa.PublicKey).Equal(after[0].PublicKey) {
		t.Errorf("the server has the same key as before, or shows none")
	}
	_ = s.Close()

	s = session(t, inv, nil)
	after := sameDir(t, dir, strings.Replace(localText(dir, 3, ports, "  tickTime: 500\ntls: {managed: true}\n"), "name: zk2", "name: b", 1))
	uninstallAtEnd(t, after)
	change, err := s.PlanRename(t.Context(), "zk2", "b", after)
	mustChange(t, change, err)
	if got := tlsOf(t, after); got != "TLS, TLS, TLS" {
		t.Errorf("after the new name, the servers have %s", got)
	}
	if _, err := os.Stat(filepath.Join(dir, "zk2", "conf")); err == nil {
		t.Error("the files with the former name are left")
	}
}

// An ensemble must not get certificates of a second authority, or mix them with the user's.
func TestManagedTLSRefusesOtherAuthority(t *testing.T) {
	h, dir := newFakeHost(t, "zk1", false), t.TempDir()
	inv := sameDir(t, dir, "tls: {managed: true}\nhosts: [{name: zk1, address: 127.0.0.1, ports: {client: 1, quorum: 2, election: 3}}]")
	plan := func() error {
		_, err := fakeSession(t, h, inv, nil).Plan(t.Context())
		return err
	}
	for _, tc := range []struct{ config, want string }{
		{"ssl.quorum.keyStore.location=/etc/zkctl/managed-tls/server.pem\n", "it trusts another certificate authority than the one in " + dir + "/hosts-tls"},
		{"ssl.keyStore.location=/my/own.pem\n", "it uses TLS with your own certificates (/my/own.pem)"},
	} {
		h.put("/etc/zkctl/managed-tls/ca.pem", "another")
		h.put("/etc/zkctl/zoo.cfg", "dataDir=/var/lib/zkctl/zkdata\n"+tc.config)
		h.daemon = true
		if err := plan(); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v", tc.config, err)
		}
	}
	h.put("/etc/zkctl/zoo.cfg", "dataDir=/var/lib/zkctl/zkdata\nssl.quorum.keyStore.location=/etc/zkctl/managed-tls/server.pem\nsslQuorum=true\n")
	own := sameDir(t, dir, "config: {sslQuorum: true}\nhosts: [{name: zk1, address: 127.0.0.1, ports: {client: 1, quorum: 2, election: 3}}]")
	mustFail(t, errOf(fakeSession(t, h, own, nil).Plan(t.Context())), "the servers would refuse each other")
	must(t, os.Mkdir(filepath.Join(dir, "hosts-tls"), 0o700))
	if err := plan(); err == nil || !strings.Contains(err.Error(), "read the certificate authority in") {
		t.Errorf("without ca.pem: %v", err)
	}
	if _, err := authority.Create(filepath.Join(dir, "hosts-tls"), "x"); err == nil {
		t.Error("an authority was created over a damaged one")
	}
}

// Whatever runs are interrupted, and whichever hosts they reach, servers that run always have levels with which they can
// connect to each other.
func TestTLSLevelsStayCompatible(t *testing.T) {
	on := true
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		names := []string{"a", "b", "c", "d", "e"}[:2+r.IntN(4)]
		running := make(map[string]tlsplan.Level)
		hosts := &gather.Fleet{}
		s := &Session{scope: scope{hosts: hosts, state: &facts.Ensemble{Hosts: hosts, Found: make(map[string]gather.Server), Records: make(map[string]gather.Record)}}}
		var trace []string
		for run := range 8 {
			managed := inventory.TLS{}
			if r.IntN(3) > 0 || run == 0 {
				managed.Managed = &on
			}
			s.hosts.Servers, s.hosts.Away, s.hosts.Only = nil, nil, nil
			for _, name := range names {
				v := inventory.Server{Name: name, TLS: managed}
				v.Paths.ConfDir = "/etc/zkctl"
				s.hosts.Servers = append(s.hosts.Servers, v)
				conf := gather.Config{File: "zoo.cfg", TLS: tlsplan.Found{Level: running[name]}}
				if running[name] != tlsplan.Off {
					conf.TLS.Store = spec.StoreOf(v)
				}
				s.state.Found[name] = gather.Server{Conf: conf, Runs: true, Current: v}
				s.state.Records[name] = gather.Record{Started: map[string]string{}, TLS: running[name]}
			}
			switch away := names[r.IntN(len(names))]; r.IntN(4) {
			case 0:
				delete(s.state.Found, away)
				s.hosts.Away = []gather.Unreachable{{Servers: []string{away}}}
				s.hosts.Only = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == away })
			case 1:
				s.hosts.Only = []string{away}
			}
			s.state.PlanLevels()
			left := r.IntN(3 * len(names)) // restarts until the run is interrupted
			for _, levels := range s.state.Levels {
				for _, at := range r.Perm(len(names)) {
					name := names[at]
					level, ok := levels[name]
					if !ok || !s.hosts.Chosen(s.hosts.Servers[at]) || running[name] == level {
						continue
					}
					if left--; left < 0 {
						break
					}
					running[name] = level
					trace = append(trace, fmt.Sprint(running))
					for _, a := range names {
						for _, b := range names {
							if running[a]-running[b] > 1 {
								t.Fatalf("seed %d: %s", seed, strings.Join(trace, "\n"))
							}
						}
					}
				}
				if left < 0 {
					break
				}
			}
			if left >= 0 && len(s.hosts.Away) == 0 && len(s.hosts.Only) == 0 && !s.state.Levels.Complete(s.hosts.ManagedTLS()) {
				t.Fatalf("seed %d: an uninterrupted run ends with %v", seed, running)
			}
		}
	}
}
