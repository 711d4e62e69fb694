package released

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// who is the identity of the clients in this package; see write.
const who = "ann:secret"

// These ports are the same for all servers that wrote the files. Each server
// has its own address.
const clientPort, quorumPort, electionPort, claimPort = 12181, 12888, 13888, 12000

// claim reserves the network of a set of files, such as 127.1.2, until the test
// ends. The files contain the addresses of their servers, and another run of
// this test may use the same ones.
func claim(t *testing.T, network string) {
	t.Helper()
	ensemble.Eventually(t, "another run of this test to end", func() bool {
		l, err := net.Listen("tcp", fmt.Sprintf("%s.254:%d", network, claimPort))
		if err == nil {
			t.Cleanup(func() { _ = l.Close() })
		}
		return err == nil
	})
}

func address(network string, sid int) string {
	return fmt.Sprintf("%s.%d:%d", network, sid, clientPort)
}

// run starts a server in each directory and waits until all of them serve.
func run(t *testing.T, network string, dirs []string) *ensemble.Ensemble {
	t.Helper()
	binary := ensemble.Binary(t)
	e := ensemble.Start(t, ensemble.Options{Servers: len(dirs), Idle: true, Launch: func(sid int) ensemble.Launcher {
		return func(string) *exec.Cmd {
			return exec.Command(binary, "server", "start-foreground", "--config", filepath.Join(dirs[sid-1], "zoo.cfg"))
		}
	}})
	restart(t, e, network)
	return e
}

func restart(t *testing.T, e *ensemble.Ensemble, network string) {
	t.Helper()
	for sid := 1; sid <= e.Len(); sid++ {
		e.Restart(sid)
	}
	level(t, e, network)
}

// level waits until all servers serve and have the same transactions.
func level(t *testing.T, e *ensemble.Ensemble, network string) {
	t.Helper()
	ensemble.Eventually(t, "all servers to serve the same", func() bool {
		var first fourletter.Zxid
		for sid := 1; sid <= e.Len(); sid++ {
			s := fourletter.Client{}.Status(t.Context(), address(network, sid))
			if sid == 1 {
				first = s.Zxid
			}
			if s.State != fourletter.Serving || s.Zxid != first {
				return false
			}
		}
		return true
	})
}

// connect opens a session that survives restarts of the servers.
func connect(t *testing.T, network string) *zk.Conn {
	t.Helper()
	return connectTo(t, address(network, 1))
}

func connectTo(t *testing.T, server string) *zk.Conn {
	t.Helper()
	c := gozk.Client{Timeout: time.Hour}.Dial(t, server)
	ensemble.Eventually(t, "a session", func() bool { return c.State() == zk.StateHasSession })
	must(t, c.AddAuth("digest", []byte(who)))
	return c
}
