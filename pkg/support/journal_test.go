package support

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

func TestUnreadJournalIsNotEmpty(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh\necho insufficient permissions >&2; exit 1\n"), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	err := newBundle(t).Logs(t.Context(), transport.Local("zk1", nil), Place{Folder: "zk1", Unit: "zk"}, time.Now(), 100)
	if err == nil || !strings.Contains(err.Error(), "insufficient permissions") {
		t.Error(err)
	}
}
