package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const staticFile = `# our ensemble
dataDir=DIR
clientPort=2181

! not yours to change
initLimit = 10
server.1=a:2888:3888
server.2=b:2888\
  :3888
server.3=c:2888:3888
# clients
clientPortListenBacklog=5
syncLimit=5
peerType=participant
reconfigEnabled=true
standaloneEnabled=false`

// ensembleFile writes a zoo.cfg, and a myid for server 1. It returns the name of zoo.cfg.
func ensembleFile(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	write(t, file, strings.Replace(staticFile, "DIR", dir, 1))
	write(t, filepath.Join(dir, "myid"), "1\n")
	return file
}

// started returns the configuration with which a server would start.
func started(t *testing.T, file string) *Config {
	t.Helper()
	c, _, err := Load(file)
	testutil.Must(t, err)
	_, err = c.ReadMyID()
	testutil.Must(t, err)
	return c
}

// me is the server of [ensembleFile].
var me = Server{ID: 1, Addresses: []Address{{Host: "10.0.0.1", QuorumPort: 2888, ElectionPort: 3888}}, ClientHost: "0.0.0.0", ClientPort: 2181}

func names(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	testutil.Must(t, err)
	var list []string
	for _, e := range entries {
		list = append(list, e.Name())
	}
	return strings.Join(list, " ")
}

func TestNextMembership(t *testing.T) {
	file := ensembleFile(t)
	if _, ok, err := ReadNextMembership(file); ok || err != nil {
		t.Fatal(ok, err)
	}
	want := members(t, plainThree+"\ngroup.1=1:2:3")
	testutil.Must(t, WriteNextMembership(file, want))
	const text = "group.1=1:2:3\nserver.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:2888:3888:participant;0.0.0.0:2181\n" +
		"server.3=c:2888:3888:participant;0.0.0.0:2181\nversion=100000000\nweight.1=1\nweight.2=1\nweight.3=1"
	if got := string(read(t, file+".dynamic.next")); got != text {
		t.Errorf("zoo.cfg.dynamic.next is:\n%s", got)
	}
	got, ok, err := ReadNextMembership(file)
	if !ok || err != nil || got.Text() != want.Text() {
		t.Errorf("got %t, %v:\n%s", ok, err, got.Text())
	}
	write(t, file+".dynamic.next", "server.1=a")
	if _, _, err = ReadNextMembership(file); err == nil || !strings.Contains(err.Error(), "zoo.cfg.dynamic.next: server.1=a: ") {
		t.Error(err)
	}
}

func TestActivateMembership(t *testing.T) {
	file := ensembleFile(t)
	dir := filepath.Dir(file)
	first := members(t, plainThree)
	testutil.Must(t, WriteNextMembership(file, first))
	for range 2 {
		testutil.Must(t, ActivateMembership(file, first, me))
		if got := names(t, dir); got != "myid zoo.cfg zoo.cfg.bak zoo.cfg.dynamic.100000000" {
			t.Error(got)
		}
		want := "# our ensemble\ndataDir=" + dir + "\n\n! not yours to change\ninitLimit = 10\n# clients\nclientPortListenBacklog=5\nsyncLimit=5\n" +
			"reconfigEnabled=true\nstandaloneEnabled=false\ndynamicConfigFile=" + file + ".dynamic.100000000\n"
		if got := string(read(t, file)); got != want {
			t.Errorf("zoo.cfg is:\n%s\nwant:\n%s", got, want)
		}
		if got := string(read(t, file+".bak")); got != strings.Replace(staticFile, "DIR", dir, 1) {
			t.Errorf("zoo.cfg.bak is:\n%s", got)
		}
		if got := string(read(t, file+".dynamic.100000000")); got != strings.TrimSuffix(first.Lines(), "\n") {
			t.Errorf("the dynamic file is:\n%s", got)
		}
		if c := started(t, file); c.QuorumText() != plainThree || c.ClientPort != 2181 {
			t.Errorf("after a start the client port is %d, and the member list is\n%s", c.ClientPort, c.QuorumText())
		}
	}
	second := first
	second.Servers, second.Version = slices.Clone(first.Servers)[:2], 0x100000002
	testutil.Must(t, ActivateMembership(file, second, me))
	if c := started(t, file); c.QuorumText() != second.Text() || strings.Count(string(read(t, file)), "dynamicConfigFile") != 1 {
		t.Errorf("after a start the member list is\n%s", c.QuorumText())
	}
}

