package ensemble

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// Releases returns the commits of the released versions, oldest first.
func Releases() []string {
	return []string{"82bbaf7", "bddf668", "39cc7d85", "0a0c0bc3", "a1f1d5de", "350ff35c"}
}

// buildRelease compiles commit $1 in directory $2 to the file $3. With -trimpath, the build
// cache does not depend on that directory.
const buildRelease = `set -e; cd "$(git rev-parse --show-toplevel)"
date=$(TZ=UTC git log -1 --format=%cd --date=format-local:'%Y-%m-%d %H:%M UTC' "$1")
git archive "$1" | tar -x -C "$2"; cd "$2"
CGO_ENABLED=0 GOGC=400 go build -trimpath -buildvcs=false -ldflags "-s -w -X main.commit=$1 -X 'main.date=$date'" -o zkctl ./cmd/zkctl
install -m 755 zkctl "$3.partial"; sync "$3.partial"; mv "$3.partial" "$3"`

// Released returns the path of the zkctl of a commit from the project's history. The first call on a machine builds it
// into the user's cache, so a test must not change the file. It fails the test if the history does not have the commit.
func Released(t testing.TB, commit string) string {
	t.Helper()
	need.Integration(t)
	cache, err := os.UserCacheDir()
	testutil.Must(t, err)
	program := filepath.Join(cache, "zkctl-test", "releases", commit, "zkctl")
	testutil.Must(t, os.MkdirAll(filepath.Dir(program), 0o755))
	lock, err := os.Open(filepath.Dir(program))
	testutil.Must(t, err)
	defer lock.Close()
	testutil.Must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)) // another package may be building it
	if exists(program) {
		return program
	}
	if out, err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Fatalf("the history has no commit %s, which this test compiles; clone the whole repository: %v %s", commit, err, out)
	}
	testutil.Run(t, exec.Command("bash", "-o", "pipefail", "-c", buildRelease, "bash", commit, t.TempDir(), program))
	return program
}
