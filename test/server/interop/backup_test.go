package interop

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/sample"
)

// zkctl backup reads the files of a running Apache server, while clients write. Both Apache's server and zkctl start with
// the restored backup.
func TestBackupOfApache(t *testing.T) {
	sample.Omit(t)
	k := newKinds(t, []kind{apache}, ours)
	e := k.start(t)
	ws := startWriters(t, e)
	ws.wait(t, 250) // enough for a snapshot
	dir, host, port := t.TempDir(), "", ""
	host, port, err := net.SplitHostPort(e.Addr(1))
	testutil.Must(t, err)
	inv := filepath.Join(dir, "hosts.yaml")
	text := fmt.Sprintf("name: java\nconnection: local\nconfig: {clientPortAddress: %s}\nhosts: [{name: zk1, address: %[1]s, ports: {client: %s}, paths: {confDir: %q, binary: %q}}]\n",
		host, port, e.Dir(1), filepath.Join(dir, "none"))
	testutil.Must(t, os.WriteFile(inv, []byte(text), 0o600))
	zkctl := func(args ...string) {
		t.Helper()
		cli.Zkctl{Env: append(os.Environ(), "HOME="+dir)}.Exits(t, 0, args...)
	}
	zkctl("backup", "-i", inv, "--to", dir)
	ws.end(t)
	before := sameTrees(t, e)
	zkctl("backup", "-i", inv, "--to", dir, "--keep", "1")
	file := testutil.GlobOne(t, filepath.Join(dir, "java-*.tar.gz"))
	for _, to := range []kind{ours, apache} {
		_, err := dial(t, e.Addr(1)).Create("/later", nil, 0, open)
		testutil.Must(t, err)
		e.Stop(1)
		zkctl("server", "restore", "--config", filepath.Join(e.Dir(1), "zoo.cfg"), "--yes", file)
		k.set(1, to)
		e.Restart(1)
		e.WaitServing(1)
		compareTrees(t, "the backup in "+string(to), before, sameTrees(t, e))
	}
}
