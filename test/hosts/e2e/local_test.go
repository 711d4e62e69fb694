package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/pki"
)

// TestLocalDemo runs the demo from the README.
func TestLocalDemo(t *testing.T) { demoLife(t, demoDesk(t)) }

// TestSecureOnly runs the demo with TLS ports only.
func TestSecureOnly(t *testing.T) {
	d, dir := demoDesk(t), t.TempDir()
	ca := pki.NewAuthority(t, "ca")
	pki.Write(t, dir, "ca.pem", ca.CertPEM())
	pki.Write(t, dir, "server.pem", ca.Issue(t, pki.Request{Name: "server", Hosts: []string{"127.0.0.1"}}).StorePEM(t))
	operator := ca.Issue(t, pki.Request{Name: "operator", Hosts: []string{"127.0.0.1"}})
	pki.Write(t, dir, "operator.crt", operator.CertPEM())
	pki.Write(t, dir, "operator.key", operator.KeyPEM(t))
	keys := fmt.Sprintf("tls: {ca: %[1]s/ca.pem, cert: %[1]s/operator.crt, key: %[1]s/operator.key}\nconfig:\n  secureClientPortAddress: 127.0.0.1\n  ssl.keyStore.location: %[1]s/server.pem\n  ssl.trustStore.location: %[1]s/ca.pem\n", dir)
	d.text = regexp.MustCompile(`config:\n  clientPortAddress.*\n`).ReplaceAllLiteralString(d.text, keys)
	d.edit("{client: ", "{secureOnly: true, secureClient: ")
	demoLife(t, d)
}

// demoLife installs an ensemble, runs the commands of an operator against it, and removes it.
func demoLife(t *testing.T, d *desk) {
	r := d.run(0, "install --yes")
	t.Logf("the demo took %v", r.Took.Round(time.Millisecond))
	endsWithTable(t, r.Stdout)
	before := listing(t, d.home)
	r = d.run(0, "install --yes")
	says(t, r.Stdout, "nothing to do")
	t.Logf("the second run took %v", r.Took.Round(time.Millisecond))
	if after := listing(t, d.home); after != before {
		t.Errorf("the second run changed files; before:\n%s\nafter:\n%s", before, after)
	}
	says(t, d.run(0, "status").Stdout, "leader", "follower")
	d.run(0, "leader")
	says(t, d.run(0, "4lw srvr").Stdout, "Mode: leader")
	d.run(0, "purge --dry-run")

	d.run(0, "restart --yes")
	d.run(0, "stop --yes")
	d.run(4, "status")
	d.run(0, "start")

	d.run(0, "uninstall --yes")
	d.run(4, "status")
	left := listing(t, d.home)
	says(t, left, "zk1/zkdata/myid", "zk3/zkdata/version-2/currentEpoch")
	saysNot(t, left, "zoo.cfg", "bin/zkctl")

	d.run(0, "install --yes")
	r = d.run(1, "uninstall --delete-data")
	says(t, r.Stderr, "nothing was changed", "--yes")
	d.run(0, "uninstall --delete-data --yes")
	if left := listing(t, d.home); left != "" {
		t.Errorf("left: %s", left)
	}
}

// listing returns the files below a home directory with their times. It omits
// the logs of runs and of servers, and the files that a running server writes.
func listing(t *testing.T, home string) string {
	t.Helper()
	var b strings.Builder
	must(t, filepath.WalkDir(home, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if strings.HasSuffix(path, ".log") || strings.Contains(path, "zkctl.served") { // a server may have renamed it by now
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(&b, "%s %v %v\n", strings.TrimPrefix(path, home), info.Mode(), info.ModTime())
		return err
	}))
	return b.String()
}

