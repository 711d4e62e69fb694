package fourletter

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestCutAnswers cuts the answers of Java servers after each byte of their lists.
func TestCutAnswers(t *testing.T) {
	seen := 0
	err := filepath.WalkDir("testdata", func(path string, d fs.DirEntry, err error) error {
		word := strings.TrimSuffix(filepath.Base(path), ".txt")
		if err != nil || d.IsDir() || !slices.Contains([]string{Cons, Dump, Wchc, Wchp}, word) {
			return err
		}
		answer, err := os.ReadFile(path)
		if err != nil || refusal(string(answer)) != nil {
			return err
		}
		if seen++; isCut(word, answer) {
			t.Errorf("%s counts as cut", path)
		}
		end := len(answer)
		if word == Dump { // 3.4 has nothing after the ephemerals
			end = bytes.Index(answer, []byte("Connections dump:"))
		}
		for n := 1; n < end; n++ {
			if !isCut(word, answer[:n]) {
				t.Errorf("%s counts as whole after %d bytes", path, n)
			}
		}
		return nil
	})
	if err != nil || seen == 0 {
		t.Fatalf("%d answers: %v", seen, err)
	}
}
