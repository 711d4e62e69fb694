package ensemble

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// TestOutOfFiles: clients leak sessions, silent connections and HTTP connections.
// The server refuses new sessions, answers words, and begins new log files.
func TestOutOfFiles(t *testing.T) {
	for _, limit := range []int{64, 200} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) { outOfFiles(t, limit) })
	}
}

func outOfFiles(t *testing.T, limit int) {
	t.Helper()
	binary, web := Binary(t), claimSubnet(t).host(1, 1)
	launch := func(config string) *exec.Cmd {
		return exec.Command("sh", "-c", `ulimit -n $0 && exec "$@"`, fmt.Sprint(limit), binary, "server", "start-foreground", config)
	}
	e := Start(t, Options{Launch: func(int) Launcher { return launch }, Config: map[string]string{
		"snapCount": "20", "maxSessionTimeout": "600000", "admin.enableServer": "true", "admin.serverAddress": web, "admin.serverPort": "2188",
	}})
	writer := client(t, e.Addr(1))
	defer writer.Close()
	var leaked []net.Conn
	closeAll := func() {
		for _, conn := range leaked {
			_ = conn.Close()
		}
	}
	defer closeAll()
	leak := func(address string) net.Conn {
		conn, err := net.DialTimeout("tcp", address, Patience)
		e.check(err)
		e.check(conn.SetDeadline(time.Now().Add(Patience)))
		leaked = append(leaked, conn)
		return conn
	}
	session := func() bool {
		_, err := rawconn.Handshake(leak(e.Addr(1)), 590*time.Second, false)
		return err == nil
	}
	for session() {
	}
	if len(leaked) < min(limit/2, limit-50) {
		t.Fatalf("session %d is refused", len(leaked))
	}
	waitLog(t, e, 1, "limit of open files")
	Eventually(t, "the condition", func() bool {
		return !session() && slices.ContainsFunc(e.Status(1).Conditions, func(c condition.Condition) bool { return c.Code == openfiles.Code })
	})
	for range limit / 2 {
		leak(e.Addr(1))
		leak(web + ":2188")
	}

	logs := func() int {
		files, err := filepath.Glob(filepath.Join(e.Dir(1), "zkdatalog", "version-2", "log.*"))
		e.check(err)
		return len(files)
	}
	for i, before := 0, logs(); logs() < before+3; i++ {
		create(t, writer, fmt.Sprint("/n", i))
	}
	if st := e.Status(1); st.State != fourletter.Serving || st.MntrErr != nil {
		t.Errorf("the words are not answered: %v, %v", st.Err, st.MntrErr)
	}
	closeAll()
	Eventually(t, "a new session", session)
}
