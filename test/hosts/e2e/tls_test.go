package e2e

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestManagedTLS switches TLS on while a client writes, with an interruption
// halfway. Then it renews the certificates and their authority, and goes back.
func TestManagedTLS(t *testing.T) {
	w := boot(t, testbed.Plain, 3)
	inv := w.install(t, inventorySpec{extra: "auth: {servers: {open: true}}"}) // only TLS keeps the observer out
	if !w.admitsPlain(t, w.Leader(t, inv)) {
		t.Fatal("without TLS, the leader does not answer an observer")
	}
	wr := w.StartWriter(t)

	cmd := w.Command(t, fixture.Line("tls", "enable", "-i", inv, "--yes")).Start(t)
	cmd.Until(t, "the second step", func() bool { return has(t, w.Servers[1], "grep -q sslQuorum=true /etc/zkctl/zoo.cfg") })
	must(t, cmd.Process.Signal(syscall.SIGINT))
	says(t, ends(t, cmd, 1), "not done", "run the command again")
	wr.Progress(t)
	w.Exits(t, 3, "tls", "status", "-i", inv)
	r := w.OK(t, "tls", "enable", "-i", inv, "--yes")
	t.Logf("the rest of the switch took %v", r.Took.Round(time.Millisecond))
	saysNot(t, w.OK(t, "tls", "status", "-i", inv).Stdout, "plain", "both")
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	if w.admitsPlain(t, w.Leader(t, inv)) {
		t.Error("the leader answers an observer without TLS")
	}
	says(t, w.OK(t, "status", "-i", inv, "--tls").Stdout, ":2281", "HEALTHY")
	for _, h := range w.Servers {
		wantIn(t, h, "700 zookeeper\n600 zookeeper", "cd /etc/zkctl/managed-tls && stat -c '%a %U' . server.pem")
	}

	says(t, w.OK(t, "tls", "rotate", "-i", inv, "--due").Stdout, "nothing to do")
	before := w.pids(t)
	w.OK(t, "tls", "rotate", "-i", inv, "--yes")
	w.wantPIDs(t, before)
	for _, step := range [][]string{nil, {"--switch"}, {"--finish"}} {
		says(t, w.OK(t, append([]string{"tls", "rotate", "--authority", "-i", inv, "--yes"}, step...)...).Stdout, "next: ")
	}
	w.OK(t, "tls", "status", "-i", inv)
	w.OK(t, "restart", "-i", inv, "--yes", "--only", w.Others(w.Leader(t, inv))[0].Name) // it connects with its new certificate
	w.Healthy(t, inv)

	w.OK(t, "tls", "disable", "-i", inv, "--yes")
	if !w.admitsPlain(t, w.Leader(t, inv)) {
		t.Error("without TLS again, the leader does not answer an observer")
	}
	w.verify(t, wr, inv)
	if wr.Report().Longest > sessionTimeout {
		t.Errorf("no write was acknowledged for %v", wr.Report().Longest)
	}
	w.tidy(t)
}

// admitsPlain reports whether a leader answers an observer that connects
// without TLS.
func (w *world) admitsPlain(t *testing.T, leader *testbed.Host) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := w.Controller().Dial(ctx, "tcp", leader.Addr.String()+":2888")
	must(t, err)
	defer conn.Close()
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	const observerInfo, protocolVersion = 16, 0x10000
	hello := jute.AppendInt(nil, observerInfo)
	hello = jute.AppendLong(hello, 0)                                                                               // zxid
	hello = jute.AppendBuffer(hello, jute.AppendLong(jute.AppendInt(jute.AppendLong(nil, 99), protocolVersion), 0)) // id, version of the member list
	hello = jute.AppendInt(hello, -1)                                                                               // no identities
	_, err = conn.Write(hello)
	must(t, err)
	n, _ := conn.Read(make([]byte, 4))
	return n > 0
}
