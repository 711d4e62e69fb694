package testutil

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// ReadFile returns the content of a file.
func ReadFile(t testing.TB, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	Must(t, err)
	return data
}

// WriteFile writes a file, creates the directories above it, and returns its path.
func WriteFile(t testing.TB, file, text string, mode fs.FileMode) string {
	t.Helper()
	Must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	Must(t, os.WriteFile(file, []byte(text), mode))
	return file
}

// Golden compares a text with a file. With update, it writes the file first.
func Golden(t testing.TB, update bool, file, got string) {
	t.Helper()
	if update {
		WriteFile(t, file, got, 0o644)
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != got {
		t.Errorf("%s differs (%v); go test -update rewrites it:\n%s", file, err, got)
	}
}

// RunIn runs a program in a directory. It must succeed.
func RunIn(t testing.TB, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
