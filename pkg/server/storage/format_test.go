package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// TestFormat: a directory of format 1 has no file with its format, so that it does not change. A
// release that knows a newer format notes it, and then no older one continues with the files.
func TestFormat(t *testing.T) {
	d, s, _ := emptyStore(t)
	if _, err := d.Stat(s.snapDir + "/" + FormatName); (Format == 1) != notExist(err) {
		t.Errorf("format %d, and %s: %v", Format, FormatName, err)
	}
	for range 2 {
		testutil.Must(t, s.checkFormat(Format+1))
	}
	err := s.checkFormat(Format)
	if !errors.Is(err, ErrLayout) || !strings.Contains(err.Error(), "a newer zkctl wrote the files") {
		t.Errorf("an older release: %v", err)
	}
	if _, err := s.Recover(t.Context()); !errors.Is(err, ErrLayout) {
		t.Errorf("Recover: %v", err)
	}
}

// TestEarlierReleases reads logs whose marks are only in the header. Damage in them must be reported
// as before.
func TestEarlierReleases(t *testing.T) {
	for name, synced := range map[string]int64{"closed": 0x28, "killed": 0x28, "power-failure": 0x24} { // damage after that may be a torn tail
		t.Run(name, func(t *testing.T) {
			from := filepath.Join("testdata/earlier", name)
			open := func(damage int) (*Recovered, error) {
				dir := t.TempDir()
				testutil.Must(t, os.CopyFS(dir, os.DirFS(from)))
				if damage > 0 {
					path := filepath.Join(dir, VersionDir, "log.1")
					b := get(t, disk.OS{}, path)
					b[damage] ^= 1
					put(t, disk.OS{}, path, b)
				}
				s, err := Open(osOptions(dir))
				testutil.Must(t, err)
				defer s.Close()
				return s.Recover(t.Context())
			}
			r, err := open(0)
			if err != nil || r.LastZxid != 0x28 || len(zxidsOf(r.Tree)) != 0x28 || len(r.Warnings) != 0 {
				t.Fatal(r, err)
			}
			at, err := offsetOf(disk.OS{}, filepath.Join(from, VersionDir, "log.1"), synced)
			testutil.Must(t, err)
			if r, err := open(at + 40); !errors.Is(err, ErrCorrupt) {
				t.Errorf("with damage in 0x%x: %+v %v", synced, r, err)
			}
		})
	}
}
