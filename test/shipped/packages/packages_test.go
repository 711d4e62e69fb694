// Package packages tests the output of make package: it is reproducible, and
// the deb can install an ensemble from a host on which nothing else is
// installed. It also installs an ensemble with the binary from go install.
package packages

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const source = "../../.."

// TestPackages builds only for the system and the architecture of this machine.
// For others, only one word of the command line differs.
func TestPackages(t *testing.T) {
	sample.Long(t) // it downloads and compiles nfpm, which TestMacArchives does not need
	for _, program := range []string{"make", "bash", "tar", "gzip"} {
		_, err := exec.LookPath(program)
		must(t, err)
	}
	dist := t.TempDir()
	pack(t, source, dist)
	t.Run("sums", func(t *testing.T) { checkSums(t, dist) })
	t.Run("licences", func(t *testing.T) { checkLicenses(t, dist) })
	t.Run("manual", func(t *testing.T) { checkManual(t, dist) })
	t.Run("image", func(t *testing.T) { runImage(t, filepath.Join(dist, "zkctl-9.8.7~rc.1-image-"+runtime.GOARCH+".tar")) })
	t.Run("same bytes from another folder", func(t *testing.T) {
		t.Parallel() // concurrently with the deb test, which mostly waits for its hosts
		elsewhere, again := filepath.Join(t.TempDir(), "elsewhere"), t.TempDir()
		copySource(t, elsewhere)
		pack(t, elsewhere, again)
		if a, b := read(t, dist, "SHA256SUMS"), read(t, again, "SHA256SUMS"); a != b {
			t.Errorf("two builds differ:\n%s\n%s", a, b)
		}
	})
	t.Run("deb", func(t *testing.T) {
		t.Parallel()
		installDeb(t, filepath.Join(dist, "zkctl_9.8.7~rc.1_"+runtime.GOARCH+".deb"))
	})
}

// pack runs make package in a folder that has the source.
func pack(t *testing.T, dir, dist string, settings ...string) {
	t.Helper()
	began := time.Now()
	cmd := exec.CommandContext(t.Context(), "make", "package", "VERSION=v9.8.7-rc.1", "COMMIT=0123456789ab",
		"SOURCE_DATE_EPOCH=1700000000", "SYSTEMS=linux", "ARCHS="+runtime.GOARCH, "DIST="+dist)
	if !sample.All() { // with the profile, all packages would be compiled once more
		cmd.Args = append(cmd.Args, "PGO=off")
	}
	cmd.Args = append(cmd.Args, settings...)
	cmd.Dir = dir
	testutil.Run(t, cmd)
	t.Logf("make package took %v", time.Since(began).Round(time.Millisecond))
}

// crossGo stands in for go. It builds for this machine, and writes the name of
// any other platform in place of its program.
const crossGo = `#!/bin/sh
if [ "$1" != build ] || [ "$GOOS/$GOARCH" = linux/%s ]; then exec %q "$@"; fi
while [ "$1" != -o ]; do shift; done
mkdir -p "${2%%/*}" && echo "$GOOS/$GOARCH" >"$2" && chmod +x "$2"
`

// TestMacArchives checks that each archive has its own program and those for
// all Linux hosts. make cross builds the real ones.
func TestMacArchives(t *testing.T) {
	need.Integration(t)
	goTool, err := exec.LookPath("go")
	must(t, err)
	tools, dist := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(tools, "go"), fmt.Appendf(nil, crossGo, runtime.GOARCH, goTool), 0o755))
	pack(t, source, dist, "SYSTEMS=darwin", "ARCHS=amd64 arm64", "PATH="+tools+":"+os.Getenv("PATH"))
	for _, arch := range []string{"amd64", "arm64"} {
		dir := t.TempDir()
		archive := filepath.Join(dist, "zkctl-9.8.7~rc.1-darwin-"+arch+".tar.gz")
		must(t, exec.Command("tar", "-C", dir, "--strip-components=1", "-xf", archive).Run())
		want := map[string]string{"bin/zkctl": "darwin/" + arch, "libexec/zkctl/zkctl-linux-amd64": "linux/amd64", "libexec/zkctl/zkctl-linux-arm64": "linux/arm64"}
		want["libexec/zkctl/zkctl-linux-"+runtime.GOARCH] = "\x7fELF"
		want["share/licenses/zkctl/go/LICENSE"] = "Copyright"
		for file, begins := range want {
			if got := read(t, dir, file); !strings.HasPrefix(got, begins) {
				t.Errorf("%s: %s begins with %.20q instead of %q", arch, file, got, begins)
			}
		}
	}
}

// copySource copies the files from which packages are built.
func copySource(t *testing.T, to string) {
	t.Helper()
	for _, name := range strings.Fields("Makefile LICENSE README.md CHANGELOG.md SECURITY.md CONTRIBUTING.md go.mod go.sum cmd docs internal inventory pkg templates tools") {
		from, to := filepath.Join(source, name), filepath.Join(to, name)
		info, err := os.Stat(from)
		must(t, err)
		if info.IsDir() {
			must(t, os.CopyFS(to, os.DirFS(from)))
			continue
		}
		text, err := os.ReadFile(from)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o755)))
		must(t, os.WriteFile(to, text, 0o644))
	}
}

