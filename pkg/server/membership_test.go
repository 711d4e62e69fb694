package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/test/pki"
)

// TestClientPortMoves: after a change of the membership has moved the client port, the
// server shows the new address.
func TestClientPortMoves(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), []byte("1\n"), 0o600))
	member := fmt.Sprintf("server.1=127.0.0.1:%d:%d", freePort(t), freePort(t))
	s, get := runAdmin(t, dir, "initLimit=10\nsyncLimit=5\nstandaloneEnabled=false\nreconfigEnabled=true\nskipACL=yes\n"+member+"\n")
	eventually(t, "it serves", s.pipeline.Serving)
	port := freePort(t)
	_, err := s.dial(t).IncrementalReconfig([]string{fmt.Sprintf("%s:participant;127.0.0.1:%d", member, port)}, nil, -1)
	testutil.Must(t, err)
	want := map[string]string{
		"configuration": fmt.Sprintf(`"client_port" : %d`, port),
		"zabstate":      fmt.Sprintf(`"client_address" : "127.0.0.1:%d"`, port),
		"voting_view":   fmt.Sprintf(`"client_address" : "127.0.0.1:%d"`, port),
	}
	for command, text := range want {
		eventually(t, command+" shows "+text, func() bool {
			_, body := get("GET", "/commands/"+command, "", nil)
			return strings.Contains(string(body), text)
		})
	}
	if conf := string(s.frontConfig().Word("conf", nil)); !strings.Contains(conf, fmt.Sprintf("clientPort=%d\n", port)) {
		t.Errorf("conf shows\n%s", conf)
	}
}

func TestSecurePortOfTheMemberList(t *testing.T) {
	dir := t.TempDir()
	pki.Write(t, dir, "myid", []byte("1\n"))
	keys, client := certificates(t, pki.NewAuthority(t, "authority"), dir)
	member := fmt.Sprintf("server.1=127.0.0.1:%d:%d:participant;;", freePort(t), freePort(t))
	first, port := hostPort("127.0.0.1", freePort(t)), freePort(t)
	s := run(t, dir, freePort(t), keys+"initLimit=10\nsyncLimit=5\nstandaloneEnabled=false\nreconfigEnabled=true\nskipACL=yes\n"+member+first)
	eventually(t, "it serves", s.pipeline.Serving)
	_, err := connect(t, first, client).IncrementalReconfig([]string{member + hostPort("127.0.0.1", port)}, nil, -1)
	testutil.Must(t, err)
	eventually(t, "conf shows the new port", func() bool {
		return strings.Contains(string(s.frontConfig().Word("conf", nil)), fmt.Sprintf("secureClientPort=%d\n", port))
	})
	connect(t, hostPort("127.0.0.1", port), client)
}

// TestMembersWithoutZooCfg: if zoo.cfg cannot be written, the data directory keeps the
// active membership for the next start.
func TestMembersWithoutZooCfg(t *testing.T) {
	dir, port := t.TempDir(), freePort(t)
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), []byte("1\n"), 0o600))
	settings := fmt.Sprintf("initLimit=10\nsyncLimit=5\nstandaloneEnabled=false\nreconfigEnabled=true\nserver.1=127.0.0.1:%d:%d\n", freePort(t), freePort(t))
	var first int64
	for i := range 2 {
		s := run(t, dir, port, settings) // of a zoo.cfg that is no file
		eventually(t, "it serves, and its members are in force", func() bool { return s.pipeline.Serving() && s.members().Version != 0 })
		testutil.Must(t, s.stop())
		version := s.members().Version
		if i == 0 {
			first = version
		}
		if version == 0 || version != first {
			t.Errorf("start %d: the members are of version %x, first %x", i+1, version, first)
		}
		text, err := os.ReadFile(filepath.Join(dir, "version-2", storage.MembersName))
		if err != nil || !strings.Contains(string(text), fmt.Sprintf("version=%x", first)) {
			t.Errorf("start %d: kept is %q (%v)", i+1, text, err)
		}
	}
}
