package install

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

// oldJournalctl lacks the format short-unix, as that of systemd 219 does.
const oldJournalctl = `#!/bin/sh
case $* in
*short-unix*) echo "Unknown output format 'short-unix'." >&2; exit 1 ;;
*closed*) echo "No journal files were opened due to insufficient permissions." >&2; exit 1 ;;
esac
echo '1970-01-01T01:01:40+0100 h1 java[7]: started'
`

func TestJournalOfOldSystemd(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "journalctl"), []byte(oldJournalctl), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	read := func(src LogSource) ([]byte, error) {
		return ReadJournal(t.Context(), transport.Local("here", nil), "h1", src, time.Time{}, 10)
	}
	if text, err := read(LogSource{Unit: "zk"}); err != nil || string(text) != "100.000000 h1 java[7]: started\n" {
		t.Errorf("got %q, %v", text, err)
	}
	mustFail(t, errOf(read(LogSource{Unit: "closed"})), "insufficient permissions")
	if _, err := read(LogSource{Unit: "closed", File: "/zk.log"}); err != nil {
		t.Errorf("beside a log file: %v", err)
	}
}
