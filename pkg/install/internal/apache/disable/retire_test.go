package disable

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// local returns this machine as a host without systemd, and a server.
func local(t *testing.T) (driver.Host, inventory.Server) {
	t.Helper()
	h := driver.Host{Conn: transport.Local("h1", nil)}
	t.Cleanup(func() { _ = h.Conn.Close() })
	var v inventory.Server
	v.Name, v.Paths.ConfDir = "h1", "/conf"
	return h, v
}

func TestEditFollowsLinks(t *testing.T) {
	const line = "zkServer.sh start"
	h, v := local(t)
	dir := t.TempDir()
	file, link := filepath.Join(dir, "rc.d", "rc.local"), filepath.Join(dir, "rc.local")
	write(t, file, line)
	testutil.Must(t, os.Symlink(file, link))
	in := discover.Installation{InitScript: filepath.Join(dir, "purged"), Starters: []discover.Line{{File: link, Text: line}}}
	for _, c := range []struct {
		to    State
		start string
	}{{Guarded, "{ : guarded"}, {Retired, "{ : retired"}, {Guarded, "{ : guarded"}, {Retired, "{ : retired"}, {Untouched, line}} {
		changes, err := Reach(t.Context(), h, in, v, c.to)
		if err != nil || len(changes) != 1 {
			t.Fatalf("got %v: %v", changes, err)
		}
		testutil.Must(t, changes[0].Apply(t.Context()))
		if text, err := os.ReadFile(file); err != nil || !strings.HasPrefix(string(text), c.start) {
			t.Errorf("got %s, want %s: %v", text, c.start, err)
		}
		if info, err := os.Stat(file); err != nil || info.Mode()&0o100 == 0 {
			t.Errorf("the script is no longer executable: %v", err)
		}
		if changes, err = Reach(t.Context(), h, in, v, c.to); err != nil || len(changes) > 0 {
			t.Errorf("still to do: %v: %v", changes, err)
		}
	}
}

func TestEditRefusesToBreakScript(t *testing.T) {
	const line = "'zkServer.sh start') ;;"
	h, v := local(t)
	file := filepath.Join(t.TempDir(), "rc.local")
	write(t, file, "case $1 in\n"+line+"\nesac\n")
	in := discover.Installation{Starters: []discover.Line{{File: file, Text: line}}}
	if _, err := Reach(t.Context(), h, in, v, Guarded); err == nil || !strings.Contains(err.Error(), "would break") {
		t.Errorf("got %v", err)
	}
}

func TestFiles(t *testing.T) {
	h, v := local(t)
	v.Service.User, v.Service.Group = "zkctl", "service"
	dir := t.TempDir()
	in := discover.Installation{WorkDir: dir}
	for _, f := range [][3]string{
		{"java.security.auth.login.config", "jaas.conf", `A { K required keyTab="` + dir + "/a/zk.keytab\"; };\r\nB { K required keyTab = \"b/zk.keytab\"; };\nC { K required keyTab=\"/gone\"; };"},
		{"keyTab", "a/zk.keytab", "a"}, {"keyTab", "b/zk.keytab", "b"}, {"ssl.keyStore.location", "s.p12", "s"},
		{"ssl.trustStore.location", "s.p12", "s"}, {"oraclePath", "oracle", "1"},
	} {
		write(t, filepath.Join(dir, f[1]), f[2])
		in.Files = append(in.Files, discover.File{Key: f[0], Path: filepath.Join(dir, f[1])})
	}
	in.Files = append(in.Files, discover.File{Key: "keyTab", Path: dir + "/gone"})
	want := map[string]string{
		"/conf/migrated/jaas.conf": "A {\n  K required\n  keyTab=\"/conf/migrated/zk.keytab\";\n};\nB {\n  K required\n  keyTab=\"/conf/migrated/2-zk.keytab\";\n};\nC {\n  K required\n  keyTab=\"/gone\";\n};\n",
		"/conf/migrated/zk.keytab": "a", "/conf/migrated/2-zk.keytab": "b", "/conf/migrated/s.p12": "s",
	}
	copies, paths, err := Files(t.Context(), h, in, v)
	if err != nil || len(copies) != len(want) || len(paths) != len(want) || paths[dir+"/s.p12"] != "/conf/migrated/s.p12" {
		t.Fatalf("got %d copies, %v: %v", len(copies), paths, err)
	}
	for _, f := range copies {
		if string(f.Data) != want[f.Path] || f.Meta != (transport.FileMeta{Mode: 0o640, Group: "service"}) {
			t.Errorf("%s has %q, %v", f.Path, f.Data, f.Meta)
		}
	}
}
