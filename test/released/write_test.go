package released

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

var write = flag.String("released.write", "", "let the zkctl that ZKCTL_TEST_BINARY names write files, into testdata/files/`VERSION`")

// TestWriteFiles creates the files that TestReleasedFiles,
// TestReleasedInstallation and TestReleasedPinned open:
//
//	ZKCTL_TEST_BINARY=/path/to/zkctl go test ./test/released -run TestWriteFiles -released.write 1.2.3
func TestWriteFiles(t *testing.T) {
	if *write == "" {
		t.Skip("only with -released.write")
	}
	to := filepath.Join("testdata", "files", *write)
	must(t, os.MkdirAll(to, 0o755))
	hosts := filepath.Join(to, "hosts.yaml")
	save(t, hosts, zkctl(t, "init", "10.0.0.1", "10.0.0.2", "10.0.0.3"))
	save(t, filepath.Join(to, "hosts.json"), checkInventory(t, hosts))
	save(t, filepath.Join(to, "run.json"), runLog(t))
	for _, kind := range []struct {
		name    string
		servers int
	}{{"alone", 1}, {"member", 3}} {
		t.Run(kind.name, func(t *testing.T) { writeServer(t, filepath.Join(to, kind.name), kind.servers) })
	}
	t.Run("installed", func(t *testing.T) { writeInstalled(t, to) })
	t.Run("pinned", func(t *testing.T) { writePinned(t, to) })
}

// writeServer saves the files of the first of n servers.
func writeServer(t *testing.T, to string, n int) {
	network := freeNetwork(t)
	dirs := make([]string, n)
	for i := range dirs {
		dirs[i] = t.TempDir()
		configure(t, dirs[i], network, i+1, n)
	}
	e := run(t, network, dirs)
	c := connect(t, network)
	furnish(t, c)
	e.KillAll()
	restart(t, e, network) // creates a second epoch
	ensemble.Eventually(t, "the session again", func() bool { return c.State() == zk.StateHasSession })
	for i := range 30 {
		_, err := c.Set("/app", fmt.Appendf(nil, "again %d", i), -1)
		must(t, err)
	}
	level(t, e, network)
	e.KillAll()
	save(t, to+".json", dump(t, dirs[0]))
	save(t, to+".config.json", settings(t, dirs[0]))
	keep(t, dirs[0], to)
}

// configure writes zoo.cfg and myid. It creates a directory at the path where a
// member would write its member list, so that the list stays in zkctl.members.
func configure(t *testing.T, dir, network string, sid, n int) {
	cfg := []string{
		"dataDir=" + dir + "/zkdata", "dataLogDir=" + dir + "/zkdatalog", "tickTime=2000", "initLimit=10", "syncLimit=5",
		"maxSessionTimeout=3600000", "preAllocSize=8", "snapCount=60", "admin.enableServer=false", "4lw.commands.whitelist=*", "extendedTypesEnabled=true",
	}
	must(t, os.MkdirAll(filepath.Join(dir, "zkdatalog"), 0o755))
	save(t, filepath.Join(dir, "zkdata", "myid"), fmt.Appendln(nil, sid))
	if n == 1 {
		cfg = append(cfg, fmt.Sprintf("clientPort=%d", clientPort), fmt.Sprintf("clientPortAddress=%s.1", network))
	} else {
		cfg = append(cfg, "reconfigEnabled=true")
		for i := 1; i <= n; i++ {
			cfg = append(cfg, fmt.Sprintf("server.%d=%s.%d:%d:%d;%s", i, network, i, quorumPort, electionPort, address(network, i)))
		}
		save(t, filepath.Join(dir, "zoo.cfg.dynamic.100000000", "in-the-way"), nil)
	}
	save(t, filepath.Join(dir, "zoo.cfg"), []byte(strings.Join(cfg, "\n")+"\n"))
}

// freeNetwork returns a loopback network whose ports are unused.
func freeNetwork(t *testing.T) string {
	for {
		network := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))
		l, err := net.Listen("tcp", address(network, 1))
		if err == nil {
			must(t, l.Close())
			claim(t, network)
			return network
		}
	}
}

// furnish creates znodes of every kind, with versions, ACLs and deleted
// children.
func furnish(t *testing.T, c *zk.Conn) {
	world := zk.WorldACL(zk.PermAll)
	create := func(path string, data []byte, flags int32, acl []zk.ACL) {
		t.Helper()
		_, err := c.Create(path, data, flags, acl)
		must(t, err)
	}
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	create("/app", nil, 0, world)
	create("/app/every-byte", every, 0, world)
	create("/app/größe", []byte("zwölf"), 0, world)
	create("/app/large", bytes.Repeat([]byte("0123456789abcdef"), 64), 0, world)
	create("/secret", []byte("x"), 0, append(zk.DigestACL(zk.PermAll, "ann", "secret"), zk.ACL{Perms: zk.PermRead, Scheme: "ip", ID: "10.0.0.0/8"}))
	create("/own", nil, 0, zk.AuthACL(zk.PermAll))
	_, err := c.SetACL("/own", zk.DigestACL(zk.PermRead|zk.PermAdmin, "ann", "secret"), 0)
	must(t, err)
	create("/queue", nil, 0, world)
	for range 12 {
		create("/queue/n-", []byte("job"), zk.FlagSequence, world)
	}
	for i := range 5 {
		must(t, c.Delete(fmt.Sprintf("/queue/n-%010d", i), -1))
	}
	create("/live", nil, 0, world)
	create("/live/one", []byte("1"), zk.FlagEphemeral, world)
	create("/live/two-", nil, zk.FlagEphemeral|zk.FlagSequence, world)
	_, err = c.CreateContainer("/container", nil, zk.FlagContainer, world)
	must(t, err)
	create("/container/child", nil, 0, world)
	_, err = c.CreateTTL("/ttl", []byte("long"), zk.FlagTTL, world, 10*365*24*time.Hour)
	must(t, err)
	_, err = c.Multi(
		&zk.CheckVersionRequest{Path: "/app", Version: 0},
		&zk.SetDataRequest{Path: "/app", Data: []byte("in a multi"), Version: 0},
		&zk.CreateRequest{Path: "/app/multi", Acl: world},
		&zk.DeleteRequest{Path: "/app/large", Version: -1},
	)
	must(t, err)
	for i := range 60 {
		_, err := c.Set("/app", fmt.Appendf(nil, "version %d", i), -1)
		must(t, err)
	}
}

var must = testutil.Must

func save(t *testing.T, path string, text []byte) {
	t.Helper()
	testutil.WriteFile(t, path, string(text), 0o644)
}

// keep copies the files that a server needs to start again. In zoo.cfg, DIR
// replaces its directory.
func keep(t *testing.T, from, to string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		switch filepath.Base(path) {
		case "zkctl.lock", "zkctl.sock", "zkctl.token", "zookeeper_server.pid", "in-the-way", "zoo.cfg.bak":
			return nil
		}
		text, err := os.ReadFile(filepath.Join(from, path))
		if strings.HasPrefix(path, "zoo.cfg") || hasPaths(path) {
			text = bytes.ReplaceAll(text, []byte(from), []byte("DIR"))
		}
		save(t, filepath.Join(to, path), text)
		return err
	}))
}
