package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// A testList has the names of tests or cases, by directory.
type testList map[string][]string

// readList returns an empty list if there is no file.
func readList(file string) (testList, error) {
	list := testList{}
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return list, nil
}

func (list testList) save(file string) error {
	text, err := json.Marshal(list)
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
