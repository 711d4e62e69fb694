package record

import (
	"strings"
	"testing"
)

func TestRevisionsOfAMigration(t *testing.T) {
	const old = "apache: {version: 3.8.0, config: /zk/zoo.cfg, dataDir: /zk/data, user: zk, start: 'cd $${HOME}'}\n"
	const before, after = three + old + "engine: apache\n", three + old
	if r := revision(t, three); strings.Contains(r.Inventory, "apache") || strings.Contains(r.Inventory, "engine") {
		t.Errorf("without the keys:\n%s", r.Inventory)
	}
	servers, err := revision(t, before).Servers()
	if err != nil || !servers[0].IsApache() || servers[0].Apache.Start != "cd ${HOME}" {
		t.Errorf("got %+v, %v", servers, err)
	}
	list := history(t, before, after)
	if got := undone(t, list, revision(t, before)); len(list) != 2 || got != "" {
		t.Errorf("%d revisions, and the way back undoes %q", len(list), got)
	}
	if got := undone(t, history(t, before, after, three), revision(t, after)); !strings.Contains(got, "apache.version would be 3.8.0 again") {
		t.Errorf("the file from before the end undoes %q", got)
	}
}

func TestRevisionKeepsTheCommandOfALogin(t *testing.T) {
	servers, err := revision(t, three+"auth:\n  login:\n    user: ops\n    password:\n      command: pass ${TEAM}/zk\n").Servers()
	if err != nil || servers[0].Auth.Login.Password.Command != "pass ${TEAM}/zk" {
		t.Errorf("got %+v, %v", servers, err)
	}
}
