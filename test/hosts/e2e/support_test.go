package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil/targz"
	"github.com/zkctl/zkctl/test/testbed"
)

// bundled returns the files of a support bundle, without the directory above them.
func bundled(t *testing.T, archive string) map[string]string {
	t.Helper()
	out := make(map[string]string)
	for _, f := range targz.Files(t, archive) {
		_, name, _ := strings.Cut(f.Name, "/")
		out[name] = f.Text
	}
	return out
}

// TestSupportBundle gives an ensemble every secret that it can have, and looks for each in the bundle.
func TestSupportBundle(t *testing.T) {
	w := boot(t, testbed.Systemd, 3)
	inv := w.install(t, inventorySpec{config: []string{
		`DigestAuthenticationProvider.superDigest: "super:D/InIHSb7yEEbrWz8b9l71RjZJU="`, `SASLAuthenticationProvider.superPassword: secret-01`,
		`ssl.keyStore.password: "secret-02 with spaces"`, `ssl.trustStore.password: secret-03`,
		`ssl.quorum.keyStore.password: secret-04`, `ssl.quorum.trustStore.password: secret-05`,
	}})
	h := w.Named(t, "h1")
	execIn(t, h, `cat >/etc/zkctl/java.env <<'X'
SERVER_JVMFLAGS="-Xmx1g -Dzookeeper.ssl.keyStore.password=\"secret-06 x\" -Dzookeeper.DigestAuthenticationProvider.superDigest=super:E/InIHSb7yEEbrWz8b9l71RjZJU="
X
cat >/etc/zkctl/jaas.conf <<'X'
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_super="secret-07"; };
X
openssl genpkey -algorithm ed25519 -out /etc/zkctl/key.pem
echo 'ADMIN_PASSWORD=secret-08' >/etc/zkctl/unit.env
mkdir -p /etc/systemd/system/zkctl-h1.service.d
printf '[Service]\nEnvironmentFile=/etc/zkctl/unit.env\nEnvironment=API_TOKEN=secret-09\n' >/etc/systemd/system/zkctl-h1.service.d/more.conf
systemctl daemon-reload
{ echo "time=$(date -u +%Y-%m-%dT%H:%M:%S.000Z) level=INFO msg=test password=secret-10 said=secret-01 acl=digest:bob:F/InIHSb7yEEbrWz8b9l71RjZJU=:r"
cat /etc/zkctl/key.pem; } >>/var/log/zkctl/zookeeper.log`)
	key := execIn(t, h, `sed -n 2p /etc/zkctl/key.pem`)
	conn, _ := w.Connect(t, w.Servers)
	_, err := conn.Create("/data-is-private", []byte("secret-11"), 0, zk.DigestACL(zk.PermAll, "bob", "secret-12"))
	must(t, err)
	conn.Close()

	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	r := w.OK(t, "support-bundle", "-i", inv, "-o", file)
	says(t, r.Stdout, "findings, status, events, configuration, logs, four-letter words of 3 servers")
	files := bundled(t, file)
	for _, name := range []string{"README.txt", "doctor.txt", "doctor.json", "status.txt", "events.txt", "inventory/hosts.yaml", "hosts/h1/zoo.cfg", "hosts/h1/environment.txt",
		"hosts/h1/service.txt", "hosts/h1/server.log", "hosts/h1/journal.txt", "hosts/h1/files.txt", "hosts/h1/changes.log", "hosts/h1/versions.txt", "hosts/h2/disk.txt", "hosts/h3/words/mntr.txt"} {
		if files[name] == "" {
			t.Errorf("%s is missing; there are %q", name, slices.Sorted(maps.Keys(files)))
		}
	}
	for name, text := range files {
		for _, secret := range []string{"secret-", "InIHSb7yEEbrWz8b9l71RjZJU", strings.TrimSpace(key)} {
			if i := strings.Index(text, secret); i >= 0 {
				t.Errorf("%s has a secret: ...%s", name, text[max(0, i-60):min(len(text), i+40)])
			}
		}
	}
	for name, line := range map[string]string{
		"hosts/h1/zoo.cfg": "ssl.keyStore.password=********\n", "inventory/hosts.yaml": "ssl.keyStore.password: ********\n",
		"hosts/h1/environment.txt": "ADMIN_PASSWORD=********\n", "hosts/h1/server.log": "msg=test password=******** said=******** acl=digest:bob:********:r\n",
	} {
		says(t, files[name], line)
	}

	must(t, h.Unplug(t.Context()))
	says(t, w.Exits(t, 1, "support-bundle", "-i", inv, "-o", file).Stderr, "file already exists")
	must(t, os.Remove(file))
	says(t, w.Exits(t, 3, "support-bundle", "-i", inv, "-o", file, "--no-logs", "--timeout", "1s").Stdout, "missing: h1: files of the host")
	files = bundled(t, file)
	says(t, files["README.txt"], "h1: files of the host: ")
	if files["hosts/h2/zoo.cfg"] == "" || files["hosts/h2/server.log"] != "" || files["hosts/h1/zoo.cfg"] != "" {
		t.Errorf("%q", slices.Sorted(maps.Keys(files)))
	}
}