// TestListingDuringWrites lists a directory in which a file is replaced again and again, as a server replaces zkctl.served.
func TestListingDuringWrites(t *testing.T) {
	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "myid"), "1", 0o600)
	want, served := listing(t, dir), filepath.Join(dir, "zkctl.served")
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for t.Context().Err() == nil {
			if err := errors.Join(os.WriteFile(served+".tmp", nil, 0o600), os.Rename(served+".tmp", served)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 2000 {
		if got := listing(t, dir); got != want {
			t.Fatalf("the listing is %q, want %q", got, want)
		}
	}
}

// TestInventoryFaults checks that all faults of an inventory are reported at
// once, each with its position, before zkctl connects to any host.
func TestInventoryFaults(t *testing.T) {
	d := newUser(t)
	for _, c := range []struct {
		name, text string
		want       []string
	}{
		{"unknown keys", "nmae: x\npaths: {dataLogDri: /x}\nhosts: [{name: a, address: 10.0.0.1}]\n",
			[]string{"hosts.yaml:1:1: ", `did you mean name?`, "hosts.yaml:2:9: ", "did you mean dataLogDir?", "^", "2 faults"}},
		{"duplicate ids", "hosts:\n  - {address: 10.0.0.1, id: 1}\n  - {address: 10.0.0.2, id: 1}\n",
			[]string{"hosts.yaml:3:29: ", "both have id 1"}},
		{"duplicate addresses", "hosts:\n  - {name: a, address: 10.0.0.1}\n  - {name: b, address: 10.0.0.1}\n",
			[]string{"hosts.yaml:3:5: ", "on one machine", "2181"}},
		{"duplicate ports", "hosts: [{address: 10.0.0.1, ports: {client: 2888}}]\n",
			[]string{"hosts.yaml:1:", "2888"}},
		{"ids", "hosts:\n  - {address: 10.0.0.1, id: 0}\n  - {address: 10.0.0.2, id: 256}\n  - {address: 10.0.0.3, id: -1}\n",
			[]string{"hosts.yaml:2:29: ", "hosts.yaml:3:29: ", "hosts.yaml:4:29: ", "1 to 255"}},
		{"network for an address", "hosts: [{address: 10.0.0.1/24}]\n", []string{"hosts.yaml:1:", "10.0.0.1/24"}},
		{"address", "hosts: [{address: 10.0.0.300}]\n", []string{"hosts.yaml:1:", "not an IPv4 address"}},
		{"ports", "ports: {quorum: 0, election: 65536}\nhosts: [{address: 10.0.0.1}]\n", []string{"hosts.yaml:1:17: ", "hosts.yaml:1:30: ", "1 to 65535"}},
		{"paths", "paths: {dataDir: zkdata}\nhosts: [{address: 10.0.0.1}]\n", []string{"hosts.yaml:1:", "absolute"}},
		{"keys of zkctl", "config: {dataDir: /x}\nhosts: [{address: 10.0.0.1}]\n", []string{"hosts.yaml:1:", "dataDir"}},
		{"purge", "purge: {keep: 2}\nhosts: [{address: 10.0.0.1}]\n", []string{"hosts.yaml:1:15: ", "3"}},
		{"environment", "hosts: [{address: \"${NO_SUCH_VARIABLE}\"}]\n", []string{"hosts.yaml:1:", "NO_SUCH_VARIABLE is not set"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := *d
			d.t = t
			testutil.WriteFile(t, filepath.Join(d.dir, "hosts.yaml"), c.text, 0o600)
			for _, args := range [][]string{{"inventory", "check"}, {"plan"}, {"install", "--yes"}, {"status"}, {"uninstall", "--yes"}} {
				r := d.exits(1, append(args, "-i", "hosts.yaml")...)
				says(t, r.Stderr, c.want...)
				if r.Stdout != "" {
					t.Errorf("%v: on standard output:\n%s", args, r.Stdout)
				}
			}
		})
	}
}

// TestInventorySources reads inventories from all supported sources.
func TestInventorySources(t *testing.T) {
	d := newUser(t)
	hosts := func(n int) string {
		text := "hosts:\n"
		for i := 1; i <= n; i++ {
			text += fmt.Sprintf("  - {name: zk%d, address: 10.0.0.%d}\n", i, i)
		}
		return text
	}
	for n, warns := range map[int]bool{1: false, 2: true, 3: false, 4: true, 5: false, 6: true} {
		d.stdin = hosts(n)
		r := d.exits(0, "inventory", "check", "-i", "-")
		says(t, r.Stdout, fmt.Sprintf("zk%d", n))
		if got := strings.Contains(r.Stderr, fmt.Sprintf("survive the failure of %d", (n-1)/2)); got != warns {
			t.Errorf("%d participants: warned %v\n%s", n, got, r.Stderr)
		}
	}
	over := testutil.WriteFile(t, filepath.Join(d.dir, "over.yaml"), "ports: {client: 12181}\n", 0o600)
	d.stdin = hosts(3)
	says(t, d.exits(0, "inventory", "check", "-i", "-", "-i", over).Stdout, "12181")

	first := testutil.WriteFile(t, filepath.Join(d.dir, "first.yaml"), d.exits(0, "init").Stdout, 0o600)
	d.exits(0, "inventory", "check", "-i", first)
	says(t, d.exits(0, "inventory", "schema").Stdout, `"$schema"`, "dataLogDir")
	says(t, d.exits(1, "install", "-i", "nowhere.yaml").Stderr, "nowhere.yaml")
	d.exits(2, "install")
	d.exits(2, "install", "-i", first, "--no-such-flag")
	d.exits(1, "plan", "-i", first, "--only", "nobody")
}
