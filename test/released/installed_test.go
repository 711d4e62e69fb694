package released

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/test/ensemble"
)

// installedInventory describes three servers on this machine with logins and
// certificates of zkctl. They all connect from 127.0.0.1, which is not in their
// certificates.
const installedInventory = `name: released
connection: local
paths: {baseDir: 'DIR/{name}', binary: DIR/bin/zkctl}
service: {manager: builtin}
tls: {managed: true}
auth:
  superUser: admin
  users: [{name: admin, password: {file: hosts-secrets/admin}}]
  servers: {password: {file: hosts-secrets/servers}}
ports: {client: 12181, secureClient: 12281, quorum: 12888, election: 13888}
config:
  preAllocSize: 8
  snapCount: 60
  maxSessionTimeout: 3600000
  extendedTypesEnabled: true
  admin.enableServer: false
  ssl.quorum.clientHostnameVerification: false
hosts:
  - {name: zk1, address: NET.1, config: {clientPortAddress: NET.1, secureClientPortAddress: NET.1}}
  - {name: zk2, address: NET.2, config: {clientPortAddress: NET.2, secureClientPortAddress: NET.2}}
  - {name: zk3, address: NET.3, config: {clientPortAddress: NET.3, secureClientPortAddress: NET.3}}
`

// An installation is a directory with an inventory and all files of its servers.
type installation string

func newInstallation(t *testing.T) installation {
	t.Helper()
	ensemble.Binary(t) // go build needs the real home directory
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	in := installation(t.TempDir())
	t.Cleanup(func() {
		if out, err := cli.Output(t, "uninstall", "--yes", "-i", in.file("hosts.yaml")); err != nil {
			t.Errorf("zkctl uninstall: %v\n%s", err, out)
		}
	})
	return in
}

func (in installation) file(name string) string { return filepath.Join(string(in), name) }

// zkctl runs a command with the inventory, and returns its output with DIR in
// place of the directory.
func (in installation) zkctl(t *testing.T, args ...string) []byte {
	t.Helper()
	return in.portable(t, zkctl(t, append(args, "-i", in.file("hosts.yaml"))...))
}

// portable removes the directory and the name of this machine from a text.
func (in installation) portable(t *testing.T, text []byte) []byte {
	t.Helper()
	host, err := os.Hostname()
	must(t, err)
	return []byte(strings.NewReplacer(string(in), "DIR", `"`+host+`"`, `"laptop"`, "@"+host, "@laptop").Replace(string(text)))
}

// hasPaths reports whether a file of an installation is text that may name its
// directory.
func hasPaths(file string) bool {
	return slices.Contains([]string{"hosts.yaml", "zoo.cfg", "zkctl.json", "changes.log", "zkctl.events"}, filepath.Base(file)) ||
		filepath.Dir(file) == ".zkctl/host"
}

// writeInstalled installs an ensemble and saves its files, a backup and exports.
// It leaves out the certificates of the servers, which have the addresses of
// this machine and expire after a year.
func writeInstalled(t *testing.T, version string) {
	network := freeNetwork(t)
	in := newInstallation(t)
	save(t, in.file("hosts.yaml"), []byte(strings.NewReplacer("DIR", string(in), "NET", network).Replace(installedInventory)))
	must(t, os.Mkdir(in.file("hosts-secrets"), 0o700))
	for _, name := range []string{"admin", "servers"} {
		must(t, os.WriteFile(in.file("hosts-secrets/"+name), []byte("only-for-tests-"+name+"\n"), 0o600))
	}
	in.zkctl(t, "install", "--yes")
	c := connect(t, network)
	furnish(t, c)
	in.zkctl(t, "restart", "--yes") // creates a second epoch
	ensemble.Eventually(t, "a write", func() bool {
		_, err := c.Set("/app", []byte("after the restart"), -1)
		return err == nil
	})
	must(t, os.Mkdir(in.file("backups"), 0o755))
	in.zkctl(t, "backup", "--to", in.file("backups"))
	for _, name := range exports {
		zkctl(t, "znode", "export", "--servers", address(network, 1), "--auth-file", authFile(t), "/", in.file(name))
	}
	in.zkctl(t, "stop", "--yes")

	to := filepath.Join(version, "installed")
	save(t, to+".json", dump(t, in.file("zk1")))
	save(t, to+".history.json", in.zkctl(t, "history", "-o", "json"))
	save(t, to+".events.json", in.zkctl(t, "events", "--last", "1000", "-o", "json"))
	in.keep(t, to)
}

// keep copies the files of an installation, without its program and its logs.
func (in installation) keep(t *testing.T, to string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(string(in)), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "bin" || d.Name() == "managed-tls":
			return fs.SkipDir
		case d.IsDir() || d.Name() == "zkctl.lock" || d.Name() == "zkctl.token" || d.Name() == "zookeeper.log":
			return nil
		case d.Name() == ".gitignore": // it would keep the certificate authority out of the commit
			return nil
		}
		text, err := os.ReadFile(in.file(path))
		if hasPaths(path) {
			text = in.portable(t, text)
		}
		save(t, filepath.Join(to, path), text)
		return err
	}))
}

