package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/internal/fixture"
)

// localUser is a user on this machine without root and SSH.
type localUser struct {
	bin, home string
	dir       string   // working directory of the commands
	env       []string // more variables for them
}

func newLocalUser(t *testing.T) *localUser {
	t.Helper()
	sampled(t)
	return &localUser{bin: ensemble.Binary(t), home: t.TempDir(), dir: t.TempDir()}
}

// exits runs zkctl, which must exit with status code.
func (d *localUser) exits(t *testing.T, code int, args ...string) fixture.Result {
	t.Helper()
	return d.input(t, code, "", args...)
}

// input runs zkctl with text on its standard input. It must exit with status
// code.
func (d *localUser) input(t *testing.T, code int, text string, args ...string) fixture.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	return d.run(ctx, t, code, text, args...)
}

func (d *localUser) run(ctx context.Context, t *testing.T, code int, text string, args ...string) fixture.Result {
	t.Helper()
	env, began := append([]string{"HOME=" + d.home, "PATH=" + os.Getenv("PATH"), "SHELL=/bin/sh"}, d.env...), time.Now()
	r := cli.Zkctl{Path: d.bin, Context: ctx, Dir: d.dir, Env: env, Stdin: strings.NewReader(text), Split: true}.Exits(t, code, args...)
	return fixture.Result{Code: r.Status, Stdout: r.Out, Stderr: r.Stderr, Took: time.Since(began)}
}

// demoInventory returns inventory/local.yaml with free ports. A stall of a busy machine causes no election.
func demoInventory(t *testing.T) string {
	t.Helper()
	text := testutil.ReadFile(t, "../../../inventory/local.yaml")
	ports := freeport.Many(t, 12)
	changed := regexp.MustCompile(`(client|quorum|election|serverPort): \d+`).ReplaceAllStringFunc(string(text), func(key string) string {
		port := ports[0]
		ports = ports[1:]
		return fmt.Sprintf("%s: %d", key[:strings.Index(key, ":")], port)
	})
	if len(ports) != 0 {
		t.Fatalf("inventory/local.yaml has %d ports, want 12", 12-len(ports))
	}
	changed = regexp.MustCompile(`  clientPortAddress.*\n`).ReplaceAllString(changed, "${0}  fastFailover: false\n")
	return testutil.TempFile(t, "local.yaml", changed)
}

// TestLocalDemo runs the demo from the README.
func TestLocalDemo(t *testing.T) {
	d := newLocalUser(t)
	inv := demoInventory(t)
	d.uninstallAtEnd(t, "-i", inv)
	r := d.exits(t, 0, "install", "-i", inv, "--yes")
	t.Logf("the demo took %v", r.Took.Round(time.Millisecond))
	table := r.Stdout[strings.LastIndex(r.Stdout, "HOST"):]
	if strings.Count(table, "serving") != 3 || strings.Count(table, "leader*") != 1 {
		t.Errorf("it does not end with the status of three servers:\n%s", table)
	}
	before := listing(t, d.home)
	r = d.exits(t, 0, "install", "-i", inv, "--yes")
	says(t, r.Stdout, "nothing to do")
	t.Logf("the second run took %v", r.Took.Round(time.Millisecond))
	if after := listing(t, d.home); after != before {
		t.Errorf("the second run changed files; before:\n%s\nafter:\n%s", before, after)
	}
	d.exits(t, 0, "status", "-i", inv)
	d.exits(t, 0, "leader", "-i", inv)

	d.exits(t, 0, "restart", "-i", inv, "--yes")
	d.exits(t, 0, "stop", "-i", inv, "--yes")
	d.exits(t, 4, "status", "-i", inv)
	d.exits(t, 0, "start", "-i", inv)

	d.exits(t, 0, "uninstall", "-i", inv, "--yes")
	d.exits(t, 4, "status", "-i", inv)
	left := listing(t, d.home)
	says(t, left, "zk1/zkdata/myid", "zk3/zkdata/version-2/currentEpoch")
	saysNot(t, left, "zoo.cfg", "bin/zkctl")

	d.exits(t, 0, "install", "-i", inv, "--yes")
	r = d.exits(t, 1, "uninstall", "-i", inv, "--delete-data")
	says(t, r.Stderr, "nothing was changed", "--yes")
	d.exits(t, 0, "uninstall", "-i", inv, "--delete-data", "--yes")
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
		info, err := e.Info()
		if err != nil || strings.HasSuffix(path, ".log") || strings.Contains(path, "zkctl.served") { // running servers write these
			return err
		}
		_, err = fmt.Fprintf(&b, "%s %v %v\n", strings.TrimPrefix(path, home), info.Mode(), info.ModTime())
		return err
	}))
	return b.String()
}

// TestInventoryFaults checks that all faults of an inventory are reported at
// once, each with its position, before zkctl connects to any host.
func TestInventoryFaults(t *testing.T) {
	d := newLocalUser(t)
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
			testutil.WriteFile(t, filepath.Join(d.dir, "hosts.yaml"), c.text, 0o600)
			for _, args := range [][]string{{"inventory", "check"}, {"plan"}, {"install", "--yes"}, {"status"}, {"uninstall", "--yes"}} {
				r := d.exits(t, 1, append(args, "-i", "hosts.yaml")...)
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
	d := newLocalUser(t)
	hosts := func(n int) string {
		text := "hosts:\n"
		for i := 1; i <= n; i++ {
			text += fmt.Sprintf("  - {name: zk%d, address: 10.0.0.%d}\n", i, i)
		}
		return text
	}
	for n, warns := range map[int]bool{1: false, 2: true, 3: false, 4: true, 5: false, 6: true} {
		r := d.input(t, 0, hosts(n), "inventory", "check", "-i", "-")
		says(t, r.Stdout, fmt.Sprintf("zk%d", n))
		if got := strings.Contains(r.Stderr, fmt.Sprintf("survive the failure of %d", (n-1)/2)); got != warns {
			t.Errorf("%d participants: warned %v\n%s", n, got, r.Stderr)
		}
	}
	over := testutil.WriteFile(t, filepath.Join(d.dir, "over.yaml"), "ports: {client: 12181}\n", 0o600)
	says(t, d.input(t, 0, hosts(3), "inventory", "check", "-i", "-", "-i", over).Stdout, "12181")

	first := testutil.WriteFile(t, filepath.Join(d.dir, "first.yaml"), d.exits(t, 0, "init").Stdout, 0o600)
	d.exits(t, 0, "inventory", "check", "-i", first)
	says(t, d.exits(t, 0, "inventory", "schema").Stdout, `"$schema"`, "dataLogDir")
	says(t, d.exits(t, 1, "install", "-i", "nowhere.yaml").Stderr, "nowhere.yaml")
	d.exits(t, 2, "install")
	d.exits(t, 2, "install", "-i", first, "--no-such-flag")
	d.exits(t, 1, "plan", "-i", first, "--only", "nobody")
}
