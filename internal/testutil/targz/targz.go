// Package targz reads archives for tests.
package targz

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A File is a member of an archive.
type File struct {
	*tar.Header
	Text string
}

// Files returns the members of a tar.gz file.
func Files(t testing.TB, file string) (files []File) {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(testutil.ReadFile(t, file)))
	testutil.Must(t, err)
	for r := tar.NewReader(z); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		testutil.Must(t, err)
		text, err := io.ReadAll(r)
		testutil.Must(t, err)
		files = append(files, File{header, string(text)})
	}
}
