package client

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/server/servertest"
	"github.com/zkctl/zkctl/test/pki"
)

// An adopted inventory names no certificate, although the server requires one.
func TestCommandsReadTheServersKeyOnItsHost(t *testing.T) {
	ca, host, home := pki.NewAuthority(t, "authority"), t.TempDir(), t.TempDir()
	trusted := pki.Write(t, host, "ca.pem", ca.CertPEM())
	own := ca.Issue(t, pki.Request{Name: "zk1", Hosts: []string{"127.0.0.1"}}).StorePEM(t)
	store := pki.Write(t, host, "server.pem", own)
	e := servertest.New(t, 1, "client.portUnification=true", "ssl.keyStore.location="+store, "ssl.trustStore.location="+trusted)
	_, port, _ := net.SplitHostPort(e.Addrs()[0])
	zooCfg := pki.Write(t, host, "zoo.cfg", fmt.Appendf(nil, "dataDir=%s\nsecureClientPort=%s\nssl.keyStore.location=%s\n", host, port, store))
	inventory := pki.Write(t, host, "hosts.yaml", fmt.Appendf(nil, `engine: apache
apache: {version: 3.9.3, config: %s, dataDir: %s, user: zk}
connection: local
ssh: {sudo: false}
ports: {secureClient: %s, secureOnly: true}
tls: {ca: %s}
config: {ssl.keyStore.location: %s}
hosts: [{name: zk1, address: 127.0.0.1}]
`, zooCfg, host, port, trusted, store))
	z := cli.Zkctl{Dir: home, Env: []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "ZKCTL_INVENTORY=" + inventory}}
	z.Run(t, "znode", "create", "/a", "kept")
	testutil.Contains(t, z.Run(t, "znode", "get", "/a").Out, "kept")
	testutil.Contains(t, z.Run(t, "4lw", "srvr").Out, "Mode:")
	if left, _ := filepath.Glob(filepath.Join(home, "*")); len(left) > 0 {
		t.Errorf("the commands have written %v", left)
	}

	testutil.Must(t, os.Remove(zooCfg))
	testutil.Contains(t, z.Try(t, "4lw", "srvr").Out, "its own cannot be read on its host")
	z.Run(t, "4lw", "--tls-cert", store, "srvr")
}
