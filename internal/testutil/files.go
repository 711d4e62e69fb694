package testutil

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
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

// JSON decodes a text, which must be valid.
func JSON[T any](t testing.TB, text []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return value
}

// EditFile replaces the text of a file.
func EditFile(t testing.TB, file string, change func(text string) string) {
	t.Helper()
	Must(t, os.WriteFile(file, []byte(change(string(ReadFile(t, file)))), 0))
}

// AppendFile adds to the text of a file.
func AppendFile(t testing.TB, file, more string) {
	t.Helper()
	EditFile(t, file, func(text string) string { return text + more })
}

// TempFile writes a private file into a directory of its own, and returns its path.
func TempFile(t testing.TB, name, text string) string {
	t.Helper()
	return WriteFile(t, filepath.Join(t.TempDir(), name), text, 0o600)
}

// Glob returns the paths that match a pattern. It ends the test if there are fewer than least.
func Glob(t testing.TB, pattern string, least int) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) < least {
		t.Fatalf("%s matches %q (%v), want at least %d paths", pattern, paths, err, least)
	}
	return paths
}

// GlobOne returns the only path that matches a pattern.
func GlobOne(t testing.TB, pattern string) string {
	t.Helper()
	paths := Glob(t, pattern, 1)
	if len(paths) > 1 {
		t.Fatalf("%s matches %q, want one path", pattern, paths)
	}
	return paths[0]
}

// WantEntries checks how many entries a directory has.
func WantEntries(t testing.TB, dir string, n int) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != n {
		t.Errorf("%s has %v (%v), want %d entries", dir, entries, err, n)
	}
}

// Listing describes the files below a directory, so that a test can see whether one has changed.
func Listing(t testing.TB, dir string) (lines []string) {
	t.Helper()
	Must(t, filepath.Walk(dir, func(file string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			lines = append(lines, fmt.Sprintln(file, info.Size(), info.ModTime()))
		}
		return err
	}))
	return lines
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
