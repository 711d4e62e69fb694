package inventory

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const adopted = `# Ours.
name: main

engine: apache # changed by migrate

apache: # the old server
  version: 3.8.0
  # a comment inside
  config: /etc/zookeeper/{name}.cfg
  dataDir: /var/lib/zookeeper
  user: zk
  unit: zookeeper

# The servers.
hosts:
  - name: zk1 # first
    address: 10.0.0.1
    apache:
      start: /opt/zk/bin/zkServer.sh start
  - {name: zk2, address: 10.0.0.2, apache: {group: ops}}
  - apache: {dataLogDir: /log}
    name: zk3
    address: 10.0.0.3
`

func TestApacheIsResolved(t *testing.T) {
	inv, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte(adopted + "    engine: zkctl\n")})
	testutil.Must(t, err)
	servers, err := inv.Resolve(nil)
	testutil.Must(t, err)
	const data = "/var/lib/zookeeper"
	for i, want := range []Apache{
		{"3.8.0", "/etc/zookeeper/zk1.cfg", data, data, "zk", "zk", "", "/opt/zk/bin/zkServer.sh start", "", ""},
		{"3.8.0", "/etc/zookeeper/zk2.cfg", data, data, "zk", "ops", "zookeeper.service", "", "", ""},
		{"3.8.0", "/etc/zookeeper/zk3.cfg", data, "/log", "zk", "zk", "zookeeper.service", "", "", ""},
	} {
		if v := servers[i]; v.Apache != want || v.IsApache() != (i < 2) {
			t.Errorf("%s has engine %s and %+v, want %+v", v.Name, v.Engine, v.Apache, want)
		}
	}
}

func TestSetEngine(t *testing.T) {
	for _, br := range []string{"\n", "\r\n"} {
		first := strings.ReplaceAll(adopted, "\n", br)
		text := first
		set := func(engine Engine, hosts ...string) {
			t.Helper()
			out, err := SetEngine(Source{Name: "hosts.yaml", Text: []byte(text)}, engine, hosts...)
			testutil.Must(t, err)
			text = string(out)
		}
		expect := func(want string) {
			t.Helper()
			if text != want {
				t.Fatalf("got\n%s\nwant\n%s", text, want)
			}
		}
		set(EngineZkctl, "zk1")
		set(EngineZkctl, "zk1", "zk2")
		expect(strings.NewReplacer("# first"+br, "# first"+br+"    engine: zkctl"+br, "zk2, ", "zk2, engine: zkctl, ").Replace(first))
		set(EngineZkctl, "zk3")
		expect(strings.Replace(first, "engine: apache", "engine: zkctl", 1))
		set(EngineApache, "zk2")
		set(EngineApache)
		expect(first)
		set(EngineZkctl, "zk3")
		set(EngineApache, "zk3")
		expect(first)
	}
	if _, err := SetEngine(Source{Text: []byte(adopted)}, EngineZkctl, "zk4"); !errors.Is(err, ErrNoHost) {
		t.Errorf("an unknown host: %v", err)
	}
}

func TestRemoveApache(t *testing.T) {
	const want = `# Ours.
name: main

# The servers.
hosts:
  - name: zk1 # first
    address: 10.0.0.1
  - {name: zk2, address: 10.0.0.2}
  - name: zk3
    address: 10.0.0.3
`
	got, err := RemoveApache(Source{Text: []byte(adopted + "    engine: zkctl")})
	if err != nil || string(got) != want {
		t.Errorf("got %v\n%s", err, got)
	}
	if _, err := RemoveApache(Source{Text: []byte(want)}); !errors.Is(err, ErrNoHost) {
		t.Errorf("nothing to remove: %v", err)
	}
}

func TestEditEngineInSeveralFiles(t *testing.T) {
	top, hosts, _ := strings.Cut(adopted, "# The servers.\n")
	paths := []string{filepath.Join(t.TempDir(), "top.yaml"), filepath.Join(t.TempDir(), "hosts.yaml")}
	testutil.Must(t, errors.Join(os.WriteFile(paths[0], []byte(top), 0o600), os.WriteFile(paths[1], []byte(hosts), 0o600)))
	edit, err := EditEngine(paths, EngineZkctl)
	testutil.Must(t, err)
	if edit.Path != paths[1] || strings.Count(string(edit.After), "engine: zkctl") != 3 {
		t.Errorf("%s would be\n%s", edit.Path, edit.After)
	}
}

func FuzzEngineEdits(f *testing.F) {
	for _, text := range []string{adopted, "{engine: apache, hosts: [{name: a, engine: zkctl}]}", "hosts: [&a {apache: {}}, *a, {}]", "hosts: x", ""} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if once, err := SetEngine(Source{Text: text}, EngineZkctl); err == nil {
			if twice, err := SetEngine(Source{Text: once}, EngineZkctl); err != nil || string(once) != string(twice) {
				t.Errorf("%q becomes %q, and then %q: %v", text, once, twice, err)
			}
		}
		if out, err := RemoveApache(Source{Text: text}); err == nil && parseTree(newDocument(Source{Text: out}), &report{}).get("apache") != nil {
			t.Errorf("%q becomes %q", text, out)
		}
	})
}
