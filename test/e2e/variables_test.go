package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/freeport"
)

// uninstallAtEnd leaves no process running, even if the test fails.
func (d *localUser) uninstallAtEnd(t *testing.T, inv string) {
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		d.run(ctx, t, 0, "", "uninstall", "-i", inv, "--delete-data", "--yes")
	})
}

// Only the commands that need the value of a variable fail without it.
func TestUnsetVariable(t *testing.T) {
	d, ports := newLocalUser(t), freeport.Many(t, 3)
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
	says(t, d.exits(t, 1, "install", "-i", inv, "--yes").stderr, missing)
	if left := listing(t, d.home); left != "" {
		t.Fatalf("the installation has begun: %s", left)
	}
	d.uninstallAtEnd(t, inv)
	d.env = []string{"STORE_PASSWORD=hush"}
	d.exits(t, 0, "install", "-i", inv, "--yes")

	d.env = []string{"ZKCTL_INVENTORY=" + inv}
	for _, command := range []string{
		"status", "leader", "4lw ruok", "znode create /a", "logs", "history", "purge --dry-run", "backup copy.tar.gz",
		"stop --yes", "start", "restart --yes",
	} {
		saysNot(t, d.exits(t, 0, strings.Fields(command)...).all(), "STORE_PASSWORD", "outdated")
	}
	shell := *d
	shell.bin = "/bin/sh" // the exit status of doctor depends on this machine
	found := shell.exits(t, 0, "-c", `"$0" doctor -o json || :`, d.bin).all()
	says(t, found, `"findings"`)
	saysNot(t, found, "STORE_PASSWORD", "keyStore", "outdated")
	for _, command := range []string{"plan", "upgrade --yes", "inventory check"} {
		says(t, d.exits(t, 1, strings.Fields(command)...).stderr, missing)
	}

	d.exits(t, 0, "status", "-i", inv, "-i", more)
	for _, command := range []string{"logs", "start"} {
		r := d.exits(t, 1, command, "-i", inv, "-i", more)
		says(t, r.stderr, "ACCOUNT is not set")
		saysNot(t, r.stderr, "STORE_PASSWORD")
	}
	d.env = []string{"STORE_PASSWORD=hush"}
	says(t, d.exits(t, 0, "plan", "-i", inv).stdout, "nothing to do")
	d.env = nil
}
