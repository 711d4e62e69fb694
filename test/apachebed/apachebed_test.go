package apachebed

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// TestLayouts starts each layout, and reboots it under load. The tests that use the layouts cover them in CI.
func TestLayouts(t *testing.T) {
	for name, c := range map[string]struct {
		Options
		version string
	}{
		"Debian":     {Options{Layout: Debian, SASL: true}, "3."},
		"Tarball34":  {Options{Layout: Tarball34}, ensemble.Line34},
		"Kafka39":    {Options{Layout: Kafka39, Kerberos: true}, ensemble.Line39},
		"PlainOne34": {Options{Layout: Tarball34, Plain: true, Servers: 1}, ensemble.Line34},
		"PlainOne38": {Options{Layout: Debian, Plain: true, Servers: 1}, "3."},
	} {
		t.Run(name, func(t *testing.T) {
			sample.Omit(t)
			b := Start(t, c.Options)
			h := b.Servers[0]
			writer, verify := b.Load(t)
			b.Reboot(t)
			verify()
			if answer, err := hostclient.Srvr(t.Context(), b.Controller(), h.Name+":2181", time.Minute); err != nil || !strings.HasPrefix(answer.Version, c.version) {
				t.Errorf("the version is %q, want %s: %v", answer.Version, c.version, err)
			}
			account := harness.Exec(t, h, "ps -C java -o user:20=,group:20= | tr -s ' '")
			if want := b.Site.User + " " + b.Site.Group; account != want {
				t.Errorf("the server runs as %q, want %q", account, want)
			}
			if b.Site.Log != "" {
				harness.Exec(t, h, "test -s "+b.Site.Log)
			}
			if b.SASL != nil {
				b.RefusesAnonymous(t)
			}
			noticesLoss(t, b.Session(t), writer)
			switch {
			case c.Layout == Tarball34:
				harness.Exec(t, h, "su zk -c '/opt/zookeeper/bin/zkCleanup.sh -n 10'")
			case c.Layout == Debian && !c.Plain:
				purge(t, h)
			}
		})
	}
}

func noticesLoss(t *testing.T, c *client.Client, w *hostclient.Writer) {
	t.Helper()
	harness.Must(t, c.Delete(t.Context(), w.Acked()[0].Path, -1))
	if err := w.Check(t.Context(), c, w.Acked()); !errors.Is(err, hostclient.ErrLost) {
		t.Errorf("after a znode was deleted: %v", err)
	}
}

// purge checks that the scripts of the packages act on the host, and not on the machine.
func purge(t *testing.T, h *testbed.Host) {
	t.Helper()
	harness.Exec(t, h, `set -ex
systemctl is-active kafka zookeeper
test -L /var/lib/zookeeper/myid
ss -ltn | grep '127.0.0.1\]*:9010'
apt-get -y remove zookeeper zookeeperd
test ! -e /var/lib/zookeeper/myid -a -d /var/lib/zookeeper/version-2
apt-get -y purge zookeeper zookeeperd
test ! -e /var/lib/zookeeper
! id zookeeper`)
	_, err := os.Stat("/usr/share/zookeeper/bin/zkServer.sh")
	harness.Must(t, err)
}
