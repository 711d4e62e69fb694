package server

import (
	"bytes"
	"encoding/binary"
	"hash/adler32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A backup whose digest differs must not displace good ones, here or elsewhere.
func TestBackupWithOtherDigestFails(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	earlier := []string{earlierBackup(t, dir, 1, 30), earlierBackup(t, dir, 1, 20)}
	r, log := testBackup(t, 1, dir, `cp "$ZKCTL_BACKUP_FILE" `+elsewhere)
	data := filepath.Join(filepath.Dir(r.job.Config), "version-2")
	testutil.Must(t, os.Remove(filepath.Join(data, "snapshot.a")))
	for _, name := range []string{"log.1", "log.6"} {
		b := testutil.ReadFile(t, filepath.Join(filepath.Dir(backupSample), name))
		if name == "log.1" {
			const record = 181 // 0x3 creates /sample/a with "hello", and 0x8 overwrites that
			entry := b[record+12:][:binary.BigEndian.Uint32(b[record+8:])]
			copy(entry[bytes.Index(entry, []byte("hello")):], "Hello")
			binary.BigEndian.PutUint64(b[record:], uint64(adler32.Checksum(entry)))
		}
		testutil.WriteFile(t, filepath.Join(data, name), string(b), 0o600)
	}
	if err := r.run(t.Context()); err == nil || !strings.Contains(err.Error(), "the tree at 0x3 has digest") {
		t.Errorf("%v\n%s", err, log)
	}
	if !isThere(earlier[0]) || !isThere(earlier[1]) {
		t.Errorf("an earlier backup was deleted:\n%s", log)
	}
	testutil.WantEntries(t, elsewhere, 0)
}
