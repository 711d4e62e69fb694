// Package need assigns tests to tiers, and checks for what test/deps.sh installs.
//
// A test that asks for anything here belongs to the integration tier. The basic tier skips it, whatever the
// machine has. In the other tiers, it fails if something is missing.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// Installed ends the test if err is not nil. The error says that something of the Debian packages is
// missing.
func Installed(t testing.TB, err error, packages string) {
	t.Helper()
	Integration(t)
	if err != nil {
		t.Fatalf("%v: run make test-deps as root, or apt-get install %s", err, packages)
	}
}

// Program returns the path of a program. It also looks where Debian has the programs for root.
func Program(t testing.TB, name, packages string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	for _, dir := range []string{"/usr/sbin/", "/usr/bin/"} {
		if err == nil {
			break
		}
		if other, missing := exec.LookPath(dir + name); missing == nil {
			path, err = other, nil
		}
	}
	Installed(t, err, packages)
	return path
}

// Busybox puts the tools of busybox first in PATH until the test ends, and returns their directory.
func Busybox(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), Program(t, "busybox", "busybox"), "--install", "-s", dir).CombinedOutput(); err != nil {
		t.Fatalf("busybox --install: %v: %s", err, out)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

// File checks that a file exists, and returns its path.
func File(t testing.TB, path, packages string) string {
	t.Helper()
	_, err := os.Stat(path)
	Installed(t, err, packages)
	return path
}

// Python returns the path of Debian's Python, which must be able to import modules.
func Python(t testing.TB, modules, packages string) string {
	t.Helper()
	Integration(t)
	const python = "/usr/bin/python3"
	if err := exec.Command(python, "-c", "import "+modules).Run(); err != nil {
		Installed(t, fmt.Errorf("%s cannot import %s: %w", python, modules, err), packages)
	}
	return python
}
