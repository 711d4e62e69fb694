package packages

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/sample"
)

const module = "github.com/zkctl/zkctl"

// TestGoInstall installs an ensemble with the binary from go install PACKAGE@VERSION. Unlike make, that command sets no
// linker flags, uses cgo if there is a C compiler, and refuses a go.mod with replacements.
func TestGoInstall(t *testing.T) {
	sample.Long(t) // it compiles most packages again
	const version = "v0.98.7"
	goEnv := func(name string) string {
		return strings.TrimSpace(string(testutil.Output(t, exec.Command("go", "env", name))))
	}
	// A temporary module cache keeps this version out of the real cache, which supplies the dependencies.
	proxies := "file://" + publish(t, version) + ",file://" + goEnv("GOMODCACHE") + "/cache/download," + goEnv("GOPROXY")
	bin := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "go", "install", "-modcacherw", module+"/cmd/zkctl@"+version)
	cmd.Env = append(os.Environ(), "GOBIN="+bin, "GOMODCACHE="+t.TempDir(), "GOPROXY="+proxies, "GONOSUMDB="+module, "CGO_ENABLED=")
	testutil.Run(t, cmd)

	const zkctl = "/root/go/bin/zkctl"
	o := newOperator(t)
	o.put(zkctl, read(t, bin, "zkctl"))
	o.run("chmod", "755", zkctl)
	got := strings.Fields(o.run(zkctl, "version"))
	if len(got) < 2 || !strings.HasPrefix(got[1], "v") {
		t.Fatalf("zkctl version says %q", got)
	}
	o.installEnsemble(zkctl, got[1])
}

// publish returns the directory of a module proxy that offers the source as the given version.
func publish(t *testing.T, version string) string {
	tree, proxy := t.TempDir(), t.TempDir()
	top := filepath.Join(tree, module+"@"+version)
	copySource(t, top)
	must(t, os.RemoveAll(filepath.Join(top, "tools"))) // a module's archive must not contain other modules
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	must(t, filepath.WalkDir(top, func(file string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		entry, err := w.Create(strings.TrimPrefix(file, tree+"/"))
		if err == nil {
			_, err = entry.Write(testutil.ReadFile(t, file))
		}
		return err
	}))
	must(t, w.Close())
	dir := filepath.Join(proxy, module, "@v")
	must(t, os.MkdirAll(dir, 0o755))
	for name, content := range map[string]string{
		"list":            version + "\n",
		version + ".info": `{"Version": "` + version + `"}`,
		version + ".mod":  read(t, source, "go.mod"),
		version + ".zip":  archive.String(),
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return proxy
}
