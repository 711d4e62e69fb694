package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/harness"
)

// ownName installs by name on hosts that are set up like Debian's installer
// does it: a host's own name resolves to 127.0.1.1. The configuration names
// files outside the server's directories, and the sandbox of the server's unit
// must allow access to them.
func ownName(t *testing.T, w *world) {
	spec := inventorySpec{config: []string{"java.security.auth.login.config: /home/ops/jaas.conf", "audit.enable: true", "auditlog.file: /srv/audit/zk.log"}}
	for _, h := range w.Servers {
		spec.edits = append(spec.edits, fmt.Sprintf("address: %s}", h.Addr), fmt.Sprintf("address: %s, ssh: {address: %s}}", h.Name, h.Addr))
		execIn(t, h, `sed -i "s/^.* $1\$/127.0.1.1 $1/" /etc/hosts && mkdir -p /home/ops &&
echo 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };' >/home/ops/jaas.conf`, h.Name)
	}
	inv := w.inventory(t, spec)

	r := w.OK(t, "install", "-i", inv, "--yes", "--diff")
	says(t, r.Stdout, "h1 resolves to 127.0.1.1 on this host", "+quorumListenOnAllIPs=true", "HEALTHY")
	t.Logf("installing on three bare hosts took %v", r.Took.Round(time.Millisecond))
	harness.ExecAll(t, w.Servers, "grep 'operation=serverStart.*result=success' /srv/audit/zk.log")
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}
