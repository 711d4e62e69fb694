package applications

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// patience limits each wait. HBase needs minutes to start on a busy machine.
const patience = 10 * time.Minute

const inventory = "hosts.yaml"

var (
	logLevel = flag.String("applications.log", "warn", "the log level of the applications")

	must       = harness.Must
	eventually = harness.Within(patience)
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// A world has three servers, the operator's host, and the site of an application.
type world struct {
	*fixture.Fixture
	*site
	tls *tls.Config // nil for an open ensemble
}

func newWorld(t *testing.T, f *fixture.Fixture) *world {
	f.Limit = 10 * time.Minute // a migration starts JVMs while those of the applications keep the machine busy
	return &world{Fixture: f, site: &site{dir: t.TempDir(), address: f.Controller().Addr.String(), command: f.Controller().Command}}
}

// installed runs zkctl init with flags, edits the inventory with a script for sed, and installs it.
func installed(t *testing.T, flags, edit string) *world {
	t.Helper()
	w := newWorld(t, fixture.Boot(t, testbed.Options{Hosts: 4, NoSync: true}).WithOperator(t).Case(t))
	for _, h := range w.Servers {
		flags += " " + h.Addr.String()
	}
	w.Expect(t, 0, "zkctl init -f hosts.yaml "+flags+" && sed -i '"+edit+"' hosts.yaml")
	out := w.zkctl(t, "install --yes")
	if connect := w.learnServers(t); !strings.Contains(out, "Connect string: "+connect) {
		t.Errorf("install did not print the connect string %s:\n%s", connect, out)
	}
	return w
}

// manySnapshots edits an inventory, so that a purge has something to delete.
const manySnapshots = `s/^config:/&\n  snapCount: 10\n  preAllocSize: 64/`

// noStalls edits an inventory, so that a stall of the machine ends neither a leader's term nor a session.
const noStalls = `s/syncLimit: 5/syncLimit: 15/; s/^config:/&\n  fastFailover: false\n  minSessionTimeout: 120000\n  maxSessionTimeout: 120000/`

// steady returns an ensemble with [noStalls].
func steady(t *testing.T) *world {
	t.Helper()
	w := installed(t, "", noStalls)
	w.steady = true
	return w
}

// owner edits a secure inventory, so that a user takes the place of app, and owns the path with its name.
func owner(user string) string { return `/hosts-secrets/!s/\bapp\b/` + user + "/" }

// addUser edits a secure inventory, so that it has another user, with the password of app, who owns some paths.
func addUser(user string, paths ...string) string {
	edit := `s|^  users:|&\n    - {name: ` + user + `, password: {file: hosts-secrets/app}}|`
	for _, path := range paths {
		edit += `; s|^  acls:|&\n    - {path: ` + path + `, acl: [sasl:` + user + `:cdrwa]} #|`
	}
	return edit
}

// secured returns an ensemble with TLS and logins, and the password of the application's user. The site has ca.pem.
func secured(t *testing.T, edit string) (w *world, password string) {
	t.Helper()
	w = installed(t, "--secure", edit)
	read := func(file string) string { return harness.Exec(t, w.Operator, "cat /root/"+file) }
	ca := read("hosts-tls/ca.pem")
	w.write(t, "ca.pem", ca)
	w.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	w.tls.RootCAs.AppendCertsFromPEM([]byte(ca))
	w.SASL = &client.SASL{User: "admin", Password: read("hosts-secrets/admin")}
	return w, read("hosts-secrets/app")
}

// adopted returns an ensemble of Apache's servers with an inventory.
func adopted(t *testing.T, layout apachebed.Layout) *world {
	t.Helper()
	// initLimit counts ticks. A server that is elected and gets no follower waits that long before it votes again.
	config := []string{"tickTime=2000", "initLimit=10"}
	w := newWorld(t, apachebed.Start(t, apachebed.Options{Layout: layout, ByAddress: true, Config: config}).Fixture)
	w.Expect(t, 0, "zkctl adopt root@"+w.Servers[0].Addr.String()+" >hosts.yaml")
	w.learnServers(t)
	return w
}

func (w *world) zkctl(t *testing.T, args string) string {
	t.Helper()
	return w.Expect(t, 0, "zkctl "+args+" -i "+inventory).All()
}

// learnServers gives the site the connect string of zkctl status, and returns it.
func (w *world) learnServers(t *testing.T) string {
	t.Helper()
	w.Healthy(t, inventory)
	connect := testutil.JSON[struct{ Connect string }](t, []byte(w.OK(t, "status", "-i", inventory, "-o", "json").Stdout)).Connect
	w.servers = strings.Split(connect, ",")
	return connect
}

// session opens a session with the longest timeout that servers allow by default. It has seen all earlier writes.
func (w *world) session(t *testing.T) *client.Client {
	t.Helper()
	cfg := w.ClientConfig()
	cfg.Servers, cfg.TLS, cfg.Timeout = w.servers, w.tls, 40*time.Second
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := client.Open(ctx, cfg)
	must(t, err)
	t.Cleanup(c.Leave)
	must(t, c.Sync(ctx, "/"))
	return c
}

// ephemerals returns the zxids that created the ephemeral znodes, by path. For Dubbo's instances it returns the session,
// because Curator deletes and creates them after each reconnection.
func (w *world) ephemerals(t *testing.T) map[string]int64 {
	t.Helper()
	c, found := w.session(t), map[string]int64{}
	for paths := []string{"/"}; len(paths) > 0; paths = paths[1:] {
		names, stat, err := c.Children(t.Context(), paths[0])
		if errors.Is(err, client.ErrNoNode) {
			continue
		}
		must(t, err)
		switch {
		case stat.EphemeralOwner == 0:
		case strings.HasPrefix(paths[0], "/services/"):
			found[paths[0]] = stat.EphemeralOwner
		default:
			found[paths[0]] = stat.Czxid
		}
		for _, name := range names {
			paths = append(paths, path.Join(paths[0], name))
		}
	}
	must(t, c.Close())
	return found
}

// requireOwner checks that a znode gives all permissions to an id, and to others only what further entries say.
func (w *world) requireOwner(t *testing.T, path, scheme, id string, further ...client.ACL) {
	t.Helper()
	acl, _, err := w.session(t).ACL(t.Context(), path)
	must(t, err)
	if want := append([]client.ACL{{Perms: client.PermAll, ID: client.ID{Scheme: scheme, ID: id}}}, further...); !slices.Equal(acl, want) {
		t.Errorf("%s has the ACL %v, want %v", path, acl, want)
	}
}

// awaitChildren waits until a znode has n children.
func (w *world) awaitChildren(t *testing.T, path string, n int) {
	t.Helper()
	c := w.session(t)
	eventually(t, fmt.Sprintf("%d children of %s", n, path), func() error {
		w.requireNoCrash(t)
		names, _, err := c.Children(t.Context(), path)
		if err == nil && len(names) != n {
			return fmt.Errorf("it has %q", names)
		}
		return err
	})
	must(t, c.Close())
}
