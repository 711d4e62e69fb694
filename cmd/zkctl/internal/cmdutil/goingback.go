package cmdutil

import (
	"fmt"
	"strings"
)

// A WayBack is a command that undoes something, and what it cannot bring back.
type WayBack struct{ From, Command, Loses string }

// WaysBack returns the table of zkctl help going-back.
func WaysBack() []WayBack {
	return []WayBack{
		{"an upgrade", "rollback", "nothing"},
		{"a migration", "migrate --back", "nothing"},
		{"an applied inventory change", "install --revert", "that change"},
		{"deleted or changed znodes", "znode restore", "ephemeral znodes"},
		{"a running server's lost files", "restart --rescue", "nothing"},
		{"one server's damaged data", "server rejoin", "nothing"},
		{"one lost host or disk", "replace", "nothing"},
		{"the loss of most servers", "recover", "maybe recent writes"},
		{"the loss of all data", "restore", "writes since backup"},
		{"lost data, with no inventory", "server restore", "writes since backup"},
		{"a restore done by mistake", "server replaced restore", "writes since then"},
	}
}

func goingBack() string {
	const row = "  %-29s  %-23s  %s\n"
	var b strings.Builder
	fmt.Fprintf(&b, row, "TO GO BACK FROM", "USE ZKCTL", "YOU LOSE")
	for _, way := range WaysBack() {
		fmt.Fprintf(&b, row, way.From, way.Command, way.Loses)
	}
	b.WriteString("\nIf in doubt, run zkctl doctor first. The commands of zkctl server run on a host.")
	return b.String()
}

// waysBackHint returns a pointer to the table for the help of a command that is in it, or else "".
func waysBackHint(path string) string {
	for _, way := range WaysBack() {
		if command, _, _ := strings.Cut(way.Command, " --"); path == "zkctl "+command {
			return "zkctl help going-back compares the ways to go back."
		}
	}
	return ""
}
