package inplace

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/zkctl/zkctl/internal/credential"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

func sample() *State {
	return &State{Server: 2, Epoch: 3, Zxid: 0x300000007, Digest: 99, Paused: 5e9, Clients: 2, Closed: map[string]int{"it uses TLS": 1}, PIDFile: 4, Unit: "abc",
		Listeners: []Listener{{FD: 5}},
		Conns: []*Conn{{FD: 6, Unread: []byte{0, 0}}, {FD: 7, Unread: []byte{0}, Unsent: []byte("rest"), Session: &Session{
			ID: 1 << 57, Timeout: 4000, Requested: 1000, IsLocal: true, Opened: time.Unix(1700000000, 0).UTC(), Touched: 3e9, Answered: 4e9, Deadline: 6e9,
			IDs: []proto.ID{{Scheme: "sasl", ID: "ann"}}, TriedSASL: true, Unnamed: true,
			Logins:  []credential.Credential{{Kind: credential.Digest, Name: "ann", Sum: [32]byte{1}, ID: "ann:x", Hash: "SHA1"}},
			Watches: []Watch{{Path: "/\xff", Kind: 5}}, Held: [][]byte{[]byte("event")},
		}}}}
}

// Each file in testdata is what the first program with its format wrote. It never changes.
func TestFormat(t *testing.T) {
	var now bytes.Buffer
	testutil.Must(t, sample().Encode(&now))
	for name, text := range map[string][]byte{"this program": now.Bytes(), "format 1": testutil.ReadFile(t, "testdata/format-1")} {
		if got, err := Decode(bytes.NewReader(text)); err != nil || !reflect.DeepEqual(got, sample()) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
	for _, bad := range []string{"", "zkctl restart 3\n", now.String()[:now.Len()-1]} {
		if _, err := Decode(strings.NewReader(bad)); err == nil {
			t.Errorf("%.20q is accepted", bad)
		}
	}
}

// An earlier program gets the watches with each session.
func TestWatchesInOldestFormat(t *testing.T) {
	s := sample()
	session := s.Conns[1].Session
	want := session.Watches
	session.Number, session.Watches, s.Watched = 2, nil, []Watched{{want[0], []uint32{1, 2}}, {Watch{"/other", 1}, []uint32{1}}}
	var text bytes.Buffer
	testutil.Must(t, s.Encode(&text))
	testutil.Contains(t, text.String(), "zkctl restart 2\n")
	if first, err := Decode(bytes.NewReader(testutil.ReadFile(t, "testdata/format-2"))); err != nil || !reflect.DeepEqual(first, s) {
		t.Errorf("format 2: %+v, %v", first, err)
	}
	text.Reset()
	ListWatches(s)
	testutil.Must(t, s.Encode(&text))
	testutil.Contains(t, text.String(), "zkctl restart 1\n")
	got, err := Decode(&text)
	if err != nil || got.Watched != nil || !reflect.DeepEqual(got.Conns[1].Session.Watches, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

// passed returns a connection as the next program finds it, and the client's end of it.
func passed(t *testing.T, l net.Listener, left time.Duration) (*Conn, net.Conn) {
	t.Helper()
	far, err := net.Dial("tcp", l.Addr().String())
	testutil.Must(t, err)
	t.Cleanup(func() { _ = far.Close() })
	testutil.Must(t, far.SetDeadline(time.Now().Add(time.Minute)))
	near, err := l.Accept()
	testutil.Must(t, err)
	fd, err := Keep(near)
	testutil.Must(t, errors.Join(err, near.Close()))
	return &Conn{FD: fd, Session: &Session{Deadline: In(left)}}, far
}

// Loading may take any time, so a deadline needs no server.
func TestDeadlineWhileLoading(t *testing.T) {
	l := testutil.Listen(t)
	late, lateClient := passed(t, l, 0)
	taken, takenClient := passed(t, l, time.Hour)
	left, leftClient := passed(t, l, time.Hour)
	s := &State{Conns: []*Conn{late, taken, left}}
	s.Open()
	if _, err := lateClient.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || late.Take() != nil {
		t.Errorf("after its deadline: %v", err)
	}
	socket := taken.Take()
	s.Close()
	if _, err := leftClient.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("one that nobody took: %v", err)
	}
	_, err := io.WriteString(socket, "hello")
	testutil.Must(t, errors.Join(err, socket.Close()))
	if got, _ := io.ReadAll(takenClient); string(got) != "hello" {
		t.Errorf("one that was taken: %q", got)
	}
}

func TestListeners(t *testing.T) {
	l := testutil.Listen(t)
	c, _ := passed(t, l, time.Hour)
	fd, err := Keep(l)
	testutil.Must(t, err)
	s := &State{Listeners: []Listener{{FD: fd}}, Conns: []*Conn{c}}
	s.Open()
	defer s.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for addr, want := range map[string]bool{l.Addr().String(): true, ":" + port: true, "[::]:" + port: true, "127.0.0.2:" + port: false, "127.0.0.1:1": false} {
		if at, _ := net.ResolveTCPAddr("tcp", addr); c.Arrived(at) != want {
			t.Errorf("arrived at %s: %v", addr, !want)
		}
	}
	got := s.TakeListeners([]string{":" + port, l.Addr().String()})
	if got[0] != nil || got[1] == nil {
		t.Fatalf("listeners: %v", got)
	}
	testutil.Must(t, got[1].Close())
}

// host returns a system whose files and answers have some changes.
func host(changes map[string]string) System {
	const show = "FragmentPath=/etc/zk.service\nDropInPaths=/run/any.d/a.conf\nEnvironmentFiles=/etc/default/zk* (ignore_errors=yes)\nLimitNOFILE=9\n"
	all := map[string]string{
		"proc/self/cgroup": "0::/system.slice/zk.service\n", "etc/default/zk": "A=1", "etc/zk.service": "[Service]", "etc/secret": "old",
		"run/any.d/a.conf":             "LoadCredential=\nLoadCredential = key:/etc/secret",
		"systemctl show -- zk.service": show + changes["shown"], "systemctl show --property=Environment": "", "id -un": "zk\n", "id -G -- zk": "7",
	}
	maps.Copy(all, changes)
	root := make(fstest.MapFS)
	for name, text := range all {
		root[name] = &fstest.MapFile{Data: []byte(text), Mode: os.FileMode(0o644), ModTime: time.Now()}
	}
	return System{Root: root, Credentials: true, Run: func(argv ...string) (string, error) {
		if out, ok := all[strings.Join(argv, " ")]; ok {
			return out, nil
		}
		return "", errors.New("no bus")
	}}
}

func TestUnitVersion(t *testing.T) {
	started, err := host(nil).UnitVersion()
	testutil.Must(t, err)
	for _, c := range []struct{ name, text, want string }{
		{"etc/zk.service", "other", "the unit has changed"},
		{"etc/default/zk", "A=2", "the unit has changed"},
		{"etc/default/zk2", "B=2", "the unit has changed"},
		{"shown", "DropInPaths=/etc/secret\n", "the unit has changed"},
		{"shown", "LimitCORE=0\n", "the unit has changed"},
		{"systemctl show --property=Environment", "Environment=A=1", "the unit has changed"},
		{"shown", "NeedDaemonReload=yes\n", "daemon-reload"},
		{"etc/secret", "new", "a credential of the unit has changed"},
		{"run/any.d/a.conf", "LoadCredential=key", "cannot see whether the credentials"},
		{"run/any.d/a.conf", "ImportCredential=zk.*", "cannot see whether the credentials"},
		{"id -G -- zk", "7 8", "the groups"},
		{"proc/self/cgroup", "0::/user.slice/user@1.service/app.slice/zk.service", "cannot be asked what it has loaded (no bus)"},
		{"shown", "MemoryCurrent=5\nNeedDaemonReload=no\n", ""},
		{"etc/zk-purge.service", "other", ""},
	} {
		if got := host(map[string]string{c.name: c.text}).Obstacle(started); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: %q, want %q", c.name, c.text, got, c.want)
		}
	}
	beforeReload, _ := host(map[string]string{"shown": "NeedDaemonReload=yes\n"}).UnitVersion()
	for _, unknown := range []string{beforeReload, "that-of-0.5.0"} {
		testutil.Contains(t, host(nil).Obstacle(unknown), "not known")
	}
}
