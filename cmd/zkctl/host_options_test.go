package main

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

// TestCommandsAcceptTheSameFlags checks that scripts can give --yes and --dry-run to every command that changes hosts.
func TestCommandsAcceptTheSameFlags(t *testing.T) {
	flags := commandLines("zkctl", newApp(cmdutil.Environment{Getenv: func(string) string { return "" }}).Commands)
	for _, command := range []string{"install", "uninstall", "start", "stop", "restart", "reconfig", "purge", "server rejoin"} {
		for _, flag := range []string{"--yes", "-y", "--dry-run", "-n"} {
			if !slices.Contains(flags, "zkctl "+command+" "+flag) {
				t.Errorf("zkctl %s has no %s", command, flag)
			}
		}
	}
	for _, command := range []string{"start", "stop", "restart"} {
		if !slices.Contains(flags, "zkctl server "+command+" --yes") {
			t.Errorf("zkctl server %s has no --yes", command)
		}
	}
}
