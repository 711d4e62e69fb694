package ensemble

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// Releases returns the commits of the released versions, oldest first.
func Releases() []string { return []string{"82bbaf7", "bddf668", "39cc7d85", "0a0c0bc3"} }

// buildRelease compiles commit $1 in directory $2. With -trimpath, the build
// cache does not depend on that directory.
const buildRelease = `set -e; cd "$(git rev-parse --show-toplevel)"
date=$(TZ=UTC git log -1 --format=%cd --date=format-local:'%Y-%m-%d %H:%M UTC' "$1")
git archive "$1" | tar -x -C "$2"; cd "$2"
CGO_ENABLED=0 GOGC=400 exec go build -trimpath -buildvcs=false -ldflags "-s -w -X main.commit=$1 -X 'main.date=$date'" -o zkctl ./cmd/zkctl`

// Released builds the zkctl of a commit from the project's history and returns
// its path, which is valid until the test ends. It fails the test if the history
// does not have the commit.
func Released(t testing.TB, commit string) string {
	t.Helper()
	need.Integration(t)
	if out, err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Fatalf("the history has no commit %s, which this test compiles; clone the whole repository: %v %s", commit, err, out)
	}
	dir := t.TempDir()
	testutil.Run(t, exec.Command("bash", "-o", "pipefail", "-c", buildRelease, "bash", commit, dir))
	return filepath.Join(dir, "zkctl")
}
