package testutil

import (
	"encoding/json"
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
