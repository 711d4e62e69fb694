// Package apachebed puts Apache ZooKeeper on the hosts of a testbed, in the ways in which sites install it. The servers start
// again when their hosts reboot. Its functions end the test on an error.
//
//	b := apachebed.Start(t, apachebed.Options{Layout: apachebed.Debian})
//	load := b.StartLoad(t)
//	b.MustOperate(t, "zkctl status --servers h1")
//	report := load.Verify(t)
//
// The command in cmd/apachebed keeps an ensemble running for manual trials.
package apachebed

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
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

// patience limits each wait for servers, on a busy machine.
const patience = 2 * time.Minute

// Options describe an ensemble.
type Options struct {
	Layout  Layout
	Release string // of Apache ZooKeeper, in the place of the layout's own; not for Debian
	Servers int    // 0 is 3; 1 is a standalone server
	Script  string // installs the layout's software in the place of its own script, with the same variables
	Empty   int    // the number of further hosts, without a server

	Plain    bool // hosts without systemd; not for Kafka39
	SASL     bool // clients must log in with DIGEST-MD5; only for Debian
	Kerberos bool // clients and servers must log in with Kerberos; only for Kafka39

	ByAddress bool // the member list has the addresses of the hosts, and not their names

	Config []string // more lines for the configuration file; the last line for a key counts
	Flags  []string // more options for the JVM, without spaces or quotes
}

// A Bed is a testbed with an ensemble. The server on h1 has the ID 1, and so on. The last host is the operator's.
type Bed struct {
	*testbed.Testbed
	Servers  []*testbed.Host // a test that changes the members updates this list
	Operator *testbed.Host
	Site     Site
	KDC      *kdc.KDC     // nil without Options.Kerberos
	Login    *client.SASL // nil if clients need not log in

	options  Options
	equipped sync.Once
}

// Start boots hosts, installs the servers and waits until they serve. All of it ends with the test.
func Start(t *testing.T, o Options) *Bed {
	t.Helper()
	o.Servers = cmp.Or(o.Servers, 3)
	o.check(t)
	testbed.Need(t)
	flavour := testbed.Systemd
	if o.Plain {
		flavour = testbed.Plain
	}
	tb := harness.Boot(t, testbed.Options{Hosts: o.Servers + o.Empty + 1, Flavour: flavour, NoSync: true, BootTimeout: patience})
	b := newBed(tb, o)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(b.Logs())
		}
	})
	b.start(t)
	return b
}

// Install is like [Start], but uses the first hosts of a testbed that the caller has booted and will close.
func Install(t *testing.T, tb *testbed.Testbed, o Options) *Bed {
	t.Helper()
	o.Servers = cmp.Or(o.Servers, 3)
	o.check(t)
	b := newBed(tb, o)
	b.start(t)
	return b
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

func newBed(tb *testbed.Testbed, o Options) *Bed {
	hosts, site := tb.Hosts(), sites()[o.Layout]
	if o.Plain {
		site.Unit = ""
	}
	return &Bed{Testbed: tb, Servers: hosts[:o.Servers:o.Servers], Operator: hosts[len(hosts)-1], Site: site, options: o}
}

// start installs the servers and waits until they serve.
func (b *Bed) start(t *testing.T) {
	t.Helper()
	o := b.options
	if o.SASL {
		b.Login = &client.SASL{User: SASLUser, Password: SASLPassword}
	}
	if o.Kerberos {
		b.startKerberos(t)
	}
	b.install(t, software(t, o))
	b.WaitServing(t)
}

// IsServer reports whether the content of /proc/PID/cmdline is that of a server of Apache ZooKeeper.
func IsServer(cmdline []byte) bool {
	words := strings.Split(string(cmdline), "\x00")
	return path.Base(words[0]) == "java" && slices.Contains(words, "org.apache.zookeeper.server.quorum.QuorumPeerMain")
}

// Operate runs a shell script in /root on the operator's host, which has the program under test as zkctl. It returns the
// standard output and standard error together. The error wraps an [os/exec.ExitError] if the script has failed. The first
// call builds the program, so the test package needs [ensemble.Main].
func (b *Bed) Operate(t *testing.T, script string) (string, error) {
	t.Helper()
	b.equipped.Do(func() { harness.Operator(t, b.Testbed, ensemble.Binary(t), "/usr/local/bin/zkctl") })
	return b.Operator.Exec(t.Context(), "sh", "-c", "exec 2>&1; cd /root\n"+script)
}

// MustOperate is like [Bed.Operate], but ends the test if the script fails.
func (b *Bed) MustOperate(t *testing.T, script string) string {
	t.Helper()
	out, err := b.Operate(t, script)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// Reboot reboots the hosts of all servers at once, and waits until they serve again.
func (b *Bed) Reboot(t *testing.T) {
	t.Helper()
	harness.Each(t, b.Servers, func(h *testbed.Host) error { return h.Reboot(t.Context()) })
	b.WaitServing(t)
}

// Srvr returns the answer of a host's server to srvr. The server may be Apache's or zkctl's.
func (b *Bed) Srvr(ctx context.Context, h *testbed.Host) (fourletter.SrvrAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := b.Controller().Dial(ctx, "tcp", h.Name+":2181")
	if err != nil {
		return fourletter.SrvrAnswer{}, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, "srvr"); err != nil {
		return fourletter.SrvrAnswer{}, err
	}
	text, _ := io.ReadAll(conn) // the server may reset the connection after its answer
	return fourletter.ParseSrvr(text)
}

// WaitServing waits until all servers serve, and returns the host of the leader or of the standalone server.
func (b *Bed) WaitServing(t *testing.T) *testbed.Host {
	t.Helper()
	var leaders []*testbed.Host
	harness.Within(patience)(t, "all servers serve", func() error {
		leaders = nil
		for _, h := range b.Servers {
			answer, err := b.Srvr(t.Context(), h)
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", h.Name, err)
			case answer.Mode == "leader", answer.Mode == "standalone":
				leaders = append(leaders, h)
			case answer.Mode != "follower" && answer.Mode != "observer":
				return fmt.Errorf("%s has the mode %q", h.Name, answer.Mode)
			}
		}
		if len(leaders) != 1 {
			return fmt.Errorf("there are %d leaders", len(leaders))
		}
		return nil
	})
	return leaders[0]
}

// ClientConfig returns the configuration of a client on the controller for some hosts, or for all servers. It has the login.
func (b *Bed) ClientConfig(hosts ...*testbed.Host) client.Config {
	if len(hosts) == 0 {
		hosts = b.Servers
	}
	cfg := client.Config{Timeout: 20 * time.Second, SASL: b.Login}
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second) // a host that reboots does not answer
		defer cancel()
		return b.Controller().Dial(ctx, network, address)
	}
	for _, h := range hosts {
		cfg.Servers = append(cfg.Servers, h.Name+":2181")
	}
	return cfg
}

// Connect opens a session with [Bed.ClientConfig], which lasts until the test ends.
func (b *Bed) Connect(t *testing.T, hosts ...*testbed.Host) *client.Client {
	t.Helper()
	return zkclient.Visit(t, b.ClientConfig(hosts...))
}

// Logs returns the end of the logs of Apache's servers and of the journals.
func (b *Bed) Logs() string {
	return harness.Logs(b.Servers, `[ -z "$1" ] || tail -n 30 $1; ! command -v journalctl >/dev/null || journalctl -n 30`,
		b.Site.Log)
}
