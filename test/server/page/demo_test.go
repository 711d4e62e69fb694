package page

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/freeport"
)

// A demo is an installation of inventory/local.yaml with free ports, in a home directory of its own.
type demo struct {
	home  string
	ports map[string][]string // by key of the inventory, in the order of the servers
}

func installDemo(t *testing.T) demo {
	t.Helper()
	text := testutil.ReadFile(t, "../../../inventory/local.yaml")
	d := demo{home: t.TempDir(), ports: make(map[string][]string)}
	inventory := regexp.MustCompile(`(client|quorum|election|serverPort): \d+`).ReplaceAllStringFunc(string(text), func(setting string) string {
		key, _, _ := strings.Cut(setting, ":")
		port := strconv.Itoa(freeport.One(t))
		d.ports[key] = append(d.ports[key], port)
		return key + ": " + port
	})
	testutil.Must(t, os.WriteFile(filepath.Join(d.home, "hosts.yaml"), []byte(inventory), 0o600))
	t.Cleanup(func() { d.zkctl(t, "uninstall", "-i", "hosts.yaml", "--yes", "--delete-data") })
	d.zkctl(t, "install", "-i", "hosts.yaml", "--yes")
	return d
}

// zkctl runs a command that must succeed, and returns its output.
func (d demo) zkctl(t *testing.T, args ...string) string {
	t.Helper()
	return cli.Zkctl{Dir: d.home, Env: []string{"HOME=" + d.home, "PATH=" + os.Getenv("PATH")}}.Exits(t, 0, args...).Out
}

// TestDemo opens the page of each server of the demo. They share an address, and their member list has no client ports.
func TestDemo(t *testing.T) {
	b := startBrowser(t)
	d := installDemo(t)
	var p *tab
	for i, port := range d.ports["serverPort"] {
		if p != nil {
			p.close()
		}
		p = b.open(t, "http://127.0.0.1:"+port, "", 1440, false)
		p.shows("Healthy")
		p.shows("3 of 3 servers serve")
		for _, client := range d.ports["client"] {
			p.shows("127.0.0.1:" + client)
		}
		p.shows(fmt.Sprintf("127.0.0.1:%s (here)", d.ports["client"][i]))
	}
	if p == nil {
		t.Fatal("the demo has no ports for its pages")
	}
	d.zkctl(t, "stop", "-i", "hosts.yaml", "--only", "zk1", "--yes")
	p.shows("Degraded, but serving")
	p.shows("2 of 3 servers serve")
}
