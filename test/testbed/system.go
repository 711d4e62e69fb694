package testbed

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/test/sample"
)

// A System is where hosts have their system files from.
type System string

// These are the systems of hosts.
const (
	Machine  System = "machine"  // the machine's own files and packages
	Debian13 System = "debian13" // with systemd 257 and OpenSSH 10; debian13.sh lists its packages
)

// SystemVariable names the environment variable that replaces the choice of [SystemFor].
const SystemVariable = "ZKCTL_TEST_SYSTEM"

// SystemFor returns the system of the hosts of a case. If the options leave it open, about half of the names get each
// system. It is not [sample.Turn], or else a case that runs with every second seed would always get the same.
func (o Options) SystemFor(name string) System {
	if o.From != nil {
		return o.From.system
	}
	return cmp.Or(o.System, System(os.Getenv(SystemVariable)), map[bool]System{false: Machine, true: Debian13}[sample.OneIn(2, name)])
}

//go:embed debian13.sh
var debian13Script string

// debian13 returns the root of [Debian13]. The first process that needs it builds it into the user's cache, and others wait.
var debian13 = sync.OnceValues(func() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	var said bytes.Buffer
	cmd := exec.Command("bash", "-c", debian13Script, "debian13.sh", filepath.Join(cache, "zkctl-test", "debian13"), fmt.Sprintf("%x", sha256.Sum256([]byte(debian13Script))))
	cmd.Env, cmd.Stderr = append(os.Environ(), "PATH="+systemPath), &said
	root, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build Debian 13: %w: %s", err, lastLines(said.String(), 20))
	}
	return strings.TrimSpace(string(root)), nil
})

// root returns the folder with the files of the system.
func (s System) root() (string, error) {
	switch s {
	case Machine:
		return "/", nil
	case Debian13:
		return debian13()
	}
	return "", fmt.Errorf("system %q: want %s or %s", s, Machine, Debian13)
}
