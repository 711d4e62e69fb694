package page

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// superDigest is the user super with the password secret.
const superDigest = "super:lK75jTNcA+U9vtVEw5vB51mj/w4="

// start starts three servers, each with an AdminServer on its own address.
func start(t *testing.T) *ensemble.Ensemble {
	t.Helper()
	return ensemble.Start(t, ensemble.Options{
		Servers: 3, Direct: true,
		Config: map[string]string{"tickTime": "1000", "fastFailover": "false", "admin.enableServer": "true", "DigestAuthenticationProvider.superDigest": superDigest},
		Launch: func(sid int) ensemble.Launcher { return withAdminAddress(t, sid) },
	})
}

// withAdminAddress starts a server with an AdminServer on its own address.
func withAdminAddress(t *testing.T, sid int) ensemble.Launcher {
	t.Helper()
	return func(file string) *exec.Cmd {
		if err := addAddress(file, sid); err != nil {
			t.Error(err)
		}
		return ensemble.Zkctl(t)(file)
	}
}

// addAddress lets the AdminServer listen on the address in the server's line.
func addAddress(file string, sid int) error {
	text, err := os.ReadFile(file)
	if err != nil || bytes.Contains(text, []byte("admin.serverAddress")) {
		return err
	}
	_, line, _ := strings.Cut(string(text), fmt.Sprintf("server.%d=", sid))
	host, _, _ := strings.Cut(line, ":")
	return os.WriteFile(file, fmt.Appendf(text, "admin.serverAddress=%s\n", host), 0o644)
}

// address returns the URL of a server's page.
func address(e *ensemble.Ensemble, sid int) string {
	host, _, _ := net.SplitHostPort(e.Addr(sid))
	return "http://" + net.JoinHostPort(host, "8080")
}

// connect returns a client with a session.
var connect = gozk.Client{Timeout: 10 * time.Second, Patience: patience}.Connect

// hostile is the name of a znode that would run a script if the page treated it as HTML.
const hostile = `<img src=x onerror=window.hacked=1>`

// fill creates znodes whose names and data a page could show wrongly.
func fill(t *testing.T, c *zk.Conn) {
	t.Helper()
	everyone := zk.WorldACL(zk.PermAll)
	create := func(path string, data []byte, acl []zk.ACL) {
		t.Helper()
		if _, err := c.Create(path, data, 0, acl); err != nil && err != zk.ErrNodeExists {
			t.Fatalf("%q: %v", path, err)
		}
	}
	create("/odd", nil, everyone)
	create("/odd/"+hostile, []byte("<script>window.hacked=1</script>\n\"quotes\" & 'more'"), everyone)
	create("/odd/שלום עולם", []byte("مرحبا\nשורה שנייה\nand English"), everyone)
	create("/odd/order\u202egnp.exe", []byte("a\u202eb\u0007c\r\nd"), everyone)
	create("/odd/a \"quoted\" name & 100% of it?#", []byte("x"), everyone)
	create("/odd/"+strings.Repeat("long-", 60), []byte(strings.Repeat("word ", 300)), everyone)
	create("/odd/binary", []byte{0, 1, 2, 0xff, 0xfe, 'z', 'k'}, everyone)
	create("/odd/large", bytes.Repeat([]byte("0123456789abcdef"), 65000), everyone)
	create("/odd/secret", []byte("hidden"), zk.DigestACL(zk.PermAll, "owner", "pw"))
	create("/app", nil, everyone)
	create("/app/config", []byte("{\n  \"workers\": 8,\n  \"mode\": \"fast\"\n}\n"), everyone)
	create("/many", nil, everyone)
	for from := 0; from < 5000; from += 500 {
		var ops []any
		for i := from; i < from+500; i++ {
			ops = append(ops, &zk.CreateRequest{Path: fmt.Sprintf("/many/item-%05d", i), Acl: everyone})
		}
		if _, err := c.Multi(ops...); err != nil && err != zk.ErrNodeExists {
			t.Fatal(err)
		}
	}
}
