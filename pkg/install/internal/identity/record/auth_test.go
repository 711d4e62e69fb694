package record

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

const admin = "auth:\n  superUser: admin\n  users:\n  - name: admin\n    password: {file: secrets/admin}\n"

func TestRevisionHasOnlyReferences(t *testing.T) {
	text := three + admin + "  - name: app\n    password: ${APP}\n  servers:\n    password:\n      command: pass ${TEAM}/zk\n"
	inv, servers := load(t, text, func(string) (string, bool) { return "hush", true })
	r, err := NewRevision(testID, inv, servers)
	if err != nil || strings.Contains(r.Inventory, "hush") || len(r.Secrets) > 0 {
		t.Fatal(err, r)
	}
	pulled, _ := load(t, r.Inventory, nil)
	if a := pulled.Auth; a.Users[0].Password.File != "secrets/admin" || a.Users[1].Password.Env != "APP" || a.Servers.Password.Command != "pass ${TEAM}/zk" {
		t.Errorf("got %+v from\n%s", a, r.Inventory)
	}
	if r := revision(t, three); strings.Contains(r.Inventory, "auth") {
		t.Errorf("without auth:\n%s", r.Inventory)
	}
}

func TestUndoneAuth(t *testing.T) {
	const app, required = "  - {name: app, password: {env: APP}}\n", "  required: true\n"
	changing := three + admin + "    previousPassword: {file: old}\n"
	for _, tc := range []struct {
		history    []string
		next, want string
	}{
		{[]string{three, three + admin}, three, "auth.superUser would be removed"},
		{[]string{three + admin, three + admin + required}, three + admin, "auth.required would be removed"},
		{[]string{three + admin, three + admin + app}, three + admin, "auth.users[app] would be removed"},
		{[]string{three + admin + app, three + admin}, three + admin + app, "auth.users[app] would be a user again"},
		{[]string{three + admin, changing}, three + admin, ""},
		{[]string{three + admin, three + strings.Replace(admin, "file: secrets/admin", "env: MINE", 1)}, three + admin, ""},
	} {
		list := history(t, tc.history...)
		if got := undone(t, list, revision(t, tc.next)); len(list) != 2 || !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%d revisions, and\n%s\nundoes %q, want %q", len(list), tc.next, got, tc.want)
		}
	}
}

func TestUnsetValueUndoesNothing(t *testing.T) {
	const config = "config:\n  ssl.keyStore.password: "
	inv, err := inventory.Parse(inventory.Options{AllowUnset: true}, inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(three + config + "${X}")})
	testutil.Must(t, err)
	servers, err := inv.Resolve(nil)
	testutil.Must(t, err)
	next, err := NewRevision(testID, inv, servers)
	testutil.Must(t, err)
	if got := undone(t, history(t, three, three+config+"hush"), next); got != "" {
		t.Error(got)
	}
}
