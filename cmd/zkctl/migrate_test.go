package main

import (
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
)

func TestMigrateRefusesMistakes(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	plain := writeLocal(t, r.home, "plain.yaml", "")
	adopted := writeLocal(t, r.home, "adopted.yaml", "engine: apache\napache: {version: 3.8.0, user: nobody, config: '"+r.home+"/{name}.cfg', dataDir: '"+r.home+"/old/{name}'}\n")
	before := testutil.ReadFile(t, adopted)
	for _, tc := range []mistake{
		{"zk1 -i " + adopted, cmdutil.ExitUsage, "a host with --only"},
		{"--back --finish -i " + adopted, cmdutil.ExitUsage, "--finish and --back exclude each other"},
		{"--finish --only zk1 -i " + adopted, cmdutil.ExitUsage, "--finish and --only exclude each other"},
		{"--backup-to " + r.home + "/none -i " + adopted, cmdutil.ExitFailed, "none is not a directory"},
		{"--only zk9 -i " + adopted, cmdutil.ExitFailed, "name one of zk1, zk2, zk3"},
		{"-i " + plain, cmdutil.ExitFailed, "no section apache(.*\n)*.*zkctl adopt"},
		{"--yes -i " + adopted, cmdutil.ExitFailed, "zk1: Apache ZooKeeper does not run"},
		{"--finish --yes -i " + adopted, cmdutil.ExitFailed, "zk1: it is not migrated yet"},
	} {
		_, errOut := r.zkctl(tc.code, strings.Fields("migrate "+tc.args)...)
		match(t, tc.args, errOut, tc.stderr)
	}
	if after, err := os.ReadFile(adopted); err != nil || string(after) != string(before) {
		t.Errorf("%v: the inventory is now\n%s", err, after)
	}
}
