package backup

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestBytesBehindTheEnd(t *testing.T) {
	dir := t.TempDir()
	path := write(t, dir, Manifest{Ensemble: "shop", Time: noon})
	whole := testutil.ReadFile(t, path)
	packed, err := gzip.NewReader(bytes.NewReader(whole))
	testutil.Must(t, err)
	archive, err := io.ReadAll(packed)
	testutil.Must(t, err)
	padding := make([]byte, 10240)
	for name, tc := range map[string]struct {
		content []byte
		want    error
	}{
		"the padding of GNU tar":   {pressed(t, slices.Concat(archive, padding)), nil},
		"one byte":                 {slices.Concat(whole, []byte("\n")), errTrailing},
		"zeros":                    {slices.Concat(whole, padding), errTrailing},
		"a second backup":          {slices.Concat(whole, whole), errTrailing},
		"an empty gzip member":     {slices.Concat(whole, pressed(t, nil)), errTrailing},
		"a second archive":         {pressed(t, slices.Concat(archive, archive)), errTrailing},
		"a byte after the padding": {pressed(t, slices.Concat(archive, make([]byte, 2<<20), []byte("x"))), errTrailing},
	} {
		testutil.Must(t, os.WriteFile(path, tc.content, 0o600))
		_, verified := Verify(t.Context(), path)
		_, piped := VerifyFrom(t.Context(), bytes.NewReader(tc.content), "pipe")
		_, _, extracted := Extract(t.Context(), path, t.TempDir(), atLeast(0))
		for i, err := range []error{verified, piped, extracted, Stream(t.Context(), path, io.Discard)} {
			if !errors.Is(err, tc.want) || err != nil && !errors.Is(err, ErrDamaged) {
				t.Errorf("%s, reader %d: %v", name, i, err)
			}
		}
		if list, err := List(dir); err != nil || (list[0].Error == "") != (tc.want == nil) {
			t.Errorf("%s is listed as %+v, %v", name, list, err)
		}
	}
}

func TestBackupsOfEarlierReleases(t *testing.T) {
	files, _ := filepath.Glob("../../test/released/testdata/files/*/installed/backups/*.tar.gz") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("there are no backups")
	}
	for _, file := range files {
		_, _, err := Extract(t.Context(), file, t.TempDir(), atLeast(0))
		testutil.Must(t, err)
	}
}
