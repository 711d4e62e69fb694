package vm

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

var enabled = flag.Bool("vm", false, "boot guests under qemu")

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// image returns the directory that testdata/image.sh has filled. It is built once for each version of that script.
func image(t *testing.T) string {
	t.Helper()
	if !*enabled {
		t.Skip("make vm runs this test")
	}
	need.Root(t)
	if runtime.GOARCH != "amd64" {
		t.Fatal("the guest is built with its own programs, so this test needs an amd64 machine")
	}
	const recipe = "testdata/image.sh"
	cache, err := os.UserCacheDir()
	testutil.Must(t, err)
	dir := filepath.Join(cache, "zkctl-test", "vm", fmt.Sprintf("%.8x", sha256.Sum256(testutil.ReadFile(t, recipe))))
	if _, err := os.Stat(dir); err != nil {
		t.Log("building " + dir)
		testutil.Must(t, os.MkdirAll(filepath.Dir(dir), 0o700))
		testutil.Run(t, exec.Command("unshare", "--mount", "bash", recipe, dir))
	}
	return dir
}

func TestImage(t *testing.T) {
	sample.Long(t)
	t.Logf("the guest has\n%s", testutil.ReadFile(t, filepath.Join(image(t), "versions")))
}
