package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

const recordFile = reports + "/passed.json"

// A record lists the tests that make test has passed in full. The integration tier runs all others, so no test can
// fall between the tiers.
type record struct {
	Source string              // a checksum of the source
	Passed map[string][]string // by directory
}

// newRecord returns an empty record for the source in the current directory.
func newRecord() (*record, error) {
	sum := sha256.New()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist"}, path):
			return fs.SkipDir
		case !d.Type().IsRegular() || filepath.Dir(path) == "." && path != "go.mod": // people keep logs of runs at the top
			return nil
		}
		text, err := os.ReadFile(path)
		fmt.Fprintf(sum, "%q %x\n", path, sha256.Sum256(text))
		return err
	})
	return &record{Source: fmt.Sprintf("%x", sum.Sum(nil)), Passed: map[string][]string{}}, err
}

// load reads the saved record, and reports whether there is one for the same source.
func (r *record) load() bool {
	var saved record
	text, err := os.ReadFile(recordFile)
	if err != nil || json.Unmarshal(text, &saved) != nil || saved.Source != r.Source {
		return false
	}
	*r = saved
	return true
}

func (r *record) save() error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(recordFile, text, 0o644)
}
