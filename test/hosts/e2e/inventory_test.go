package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// Only the commands that need the value of a variable fail without it.
func TestUnsetVariable(t *testing.T) {
	d, ports := newUser(t), freeport.Many(t, 3)
	inv, more := filepath.Join(d.dir, "hosts.yaml"), filepath.Join(d.dir, "more.yaml")
	must(t, os.WriteFile(inv, fmt.Appendf(nil, `connection: local
paths: {baseDir: ~/zk}
ports: {client: %d, quorum: %d, election: %d}
config:
  admin.enableServer: false
  ssl.keyStore.password: ${STORE_PASSWORD}
hosts: [{name: zk1, address: 127.0.0.1}]
`, ports[0], ports[1], ports[2]), 0o600))
	must(t, os.WriteFile(more, []byte("service:\n  user: ${ACCOUNT}\n"), 0o600))
	const missing = "hosts.yaml:6:26: environment variable STORE_PASSWORD is not set"
	says(t, d.exits(1, "install", "-i", inv, "--yes").Stderr, missing)
	if left := listing(t, d.home); left != "" {
		t.Fatalf("the installation has begun: %s", left)
	}
	d.uninstallAtEnd("-i", inv)
	d.env = []string{"STORE_PASSWORD=hush"}
	d.exits(0, "install", "-i", inv, "--yes")

	d.env = []string{"ZKCTL_INVENTORY=" + inv}
	for _, command := range []string{
		"status", "leader", "4lw ruok", "znode create /a", "logs", "history", "purge --dry-run", "backup --to .",
		"stop --yes", "start", "restart --yes",
	} {
		saysNot(t, d.exits(0, strings.Fields(command)...).All(), "STORE_PASSWORD", "outdated")
	}
	r := d.zkctl().Run(t, "doctor", "-o", "json") // its exit status depends on this machine
	found := r.Out + r.Stderr
	says(t, found, `"findings"`)
	saysNot(t, found, "STORE_PASSWORD", "keyStore", "outdated")
	for _, command := range []string{"plan", "upgrade --yes", "inventory check"} {
		says(t, d.exits(1, strings.Fields(command)...).Stderr, missing)
	}

	d.exits(0, "status", "-i", inv, "-i", more)
	for _, command := range []string{"logs", "start"} {
		r := d.exits(1, command, "-i", inv, "-i", more)
		says(t, r.Stderr, "ACCOUNT is not set")
		saysNot(t, r.Stderr, "STORE_PASSWORD")
	}
	d.env = []string{"STORE_PASSWORD=hush"}
	says(t, d.exits(0, "plan", "-i", inv).Stdout, "nothing to do")
	d.env = nil
}

// The inventory of init --secure needs only other hosts. The ensemble then serves its own users, and nobody else.
func TestInitSecure(t *testing.T) {
	d := newUser(t)
	d.exits(0, "init", "--secure", "-f", "hosts.yaml", "127.0.0.1,127.0.0.1,127.0.0.1")
	here := "connection: local\npaths: {baseDir: '~/zk/{name}'}\nconfig: {admin.enableServer: false, fastFailover: false}\nhosts:\n"
	ports := freeport.Many(t, 9)
	for i := range 3 {
		here += fmt.Sprintf("- {name: zk%d, ports: {secureClient: %d, quorum: %d, election: %d}}\n", i+1, ports[i], ports[3+i], ports[6+i])
	}
	must(t, os.WriteFile(filepath.Join(d.dir, "here.yaml"), []byte(here), 0o600))
	must(t, os.WriteFile(filepath.Join(d.dir, "app.yaml"), []byte("auth: {login: {user: app}}\n"), 0o600))
	d.env = []string{"ZKCTL_INVENTORY=hosts.yaml:here.yaml"}
	d.uninstallAtEnd()
	d.exits(0, "install", "--yes")
	says(t, d.exits(0, "plan").Stdout, "nothing to do")
	d.exits(0, "doctor", "--security")
	says(t, d.exits(0, "znode", "whoami").Stdout, "sasl: admin")
	d.exits(0, "ping", "--count", "1")
	d.exits(0, "znode", "create", "/app/a", "--acl", "inherit", "-i", "hosts.yaml", "-i", "here.yaml", "-i", "app.yaml")
	d.exits(6, "znode", "create", "/b", "-i", "hosts.yaml", "-i", "here.yaml", "-i", "app.yaml")
	says(t, d.exits(0, "znode", "getAcl", "/app/a").Stdout, "'sasl,'app")
	d.exits(6, "znode", "ls", "/", "--servers", fmt.Sprintf("127.0.0.1:%d", ports[0]), "--tls-ca", "hosts-tls/ca.pem")

	pulled := d.exits(0, "inventory", "pull", "localhost")
	says(t, pulled.Stdout, "file: hosts-secrets/admin")
	says(t, pulled.Stderr, "hosts-secrets/admin, hosts-secrets/app")
	password := testutil.ReadFile(t, filepath.Join(d.dir, "hosts-secrets", "admin"))
	saysNot(t, pulled.All(), strings.TrimSpace(string(password)))

	host := *d
	host.dir, host.env = d.home, []string{"ZOOCFGDIR=" + filepath.Join(d.home, "zk/zk2/conf")}
	says(t, host.exits(0, "znode", "whoami").Stdout, "sasl: admin")
}
