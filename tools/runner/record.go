package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

const recordFile = reports + "/passed.json"

// A record lists the tests that make test has passed in full. The integration tier runs all others, so no test can
// fall between the tiers.
type record struct {
	Source string              // a checksum of the source
	Passed map[string][]string // by directory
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

func save[T *record | caseList](file string, value T) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return replaceFile(file, text)
}

// replaceFile writes a file in one step, so that a kill cannot leave half of it.
func replaceFile(file string, text []byte) error {
	temp, err := os.CreateTemp(reports, filepath.Base(file)+".new")
	if err != nil {
		return err
	}
	_, err = temp.Write(text)
	if err := errors.Join(err, temp.Chmod(0o644), temp.Close()); err != nil {
		return err
	}
	return os.Rename(temp.Name(), file)
}
