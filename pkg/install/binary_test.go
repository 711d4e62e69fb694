package install

import (
	"encoding/hex"
	"github.com/zkctl/zkctl/test/ensemble"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// writeProgram writes an executable below dir, and returns its path.
func writeProgram(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	return testutil.WriteFile(t, filepath.Join(dir, name), string(content), 0o755)
}

// relabeled returns the executable in a file with the header of another architecture.
func relabeled(t *testing.T, file, arch string) []byte {
	t.Helper()
	content := testutil.ReadFile(t, file)
	must(t, errOf(hex.Decode(content[18:20], []byte(spec.Headers[arch][4:]))))
	return content
}

func TestBinariesOfAnArchive(t *testing.T) {
	exe := ensemble.Binary(t)
	dir := t.TempDir()
	machO := append([]byte{0xcf, 0xfa, 0xed, 0xfe, 0x0c, 0, 0, 1, 0, 0, 0, 0, 2}, make([]byte, 19)...)
	mac := writeProgram(t, dir, "bin/zkctl", machO)
	if _, err := OpenBinary(mac); err == nil || !strings.Contains(err.Error(), "is for macOS, and there is no "+dir+"/libexec/zkctl/") {
		t.Errorf("without libexec: %v", err)
	}

	amd64 := writeProgram(t, dir, "libexec/zkctl/zkctl-linux-amd64", relabeled(t, exe, "amd64"))
	arm64 := writeProgram(t, dir, "libexec/zkctl/zkctl-linux-arm64", relabeled(t, exe, "arm64"))
	writeProgram(t, dir, "libexec/zkctl/zkctl-linux-riscv64", relabeled(t, "/bin/sh", "riscv64")) // not of this version
	linux := writeProgram(t, dir, "bin/linux", relabeled(t, exe, "arm64"))
	link := filepath.Join(t.TempDir(), "zkctl")
	must(t, os.Symlink(mac, link))
	for path, want := range map[string]map[string]string{
		mac:   {"amd64": amd64, "arm64": arm64, "riscv64": amd64},
		link:  {"amd64": amd64, "arm64": arm64},
		linux: {"amd64": amd64, "arm64": linux, "riscv64": linux},
	} {
		b, err := OpenBinary(path)
		must(t, err)
		for arch, file := range want {
			if got := spec.ForArch(b, arch).Path; got != file {
				t.Errorf("%s: a host with %s gets %s instead of %s", path, arch, got, file)
			}
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestMixedArchitectures installs and upgrades an ensemble in which one host has another architecture.
func TestMixedArchitectures(t *testing.T) {
	f := newFakes(t, 3)
	f["zk2"].facts.Arch = "arm64"
	inv := f.inventory(t, 3)
	for _, c := range []struct {
		version string
		plan    planFunc
	}{{"first", (*Session).Plan}, {"second", (*Session).PlanUpgrade}} {
		both := func(o *Options) {
			arm := smallBinary(t, c.version+" for arm64")
			arm.Arch = "arm64"
			o.Binary = smallBinary(t, c.version+" for amd64")
			spec.AddArchitectures(o.Binary, arm)
		}
		s := f.session(t, inv, both)
		plan, err := c.plan(s, t.Context())
		must(t, err)
		mustApply(t, s, plan)
		for name, h := range f {
			if got, err := h.ReadFile(t.Context(), "/usr/local/bin/zkctl"); string(got) != c.version+" for "+h.facts.Arch {
				t.Errorf("%s has %q: %v", name, got, err)
			}
		}
		mustBeInstalled(t, f.session(t, inv, both), c.version)
	}
}
