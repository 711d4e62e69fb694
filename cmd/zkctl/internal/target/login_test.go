package target

import (
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// A hosts.yaml that another user has left in a directory runs its command only if it is named.
func TestCommandInInventoryOfAnotherUser(t *testing.T) {
	need.Root(t)
	t.Chdir(t.TempDir())
	const text = "hosts: [{address: 127.0.0.1}]\nauth: {superUser: a, users: [{name: a, password: {command: touch ran; echo pw}}]}\n"
	testutil.Must(t, os.WriteFile(cmdutil.DefaultInventory, []byte(text), 0o644))
	testutil.Must(t, os.Chown(cmdutil.DefaultInventory, 1, 1))
	env := cmdutil.Environment{Getenv: func(string) string { return "" }}
	var found, named ClientFlags
	for range 2 { // as when a command connects again
		if _, err := found.Config(t.Context(), env); err == nil || !strings.Contains(err.Error(), "belongs to another user") {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat("ran"); err == nil {
		t.Fatal("the command has run")
	}
	testutil.Must(t, named.Targets.Inventories.Set(cmdutil.DefaultInventory))
	if cfg, err := named.Config(t.Context(), env); err != nil || cfg.SASL.Password != "pw" {
		t.Fatal(err)
	}
}
