package spec

import (
	"os"
	"testing"
)

func TestOpenBinaryRefuses(t *testing.T) {
	file := t.TempDir() + "/script"
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, file + ".none"} {
		if b, err := OpenBinary(path); err == nil {
			b.Close()
			t.Errorf("%s is taken for a binary", path)
		}
	}
}
