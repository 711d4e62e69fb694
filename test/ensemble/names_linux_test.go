package ensemble

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/test/internal/nameserver"
	"github.com/zkctl/zkctl/test/need"
)

// nameServer answers for zkN.test with the address of server N, until it is made silent.
func nameServer(t *testing.T, e *Ensemble, at string) (silent *atomic.Bool) {
	t.Helper()
	conn, err := net.ListenPacket("udp", at+":53")
	e.check(err)
	t.Cleanup(func() { _ = conn.Close() })
	silent = new(atomic.Bool)
	go nameserver.Serve(conn, func(sid int) string { return e.subnet.host(sid, sid) }, silent)
	return silent
}

// TestSilentNameServers: the leader restarts while a lookup takes longer than a
// dial may. Then the next one is lost while no name server answers.
func TestSilentNameServers(t *testing.T) {
	need.Root(t)
	unshare, binary, resolv := need.Program(t, "unshare", "util-linux"), Binary(t), filepath.Join(t.TempDir(), "resolv.conf")
	launch := func(config string) *exec.Cmd {
		return exec.Command(unshare, nameserver.Command(resolv, binary, "server", "start-foreground", config)[1:]...)
	}
	config := patient()
	config["cnxTimeout"] = "900"
	e := Start(t, Options{Servers: 3, Idle: true, Direct: true, Config: config, Launch: func(int) Launcher { return launch }})
	e.check(os.WriteFile(resolv, fmt.Appendf(nil, "nameserver %s.201\nnameserver %[1]s.202\noptions timeout:1\n", e.subnet), 0o644))
	first, second := nameServer(t, e, string(e.subnet)+".201"), nameServer(t, e, string(e.subnet)+".202")
	for _, s := range e.servers {
		text, err := os.ReadFile(s.config())
		e.check(err)
		e.check(os.WriteFile(s.config(), regexp.MustCompile(`server\.(\d)=[\d.]+`).ReplaceAll(text, []byte("server.$1=zk$1.test")), 0o644))
	}
	e.RestartAll()

	first.Store(true)
	e.Stop(e.WaitLeader())
	createMany(t, e.Addr(e.WaitLeader()), "slow", 1)
	e.RestartAll()
	createMany(t, e.Addr(e.WaitLeader()), "back", 1)

	second.Store(true)
	e.Kill(e.WaitLeader())
	wantAll(t, e.Addr(e.WaitLeader()), "slow", 1)
}
