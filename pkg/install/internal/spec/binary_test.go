package spec

import (
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestOpenBinaryRefuses(t *testing.T) {
	file := t.TempDir() + "/script"
	testutil.Must(t, os.WriteFile(file, []byte("#!/bin/sh\n"), 0o755))
	for _, path := range []string{file, file + ".none"} {
		if b, err := OpenBinary(path); err == nil {
			b.Close()
			t.Errorf("%s is taken for a binary", path)
		}
	}
}
