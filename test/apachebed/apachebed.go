// Package apachebed puts Apache ZooKeeper on the hosts of a testbed, in the ways in which sites install it. The servers start
// again when their hosts reboot. Its functions end the test on an error.
//
//	b := apachebed.Start(t, apachebed.Options{Layout: apachebed.Debian})
//	b.Expect(t, 0, "zkctl adopt h1 >hosts.yaml")
//	b.OK(t, "migrate", "-i", "hosts.yaml", "--yes")
//
// The command in cmd/apachebed keeps an ensemble running for manual trials.
package apachebed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/testbed"
)

// A Layout is a way to install Apache ZooKeeper.
type Layout string

// These are the layouts. The script with the same name installs each.
const (
	// Debian is the packages zookeeper and zookeeperd. The host's apt-get can remove them. kafka.service requires the server.
	Debian Layout = "debian"
	// Tarball34 is 3.4 in /opt/zookeeper. /etc/rc.local starts it, and a cron job removes its old snapshots.
	Tarball34 Layout = "tarball34"
	// Kafka39 is 3.9 in /opt/kafka, with config/zookeeper.properties and the unit kafka-zookeeper.service.
	Kafka39 Layout = "kafka39"
)

// These are the credentials that the servers know.
const (
	SuperLogin   = "super:super-secret" // for the scheme digest, with Debian
	SASLUser     = "app"                // with Options.SASL; also the client's principal with Options.Kerberos
	SASLPassword = "app-secret"
	ClientKeytab = "/root/app.keytab" // on the operator's host, with Options.Kerberos
)

// Options describe an ensemble.
type Options struct {
	Layout  Layout
	Release string // of Apache ZooKeeper, in the place of the layout's own; not for Debian
	Servers int    // 0 is 3; 1 is a standalone server
	Script  string // installs the layout's software in the place of its own script, with the same variables
	Empty   int    // the number of further hosts, without a server

	Plain    bool // hosts without systemd; not for Kafka39
	Share    bool // see [testbed.Options]
	SASL     bool // clients must log in with DIGEST-MD5; only for Debian
	Kerberos bool // clients and servers must log in with Kerberos; only for Kafka39

	ByAddress bool // the member list has the addresses of the hosts, and not their names

	Config []string // more lines for the configuration file; the last line for a key counts
	Flags  []string // more options for the JVM, without spaces or quotes
}

// A Bed is a fixture with an ensemble. The server on h1 has the ID 1, and so on. Servers has only the hosts of Apache's servers.
type Bed struct {
	*fixture.Fixture
	Site Site
	KDC  *kdc.KDC // nil without Options.Kerberos

	options Options
}

// Start boots hosts, installs the servers and waits until they serve. The last host is the operator's. The bed is the fixture
// of the test's case, and ends with it. The test package needs [github.com/zkctl/zkctl/test/ensemble.Main].
func Start(t *testing.T, o Options) *Bed {
	t.Helper()
	o.check(t)
	return start(t, fixture.Boot(t, o.hosts()).WithOperator(t).Case(t), o)
}

// Prepared is [Start] for a copy of the hosts that setUp has left, as in [fixture.Prepared]. The copy has no KDC, and nothing
// in the shared directory.
func Prepared(t *testing.T, key string, o Options, setUp func(*Bed)) *Bed {
	t.Helper()
	o.check(t)
	f := fixture.Prepared(t, fmt.Sprint(key, o), o.hosts(), func(f *fixture.Fixture) { setUp(start(t, f.WithOperator(t), o)) })
	b := newBed(f.WithOperator(t).Case(t), o)
	b.WaitServing(t)
	return b
}

// Install is like [Start], but uses the first hosts of a testbed that the caller has booted and will close. The operator works
// on the controller.
func Install(t *testing.T, tb *testbed.Testbed, o Options) *Bed {
	t.Helper()
	o.check(t)
	return start(t, fixture.On(t, tb), o)
}

func (o Options) servers() int { return cmp.Or(o.Servers, 3) }

func (o Options) hosts() testbed.Options {
	flavour := testbed.Systemd
	if o.Plain {
		flavour = testbed.Plain
	}
	return testbed.Options{Hosts: o.servers() + o.Empty + 1, Flavour: flavour, NoSync: true, Share: o.Share}
}

