package inspect

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// A shell plays the processes here. TestRepairsRefuseRunningApache in test/server/interop has real servers.
func TestApacheWithoutPIDFile(t *testing.T) {
	const quorum, standalone = "org.apache.zookeeper.server.quorum.QuorumPeerMain", "org.apache.zookeeper.server.ZooKeeperServerMain"
	for _, c := range []struct {
		name, config, script string // the process runs in ROOT/conf, and the data directory is ROOT/data
		args                 []string
		inUse                bool
	}{
		{name: "dataDir", config: "dataDir=ROOT/data", args: []string{quorum, "ROOT/conf/zoo.cfg"}, inUse: true},
		{name: "dataLogDir", config: "dataDir=ROOT/other\ndataLogDir=ROOT/data/", args: []string{standalone, "zoo.cfg"}, inUse: true},
		{name: "relative, from Windows", config: "# a\r\n dataDir = ../data \r\n", args: []string{quorum, "zoo.cfg"}, inUse: true},
		{name: "symbolic link", config: "dataDir=ROOT/link", args: []string{quorum, "zoo.cfg"}, inUse: true},
		{name: "without zoo.cfg", args: []string{standalone, "2181", "ROOT/data", "2000"}, inUse: true},
		{name: "embedded", script: "exec 3>>../data/version-2/log.1;", inUse: true},
		{name: "another directory", config: "dataDir=ROOT/other\n#dataLogDir=ROOT/data", args: []string{quorum, "zoo.cfg"}},
		{name: "log of another directory", script: "exec 3>>../other/version-2/log.1;"},
		{name: "reader of the log", script: "exec 3<../data/version-2/log.1;"},
		{name: "editor of zoo.cfg", config: "dataDir=ROOT/data", args: []string{"vi", "zoo.cfg"}},
		{name: "pgrep", args: []string{quorum}},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := t.TempDir()
			for file, text := range map[string]string{"conf/zoo.cfg": c.config, "data/version-2/log.1": "", "other/version-2/log.1": ""} {
				testutil.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o700))
				testutil.Must(t, os.WriteFile(filepath.Join(root, file), []byte(strings.ReplaceAll(text, "ROOT", root)), 0o600))
			}
			testutil.Must(t, os.Symlink("data", filepath.Join(root, "link")))
			args := []string{"-c", c.script + "echo ready; read line", "java"}
			for _, arg := range c.args {
				args = append(args, strings.ReplaceAll(arg, "ROOT", root))
			}
			testutil.Must(t, os.Symlink("/bin/sh", filepath.Join(root, "java")))
			cmd := exec.Command(filepath.Join(root, "java"), args...)
			cmd.Dir = filepath.Join(root, "conf")
			startShell(t, cmd)

			release, err := lockDirs(disk.OS{}, []string{filepath.Join(root, "data")})
			if err == nil {
				release()
			}
			refused := errors.Is(err, ErrInUse) && strings.Contains(err.Error(), fmt.Sprintf("process %d;", cmd.Process.Pid))
			if refused != c.inUse || !refused && err != nil {
				t.Errorf("got %v; want a refusal: %v", err, c.inUse)
			}
		})
	}
}

// startShell returns after the command has printed a line. It closes the command's input when the test ends.
func startShell(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	in, err := cmd.StdinPipe()
	testutil.Must(t, err)
	out, err := cmd.StdoutPipe()
	testutil.Must(t, err)
	testutil.Must(t, cmd.Start())
	t.Cleanup(func() {
		testutil.Must(t, in.Close())
		_ = cmd.Wait() // read fails at the end of its input
	})
	_, err = bufio.NewReader(out).ReadString('\n')
	testutil.Must(t, err)
}
