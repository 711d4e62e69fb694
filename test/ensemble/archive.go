package ensemble

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/need"
)

// These are release lines of Apache's server in Debian, named by the Debian
// release that has them. [Java] always starts the version of the running
// machine.
const (
	Line34 = "bullseye" // 3.4.13
	Line39 = "trixie"   // 3.9.3
)

// archiveKeys is the keyring that verifies Debian's archive.
const archiveKeys = "/usr/share/keyrings/debian-archive-keyring.gpg"

// archivePatience limits how long apt-get may use the network.
const archivePatience = 3 * time.Minute

// unpacked caches the result for each release within this process.
var unpacked struct {
	sync.Mutex
	dirs map[string]string
	errs map[string]error
}

// ReleaseJars returns a directory with the jars of another Debian release's
// libzookeeper-java. apt-get fetches them once, from the archive that the
// machine's own packages come from, and they are kept in the user's cache. The
// test needs them; see [need.Installed].
func ReleaseJars(t testing.TB, release string) string {
	t.Helper()
	need.Integration(t)
	unpacked.Lock()
	defer unpacked.Unlock()
	if unpacked.dirs == nil {
		unpacked.dirs, unpacked.errs = make(map[string]string), make(map[string]error)
	}
	if _, known := unpacked.dirs[release]; !known {
		unpacked.dirs[release], unpacked.errs[release] = unpackRelease(release)
	}
	need.Installed(t, unpacked.errs[release], "libzookeeper-java of Debian "+release)
	return unpacked.dirs[release]
}

// unpackRelease returns the directory with a release's jars, and creates it if
// necessary.
func unpackRelease(release string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	root := filepath.Join(cache, "zkctl-test", release)
	jars := filepath.Join(root, javaDir)
	if _, err := os.Stat(filepath.Join(jars, "zookeeper.jar")); err == nil {
		return jars, nil
	}
	if err := os.MkdirAll(filepath.Dir(root), 0o755); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(filepath.Dir(root), "partial-") // a rename does not cross file systems
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	if err := fetchRelease(release, work); err != nil {
		return "", err
	}
	// If another test process was faster, its directory is kept.
	if err := os.Rename(filepath.Join(work, "root"), root); err != nil && !errors.Is(err, os.ErrExist) {
		if _, there := os.Stat(jars); there != nil {
			return "", err
		}
	}
	return jars, nil
}

// fetchRelease downloads the package to dir and unpacks it in dir/root. apt-get
// uses its own directories there, so that the machine's package lists do not
// change.
func fetchRelease(release, dir string) error {
	archive, err := debianArchive()
	if err != nil {
		return err
	}
	for _, sub := range []string{"state/lists/partial", "cache/archives/partial", "root"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o755); err != nil {
			return err
		}
	}
	list := fmt.Sprintf("deb [signed-by=%s] %s %s main\n", archiveKeys, archive, release)
	if err := os.WriteFile(filepath.Join(dir, "sources.list"), []byte(list), 0o644); err != nil {
		return err
	}
	apt := func(words ...string) error {
		options := []string{"-q"}
		for _, o := range []string{
			"Dir::State=" + dir + "/state", "Dir::Cache=" + dir + "/cache", "Dir::Etc::SourceList=" + dir + "/sources.list",
			"Dir::Etc::SourceParts=/dev/null", "Acquire::Languages=none", "Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false",
			"Acquire::Retries=3", "Acquire::http::Timeout=20", "APT::Sandbox::User=" + currentUser(),
			"Dir::State::status=/dev/null", // else apt-get prefers the installed version to an older one
		} {
			options = append(options, "-o", o)
		}
		return runIn(dir, "apt-get", append(options, words...)...)
	}
	if err := apt("update"); err != nil {
		return err
	}
	if err := apt("download", "libzookeeper-java"); err != nil {
		return err
	}
	debs, err := filepath.Glob(filepath.Join(dir, "*.deb"))
	if err != nil || len(debs) != 1 {
		return fmt.Errorf("apt-get downloaded %q (%v), want one package", debs, err)
	}
	return runIn(dir, "dpkg-deb", "-x", debs[0], filepath.Join(dir, "root"))
}

// debianArchive returns the URL from which the machine gets Debian's packages.
func debianArchive() (string, error) {
	if _, err := os.Stat(archiveKeys); err != nil {
		return "", fmt.Errorf("apt-get install debian-archive-keyring: %w", err)
	}
	out, err := exec.Command("apt-get", "indextargets", "--format", "$(LABEL) $(SUITE) $(REPO_URI)", "Created-By: Packages").Output()
	if err != nil {
		return "", fmt.Errorf("apt-get indextargets: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		if len(f) == 3 && f[0] == "Debian" && !strings.Contains(f[1], "-") {
			return f[2], nil
		}
	}
	return "", errors.New("the machine's apt has no archive of Debian's")
}

// currentUser returns the user that apt-get runs as. As root, apt-get would
// switch to another user, which cannot read the test's directories.
func currentUser() string {
	u, err := user.Current()
	if err != nil {
		return "root"
	}
	return u.Username
}

// runIn runs a command in dir. If it fails, the error has the end of its
// output.
func runIn(dir, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), archivePatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out[max(0, len(out)-400):])
	}
	return nil
}

// JavaOf returns a launcher for Apache's server of another Debian release
// ([Line34], [Line39]), or of the machine's own if release is "", with system
// properties "name=value". All other jars are the machine's.
func JavaOf(t testing.TB, release string, properties ...string) Launcher {
	t.Helper()
	path := ClassPath(t)
	if release != "" {
		path = releasePath(ReleaseJars(t, release), path)
	}
	flags := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
	for _, p := range properties {
		flags = append(flags, "-D"+p)
	}
	return apacheServer(t, path, flags...)
}

// ReleaseClassPath returns the class path with the jars of another Debian
// release, as [ReleaseJars] fetches them, for programs that are not tests.
func ReleaseClassPath(release, path string) (string, error) {
	dir, err := unpackRelease(release)
	if err != nil {
		return "", err
	}
	return releasePath(dir, path), nil
}

// releasePath puts a release's own jars before the machine's. jute's jar comes
// first, because the Class-Path of zookeeper.jar names the machine's.
func releasePath(dir, path string) string {
	var list []string
	for _, name := range []string{"zookeeper-jute", "zookeeper"} {
		if jar := filepath.Join(dir, name+".jar"); exists(jar) {
			list = append(list, jar)
		}
	}
	for jar := range strings.SplitSeq(path, ":") {
		if name := filepath.Base(jar); name != "zookeeper.jar" && name != "zookeeper-jute.jar" {
			list = append(list, jar)
		}
	}
	return strings.Join(list, ":")
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
