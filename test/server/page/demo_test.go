package page

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sample"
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

func (d demo) env() []string { return []string{"HOME=" + d.home, "PATH=" + os.Getenv("PATH")} }

// zkctl runs a command that must succeed, and returns its output.
func (d demo) zkctl(t *testing.T, args ...string) string {
	t.Helper()
	return cli.Zkctl{Dir: d.home, Env: d.env()}.Exits(t, 0, args...).Out
}

// web runs zkctl web until the test ends, and returns the address that it prints.
func (d demo) web(t *testing.T, server string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cli.Binary(t), "web", "-i", "hosts.yaml", "--only", server, "--port", strconv.Itoa(freeport.One(t)))
	cmd.Dir, cmd.Env = d.home, d.env()
	_, out := testutil.StartPiped(t, cmd)
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
	line, err := bufio.NewReader(out).ReadString('\n')
	testutil.Must(t, err)
	return strings.TrimSpace(line)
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
		p.shows(fmt.Sprintf("local · zk%d", i+1))
		p.shows("survives: 1 more failure")
		p.wait("/zk[123] leads/.test(document.body.innerText)")
		p.wait(fmt.Sprintf("document.title.startsWith('local · zk%d – survives: 1 more failure')", i+1))
	}
	if p == nil {
		t.Fatal("the demo has no ports for its pages")
	}
	d.zkctl(t, "stop", "-i", "hosts.yaml", "--only", "zk1", "--yes")
	p.shows("Degraded, but serving")
	p.shows("2 of 3 servers serve")
	p.close()

	base, key, _ := strings.Cut(d.web(t, "zk2"), "/#")
	p = b.open(t, base, "#"+key, 1440, false)
	p.shows("Sign out operator")
	p.wait("location.hash === ''")
	p.shows("survives: no further failure")
	p.shows("zk1 127.0.0.1:" + d.ports["client"][0])
	p.shows("zk1: the server does not answer: its host refuses the connection")
	testutil.Lacks(t, p.text(), "dial tcp", "connect:", "srvr")
	value[string](p, "location.hash = '#znodes/zookeeper'")
	p.wait("document.title === 'local · zk2 – /zookeeper – survives: no further failure – ZooKeeper'")
	value[string](p, "location.hash = '#events'")
	p.shows("zk2: started")
	p.wait("!document.title.includes('/zookeeper')")
	p.close()
}

// TestRenamedHost renames a host whose directories have its name. The page of another one follows.
func TestRenamedHost(t *testing.T) {
	sample.Omit(t)
	b := startBrowser(t)
	d := installDemo(t)
	d.zkctl(t, "rename", "zk1", "first", "-i", "hosts.yaml", "--yes")
	testutil.Contains(t, d.zkctl(t, "plan", "-i", "hosts.yaml"), "nothing to do")
	b.open(t, "http://127.0.0.1:"+d.ports["serverPort"][1], "", 1440, false).shows("first 127.0.0.1:")
}
