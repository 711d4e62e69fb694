package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/adler32"
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// A tree that has differed from the leader's gives no snapshot, and so no backup, even if it agrees at the end.
func TestCreateFailsAfterDigestMismatch(t *testing.T) {
	dir := copied(t, "apache-3.9")
	remove(t, logOf(dir, "snapshot.4"))
	remove(t, logOf(dir, "snapshot.a"))
	b := testutil.ReadFile(t, logOf(dir, "log.1"))
	const record = 181 // 0x3 creates /sample/a with "hello", and 0x8 overwrites that
	entry := b[record+12:][:binary.BigEndian.Uint32(b[record+8:])]
	copy(entry[bytes.Index(entry, []byte("hello")):], "Hello")
	binary.BigEndian.PutUint64(b[record:], uint64(adler32.Checksum(entry)))
	testutil.Must(t, os.WriteFile(logOf(dir, "log.1"), b, 0o644))

	o := CreateOptions{Files: find(t, storage.KindOther, dir), Dir: t.TempDir()}
	if made, err := Create(t.Context(), o); !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("%+v, %v", made, err)
	}
	testutil.WantEntries(t, o.Dir, 0)
	o.IgnoreDigest = true
	if made, err := Create(t.Context(), o); err != nil || made.Mismatches == 0 {
		t.Errorf("with IgnoreDigest: %+v, %v", made, err)
	}
}

// Digests prove nothing until the log has caught up with a snapshot that was written during transactions.
func TestCreateAcceptsFuzzySnapshot(t *testing.T) {
	dir := copied(t, "apache-3.9")
	rename(t, logOf(dir, "snapshot.a"), logOf(dir, "snapshot.8"))
	made, err := Create(t.Context(), CreateOptions{Files: find(t, storage.KindOther, dir), Dir: t.TempDir()})
	if err != nil || made.Mismatches != 0 || made.Base != logOf(dir, "snapshot.8") {
		t.Errorf("%+v, %v", made, err)
	}
}
