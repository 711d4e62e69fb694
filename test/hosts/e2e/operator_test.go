package e2e

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestOperatorActs closes sessions with nothing but root on the hosts.
func TestOperatorActs(t *testing.T) {
	t.Parallel()
	play(t, testbed.Systemd, scene{"default settings", actsOnDefault, 3}, scene{"secure settings", actsOnSecure, 3})
}

// holder opens a session that owns a znode, and returns its id.
func (w *world) holder(t *testing.T, h *testbed.Host, path string) string {
	t.Helper()
	c := w.Session(t, h)
	_, err := c.Create(t.Context(), path, nil, client.Ephemeral, client.WithACL(proto.ACL{Perms: proto.PermAll, ID: proto.ID{Scheme: "ip", ID: "192.0.2.1"}}))
	must(t, err)
	return fmt.Sprintf("0x%x", uint64(c.Session().ID))
}

func actsOnDefault(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{config: []string{"4lw.checkACL: true"}, edits: []string{"name: h3,", "name: h3, role: observer,"}})
	leader := w.WithRole(w.Status(t, inv), "leader")
	wantIn(t, leader, "600", `stat -c %a "$1/zkctl.token"`, dataDir)

	const asNobody = `setpriv --reuid nobody --regid nogroup --clear-groups `
	id := w.holder(t, leader, "/kept")
	saysNot(t, w.OK(t, "4lw", "dump", "-i", inv).Stdout, "/kept")
	for _, how := range []string{"", "--servers localhost --admin-port 8080"} {
		out := execIn(t, leader, `cd /; ZKCTL_AUTH=digest:nobody:anything `+asNobody+hostBinary+` sessions `+how+` --kill "$1" --yes 2>&1; echo "status $?"`, id)
		says(t, out, "status 1", "sudo")
	}
	says(t, execIn(t, w.Others(leader)[0], hostBinary+" sessions --path /kept"), id)
	says(t, execIn(t, leader, hostBinary+` sessions --kill "$1" --yes`, id), "closed "+id)

	for _, route := range []string{"", "ssh"} {
		for _, h := range w.Servers {
			w, path := w.withEnv("ZKCTL_ROUTE="+route), "/of-"+h.Name+route
			id := w.holder(t, h, path)
			w.awaitText(t, id, "sessions", "-i", inv, "--path", path)
			says(t, w.OK(t, "sessions", "-i", inv, "--kill", id, "--yes").Stdout, "closed "+id)
			w.awaitText(t, "nobody has", "sessions", "-i", inv, "--path", path)
		}
	}
	w.closesOnPage(t, inv, w.holder(t, w.Others(leader)[0], "/on-the-page"))
	w.awaitText(t, "nobody has", "sessions", "-i", inv, "--path", "/on-the-page")
	says(t, execIn(t, leader, `curl -fsS --noproxy '*' -H @"$1/zkctl.token" 127.0.0.1:8080/commands/stat_reset`, dataDir), `"error" : null`)

	// A server that has crashed leaves its file, which must not keep the directory.
	execIn(t, leader, `cp -p "$1/zkctl.token" /run/token`, dataDir)
	w.SetUp().OK(t, "stop", "-i", inv, "--yes")
	execIn(t, leader, `! test -e "$1/zkctl.token" && mv /run/token "$1/zkctl.token"`, dataDir)
	w.OK(t, "uninstall", "-i", inv, "--yes", "--delete-data")
	execIn(t, leader, `! test -e "$1"`, dataDir)
}

// closesOnPage closes a session through zkctl web, which needs the key in its address for that.
func (w *world) closesOnPage(t *testing.T, inv, id string) {
	t.Helper()
	web := w.until(t, `(?s)#key=.*which leads|which leads.*#key=\w+\s`, "web", "-i", inv)
	printed := regexp.MustCompile(`(http://\S+/)#key=(\w+)`).FindStringSubmatch(web.Text())
	const post = `curl -s --noproxy '*' -w ' status %%{http_code}' -H 'Authorization: %s' -d '{"session": "%s"}' %spage/close-session`
	w.Expect(t, 0, fmt.Sprintf(post, "digest made:up", id, printed[1]), "status 403")
	w.Expect(t, 0, fmt.Sprintf(post, "token "+printed[2], id, printed[1]), "status 200")
	must(t, web.Process.Signal(os.Interrupt))
	web.Wait(t)
}

func actsOnSecure(t *testing.T, w *world) {
	w.OK(t, "init", "--secure", "-f", "secure.yaml", w.Servers[0].Addr.String(), w.Servers[1].Addr.String(), w.Servers[2].Addr.String())
	const inventory = "ZKCTL_INVENTORY=secure.yaml"
	w = w.withEnv(inventory)
	w.OK(t, "install", "--yes")
	for i, route := range []string{"", "ssh"} {
		w, path := w.withEnv(inventory, "ZKCTL_ROUTE="+route), fmt.Sprint("/lock-", i)
		lock := w.Command(t, "zkctl lock "+path+" -- sleep 600").Start(t)
		w.awaitText(t, "holds", "sessions", "--path", path)
		id := regexp.MustCompile(`0x[0-9a-f]+`).FindString(w.OK(t, "sessions", "--path", path).Stdout)
		says(t, w.OK(t, "sessions", "--kill", id, "--yes").Stdout, "closed "+id)
		if r := lock.Wait(t); r.Code == 0 {
			t.Errorf("the holder did not lose its lock:\n%s", r.All())
		}
	}
}
