package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/fetch"
	"github.com/zkctl/zkctl/internal/testutil/targz"
)

// TestOutputsMaskTheSameKeys installs a server with many settings, and looks for their values in every output that has
// settings.
func TestOutputsMaskTheSameKeys(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	passwordFile := filepath.Join(r.home, "the-file")
	settings := []struct {
		key, value string
		secret     bool
	}{
		{"ssl.keyStore.password", "hush0", true},
		{"DigestAuthenticationProvider.superDigest", "super:D/InIHSb7yEEbrWz8b9l71RjZJU=", true},
		{"plugin.secret", "hush1", true},
		{"plugin.token", "hush2", true},
		{"plugin.credentials", "hush3", true},
		{"plugin.passphrase", "hush4", true},
		{"plugin.apiKey", "hush5", true},
		{"plugin.pwd", "hush6", true},
		{"ssl.trustStore.passwordPath", passwordFile, false},
		{"connection_throttle_tokens", "987654321", false},
	}
	port := func() string { return strings.TrimPrefix(deadAddress(t), "127.0.0.1:") }
	admin := port()
	ensemble := "secrets" + admin // other tests have ensembles on this host, too
	text := fmt.Sprintf(`name: %s
connection: local
paths: {baseDir: ~/zk}
hosts: [{name: zk1, address: 127.0.0.1, ports: {client: %s, quorum: %s, election: %s}}]
config:
  clientPortAddress: 127.0.0.1
  preAllocSize: 64
  admin.enableServer: true
  admin.serverPort: %s
`, ensemble, port(), port(), port(), admin)
	for _, s := range settings {
		text += fmt.Sprintf("  %s: %q\n", s.key, s.value)
	}
	text += "  plugin.color: shown1\n  plugin.url: https://bob:hush7@127.0.0.1:1/x\n"
	exe, inv, bundle := realZkctl(t), filepath.Join(r.home, "hosts.yaml"), filepath.Join(r.home, "bundle.tar.gz")
	testutil.Must(t, errors.Join(os.WriteFile(inv, []byte(text), 0o600), os.WriteFile(passwordFile, []byte("x"), 0o600)))

	outputs := make(map[string]string)
	plan, warnings := r.zkctl(cmdutil.ExitOK, "plan", "-i", inv, "--binary", exe, "--diff")
	outputs["plan --diff"] = plan + warnings // those about unknown keys quote the inventory
	t.Cleanup(func() { r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--delete-data") })
	r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes")
	outputs["server config"], _ = r.zkctl(cmdutil.ExitOK, "server", "config", "--explain", filepath.Join(r.home, "zk/conf/zoo.cfg"))
	outputs["server config -o json"], _ = r.zkctl(cmdutil.ExitOK, "server", "config", "-o", "json", filepath.Join(r.home, "zk/conf/zoo.cfg"))
	outputs["inventory pull"], _ = r.zkctl(cmdutil.ExitOK, "inventory", "pull", "localhost", "--ensemble", ensemble)
	for _, command := range []string{"initial_configuration", "system_properties"} {
		outputs[command] = fetch.Text(t, "http://127.0.0.1:"+admin+"/commands/"+command)
	}
	r.zkctl(cmdutil.ExitOK, "support-bundle", "-i", inv, "-o", bundle)
	for _, f := range targz.Files(t, bundle) {
		outputs["support-bundle"] += f.Text
	}

	for name, output := range outputs {
		if strings.Contains(output, "hush7") || !strings.Contains(output, "plugin.url") {
			t.Errorf("%s: the login in a URL is not masked", name)
		}
		// Only those who can read the files see the value of a key that ZooKeeper does not have.
		own := strings.HasPrefix(name, "server config") || name == "inventory pull"
		if !strings.Contains(output, "plugin.color") || name != "plan --diff" && strings.Contains(output, "shown1") != own {
			t.Errorf("%s: want the unknown key, with its value: %t", name, own)
		}
		for _, s := range settings {
			if !strings.Contains(output, s.key) || strings.Contains(output, s.value) == s.secret {
				t.Errorf("%s: want the key %s, and its value only if it is no secret (secret: %t)", name, s.key, s.secret)
			}
		}
	}
}