func (o Options) check(t *testing.T) {
	t.Helper()
	switch _, known := sites()[o.Layout]; {
	case !known:
		t.Fatalf("there is no layout %q: use %s, %s or %s", o.Layout, Debian, Tarball34, Kafka39)
	case o.Plain && o.Layout == Kafka39, o.SASL && o.Layout != Debian, o.Kerberos && o.Layout != Kafka39:
		t.Fatalf("%+v: Kafka39 needs systemd, SASL needs Debian, and Kerberos needs Kafka39", o)
	case o.Release != "" && o.Layout == Debian:
		t.Fatalf("Debian's packages do not have the release %s: use %s or %s", o.Release, Tarball34, Kafka39)
	}
}

func newBed(f *fixture.Fixture, o Options) *Bed {
	b := &Bed{Fixture: f, Site: sites()[o.Layout], options: o}
	b.Servers = slices.Clip(f.Hosts()[:o.servers()])
	if o.Plain {
		b.Site.Unit = ""
	}
	if o.SASL {
		b.SASL = &client.SASL{User: SASLUser, Password: SASLPassword}
	}
	return b
}

// start installs the servers and waits until they serve.
func start(t *testing.T, f *fixture.Fixture, o Options) *Bed {
	t.Helper()
	b := newBed(f, o)
	if o.Kerberos {
		b.startKerberos(t)
	}
	b.install(t, software(t, o))
	b.WaitServing(t)
	return b
}

// These are the values of engine in an inventory.
const (
	Apache = "apache"
	Own    = "zkctl"
)

// A Process is a server on a host.
type Process struct {
	Engine, PID string
	Args        []string
}

// Running returns the servers of both engines on a host, or none if it is off.
func Running(h *testbed.Host) (found []Process) {
	root, err := h.Root()
	if err != nil {
		return nil
	}
	files, _ := filepath.Glob(root + "/proc/[0-9]*/cmdline") // the pattern is well-formed
	for _, file := range files {
		text, _ := os.ReadFile(file) // the process may be gone
		pid, args := filepath.Base(filepath.Dir(file)), strings.Split(string(text), "\x00")
		if filepath.Base(args[0]) == "java" && slices.Contains(args, "org.apache.zookeeper.server.quorum.QuorumPeerMain") {
			found = append(found, Process{Apache, pid, args})
		} else if slices.Contains(args, "start-foreground") {
			found = append(found, Process{Own, pid, args})
		}
	}
	return found
}

// Load starts a writer that may lose its session in a reboot. It returns the function that ends it, and asks each server for its writes.
func (b *Bed) Load(t *testing.T) (w *hostclient.Writer, verify func()) {
	w = b.StartWriter(t)
	return w, func() {
		t.Helper()
		w.Progress(t)
		w.Halt()
		b.WantWrites(t, w, w.Acked(), b.Servers)
	}
}

// RefusesAnonymous checks that no server accepts a write without a login.
func (b *Bed) RefusesAnonymous(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
	defer cancel()
	for _, h := range b.Servers {
		cfg := b.ClientConfig(h)
		cfg.SASL = nil
		c, err := client.Open(ctx, cfg)
		if err == nil {
			_, err = c.Create(ctx, "/anonymous", nil)
			c.Leave()
		}
		if !errors.Is(err, client.ErrLoginRequired) {
			t.Errorf("a write to %s without a login: %v", h.Name, err)
		}
	}
}

// Reboot reboots the hosts of all servers at once, and waits until they serve again.
func (b *Bed) Reboot(t *testing.T) {
	t.Helper()
	harness.Each(t, b.Servers, func(h *testbed.Host) error { return h.Reboot(t.Context()) })
	b.WaitServing(t)
}

// WaitServing waits until all servers serve, and returns the host of the leader or of the standalone server.
func (b *Bed) WaitServing(t *testing.T) *testbed.Host {
	t.Helper()
	leader := 0
	fixture.Eventually(t, "all servers serve", func() (err error) {
		leader, _, err = hostclient.Leader(t.Context(), b.Controller(), hostclient.Addresses(b.Servers), 5*time.Second)
		return err
	})
	return b.Servers[leader]
}
