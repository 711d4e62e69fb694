package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestInstalledGoCanBePatched: the standard library that the project is built
// with can be given jumps.
func TestInstalledGoCanBePatched(t *testing.T) {
	root := testutil.Output(t, exec.Command("go", "env", "GOROOT"))
	source := testutil.ReadFile(t, filepath.Join(strings.TrimSpace(string(root)), "src", "time", "time.go"))
	if got, err := withJumps(string(source)); err != nil || !strings.Contains(got, "sec += dateJump(mono)") {
		t.Error(err)
	}
	if _, err := withJumps("package time"); err == nil {
		t.Error("another time.go is taken")
	}
}
