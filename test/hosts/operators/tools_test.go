package operators

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
)

// tools are what all seeds share.
type tools struct {
	releases [2]string // directories with a zkctl each; the second one differs in its last bytes, so it is an upgrade
	programs [2][]byte // their content
	prepare  string    // script for the disk of the hosts

	layouts []*layout
	adopted []*layout // for the seeds that begin with Apache ZooKeeper
	secured []*layout // for those with TLS and logins

	building sync.Mutex
	help     sync.Map // from the words of a command to its help
}

// newTools is cheap. The first seed that runs calls build.
func newTools(t *testing.T) *tools {
	tl := &tools{layouts: layouts(), adopted: adoptedLayouts(), secured: securedLayouts(), releases: [2]string{t.TempDir(), t.TempDir()}}
	for _, l := range slices.Concat(tl.layouts, tl.adopted, tl.secured) {
		l.dir = t.TempDir()
	}
	return tl
}

// build makes the two releases, unless they exist.
func (tl *tools) build(t *testing.T) {
	t.Helper()
	tl.building.Lock()
	defer tl.building.Unlock()
	if tl.prepare != "" {
		return
	}
	source := ensemble.Binary(t)
	// Symbols only make the uploads longer. Without binutils, they stay.
	if stripped := filepath.Join(t.TempDir(), "zkctl"); exec.Command("strip", "-o", stripped, source).Run() == nil {
		source = stripped
	}
	program := testutil.ReadFile(t, source)
	var known strings.Builder
	for i := range tl.releases {
		path := filepath.Join(tl.releases[i], "zkctl")
		must(t, os.WriteFile(path, program, 0o755))
		out := testutil.Output(t, exec.Command("cksum", path))
		fmt.Fprintf(&known, "\t'%s') exec echo \"%x  ${2:--}\" ;;\n", strings.TrimSuffix(string(out), " "+path+"\n"), sha256.Sum256(program))
		tl.programs[i], program = program, append(program, "next"...)
	}
	tl.prepare = fmt.Sprintf(prepareHosts, known.String())
}

// prepareHosts makes hosts cheap, and gives them a data disk for each ensemble.
//
// Most of the CPU time of a seed would go into logins and into the SHA-256 of the two releases. So sshd does without PAM and
// bash, and sha256sum recognizes the releases by their size and CRC.
const prepareHosts = `set -e
rm -f /etc/rcS.d/S* /etc/rc2.d/S*
sed -i 's/^UsePAM.*/UsePAM no/' /etc/ssh/sshd_config
printf 'KexAlgorithms curve25519-sha256\nHostKey /etc/ssh/ssh_host_ed25519_key\nSetEnv GOMAXPROCS=1 GOGC=400\n' >>/etc/ssh/sshd_config
sed -i '/^root:/s,/bin/bash,/bin/sh,' /etc/passwd

cat >/usr/local/bin/sha256sum <<'END'
#!/bin/sh
case $#$1 in 0) file=/dev/stdin ;; 2--) file=$2 ;; *) file= ;; esac
[ -f "$file" ] && [ -r "$file" ] && case $(cksum <"$file") in
%sesac
exec /usr/bin/sha256sum "$@"
END

cat >/etc/rcS.d/S01mounts <<'END'
#!/bin/sh
[ -e ` + noMounts + ` ] || for disk in /disks/*; do mount --bind "$disk" "/var/lib/${disk##*/}"; done
END
chmod 755 /usr/local/bin/sha256sum /etc/rcS.d/S01mounts
mkdir -p /disks/zkctl /disks/second /var/lib/zkctl /var/lib/second
`

// noMounts is a file on a host. While it exists, the host boots without its data disks.
const noMounts = "/etc/no-mounts"

// knows reports whether the help of a command, such as "tls enable", mentions a word. Older releases lack some commands and
// flags.
func (tl *tools) knows(t *testing.T, command, word string) bool {
	help, ok := tl.help.Load(command)
	if !ok {
		// An unknown command has no help on the standard output.
		help = cli.Zkctl{Path: filepath.Join(tl.releases[0], "zkctl"), Split: true}.Try(t, append(strings.Fields(command), "--help")...).Out
		tl.help.Store(command, help)
	}
	return strings.Contains(help.(string), word)
}

// diskDir returns the directory for the disks of a seed: in memory if there is room, to spare the disk of the machine.
func diskDir(t *testing.T) string {
	const memory, perSeed = "/dev/shm", 1 << 30
	var fs unix.Statfs_t
	if unix.Statfs(memory, &fs) == nil && fs.Blocks*uint64(fs.Bsize) > uint64(*parallel+1)*perSeed {
		return memory
	}
	return t.TempDir()
}

var must = harness.Must
