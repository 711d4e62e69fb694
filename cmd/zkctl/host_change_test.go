package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
)

// The commands that change a host refuse mistakes before they connect, and leave the inventory as it is.
func TestHostChangeMistakes(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	inv := writeLocal(t, r.home, "local.yaml", "")
	one := testutil.WriteFile(t, filepath.Join(r.home, "one.yaml"), "connection: local\nhosts:\n  - {name: zk1, address: 127.0.0.1}\n", 0o644)
	before := testutil.ReadFile(t, inv)
	for _, tc := range []mistake{
		{"remove zk1", cmdutil.ExitUsage, `which hosts\? name an inventory with -i`},
		{"remove -i " + inv, cmdutil.ExitUsage, "remove takes one host"},
		{"remove zk1 zk2 -i " + inv, cmdutil.ExitUsage, "remove takes one host"},
		{"remove zk9 -i " + inv, cmdutil.ExitFailed, `remove zk9: the inventory has no such host\n +try: name one of zk1, zk2, zk3`},
		{"remove zk1 -i " + one, cmdutil.ExitFailed, "zk1 is the only host of this file\n(.*\n)*.*zkctl uninstall"},
		{"remove zk1 -i " + inv + " --yes", cmdutil.ExitFailed, "remove zk1: it is not installed|not installed yet: zk2, zk3"},
		{"replace zk1 --address= -i " + inv, cmdutil.ExitUsage, "--address is empty"},
		{"replace zk1 --address a/b -i " + inv, cmdutil.ExitFailed, "the inventory would not be valid"},
		{"rename zk1 -i " + inv, cmdutil.ExitUsage, "rename takes the name of a host and its new name"},
		{"rename zk1 zk1 -i " + inv, cmdutil.ExitUsage, "zk1 has that name already"},
		{"rename zk1 zk2 -i " + inv, cmdutil.ExitFailed, `two hosts have the name "zk2"`},
		{"rename zk1 a:b -i " + inv, cmdutil.ExitFailed, "the inventory would not be valid"},
		{"rename zk1 a -i " + inv + " --yes", cmdutil.ExitFailed, "rename zk1: it is not installed"},
	} {
		out, errOut := r.zkctl(tc.code, strings.Fields(tc.args)...)
		match(t, tc.args, errOut, tc.stderr)
		if out != "" {
			t.Errorf("%s: on standard output: %s", tc.args, out)
		}
	}
	if after, err := os.ReadFile(inv); err != nil || string(after) != string(before) {
		t.Errorf("%v: the inventory is now\n%s", err, after)
	}
}