// TestActivateWithoutThisServer checks that a server which is not in the list can start again with
// its last line, if reconfigEnabled is true.
func TestActivateWithoutThisServer(t *testing.T) {
	file := ensembleFile(t)
	all := members(t, plainThree)
	others := all
	others.Servers = all.Servers[1:]
	for range 2 {
		testutil.Must(t, ActivateMembership(file, others, me))
		c := started(t, file)
		if _, listed := c.Server(1); listed || c.MyID != 1 || c.Self().String() != me.String() || c.ClientPort != 2181 {
			t.Errorf("after a start the server is %d with the line %s and client port %d; it is in the list: %t", c.MyID, c.Self(), c.ClientPort, listed)
		}
	}
	refused := func(want string) {
		t.Helper()
		c, _, err := Load(file)
		testutil.Must(t, err)
		if _, err := c.ReadMyID(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	kept := string(read(t, file+selfSuffix))
	write(t, file+selfSuffix, "server.1=nonsense\n")
	refused("its own line cannot be read: " + file + selfSuffix)
	write(t, file+selfSuffix, strings.Replace(kept, "server.1", "server.7", 1))
	refused("if it is to join, give it a zoo.cfg with server.1")
	write(t, file+selfSuffix, kept)
	write(t, file, strings.Replace(string(read(t, file)), "reconfigEnabled=true", "", 1))
	refused("or add server.1 to " + file)
	testutil.Must(t, ActivateMembership(file, all, me))
	if got := names(t, filepath.Dir(file)); strings.Contains(got, selfSuffix) || started(t, file).QuorumText() != all.Text() {
		t.Errorf("after the server is in the list again, the files are %s", got)
	}
}

// TestActivateKeepsNewerProposal checks that a proposed list stays if it is newer than the active
// one.
func TestActivateKeepsNewerProposal(t *testing.T) {
	file := ensembleFile(t)
	m := members(t, plainThree)
	next := m
	next.Version++
	testutil.Must(t, errors.Join(WriteNextMembership(file, next), ActivateMembership(file, m, me)))
	if got, ok, err := ReadNextMembership(file); !ok || err != nil || got.Version != next.Version {
		t.Error(got, ok, err)
	}
}

func TestActivateKeepsModeAndLink(t *testing.T) {
	file := ensembleFile(t)
	const mode = fs.FileMode(0o640)
	link := filepath.Join(t.TempDir(), "zoo.cfg")
	testutil.Must(t, errors.Join(os.Chmod(file, mode), os.Symlink(file, link)))
	uid, gid := os.Getuid(), os.Getgid()
	if uid == 0 {
		uid, gid = 12345, 12346
		testutil.Must(t, os.Chown(file, uid, gid))
	}
	testutil.Must(t, ActivateMembership(link, members(t, plainThree), me))
	if st, err := os.Lstat(link); err != nil || st.Mode()&fs.ModeSymlink == 0 {
		t.Errorf("zoo.cfg is no longer a link: %v", err)
	}
	for _, name := range []string{file, link + ".dynamic.100000000", link + ".bak"} {
		st, err := os.Stat(name)
		testutil.Must(t, err)
		if sys := st.Sys().(*syscall.Stat_t); st.Mode() != mode || int(sys.Uid) != uid || int(sys.Gid) != gid {
			t.Errorf("%s has mode %s and owner %d:%d", name, st.Mode(), sys.Uid, sys.Gid)
		}
	}
	if got := started(t, link).QuorumText(); got != plainThree {
		t.Error(got)
	}
}

func TestMembershipFilesNotWritable(t *testing.T) {
	m := members(t, plainThree)
	missing := filepath.Join(t.TempDir(), "zoo.cfg")
	if err := ActivateMembership(missing, m, me); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "start the server with a configuration file") {
		t.Error(err)
	}
	if os.Getuid() == 0 {
		t.Skip("root may write everything")
	}
	for _, what := range []string{"zoo.cfg", "."} {
		file := ensembleFile(t)
		locked := filepath.Join(filepath.Dir(file), what)
		testutil.Must(t, os.Chmod(locked, 0o555))
		err := errors.Join(WriteNextMembership(file, m), ActivateMembership(file, m, me))
		if err == nil || strings.Count(err.Error(), locked+": permission denied; let the server's user write the file and its directory") != 2 {
			t.Errorf("%s is read-only: %v", what, err)
		}
		testutil.Must(t, os.Chmod(locked, 0o755))
		if got := names(t, filepath.Dir(file)); got != "myid zoo.cfg" {
			t.Errorf("%s is read-only, and the files are %s", what, got)
		}
	}
}

func TestEditStatic(t *testing.T) {
	tests := []struct {
		name, text string
		clients    bool
		want       string
	}{
		{"empty", "", false, "dynamicConfigFile=D\n"},
		{"dynamicConfigFile exists", "a=1\ndynamicConfigFile=old\nb=2\ndynamicConfigFile = older\n", false, "a=1\ndynamicConfigFile=D\nb=2\n"},
		{"clientPort is kept", "clientPort=1\n", false, "clientPort=1\ndynamicConfigFile=D\n"},
		{"clientPort is removed", "clientPort=1\nclientPortAddress=x\nclientPortListenBacklog=2\nsecureClientPort=3\n", true, "clientPortListenBacklog=2\nsecureClientPort=3\ndynamicConfigFile=D\n"},
		{"groups", "group.1=1\nweight.1=1\n#group\n", false, "#group\ndynamicConfigFile=D\n"},
		{"carriage returns", "a=1\r\nserver.1=x\r\nb=2", false, "a=1\r\nb=2\r\ndynamicConfigFile=D\r\n"},
		{"joined lines", "server.1=a\\\n b=\\\n c\nd\\\n", false, "d\\\n\ndynamicConfigFile=D\n"},
		{"backslash at the end", "a=1\\", false, "a=1\\\n\ndynamicConfigFile=D\n"},
		{"backslash and carriage return at the end", "a=1\\\r", false, "a=1\\\r\n\ndynamicConfigFile=D\n"},
		{"escaped key", "server\\.1=a\n", false, "dynamicConfigFile=D\n"},
	}
	for _, tt := range tests {
		if got := string(editStatic([]byte(tt.text), "D", tt.clients).text); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// FuzzEditStatic checks that dynamicConfigFile has the new value, and that no other key changes.
func FuzzEditStatic(f *testing.F) {
	f.Add(staticFile, "/etc/zookeeper/zoo.cfg.dynamic.1", true)
	f.Add("server.1=a\\\n\\", `/ä\ x`, false)
	for _, text := range []string{"\x00\x04\x00", "server.1=a\n\xff\xfex=y", "server.1=a\n\ufeffx=y", "dynamicConfigFile=a\nx=y\x1a\x1a"} {
		f.Add(text, "/a", false) // the edit must not change how the file is decoded
	}
	f.Fuzz(func(t *testing.T, text, name string, clients bool) {
		name = trim(strings.ToValidUTF8(name, ""))
		others := func(text []byte) string {
			var list []string
			props, _ := ParseProperties(text)
			for _, p := range props {
				key := trim(p.Key)
				if !isMemberKey(key) && !slices.Contains([]string{"peerType", "dynamicConfigFile", "clientPort", "clientPortAddress"}, key) {
					list = append(list, fmt.Sprintf("%q=%q", p.Key, p.Value))
				}
			}
			return strings.Join(list, "\n")
		}
		got := editStatic([]byte(text), name, clients).text
		if before, after := others([]byte(text)), others(got); before != after {
			t.Fatalf("the other keys changed from %q to %q", before, after)
		}
		props, _ := ParseProperties(got)
		named := 0
		for _, p := range props {
			if trim(p.Key) == "dynamicConfigFile" {
				named++
				if p.Value != name {
					t.Fatalf("dynamicConfigFile is %q, want %q", p.Value, name)
				}
			}
		}
		if named != 1 {
			t.Fatalf("dynamicConfigFile is set %d times in %q", named, got)
		}
	})
}

func TestDynamicFileName(t *testing.T) {
	for _, tc := range []struct {
		text, name string
		version    int64
	}{
		{"dataDir=/x\n", "", 0},
		{"dynamicConfigFile=/etc/zoo.cfg.dynamic.20000000e\ndataDir=/x", "/etc/zoo.cfg.dynamic.20000000e", 0x20000000e},
		{" dynamicConfigFile : /etc/members\n", "/etc/members", 0},
		{"dynamicConfigFile=/a.dynamic.1\ndynamicConfigFile=/b.dynamic.zz", "/b.dynamic.zz", 0},
		{"dynamicConfigFile=/a.dynamic.-1", "/a.dynamic.-1", 0},
	} {
		if name, version := DynamicFile([]byte(tc.text)); name != tc.name || version != tc.version {
			t.Errorf("%q: got %s, version %x", tc.text, name, version)
		}
	}
	text := []byte("clientPort=1\nserver.1=a:1:2\nx=y\n")
	named := NameDynamicFile(text, "/c.dynamic.5", false)
	if want := "clientPort=1\nx=y\ndynamicConfigFile=/c.dynamic.5\n"; string(named) != want {
		t.Errorf("got %q, want %q", named, want)
	}
	if again := NameDynamicFile(named, "/c.dynamic.5", true); string(again) != "x=y\ndynamicConfigFile=/c.dynamic.5\n" {
		t.Errorf("with the client port in the dynamic file: got %q", again)
	}
}

// TestActivatedListIsReadUnchanged checks that a start reads the same text that was written. A
// server compares it with the list in its data directory (storage.Members).
func TestActivatedListIsReadUnchanged(t *testing.T) {
	const others = "server.2=[::1]:2888:3888:participant;[fe80::2]:2181\nserver.3=c:2888:3888|d:2889:3889:participant\n"
	for _, text := range []string{
		plainThree,
		"server.1=10.0.0.1:2888:3888\n" + others + "server.4=e:1:2:observer;2181\nversion=100000007",
		"server.1=10.0.0.1:2888:3888;2181\n" + others + "group.1=3:1\ngroup.2=2\nweight.3=0\nversion=100000007",
	} {
		file, m := ensembleFile(t), members(t, text)
		write(t, file, string(read(t, file))+"\nmultiAddress.enabled=true\n")
		testutil.Must(t, ActivateMembership(file, m, me))
		if got := started(t, file).Membership().Text(); got != m.Text() {
			t.Errorf("after a start the member list is\n%s\nwant\n%s", got, m.Text())
		}
	}
}
