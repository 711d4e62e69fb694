package record

import (
	"fmt"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

func TestWithMembers(t *testing.T) {
	own, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "old.yaml", Dir: "/desk", Text: []byte(`
ssh: {user: me, identityFiles: key}
purge: {keep: 9, keepFor: 3d}
hosts: [{name: a, address: a1, ssh: {address: a1-mgmt, user: root}}, {name: b, address: b1, purge: {keep: 12}}]`)})
	testutil.Must(t, err)
	for _, tc := range []struct{ name, revision, want string }{
		{"removed", "hosts: [{name: a, address: a1, ssh: {address: other}}]", "a root@a1-mgmt [/desk/key] 0 9 3d;"},
		{"replaced", "hosts: [{name: a, address: a2}]", "a root@a2 [/desk/key] 0 9 3d;"},
		{"renamed", "hosts: [{name: d, address: b1}]", "d me@b1 [/desk/key] 0 12 3d;"},
		{"keeps more", "purge: {keep: 20, keepFor: 7d}\nhosts: [{name: b, address: b1}]", "b me@b1 [/desk/key] 0 20 7d;"},
		{"added", "hosts: [{name: b, address: b1}, {name: c, address: c1, ssh: {identityFiles: /theirs, bastions: [gate]}}]",
			"b me@b1 [/desk/key] 0 12 3d;c me@c1 [/desk/key] 0 12 3d;"},
		{"local", "hosts: [{name: c, address: 127.0.0.1, connection: local}]", "c is on the machine of another operator"},
	} {
		var servers []inventory.Server
		inv, err := Revision{Inventory: tc.revision}.WithMembers(own)
		if err == nil {
			servers, err = inv.Resolve(nil)
		}
		var got []byte
		for _, v := range servers {
			got = fmt.Appendf(got, "%s %s@%s %v %d %d %v;", v.Name, v.SSH.User, v.SSH.Address, v.SSH.IdentityFiles, len(v.SSH.Bastions), v.Purge.Keep, v.Purge.KeepFor)
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}
