package clientaddr

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/config"
)

func TestFind(t *testing.T) {
	const record = `{"clients": {"2": {"host": "10.0.0.2", "port": 2182, "secureHost": "b", "securePort": 2282}}}`
	plain, secure := Endpoint{Port: 2181}, Endpoint{Port: 2281, TLS: true}
	for _, c := range []struct {
		name, second, record string
		own, want            Endpoint
	}{
		{"another host", "b:3:4", "", plain, Endpoint{Host: "b", Port: 2181, Guessed: true}},
		{"another host with TLS", "[::2]:3:4", "", secure, Endpoint{Host: "::2", Port: 2281, TLS: true, Guessed: true}},
		{"the same host", "a:3:4", "", plain, Endpoint{Host: "a"}},
		{"listed", "a:3:4;2183", record, plain, Endpoint{Host: "a", Port: 2183}},
		{"listed with a host", "a:3:4;c:2183", "", plain, Endpoint{Host: "c", Port: 2183}},
		{"recorded", "a:3:4", record, plain, Endpoint{Host: "10.0.0.2", Port: 2182}},
		{"recorded with TLS", "a:3:4;2183", record, secure, Endpoint{Host: "b", Port: 2282, TLS: true}},
		{"only TLS there", "b:3:4", `{"clients": {"2": {"securePort": 2282}}}`, plain, Endpoint{Host: "b", Port: 2282, TLS: true}},
		{"a damaged record", "b:3:4", record[:40], plain, Endpoint{Host: "b", Port: 2181, Guessed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			testutil.Must(t, os.WriteFile(filepath.Join(dir, RecordName), []byte(c.record), 0o600))
			list, err := config.ParseMembership(strings.Join([]string{"server.1=a:1:2", "server.2=" + c.second}, "\n"))
			testutil.Must(t, err)
			if got := Read(filepath.Join(dir, "zoo.cfg")).Find(list.Servers[1], list.Servers, c.own); got != c.want {
				t.Errorf("got %#v, want %#v", got, c.want)
			}
		})
	}
}
