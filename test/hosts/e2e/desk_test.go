package e2e

import (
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

// A desk is a user on this machine without root and SSH, and an inventory that a test rewrites.
type desk struct {
	t         *testing.T
	home, dir string   // dir is the working directory of the commands
	env       []string // more variables for them
	stdin     string

	file  string  // the inventory
	base  string  // has a directory for each server
	text  string  // what edit changes
	ports [][]int // for write: client, quorum, election, secure client, and one on which nothing listens
}

// newUser begins a case that runs beside others, and returns a desk without an inventory.
func newUser(t *testing.T) *desk {
	t.Helper()
	sampled(t)
	t.Parallel()
	return &desk{t: t, home: t.TempDir(), dir: t.TempDir(), file: filepath.Join(t.TempDir(), "hosts.yaml")}
}

// newDesk returns a desk whose inventory comes from write. Its servers stop when the test ends.
func newDesk(t *testing.T, servers int) *desk {
	d := newUser(t)
	d.base = d.home
	for i := range servers {
		d.ports = append(d.ports, freeport.Many(t, 5))
		t.Cleanup(func() { d.zkctl().Try(t, "server", "stop", "--config", d.path(i+1, "conf/zoo.cfg")) })
	}
	return d
}

const deskLogins = "auth: {superUser: admin, users: [{name: admin, password: {file: admin}}, {name: app, password: {file: app}}]}"

// installedDesk is newDesk after an installation with some keys in the inventory, and the first passwords of deskLogins.
func installedDesk(t *testing.T, servers int, keys string) *desk {
	t.Helper()
	d := newDesk(t, servers)
	d.write(keys, "")
	writePasswords(t, d.file, "1", "admin", "app")
	d.run(0, "install --yes")
	return d
}

// write writes the inventory with more keys. The hosts whose ids are in away cannot be reached.
func (d *desk) write(keys, away string) {
	text := "name: desk\nconnection: local\npaths: {baseDir: '" + d.home + "/{name}', binary: " + d.home + "/bin/zkctl}\npurge: {enabled: false}\n" +
		"config:\n  preAllocSize: 64\n  fastFailover: false\n  admin.enableServer: false\n" + keys + "\nhosts:\n"
	for i, p := range d.ports {
		ports, more := fmt.Sprint("client: ", p[0]), ""
		if strings.Contains(keys, "secureOnly") {
			ports = fmt.Sprint("secureClient: ", p[3])
		} else if strings.Contains(keys, "tls:") {
			ports += fmt.Sprint(", secureClient: ", p[3])
		}
		if strings.Contains(away, fmt.Sprint(i+1)) {
			more = fmt.Sprintf(", connection: ssh, ssh: {user: nobody, port: %d}", d.ports[0][4])
		}
		text += fmt.Sprintf("  - {name: zk%d, id: %[1]d, address: 127.0.0.1, ports: {%s, quorum: %d, election: %d}%s}\n", i+1, ports, p[1], p[2], more)
	}
	must(d.t, os.WriteFile(d.file, []byte(text), 0o600))
}

// demoDesk returns a desk with inventory/local.yaml on free ports. A stall of a busy machine causes no election.
func demoDesk(t *testing.T) *desk {
	t.Helper()
	d, ports := newUser(t), freeport.Many(t, 12)
	d.base = filepath.Join(d.home, ".zkctl/local")
	d.text = regexp.MustCompile(`(client|quorum|election|serverPort): \d+`).ReplaceAllStringFunc(readText(t, "../../../inventory/local.yaml"), func(key string) string {
		port := ports[0]
		ports = ports[1:]
		return fmt.Sprintf("%s: %d", key[:strings.Index(key, ":")], port)
	})
	if len(ports) != 0 {
		t.Fatalf("inventory/local.yaml has %d ports, want 12", 12-len(ports))
	}
	d.text = regexp.MustCompile(`  clientPortAddress.*\n`).ReplaceAllString(d.text, "${0}  fastFailover: false\n")
	d.edit()
	d.uninstallAtEnd("-i", d.file)
	return d
}

// installedDemo installs the demo with short ticks and further YAML.
func installedDemo(t *testing.T, more string) *desk {
	t.Helper()
	d := demoDesk(t)
	d.text = strings.Replace(d.text, "\nconfig:\n", "\nconfig:\n  tickTime: 500\n  syncLimit: 10\n  preAllocSize: 64\n", 1) + more
	d.edit()
	d.run(0, "install --yes")
	return d
}

// edit writes the inventory of the demo, with pairs of old and new text.
func (d *desk) edit(pairs ...string) {
	testutil.WriteFile(d.t, d.file, strings.NewReplacer(pairs...).Replace(d.text), 0o600)
}

// colleague returns the desk with a copy of its inventory.
func (d *desk) colleague() *desk {
	other := *d
	other.file = testutil.WriteFile(d.t, d.beside("old.yaml"), readText(d.t, d.file), 0o600)
	return &other
}

// uninstallAtEnd leaves no process running, even if the test fails.
func (d *desk) uninstallAtEnd(flags ...string) {
	d.t.Cleanup(func() { d.exits(0, append([]string{"uninstall", "--delete-data", "--yes"}, flags...)...) })
}

// beside returns the path of a file in the directory of the inventory.
func (d *desk) beside(name string) string { return filepath.Join(filepath.Dir(d.file), name) }

// path returns the path of a file of a server.
func (d *desk) path(id int, name string) string {
	return filepath.Join(d.base, fmt.Sprint("zk", id), name)
}

// address returns where clients find a server that write has described.
func (d *desk) address(id int) string { return fmt.Sprint("127.0.0.1:", d.ports[id-1][0]) }

// configs returns the zoo.cfg of three servers.
func (d *desk) configs() (all string) {
	for id := 1; id <= 3; id++ {
		all += readText(d.t, d.path(id, "conf/zoo.cfg"))
	}
	return all
}

func (d *desk) zkctl() cli.Zkctl {
	env := append([]string{"HOME=" + d.home, "PATH=" + os.Getenv("PATH"), "SHELL=/bin/sh"}, d.env...)
	return cli.Zkctl{Path: ensemble.Binary(d.t), Timeout: 2 * time.Minute, Dir: d.dir, Env: env, Stdin: strings.NewReader(d.stdin), Split: true}
}

// exits runs zkctl, which must exit with a status.
func (d *desk) exits(code int, args ...string) fixture.Result {
	d.t.Helper()
	began := time.Now()
	r := d.zkctl().Exits(d.t, code, args...)
	return fixture.Result{Code: r.Status, Stdout: r.Out, Stderr: r.Stderr, Took: time.Since(began)}
}

// run is exits for a command with the inventory.
func (d *desk) run(code int, line string) fixture.Result {
	d.t.Helper()
	return d.exits(code, append(strings.Fields(line), "-i", d.file)...)
}

// try runs a command with the inventory, and returns its output whatever its exit status.
func (d *desk) try(line string) string {
	r := d.zkctl().Run(d.t, append(strings.Fields(line), "-i", d.file)...)
	return r.Out + r.Stderr
}

// await repeats a command until it prints a text n times.
func (d *desk) await(line, text string, n int) {
	d.t.Helper()
	eventually(d.t, text, func() error {
		if out := d.try(line); strings.Count(out, text) < n {
			return fmt.Errorf("zkctl %s prints:\n%s", line, out)
		}
		return nil
	})
}

// server runs a command of zkctl server for some servers.
func (d *desk) server(line string, ids ...int) {
	d.t.Helper()
	for _, id := range ids {
		d.exits(0, append(strings.Fields("server "+line), "--config", d.path(id, "conf/zoo.cfg"))...)
	}
}

// recoverFirst loses the second and the third of three servers, and recovers with the first. Then it writes /after.
func (d *desk) recoverFirst(keys string) {
	d.t.Helper()
	d.server("stop", 2, 3)
	d.write(keys, "23")
	d.run(0, "recover --yes")
	d.run(0, "znode create /after kept")
}
