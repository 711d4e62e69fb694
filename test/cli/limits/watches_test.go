package limits

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

// watchSome sets three watches with exists and one with getChildren, and returns the session.
func watchSome(t *testing.T, address string) string {
	t.Helper()
	c := open(t, address)
	for _, path := range []string{"/a/1", "/a/2", "/ab"} {
		if _, w, err := c.StatW(t.Context(), path); w == nil {
			t.Fatal(err)
		}
	}
	_, _, _, err := c.ChildrenW(t.Context(), "/")
	check(t, err)
	return fourletter.SessionID(c.Session().ID).String()
}

// TestWatchesWithInstalledWhitelist has the words that install allows.
func TestWatchesWithInstalledWhitelist(t *testing.T) {
	_, port, _ := net.SplitHostPort(freeport.Address(t))
	e := ensemble.Start(t, ensemble.Options{Idle: true, Config: map[string]string{
		"4lw.commands.whitelist": "srvr, stat, mntr, ruok, conf, isro, envi, cons, dirs, wchs, dump",
		"admin.enableServer":     "true", "admin.serverPort": port,
	}})
	at := e.Addr(1)
	host, _, _ := net.SplitHostPort(at)
	testutil.AppendFile(t, filepath.Join(e.Dir(1), "zoo.cfg"), "admin.serverAddress="+host+"\n")
	e.Restart(1)
	e.WaitAll()
	session := watchSome(t, at)
	zkctl(t, at, "watches", "--sort", "session", "--top", "10").expect(t, 0, "4 "+session+" 127.0.0.1:")
	zkctl(t, at, "watches").expect(t, 1, "whitelist")
	zkctl(t, at, "watches", "--sort", "session", "/a").expect(t, 1, "whitelist")
	zkctl(t, at, "watches", "--admin-port", port, "--top", "2").expect(t, 0, "1 / 1 /a/1 (2 more)")
	zkctl(t, at, "watches", "--admin-port", port, "/a", "-o", "json").expect(t, 0, `"total": 2`, `"kind": "data"`, session)
}

func TestWatchesOfApache(t *testing.T) {
	launcher := ensemble.Java(t)
	e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher { return launcher }})
	session := watchSome(t, e.Addr(1))
	zkctl(t, e.Addr(1), "watches", "--sort", "session", "--from", "127.0.0.1").expect(t, 0, "3 "+session, "about 1 watches are not shown")
}

// TestLongLists asks for more watches than 64 MiB hold, and for more ephemerals than a server copies at once.
func TestLongLists(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"forceSync": "no", "maxSessionTimeout": "60000"}})
	at := e.Addr(1)
	c := open(t, at)
	for i := range 80 {
		if _, w, err := c.StatW(t.Context(), fmt.Sprintf("/%s/%d", strings.Repeat("w", 900_000), i)); w == nil {
			t.Fatal(err)
		}
	}
	session := watchSome(t, at)
	zkctl(t, at, "watches", "--sort", "session").expect(t, 0, "80 0x", "4 "+session)
	zkctl(t, at, "watches", "/", "--top", "1").expect(t, 0, "/ "+session, "children (83 more)")
	text, err := fourletter.Ask(t.Context(), at, fourletter.Wchp)
	check(t, err)
	if a, err := fourletter.ParseWchp(text); err != nil || len(a.Paths) != 83 {
		t.Errorf("wchp has %d paths: %v", len(a.Paths), err)
	}
	ops := make([]client.Op, 5000)
	for i := range ops {
		ops[i] = client.CreateOp("/e-", nil, client.Ephemeral|client.Sequential)
	}
	_, err = c.Multi(t.Context(), ops...)
	check(t, err)
	zkctl(t, at, "sessions", "--top", "1").expect(t, 0, " 5000 - (1 more)")
}

// cutter passes words on to a server, and the first half of the answers to one of them back.
func cutter(t *testing.T, server, word string) string {
	t.Helper()
	pass := func(from net.Conn) {
		defer from.Close()
		request := make([]byte, 1024)
		n, _ := from.Read(request)
		to, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		defer to.Close()
		_, _ = to.Write(request[:n]) // the command reports any failure
		answer, _ := io.ReadAll(to)
		if strings.HasPrefix(string(request), word) {
			answer = answer[:len(answer)/2]
		}
		_, _ = from.Write(answer)
	}
	return testutil.Serve(t, func(conn net.Conn) { go pass(conn) })
}

func TestMissingAnswersAreNotEmpty(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	at, dead := e.Addr(1), freeport.Address(t)
	zkctl(t, at, "watches").expect(t, 0, "no watches")
	for _, command := range []string{"watches", "clients", "sessions"} {
		zkctl(t, at+","+dead, command).expect(t, 3, "unknown: "+dead+" did not answer")
	}
	watchSome(t, at)
	for word, args := range map[string][]string{"wchq": {"watches"}, "wchc": {"4lw", "wchc"}, "dump": {"sessions"}, "cons": {"clients"}} {
		zkctl(t, cutter(t, at, word), args...).expect(t, 1, "the answer was cut")
	}
}