// restore reverts keep.
func (in installation) restore(t *testing.T, from string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return errors.Join(err, os.MkdirAll(in.file(path), 0o700))
		}
		text, err := os.ReadFile(filepath.Join(from, path))
		if hasPaths(path) {
			text = bytes.ReplaceAll(text, []byte("DIR"), []byte(in))
		}
		return errors.Join(err, os.WriteFile(in.file(path), text, 0o600))
	}))
}

var exports = []string{"export.json", "export.tar.gz"}

func authFile(t *testing.T) string {
	t.Helper()
	return testutil.TempFile(t, "auth", "digest:"+who+"\n")
}

// TestReleasedInstallation continues with ensembles that released versions
// installed: with their data, records, certificate authority, backup and
// exports.
func TestReleasedInstallation(t *testing.T) {
	all := testutil.Glob(t, "testdata/files/*/installed", 1)
	for _, from := range all {
		t.Run(filepath.Base(filepath.Dir(from)), func(t *testing.T) { openInstalled(t, from) })
	}
}

func openInstalled(t *testing.T, from string) {
	network := networkOf(t, filepath.Join(from, "zk1", "conf"))
	claim(t, network)
	in := newInstallation(t)
	in.restore(t, from)
	same(t, "the content", from+".json", dump(t, in.file("zk1")))
	same(t, "the history", from+".history.json", in.zkctl(t, "history", "-o", "json"))
	same(t, "the events", from+".events.json", in.zkctl(t, "events", "--last", "1000", "-o", "json"))

	znodes := objects(t, from+".json")
	for _, z := range znodes {
		if z["path"] == "/zookeeper/config" {
			delete(z, "mtime") // each server sets it by its own clock
		}
	}
	in.zkctl(t, "install", "--yes")
	for sid := 1; sid <= 3; sid++ {
		readAll(t, connectTo(t, address(network, sid)), znodes)
		signedBy(t, filepath.Join(from, "hosts-tls"), in.file(fmt.Sprintf("zk%d/conf/managed-tls", sid)))
	}
	keepsLogins(t, from, in)

	zkctl(t, "znode", "create", "--servers", address(network, 1), "/after")
	saved := testutil.GlobOne(t, in.file("backups/*"))
	zkctl(t, "backup", "verify", saved)
	in.zkctl(t, "restore", "--yes", saved)
	c := connect(t, network)
	readAll(t, c, withoutEphemerals(t, c, znodes))
	if there, _, err := c.Exists("/after"); there || err != nil {
		t.Errorf("the restore has not removed /after: %v", err)
	}

	for _, name := range exports {
		zkctl(t, "znode", "import", "--servers", address(network, 1), "--auth-file", authFile(t), in.file(name), "/"+name)
		imported(t, c, "/"+name, from+".json")
	}
}

// keepsLogins checks that the servers still use the login files of the release, if it wrote any.
func keepsLogins(t *testing.T, from string, in installation) {
	t.Helper()
	read := func(path string) string {
		return string(testutil.ReadFile(t, path))
	}
	files, err := fs.Glob(os.DirFS(from), "*/conf/managed-auth/*")
	must(t, err)
	for _, file := range files {
		if read(in.file(file)) != read(filepath.Join(from, file)) || !strings.Contains(read(in.file(file+"/../../zoo.cfg")), file) {
			t.Errorf("the installation has replaced %s", file)
		}
	}
}

// withoutEphemerals checks that the ephemeral znodes are gone, as after the end
// of their sessions. It returns the others, without the fields that this changes
// in their parents.
func withoutEphemerals(t *testing.T, c *zk.Conn, znodes []map[string]any) []map[string]any {
	t.Helper()
	var left []map[string]any
	parents := make(map[string]bool)
	for _, z := range znodes {
		name, _ := z["path"].(string)
		if name == "" || z["owner"] == "0x0" {
			left = append(left, z)
			continue
		}
		parents[filepath.Dir(name)] = true
		if there, _, err := c.Exists(name); there || err != nil {
			t.Errorf("the restore has kept %s: %v", name, err)
		}
	}
	for _, z := range left {
		if name, _ := z["path"].(string); parents[name] {
			delete(z, "children")
			delete(z, "cversion")
			delete(z, "pzxid")
		}
	}
	return left
}

// signedBy checks that a server has a certificate of the authority in a
// directory.
func signedBy(t *testing.T, authorityDir, serverDir string) {
	t.Helper()
	read := func(dir, name string) *x509.Certificate {
		text := testutil.ReadFile(t, filepath.Join(dir, name))
		cert, err := authority.ParseCert(text)
		must(t, err)
		return cert
	}
	must(t, read(serverDir, authority.ServerCertFile).CheckSignatureFrom(read(authorityDir, authority.CertFile)))
}

// imported checks that the znodes of a dump are below root with their data and
// ACLs, except those that an export leaves out.
func imported(t *testing.T, c *zk.Conn, root, dump string) {
	t.Helper()
	for _, line := range objects(t, dump) {
		path, _ := line["path"].(string)
		if path == "" || path == "/" || strings.HasPrefix(path, "/zookeeper") || line["kind"] == "ephemeral" {
			continue
		}
		if got := znode(t, c, root+path); !holds(line["data"], got["data"]) || !holds(line["acl"], got["acl"]) {
			t.Errorf("the import has created\n%v\nfrom\n%v", got, line)
		}
	}
}
