package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// utf16Text returns ASCII text as Windows saves it in UTF-16.
func utf16Text(text string) string {
	out := "\xff\xfe"
	for _, c := range strings.ReplaceAll(text, "\n", "\r\n") {
		out += string(c) + "\x00"
	}
	return out
}

// This reads old installations from a real file system. The rules are tested in package compare.
func TestReadOldInstallation(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	const (
		members = "server.1=0.0.0.0:2:3\nserver.2=localhost:5:6\n"
		conf    = "tickTime=2000\ndataDir=DIR/zk1/zkdata\ndataLogDir=DIR/zk1/zkdatalog\n"
	)
	for _, tc := range []struct {
		name    string
		files   map[string]string // "->" begins the target of a symbolic link
		outcome Outcome
		says    string
	}{
		{"it matches", map[string]string{"old/zoo.cfg": conf + members}, Pass, "matches"},
		{"saved by Windows", map[string]string{"old/zoo.cfg": utf16Text(conf + members + "server.3=127.0.0.1:8:9\n")}, Fail, "name: zk3"},
		{"relative paths and a dynamic file", map[string]string{
			"zk1/etc/zoo.cfg": "dataDir=zkdata\ndataLogDir=./zkdatalog/\ndynamicConfigFile=etc/list\n", "zk1/etc/list": strings.Replace(members, "5:6", "5:7", 1),
		}, Fail, `"ports: {quorum: 5, election: 7}" for host zk2`},
		{"symbolic links", map[string]string{"link": "->zk1", "old/zoo.cfg": strings.ReplaceAll(conf, "zk1", "link") + members}, Pass, "matches"},
		{"other logs", map[string]string{"zk1/zkdata/any.cfg": "dataDir=DIR/zk1/zkdata\ndataLogDir=DIR/logs\n" + members, "logs/version-2/log.1": ""}, Fail, "dataLogDir: DIR/logs}"},
		{"options of the JVM", map[string]string{
			"old/zoo.cfg": conf + members, "old/java.env": "# -Dzookeeper.skipACL=yes\nSERVER_JVMFLAGS=\"-Xmx1g -Djute.maxbuffer=4000000\"\n",
		}, Warn, `"config: {jute.maxbuffer: 4000000}"`},
		{"members in the snapshot", map[string]string{
			"zk1/zkdata/version-2/snapshot.100000002": "ZKSN\x00\x11/zookeeper/config\x00\x00\x00A" + members + "server.3=c:8:9:observer\nversion=0\x00/next\x00server.4=d:1:2\n",
		}, Fail, "{name: zk3, address: c, id: 3, ports: {quorum: 8, election: 9}, role: observer}"},
		{"members in another znode", map[string]string{
			"zk1/zkdata/version-2/snapshot.100000002": "ZKSN\x00\x11/zookeeper/config\x00\x00/app/copy\x00\x00" + members + "server.3=c:8:9\nversion=0\x00",
		}, Warn, "does not say who the other members are"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			for _, name := range []string{"zkdata/myid", "zkdata/version-2/currentEpoch", "zkdata/version-2/snapshot.0", "zkdatalog/version-2/log.100000001"} {
				tc.files["zk1/"+name] = "1"
			}
			createFiles(t, dir, tc.files)
			s := session(t, localInventory(t, dir, 2, []int{1, 2, 3, 4, 5, 6}, ""), func(o *Options) {
				o.Binary, o.TakeOver, o.Only = smallBinary(t, "a program"), true, []string{"zk1"}
			})
			findings, err := s.Preflight(t.Context())
			findings = slices.DeleteFunc(findings, func(f Finding) bool { return f.Check != "old installation" })
			must(t, err)
			found := slices.ContainsFunc(findings, func(f Finding) bool {
				return f.Outcome == tc.outcome && strings.Contains(f.Detail+f.Remedy, strings.ReplaceAll(tc.says, "DIR", dir))
			})
			if !found || (FailedChecks(findings) != nil) != (tc.outcome == Fail) {
				t.Errorf("want %s with %q: %+v", tc.outcome, tc.says, findings)
			}
		})
	}
}

func createFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(file), 0o755)
		if target, isLink := strings.CutPrefix(text, "->"); isLink && err == nil {
			err = os.Symlink(target, file)
		} else if err == nil {
			text = strings.NewReplacer("DIR", dir, utf16Text("DIR")[2:], utf16Text(dir)[2:]).Replace(text)
			err = os.WriteFile(file, []byte(text), 0o644)
		}
		must(t, err)
	}
}
