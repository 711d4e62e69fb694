package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// A toolSet replaces the shell and the tools of a host.
type toolSet func(*testing.T, *testbed.Host)

// replaceTools takes a program with many tools, and packages. It puts the program in the
// place of each tool of those packages that it has.
const replaceTools = `all=$1; shift; names=$("$all" --list); cp /bin/ln /tmp/ln
for f in $(dpkg -L "$@" | grep 'bin/.') /usr/bin/awk; do
  case "
$names
" in *"
${f##*/}
"*) /tmp/ln -sf "$all" "$f" ;; esac
done`

func gnuWithDash(t *testing.T, h *testbed.Host) {
	says(t, execIn(t, h, `readlink -f /bin/sh; stat --version`), "dash", "GNU")
}

func bashAsSh(t *testing.T, h *testbed.Host) {
	says(t, execIn(t, h, `ln -sf bash /bin/sh; /bin/sh --version`), "bash")
}

func busybox(t *testing.T, h *testbed.Host) {
	execIn(t, h, replaceTools, need.Program(t, "busybox", "busybox"),
		"dash", "coreutils", "grep", "sed", "findutils", "diffutils", "tar", "gzip", "procps", "util-linux", "hostname")
	execIn(t, h, `for tool in sh stat grep sed awk find tar ps setsid; do [ "$(which $tool)" -ef /bin/busybox ] || exit; done`)
}

// uutilsWithSudoRs has the tools of Ubuntu 26.04. Debian 12 has no sudo-rs, and uutils from before any distribution used it.
func uutilsWithSudoRs(t *testing.T, h *testbed.Host) {
	harness.CopyIn(t, h, crate(t, "coreutils", "0.8.0", "coreutils", "--features", "feat_os_unix_musl"), "/opt/coreutils", "755")
	harness.CopyIn(t, h, crate(t, "sudo-rs", "0.2.15", "sudo"), "/usr/bin/sudo", "4755")
	execIn(t, h, replaceTools, "/opt/coreutils", "coreutils")
	says(t, execIn(t, h, `dd --version; sudo --version 2>&1`), "uutils", "sudo-rs")
}

// crate returns a program from crates.io. It is built once, and stays in the user's cache directory.
func crate(t *testing.T, name, version, program string, flags ...string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	root := filepath.Join(cache, "zkctl-test", "cargo", name+"-"+version)
	file := filepath.Join(root, "bin", program)
	if _, err := os.Stat(file); err != nil {
		args := append([]string{"install", "--quiet", "--debug", "--locked", "--root", root, name, "--version", version, "--bin", program}, flags...)
		cmd := exec.CommandContext(t.Context(), "cargo", args...)
		cmd.Env = append(os.Environ(), "CARGO_PROFILE_DEV_DEBUG=false")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("cargo install %s: %v; it needs Rust 1.88 or later, and libpam0g-dev\n%s", name, err, out)
		}
	}
	return file
}

// TestToolSets takes an ensemble through its life on hosts with different shells and tools.
func TestToolSets(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		flavour testbed.Flavour
		user    string
		hosts   []toolSet
	}{
		{"busybox beside bash", testbed.Plain, testbed.SudoUser, []toolSet{busybox, bashAsSh}},
		{"uutils beside GNU", testbed.Systemd, testbed.SudoUser, []toolSet{uutilsWithSudoRs, gnuWithDash}},
		{"sudo-rs with a password", testbed.Plain, testbed.SudoPasswordUser, []toolSet{uutilsWithSudoRs}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := boot(t, c.flavour, len(c.hosts))
			for n, set := range c.hosts {
				set(t, w.Servers[n])
			}
			wholeLife(t, w, c.user, "")
		})
	}
}

// wholeLife runs from the installation to the removal. ssh has further keys of that section, and more has further commands.
func wholeLife(t *testing.T, w *world, user, ssh string, more ...[]string) {
	spec := inventorySpec{ssh: "user: " + user + ssh, extra: "purge: {keep: 3, keepFor: 0}\nbackup: {dir: " + backupDir + "}"}
	inv := w.inventory(t, spec)
	ends := func(code int, args ...string) string {
		t.Helper()
		args = append(args, "-i", inv)
		if user != testbed.SudoPasswordUser {
			return w.Exits(t, code, args...).All()
		}
		s := w.terminal(t, args...)
		s.answer(t, "sudo password of "+user, testbed.SudoPasswordPassword)
		return s.end(t, code, testbed.SudoPasswordPassword)
	}
	ok := func(args ...string) string { t.Helper(); return ends(0, args...) }

	ok("install", "--yes")
	w.serverOwners(t, user)
	says(t, ok("plan"), "nothing to do")
	k, pids := w.keep(t, w.Servers), w.pids(t)

	spec.config = []string{"snapCount: 10"}
	inv = w.inventory(t, spec)
	ok("install", "--yes")
	if w.pids(t) == pids {
		t.Error("the change has restarted no server")
	}

	w.makeSnapshots(t, w.Servers, 3)
	ok("purge", "--keep", "3")
	for _, h := range w.Servers {
		if n := snapshots(t, h); n > 4 { // the end of the session may have caused another one
			t.Errorf("%s: %d snapshots after the purge", h.Name, n)
		}
	}

	for _, h := range w.Servers {
		dir := t.TempDir()
		ok("backup", "--to", dir, "--only", h.Name)
		says(t, w.OK(t, "backup", "verify", testutil.GlobOne(t, filepath.Join(dir, "*"))).Stdout, "valid")
	}

	for _, args := range more {
		ok(args...)
	}
	says(t, ok("doctor"), "no findings")
	bundle := filepath.Join(t.TempDir(), "bundle.tar.gz")
	ok("support-bundle", "-o", bundle)
	for name, text := range bundled(t, bundle) {
		saysNot(t, name+": "+strings.ToLower(text), "usage:", "invalid option", "unrecognized option", "unexpected argument", "syntax error")
	}

	ok("upgrade", "--yes", "--binary", anotherBuild(t))
	for _, h := range w.Servers {
		says(t, execIn(t, h, `tail -c 4 "/proc/$1/exe"`, serverPID(t, h)), "next")
	}
	w.verify(t, k, w.inventory(t, inventorySpec{}))

	ok("uninstall", "--yes", "--delete-data")
	harness.ExecAll(t, w.Servers, `for f in /etc/zkctl /var/lib/zkctl /usr/local/bin/zkctl* /etc/*.d/zkctl* /etc/systemd/system/zkctl*; do [ ! -e "$f" ] || exit; done`)
}