// checkSums checks that SHA256SUMS lists an archive, a deb, an rpm and an image, and that
// sha256sum accepts all checksums.
func checkSums(t *testing.T, dist string) {
	check := exec.Command("sha256sum", "--strict", "-c", "SHA256SUMS")
	check.Dir = dist
	testutil.Run(t, check)
	lines := strings.Split(strings.TrimSpace(read(t, dist, "SHA256SUMS")), "\n")
	kinds := map[string]bool{}
	for _, line := range lines {
		kinds[filepath.Ext(line)] = true
	}
	files, err := fs.ReadDir(os.DirFS(dist), ".")
	must(t, err)
	if len(lines) != 4 || len(files) != 5 || !kinds[".gz"] || !kinds[".deb"] || !kinds[".rpm"] || !kinds[".tar"] {
		t.Errorf("want an archive, a deb, an rpm and an image, got %v and the sums\n%s", files, strings.Join(lines, "\n"))
	}
}

// An operator works as root on the first of three new hosts.
type operator struct {
	t  *testing.T
	tb *testbed.Testbed
}

func newOperator(t *testing.T) operator {
	return operator{t, harness.Boot(t, testbed.Options{Hosts: 3})}
}

// run runs a command over SSH.
func (o operator) run(words ...string) string {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*time.Minute)
	defer cancel()
	return testutil.Run(o.t, o.tb.SSH(ctx, "root", o.tb.Host(0), words...))
}

func (o operator) put(path, content string) {
	o.t.Helper()
	_, err := o.tb.Host(0).ExecInput(o.t.Context(), strings.NewReader(content), "/bin/sh", "-c", `umask 077; mkdir -p "${1%/*}" && cat >"$1"`, "sh", path)
	must(o.t, err)
}

// installDeb installs the deb on one host, and from there an ensemble on three
// hosts.
func installDeb(t *testing.T, deb string) {
	_, err := exec.LookPath("dpkg")
	must(t, err)
	o := newOperator(t)
	run := o.run
	o.put("/tmp/zkctl.deb", read(t, deb))
	began := time.Now()
	run("dpkg", "-i", "/tmp/zkctl.deb")
	t.Logf("dpkg -i took %v", time.Since(began).Round(time.Millisecond))
	if got := run("zkctl", "version"); !strings.HasPrefix(got, "zkctl v9.8.7-rc.1 (commit 0123456789ab, built 2023-11-14 22:13 UTC, ") {
		t.Errorf("zkctl version says %q", got)
	}
	run("dpkg", "--verify", "zkctl")
	run("test", "-s", "/usr/share/man/man1/zkctl-install.1.gz", "-a", "-s", "/usr/share/bash-completion/completions/zkctl",
		"-a", "-s", "/usr/share/zsh/vendor-completions/_zkctl", "-a", "-s", "/usr/share/fish/vendor_completions.d/zkctl.fish")

	o.installEnsemble("zkctl", "v9.8.7")

	run("dpkg", "-r", "zkctl") // the servers have their own copy of zkctl
	run("/usr/local/bin/zkctl", "status", "-i", "hosts.yaml")
}

// installEnsemble installs a server on each host with the given binary, checks their status and version, and writes and reads a znode.
func (o operator) installEnsemble(zkctl, version string) {
	t, tb := o.t, o.tb
	o.put("/root/.ssh/id_ed25519", read(t, tb.KeyFile()))
	o.put("/root/.ssh/known_hosts", read(t, tb.KnownHosts()))
	var inventory bytes.Buffer
	fmt.Fprint(&inventory, "ssh: {user: root}\nconfig: {tickTime: 500}\nhosts:\n")
	var servers []string
	for _, h := range tb.Hosts() {
		fmt.Fprintf(&inventory, "  - {name: %s, address: %s}\n", h.Name, h.Addr)
		servers = append(servers, net.JoinHostPort(h.Addr.String(), "2181"))
	}
	o.put("/root/hosts.yaml", inventory.String())
	o.run(zkctl, "install", "-i", "hosts.yaml", "--yes")
	if got := o.run(zkctl, "status", "-i", "hosts.yaml"); strings.Count(got, "serving") != 3 || strings.Count(got, version) == 0 {
		t.Errorf("the status is\n%s", got)
	}
	write(t, tb, servers)
}

// write creates a znode as a client and reads it again.
func write(t *testing.T, tb *testbed.Testbed, servers []string) {
	t.Helper()
	conn := gozk.Client{Timeout: 10 * time.Second, Dialer: hostclient.Dialer(tb, time.Minute)}.Dial(t, servers...)
	defer conn.Close()
	gozk.Create(t, conn, "/packages", "value", 0)
	if got, _, err := conn.Get("/packages"); err != nil || string(got) != "value" {
		t.Errorf("read %q, %v", got, err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	return string(testutil.ReadFile(t, filepath.Join(path...)))
}

var must = testutil.Must
