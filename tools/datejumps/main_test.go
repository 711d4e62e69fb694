package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestInstalledGoCanBePatched: the standard library that the project is built
// with can be given jumps.
func TestInstalledGoCanBePatched(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	testutil.Must(t, err)
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "src", "time", "time.go"))
	testutil.Must(t, err)
	if got, err := withJumps(string(source)); err != nil || !strings.Contains(got, "sec += dateJump(mono)") {
		t.Error(err)
	}
	if _, err := withJumps("package time"); err == nil {
		t.Error("another time.go is taken")
	}
}
